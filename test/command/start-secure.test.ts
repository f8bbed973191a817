import { execFile } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { command } from "../rigs/node-process.ts";
import { ottla, temporaryDirectory } from "./ottla.ts";

const listeners = [
  "--listeners",
  "127.0.0.1:0",
  "--grpc-listeners",
  "127.0.0.1:0",
  "--http-listeners",
  "127.0.0.1:0",
  "--log-level",
  "warn",
];

/** Runs lines of a shell, in which `npx ottla` is the built command. */
async function shell(...lines: string[]): Promise<string> {
  const script = ["set -e", ...lines].join("\n").replaceAll("npx ottla", `'${process.execPath}' '${command}'`);
  return (await promisify(execFile)("sh", ["-c", script])).stdout;
}

test("the commands that start --secure prints work as printed, also after a restart", async () => {
  await using directory = await temporaryDirectory();
  const cwd = join(directory.path, "Ann's shop");
  await mkdir(cwd);
  const answers: (string | Error)[] = [];
  const start = (lines: (printed: string[]) => string[]): ReturnType<typeof ottla> =>
    ottla(["start", "--secure", ...listeners], {
      cwd,
      interruptOn: "Ctrl-C",
      async beforeInterrupt(stdout) {
        const printed = stdout.split("\n").filter((line) => /^ {2}(export|npx|echo) /.test(line));
        answers.push(await shell(...lines(printed)).catch((error: Error) => error));
      },
    });
  await start((printed) => printed.filter((line) => !line.includes("cluster status")));
  const { code, stdout } = await start((printed) => printed.filter((line) => /export|consume/.test(line)));
  expect(code).toBe(0);
  expect(stdout).toMatch(/Kafka's +127\.0\.0\.1:\d+ \(bootstrap\.servers, security\.protocol=SASL_SSL;/);
  expect(answers).toEqual([expect.stringContaining('{"id":1}'), expect.stringContaining('{"id":1}')]);
});
