// A node's only copy of a transaction's end marker is damaged. No consumer may get aborted records or miss committed ones.
import { readdir, readFile, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { Ottla } from "@ottla/client";
import { batches } from "@ottla/protocol";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";
import { ottla, temporaryDirectory } from "../command/ottla.ts";
import { NodeProcess } from "../rigs/node-process.ts";

const settings = { "grpc.listeners": "127.0.0.1:0", listeners: "127.0.0.1:0", "group.initial.rebalance.delay.ms": "0" };
/** A node that stops after this many batches saves what it knows of their transactions. */
const BATCHES_FOR_SNAPSHOT = 32;

async function withNode<T>(dataDir: string, use: (node: NodeProcess) => Promise<T>): Promise<T> {
  await using node = await NodeProcess.start({ dataDir, settings });
  const result = await use(node);
  await node.stop();
  return result;
}

/** Writes "before" at offset 0, a transaction with "first" at 1 and its marker at 2, then "second" with the opposite outcome, and "last". */
async function write(node: NodeProcess, isFirstCommitted: boolean, laterBatches = 0): Promise<void> {
  await using client = new Ottla({ bootstrap: node.bootstrap });
  await client.admin().createTopic({ name: "orders", partitions: 1 });
  const [plain, transactional] = [client.producer(), client.producer({ transactionalId: "checkout" })];
  const failure = new Error("the order is withdrawn");
  await plain.send("orders", { value: "before" });
  for (const value of ["first", "second"]) {
    const ended = transactional.transaction(async (tx) => {
      await tx.send("orders", { value });
      if (isFirstCommitted !== (value === "first")) throw failure;
    });
    await ended.catch((error) => expect(error).toBe(failure));
  }
  for (let count = 0; count < laterBatches; count++) await plain.send("orders", { value: "filler" });
  await plain.send("orders", { value: "last" });
}

async function damageMarker(dataDir: string) {
  const names = await readdir(join(dataDir, "log"), { recursive: true });
  const file = join(
    dataDir,
    "log",
    names.find((name) => name.endsWith("0.log"))!,
  );
  const flip = async () => {
    const bytes = await readFile(file);
    const marker = [...batches(bytes)].find(({ header }) => header.isControl)!;
    marker.bytes[marker.bytes.length - 2]! ^= 0x10;
    await writeFile(file, bytes);
  };
  await flip();
  return { name: `${basename(dirname(file))}:1`, restore: flip };
}

/** What Ottla's consumer and kafkajs get. They must agree. */
async function committed(node: NodeProcess): Promise<string[]> {
  await using client = new Ottla({ bootstrap: node.bootstrap });
  const values = [];
  for await (const { value } of client.consumer({ assign: ["orders"], until: "end" })) values.push(String(value));
  const consumer = new kafkajs.Kafka({ brokers: node.kafkaBootstrap, logLevel: kafkajs.logLevel.NOTHING }).consumer({
    groupId: "g",
    maxWaitTimeInMs: 50,
  });
  await using _ = { [Symbol.asyncDispose]: () => consumer.disconnect() };
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const ofKafkajs: string[] = [];
  await new Promise<void>((resolve, reject) => {
    const eachMessage = async ({ message }: kafkajs.EachMessagePayload) =>
      void (ofKafkajs.push(String(message.value)), String(message.value) === "last" && resolve());
    consumer.run({ autoCommit: false, eachMessage }).catch(reject);
  });
  const withoutFillers = (all: string[]) => all.filter((value) => value !== "filler");
  expect(withoutFillers(ofKafkajs)).toEqual(withoutFillers(values));
  return withoutFillers(values);
}

const expected = (isFirstCommitted: boolean) => ["before", isFirstCommitted ? "first" : "second", "last"];

test.for([true, false])("an outcome that the node has saved is kept when the offsets are given up (committed: %s)", async (outcome) => {
  await using directory = await temporaryDirectory();
  await withNode(directory.path, (node) => write(node, outcome, BATCHES_FOR_SNAPSHOT));
  await damageMarker(directory.path);
  const fate = outcome
    ? "stays committed, and consumers will get its records"
    : "stays aborted, and read_committed consumers will skip its records";
  for (const flags of [[], ["--accept-loss"]])
    expect(await ottla(["recover", "--data-dir", directory.path, ...flags])).toMatchObject({
      code: 0,
      stderr: expect.stringContaining(fate),
    });
  expect(await withNode(directory.path, committed)).toEqual(expected(outcome));
});

test.for([true, false])(
  "for a transaction without a saved outcome, --accept-loss needs --commit or --abort (committed: %s)",
  async (outcome) => {
    await using directory = await temporaryDirectory();
    await withNode(directory.path, (node) => write(node, outcome));
    const { name } = await damageMarker(directory.path);
    const recover = (...flags: string[]) => ottla(["recover", "--data-dir", directory.path, ...flags]);
    expect(await recover("--accept-loss")).toMatchObject({ code: 1, stderr: expect.stringContaining(name) });
    expect(await recover()).toMatchObject({ code: 0, stdout: expect.stringContaining("damaged"), stderr: expect.stringContaining(name) });
    expect(await recover("--accept-loss", outcome ? "--commit" : "--abort", name)).toMatchObject({ code: 0 });
    expect(await withNode(directory.path, committed)).toEqual(expected(outcome));
  },
);

test("a consumer stops before the transaction with an error, until the file is restored", async () => {
  await using directory = await temporaryDirectory();
  await withNode(directory.path, (node) => write(node, false));
  const { restore } = await damageMarker(directory.path);
  await withNode(directory.path, async (node) => {
    const consumed = await ottla(["consume", "orders", "--format", "%v\\n", "--bootstrap", node.bootstrap.join()]);
    expect.soft(consumed).toMatchObject({ code: 1, stdout: "before\n", stderr: expect.stringContaining("ottla cluster status") });
    await using client = new Ottla({ bootstrap: node.bootstrap });
    const producer = client.producer();
    for (let count = 0; count < BATCHES_FOR_SNAPSHOT; count++) await producer.send("orders", { value: "filler" });
  });
  await restore();
  expect(await withNode(directory.path, committed)).toEqual(expected(false));
});
