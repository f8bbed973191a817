import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { command, NodeProcess } from "../rigs/node-process.ts";
import { ottla, temporaryDirectory } from "./ottla.ts";

/** Lines of a shell that print what it offers after a typed line, one word a line. The command that they call is the built one. */
const shells = {
  bash: (script: string, typed: readonly string[]) => [
    "-c",
    `ottla() { "${process.execPath}" "${command}" "$@"; }
     source "${script}"; COMP_WORDS=(ottla ${typed.map((word) => `'${word}'`).join(" ")}); COMP_CWORD=${typed.length}; _ottla; printf '%s\\n' "\${COMPREPLY[@]}"`,
  ],
  zsh: (script: string, typed: readonly string[]) => [
    "-f",
    "-c",
    `ottla() { "${process.execPath}" "${command}" "$@"; }
     source "${script}"; COMP_WORDS=(ottla ${typed.map((word) => `'${word}'`).join(" ")}); COMP_CWORD=${typed.length}
     f() { setopt localoptions ksharrays shwordsplit; _ottla; print -l -- "\${COMPREPLY[@]}" }; f`,
  ],
  fish: (script: string, typed: readonly string[]) => [
    "--no-config",
    "-c",
    `function ottla; "${process.execPath}" "${command}" $argv; end
     source "${script}"; complete --do-complete "ottla ${typed.join(" ")}"`,
  ],
};

test.for(["bash", "zsh", "fish"] as const)("completion in %s knows the topics and groups of the cluster", async (shell, { skip }) => {
  const installed = await promisify(execFile)(shell, ["--version"]).catch(() => null);
  if (installed === null) skip(`${shell} is not installed (Debian: ${shell})`);
  await using directory = await temporaryDirectory();
  await using node = await NodeProcess.start({ dataDir: join(directory.path, "data"), settings: { "grpc.listeners": "127.0.0.1:0" } });
  await using client = new Ottla({ bootstrap: node.bootstrap });
  const admin = client.admin();
  await admin.createTopics(["orders", "payments"].map((name) => ({ name, partitions: 1 })));
  // Bash expands what it is offered, and whoever may join a group chooses its name.
  for (const group of ["billing", `$(touch ${directory.path}/run)`])
    await admin.commitGroupOffsets(group, [{ topic: "orders", partition: 0, offset: 0 }]);
  const script = join(directory.path, "script");
  await writeFile(script, (await ottla(["completion", shell])).stdout);
  const at = node.bootstrap.join();
  const env = { XDG_CONFIG_HOME: directory.path };
  await ottla(["context", "add", "local", "-b", at], { env });
  const offered = async (...typed: string[]): Promise<string[]> => {
    const { stdout } = await promisify(execFile)(shell, shells[shell](script, typed), {
      env: { ...process.env, ...env, OTTLA_BOOTSTRAP: "127.0.0.1:1" },
    });
    return stdout
      .split("\n")
      .flatMap((line) => (line === "" || line.startsWith("-") || !line.startsWith(typed.at(-1) ?? "") ? [] : [line.split("\t")[0] ?? ""]));
  };
  expect(await offered("topic", "describe", "-b", at, "")).toEqual(["orders", "payments"]);
  expect(await offered("consume", "-b", at, "pay")).toEqual(["payments"]);
  expect(await offered("config", "describe", "-b", at, "--topic", "or")).toEqual(["orders"]);
  expect(await offered("group", "describe", "-b", at, "")).toEqual(["billing"]);
  expect(await offered("topic", "list", "--context", "")).toEqual(["local"]);
});

test("PowerShell, which passes on the whole line, is offered commands, options, topics and groups", async () => {
  expect((await ottla(["completion", "powershell"])).stdout).toContain("ottla complete line");
  await using directory = await temporaryDirectory();
  await using node = await NodeProcess.start({ dataDir: join(directory.path, "data"), settings: { "grpc.listeners": "127.0.0.1:0" } });
  await using client = new Ottla({ bootstrap: node.bootstrap });
  await client.admin().createTopics(["orders", "payments"].map((name) => ({ name, partitions: 1 })));
  const at = node.bootstrap.join();
  /** PowerShell cuts off the blank at the end, and counts it. */
  const offered = async (line: string): Promise<string[]> =>
    (await ottla(["complete", "line", String(line.length), line.trimEnd()])).stdout.split("\n").slice(0, -1);
  expect(await offered("ottla to")).toEqual(["topic"]);
  expect(await offered("ottla topic cr")).toEqual(["create"]);
  expect(await offered("ottla topic create --part")).toEqual(["--partitions"]);
  expect(await offered(`ottla consume -b ${at} pay`)).toEqual(["payments"]);
  expect(await offered(`ottla config describe -b ${at} --topic `)).toEqual(["orders", "payments"]);
});
