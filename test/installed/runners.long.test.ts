import { execFile } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Installation, installPackedFile, npmInstall, root } from "./installation.ts";

/** The binary alone, which needs no install script. */
const bunPackage = `@oven/bun-${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;

let installation: Installation;
let folder: string;

beforeAll(async () => {
  installation = await installPackedFile();
  folder = join(installation.folder, "billing");
  await mkdir(folder);
  const { devDependencies }: { devDependencies: Record<string, string> } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
  const dependencies = { kafkajs: devDependencies["kafkajs"], mocha: "11.8.0", [bunPackage]: "1.5.0" };
  await writeFile(join(folder, "package.json"), JSON.stringify({ name: "billing", private: true, dependencies }));
  await npmInstall(folder, "jest@30.5.2");
});

afterAll(() => installation[Symbol.asyncDispose]());

/** A service with kafkajs as its page shows it, and a test that kills the broker it reads from. */
const billing = `
const assert = require("node:assert");
const { Kafka, logLevel } = require("kafkajs");
const { useCluster } = require("@ottla/test");

const cluster = useCluster({ brokers: 3, topics: ["orders", "invoices"] });
const kafka = new Kafka({ brokers: cluster.kafkaBootstrap, logLevel: logLevel.NOTHING });
const consumer = kafka.consumer({ groupId: "billing" });
const producer = kafka.producer();

before(async () => {
  await Promise.all([consumer.connect(), producer.connect()]);
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachMessage: ({ message: { key, value } }) => producer.send({ topic: "invoices", messages: [{ key, value }] }) });
});
after(() => Promise.all([consumer.disconnect(), producer.disconnect()]));

test("an order gets its invoice, also when a broker dies", async function () {
  this?.timeout?.(60_000);
  await cluster.ready("billing");
  await cluster.leaderOf("orders").kill();
  await cluster.send("orders", { key: "ann", value: { id: 1 } });
  const [invoice] = await cluster.received("invoices", 1);
  assert.deepEqual(invoice.value, { id: 1 });
  await cluster.caughtUp("billing");
});

test("what does not come is told", async () => {
  await assert.rejects(cluster.received("invoices", 1, { timeoutMs: 100 }), /invoices has no records after 0.1 s/);
});
`;

test.each([
  {
    runner: "Jest",
    hooks: "const [before, after] = [beforeAll, afterAll]; jest.setTimeout(60_000);",
    args: ["node_modules/jest/bin/jest.js"],
    passed: /Tests: +2 passed, 2 total/,
  },
  { runner: "Mocha", hooks: "const test = it;", args: ["node_modules/mocha/bin/mocha.js", "--timeout", "30000"], passed: /2 passing/ },
  { runner: "node:test", hooks: 'const { after, before, test } = require("node:test");', args: ["--test"], passed: /pass 2\n/ },
])("a service with kafkajs is tested in $runner, and the process ends by itself", async ({ runner, hooks, args, passed }) => {
  const file = `${runner.replace(":", "-")}.test.js`;
  await writeFile(join(folder, file), hooks + billing);
  expect(await runTests(process.execPath, [...args, file])).toEqual({ code: 0, output: expect.stringMatching(passed) });
});

async function runTests(command: string, args: readonly string[]): Promise<{ code: number; output: string }> {
  const env = { ...process.env, NO_COLOR: "1", FORCE_COLOR: undefined };
  // SIGKILL, because kafkajs can block its process.
  const ended = promisify(execFile)(command, args, { cwd: folder, env, timeout: 120_000, killSignal: "SIGKILL" });
  const result: { stdout: string; stderr: string; code?: number | null } = await ended.catch((error) => error);
  return { code: "code" in result ? (result.code ?? -1) : 0, output: result.stdout + result.stderr };
}

const header = `
const assert = require("node:assert");
const { useCluster } = require("@ottla/test");
const cluster = useCluster({ topics: ["orders"] });
`;

/** Three tests pass if the cluster is emptied before each, and the one whose fault meets no request fails. */
const isolated = `${header}
const sendsOne = async () => {
  await cluster.send("orders", { value: "tea" });
  assert.equal((await cluster.received("orders")).length, 1);
};
test("first", sendsOne);
test("second", sendsOne);
test("unmet", () => cluster.answer("Produce", "lost-answer"));
test("third", sendsOne);
`;

test.each([
  {
    runner: "Jest without globals",
    hooks: 'const { test } = require("@jest/globals");',
    command: [process.execPath, "node_modules/jest/bin/jest.js", "--injectGlobals=false", "--testTimeout=60000"],
    summary: /1 failed, 3 passed/,
  },
  {
    runner: "Mocha",
    hooks: "const test = it;",
    command: [process.execPath, "node_modules/mocha/bin/mocha.js", "--timeout=60000"],
    summary: /✔ third.*1 failing/s,
  },
  {
    runner: "node:test",
    hooks: 'const { test } = require("node:test");',
    command: [process.execPath, "--test"],
    summary: /pass 3\n. fail 1\n/,
  },
  {
    runner: "bun test",
    hooks: 'const { test } = require("bun:test");',
    command: [`node_modules/${bunPackage}/bin/bun`, "test", "--timeout=60000"],
    summary: /3 pass\n 1 fail/,
  },
])(
  "$runner empties the cluster before each test, and fails a test whose injected fault matches no request",
  async ({ runner, hooks, command, summary }) => {
    const file = `./isolated-${runner.replaceAll(/\W/g, "-")}.test.js`;
    await writeFile(join(folder, file), hooks + isolated);
    const { output } = await runTests(command[0] ?? "", [...command.slice(1), file]);
    expect(output).toMatch(summary);
    expect(output).toContain('No request met answer("Produce")');
  },
);

test("a subtest of node:test keeps the records of its parent", async () => {
  const subtests = `${header}
const { test } = require("node:test");
test("parent", async (t) => {
  await cluster.send("orders", { value: "tea" });
  await t.test("child", async () => assert.equal((await cluster.received("orders")).length, 1));
  assert.equal((await cluster.received("orders")).length, 1);
});
test("skips itself", (t) => t.skip());
test("next", async () => assert.deepEqual(await cluster.received("orders"), []));
`;
  await writeFile(join(folder, "subtests.test.js"), subtests);
  expect(await runTests(process.execPath, ["--test", "subtests.test.js"])).toEqual({ code: 0, output: expect.stringMatching(/pass 3\n/) });
});

test("Mocha empties the cluster of a file only for its own tests, and a shared one for all", async () => {
  await writeFile(join(folder, "shared.js"), `${header} module.exports = cluster;`);
  const file = (name: string): string => `${header}
const shared = require("./shared.js");
let resets = 0;
const reset = cluster.reset.bind(cluster);
cluster.reset = () => (resets++, reset());
it("${name}", async () => {
  await shared.send("orders", { value: "tea" });
  assert.equal((await shared.received("orders")).length, 1);
});
after(() => assert.equal(resets, 1));
`;
  for (const name of ["one", "two"]) await writeFile(join(folder, `${name}.js`), file(name));
  const result = await runTests(process.execPath, ["node_modules/mocha/bin/mocha.js", "--timeout=60000", "one.js", "two.js"]);
  expect(result).toEqual({ code: 0, output: expect.stringMatching(/2 passing/) });
});
