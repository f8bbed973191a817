import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { emptyFolder, expectTraces, expectWorkerToWork, tracedProgram, workerProgram } from "../command/bundled-program.test.kit.ts";
import { type Installation, installPackedFile, npmInstall } from "./installation.ts";

let installation: Installation;
beforeAll(async () => {
  installation = await installPackedFile();
  // The minifier of 5.114.5 drops an assignment in grpc-js: see docs/guides/backend.md.
  await npmInstall(installation.folder, "webpack@5.114.6", "webpack-cli@8.1.2");
});
afterAll(() => installation[Symbol.asyncDispose]());

async function bundle(program: string, mode: string): Promise<string> {
  const { folder } = installation;
  await writeFile(join(folder, "program.js"), program);
  const output = await emptyFolder();
  const args = ["node_modules/webpack/bin/webpack.js", "./program.js", "--target", "node", "--mode", mode, "--output-path", output];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: folder });
  expect(stdout).toContain("compiled successfully");
  return join(output, "main.js");
}

test.each(["development", "production"])("a worker that webpack has bundled for %s uses all codecs and keeps its locks", async (mode) => {
  await expectWorkerToWork(await bundle(workerProgram, mode));
});

// The last test, so that the others run without these packages.
test("a program that webpack has bundled with OpenTelemetry records spans", async () => {
  expect(existsSync(join(installation.folder, "node_modules/@opentelemetry"))).toBe(false);
  const sdk = ["sdk-trace", "context-async-hooks", "core"].map((name) => `@opentelemetry/${name}@3.2.0`);
  await npmInstall(installation.folder, "@opentelemetry/api@1.10.0", ...sdk);
  await expectTraces(await bundle(tracedProgram, "development"));
});
