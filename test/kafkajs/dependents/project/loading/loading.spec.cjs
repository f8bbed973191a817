const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { mkdtempSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const kafkajs = require("kafkajs");
const { createTopics } = require("../cluster.cjs");

const { TOOLS, HOME } = process.env;
const original = require(join(TOOLS, "kafkajs"));
const node = (...args) => execFileSync(process.execPath, args, { encoding: "utf8", stdio: "pipe", timeout: 240_000 });

test("require gives every name of kafkajs, as a writable property", () => {
  assert.deepEqual(Object.keys(kafkajs).sort(), Object.keys(original).sort());
  for (const [name, { writable }] of Object.entries(Object.getOwnPropertyDescriptors(kafkajs))) assert.equal(writable, true, name);
});

test("the constants have kafkajs's members and values, and no others", () => {
  const shapeOf = (object) =>
    Object.entries(object)
      .map(([key, value]) => `${key}: ${typeof value === "number" ? value : typeof value}`)
      .sort();
  for (const [name, value] of Object.entries(original))
    if (typeof value === "object") assert.deepEqual(shapeOf(kafkajs[name]), shapeOf(value));
});

test("import gives the same objects, by name and as the default", async () => {
  const imported = await import("kafkajs");
  assert.equal(imported.default, kafkajs);
  // Node.js finds only some of the names in kafkajs itself.
  const names = process.env.EXPECTED_PACKAGE === "kafkajs" ? ["Kafka", "logLevel"] : Object.keys(original);
  for (const name of names) assert.equal(imported[name], kafkajs[name], name);
});

test("kafkajs/src/errors has the same error classes", async () => {
  for (const errors of [require("kafkajs/src/errors"), await import("kafkajs/src/errors.js")])
    for (const name of Object.keys(original)) if (name.startsWith("KafkaJS")) assert.equal(errors[name], kafkajs[name], name);
});

test("kafkajs/src/errors recognizes errors", () => {
  const { isKafkaJSError, isRebalancing } = require("kafkajs/src/errors");
  assert.deepEqual([new kafkajs.KafkaJSTimeout("late"), new Error("other")].map(isKafkaJSError), [true, false]);
  assert.deepEqual([{ type: "REBALANCE_IN_PROGRESS" }, { type: "UNKNOWN_MEMBER_ID" }].map(isRebalancing), [true, false]);
});

test("a minified bundle of esbuild runs without node_modules", async () => {
  const outfile = join(mkdtempSync(join(HOME, "bundle-")), "bundle.cjs");
  const options = { entryPoints: [join(__dirname, "bundled.mjs")], outfile, bundle: true, minify: true, platform: "node" };
  const { warnings } = await require(join(TOOLS, "esbuild")).build(options);
  assert.deepEqual(warnings, []);
  assert.equal(node(outfile, ...(await createTopics(["bundled"]))), "0 KafkaJSError true\n");
});

for (const [jest, environment] of [
  ["jest", "node"],
  ["jest", "jsdom"],
  ["jest-27", "node"],
  ["jest-27", "jsdom"],
])
  test(`${jest} runs it, mocks it and spies on it in the environment ${environment}`, () => {
    const config = {
      rootDir: __dirname,
      testRegex: "jest\\.cjs$",
      moduleFileExtensions: ["js", "cjs", "json"],
      transform: {},
      cacheDirectory: join(HOME, "jest"),
      testTimeout: 120_000,
    };
    node(join(TOOLS, jest, "bin/jest.js"), `--env=${environment}`, "--runInBand", "--no-watchman", "--config", JSON.stringify(config));
  });
