// A node with a small heap, and every reader of a log that holds batches which no broker has checked.
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { Ottla } from "@ottla/client";
import { nodeHost, silentLogger } from "@ottla/host";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { corruptBatch, oversizedBatch, rawBatch, rawRecords } from "../../packages/broker/src/partition/raw-batches.test.kit.ts";
import { NodeProcess } from "../rigs/node-process.ts";
import { ottla as command, temporaryDirectory } from "../command/ottla.ts";
import { produceFrame, RawClient } from "../listeners/raw-client.ts";

const env = { NODE_OPTIONS: "--max-old-space-size=256" };
const timestamp = Date.now();
const textBatch = (value: string, ms: number): Uint8Array =>
  rawBatch(rawRecords({ value: Buffer.from(value) }), { timestamp: timestamp + ms, codec: "none" });
const gzipped = (shape: Parameters<typeof rawRecords>[0]): Uint8Array =>
  rawBatch(gzipSync(rawRecords(shape), { level: 1 }), { timestamp, count: shape.count ?? 1 });

let directory: Awaited<ReturnType<typeof temporaryDirectory>>;
let node: NodeProcess;

beforeAll(async () => {
  directory = await temporaryDirectory();
  const settings = { "grpc.listeners": "127.0.0.1:0", listeners: "PLAINTEXT://127.0.0.1:0", "http.api.enable": "true" };
  node = await NodeProcess.start({ dataDir: join(directory.path, "data"), settings, env });
});

afterAll(async () => {
  await node.kill();
  await directory[Symbol.asyncDispose]();
});

/** Creates a topic with the batch between the records "before" and "after". */
async function store(topic: string, batch: Uint8Array): Promise<void> {
  // A new connection: building a batch can block this process so long that the node drops an earlier one for not answering pings.
  const { network } = nodeHost();
  onTestFinished(() => network.close());
  const client = new RawClient(network, node.bootstrap[0] ?? "");
  const topicId = await client.createTopic(topic, 1, { "compression.validation.enable": "false", "max.message.bytes": "20000000" });
  await using wire = await client.produce();
  for (const records of [textBatch("before", -1), batch, textBatch("after", 1)]) {
    const { partitions } = await wire.ask(produceFrame(wire, [{ topicId, partition: 0, records }]));
    expect(partitions).toMatchObject([{ errorCode: 0 }]);
  }
}

/** What an HTTP client has received when the response ends or breaks off. */
async function httpText(path: string): Promise<string> {
  let text = "";
  try {
    const { body } = await fetch(`http://${node.http.replace("http://", "")}/api/topics/${path}`);
    for await (const chunk of body ?? []) text += Buffer.from(chunk).toString();
  } catch {
    return `${text}(broken off)`;
  }
  return text;
}

test.each([
  ["headers", () => gzipped({ headers: 12_000_000 })],
  ["oversized", () => oversizedBatch(timestamp)],
  ["corrupt", () => corruptBatch({ timestamp })],
])("workers get the records around an unreadable batch (%s), and other readers stop at it", async (topic, batch) => {
  await store(topic, batch());
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: silentLogger });
  const worked: string[] = [];
  const done = new AbortController();
  await ottla.consumer({ shareGroup: topic, topics: [topic] }).run({
    eachRecord: ({ value }) => void (worked.push(String(value)) === 2 && done.abort()),
    signal: done.signal,
  });
  expect(worked.sort()).toEqual(["after", "before"]);

  const consumed = await command(["consume", topic, "-b", node.bootstrap.join()], { env });
  expect(consumed).toMatchObject({ code: 1, stdout: "before\n", stderr: expect.stringContaining("offset 1") });
  const read = await httpText(`${topic}/records?from=beginning`);
  expect([read.includes('"before"'), read.includes('"after"')]).toEqual([true, false]);
  expect(await httpText(`${topic}/records?from=2`)).toContain('"after"');
  expect(node.hasEnded).toBe(false);
});

test.each([
  ["records", { count: 1_200_000 }],
  ["all-headers", { count: 400, headers: 10_000 }],
])("a batch of millions of items (%s) is searched over HTTP, looked up by time and read by the command", async (topic, shape) => {
  await store(topic, gzipped(shape));
  expect(await httpText(`${topic}/records?from=beginning&contains=after`)).toContain(`"offset":${shape.count + 1}`);
  expect(await httpText(`${topic}/records?from=${new Date(timestamp).toISOString()}&limit=1`)).toContain('"offset":1,');
  const consumed = await command(["consume", topic, "-b", node.bootstrap.join()], { env });
  expect([consumed.code, consumed.stdout.length]).toEqual([0, "before\nafter\n".length + "v\n".length * shape.count]);
  expect(node.hasEnded).toBe(false);
});

test("many HTTP readers that stop at records with very many headers leave the node alive", async () => {
  const count = 12;
  await store("stalled", gzipped({ count, headers: 100_000 }));
  const url = `http://${node.http.replace("http://", "")}/api/topics/stalled/records?from=1`;
  const open = (): Promise<IncomingMessage> => new Promise((resolve, reject) => get(url, { agent: false }, resolve).on("error", reject));
  const stalled = await Promise.all(Array.from({ length: 24 }, open));
  expect(await httpText("stalled/records?from=beginning&contains=after")).toContain(`"offset":${count + 1}`);
  for (const response of stalled) response.destroy();
  expect(node.hasEnded).toBe(false);
}, 180_000);
