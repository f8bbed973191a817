import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { emptyFolder, expectWorkerToWork, workerProgram } from "../command/bundled-program.test.kit.ts";
import { type Installation, installPackedFile, npmInstall } from "./installation.ts";

let installation: Installation;
beforeAll(async () => {
  installation = await installPackedFile();
  await npmInstall(installation.folder, "webpack@5", "webpack-cli@6");
});
afterAll(() => installation[Symbol.asyncDispose]());

test.each(["development", "production"])("a worker that webpack has bundled for %s uses all codecs and keeps its locks", async (mode) => {
  const { folder } = installation;
  await writeFile(join(folder, "worker.js"), workerProgram);
  const output = await emptyFolder();
  const args = ["node_modules/webpack/bin/webpack.js", "./worker.js", "--target", "node", "--mode", mode, "--output-path", output];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: folder });
  expect(stdout).toContain("compiled successfully");
  await expectWorkerToWork(join(output, "main.js"));
});
