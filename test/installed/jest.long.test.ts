import { execFile } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Installation, installPackedFile, npmInstall } from "./installation.ts";

let installation: Installation;

beforeAll(async () => {
  installation = await installPackedFile();
});

afterAll(() => installation[Symbol.asyncDispose]());

const orders = `
const { AdminError, json, OptionError, Ottla, string, topic } = require("@ottla/client");
const { Node } = require("@ottla/node");
const { run, stream } = require("@ottla/streams");

jest.setTimeout(120_000);

test("orders are written, read and counted, also after a restart", async () => {
  const config = { "data.dir": "./data", "grpc.listeners": "127.0.0.1:0", "http.listeners": "", listeners: "PLAINTEXT://127.0.0.1:0" };
  const orders = topic("orders", json());
  for (const expected of [1, 2]) {
    const node = await Node.start({ config });
    await expect(Node.start({ config })).rejects.toThrow(/Cannot use data directory .* process \\d+ holds it/);
    const ottla = new Ottla({ bootstrap: node.bootstrap });
    for (const name of ["orders", "counts"]) await ottla.admin().createTopic({ name, partitions: 1 }, { ifNotExists: true });
    await expect(ottla.admin().createTopic({ name: "orders" })).rejects.toThrow(AdminError);

    const producer = ottla.producer({ compression: "gzip" });
    await producer.send(orders, { key: "customer-7", value: { item: "tea" } });
    const app = await run(stream(orders).groupBy((order) => order.item).count().to("counts"), { bootstrap: node.bootstrap, id: "count" });
    const counts = ottla.consumer({ assign: [topic("counts", json())], offsetReset: "earliest" });
    for await (const { key, value } of counts) if (value === expected) break;

    const consumer = ottla.consumer({ assign: [orders], offsetReset: "earliest", until: "end" });
    const items = [];
    for await (const record of consumer) items.push(record.value.item);
    expect(items).toEqual(Array(expected).fill("tea"));
    for (const each of [app, counts, consumer, producer, ottla, node]) await each[Symbol.asyncDispose]();
  }
});

test("errors are those of the test's own context", () => {
  expect(() => new Ottla({ bootstrap: "a:b:c" })).toThrow(OptionError);
  expect(() => new Ottla({ bootstrap: "a:b:c" })).toThrow(Error);
  expect(new TypeError()).not.toBeInstanceOf(OptionError);
});
`;

test.each(["29.7.0", "30.5.2"])("a test of Jest %s embeds a node, a client and a program, without flags", async (version) => {
  const folder = join(installation.folder, `jest-${version}`);
  await mkdir(folder);
  await writeFile(join(folder, "package.json"), JSON.stringify({ name: `jest-${version}`, private: true }));
  await writeFile(join(folder, "orders.test.js"), orders);
  await npmInstall(folder, `jest@${version}`);
  const jest = promisify(execFile)(process.execPath, [join(folder, "node_modules/jest/bin/jest.js")], { cwd: folder, timeout: 240_000 });
  const { stderr } = await jest.catch((error: { stderr?: string }) => expect.fail(`Jest ${version} failed: ${error.stderr}`));
  expect(stderr).toMatch(/Tests: +2 passed, 2 total/);
});
