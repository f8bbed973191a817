import { execFile } from "node:child_process";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Installation, installPackedFile, npmInstall, root, VITEST_TIMEOUTS } from "./installation.ts";

const example = join(root, "examples/bill-orders");
let installation: Installation;

beforeAll(async () => {
  installation = await installPackedFile();
  const { devDependencies }: { devDependencies: Record<string, string> } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
  await npmInstall(installation.folder, ...["kafkajs", "vitest"].map((name) => `${name}@${devDependencies[name]}`));
  await copyFile(join(example, "billing.ts"), join(installation.folder, "billing.ts"));
});

afterAll(() => installation[Symbol.asyncDispose]());

/** Runs a test file as somebody who has just installed Vitest, without a configuration file. */
async function vitest(name: string, source: string, ...flags: string[]): Promise<string> {
  const { folder } = installation;
  await writeFile(join(folder, name), source);
  const args = [join(folder, "node_modules/vitest/vitest.mjs"), "run", name, "--reporter", "verbose", ...flags];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: folder, env: { ...process.env, NO_COLOR: "1" } }).catch(
    (error: { stdout?: string }) => expect.fail(`Vitest failed: ${error.stdout}`),
  );
  return stdout;
}

test("a copy of the service with its tests passes", async () => {
  expect(await vitest("billing.test.ts", await readFile(join(example, "billing.test.ts"), "utf8"))).toMatch(/Tests +4 passed/);
});

test("the test in the README passes", async () => {
  const text = await readFile(join(root, "README.md"), "utf8");
  const [, source = ""] = /```ts\n(const cluster = [^]*?)```/.exec(text) ?? [];
  const before = `
    import { useCluster } from "@ottla/test";
    import { beforeAll, expect, test } from "vitest";
    import { startBilling } from "./billing.ts";
    beforeAll(async () => void (await startBilling({ brokers: cluster.kafkaBootstrap })));`;
  expect(await vitest("readme.test.ts", `${before}\n${source}`, ...VITEST_TIMEOUTS)).toMatch(/Tests +1 passed/);
});
