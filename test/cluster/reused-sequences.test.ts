/** What becomes of a batch that has the sequence number of its producer's last one, as kafkajs sends after a request without a response. */
import { Log } from "@ottla/log";
import { crc32c, encodeBatch, type ErrorName, errorName, kafka } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { expect, onTestFinished, test, vi } from "vitest";
import { cluster } from "./three-nodes.test.kit.ts";

const slow = { tags: "slow" } as const;
const place = { topic: "orders", partition: 0 };
const { apis } = kafka;

interface SendOptions {
  readonly nodeId?: number | undefined;
  readonly version?: number;
  readonly codec?: "none" | "gzip";
  /** Since version 1.45.1, Sarama writes the same header as kafkajs. */
  readonly client?: "kafkajs" | "Java" | "Sarama 1.43";
  readonly producer?: { readonly transactionalId: string | null; readonly producerId: number; readonly producerEpoch: number };
  /** By default each batch has a later timestamp than the one before, like a retry of kafkajs. */
  readonly timestamp?: number;
  /** How often the request has the batch. */
  readonly copies?: number;
}

/** Changes the header of a batch to what this client writes. */
function writeAs(client: SendOptions["client"], batch: Uint8Array): void {
  const [leaderEpochAt, crcAt, attributesAt, maxTimestampAt] = [12, 17, 21, 35];
  const header = new DataView(batch.buffer, batch.byteOffset);
  header.setInt32(leaderEpochAt, client === "Java" ? -1 : 0);
  if (client === "Sarama 1.43") header.setBigInt64(maxTimestampAt, -1n);
  header.setUint32(crcAt, crc32c(batch.subarray(attributesAt)));
}

/** A partition that node 1 leads. */
async function start(configs: Record<string, string> = {}) {
  const nodes = await cluster();
  const { clock, ottla, program } = nodes;
  await clock.run(ottla.admin().createTopic({ name: place.topic, assignments: [[1, 2, 3]], configs }));
  const limits = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
  const dial = (nodeId = 1) => clock.run(program.network.dialFramed({ host: `node-${nodeId}`, port: 9092 }, limits));
  async function send(baseSequence: number, values: string[], options: SendOptions = {}): Promise<ErrorName> {
    await clock.advance(10);
    const { nodeId, version = 7, codec = "none", client = "kafkajs", timestamp = clock.wallMs(), copies = 1 } = options;
    const { transactionalId, ...identity } = options.producer ?? { transactionalId: null, producerId: 7, producerEpoch: 0 };
    const toEncode = values.map((value) => ({ key: null, value: Buffer.from(value), timestamp }));
    const fields = { ...identity, baseSequence, isTransactional: transactionalId !== null };
    const records = await clock.run(encodeBatch(toEncode, { ...fields, codec, codecs: program.codecs }));
    writeAs(client, records);
    const topicData = [{ name: place.topic, partitionData: Array.from({ length: copies }, () => ({ index: 0, records })) }];
    const request = { transactionalId, acks: -1, timeoutMs: 30_000, topicData };
    const connection = await dial(nodeId);
    void connection.send(kafka.encodeRequest(apis.produce, version, { correlationId: 1, clientId: "shop", unknownTags: [] }, request));
    const frame = await clock.run(connection.frames[Symbol.asyncIterator]().next());
    connection.close();
    const { responses } = kafka.decodeResponse(apis.produce, version, frame.value as Uint8Array).body;
    return errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1);
  }
  return {
    ...nodes,
    send,
    /** Asks for the id and epoch of a producer without transactions. */
    async idempotentProducer(transactionTimeoutMs: number) {
      const connection = await dial();
      const header = { correlationId: 1, clientId: "shop", unknownTags: [] };
      void connection.send(kafka.encodeRequest(apis.initProducerId, 1, header, { transactionalId: null, transactionTimeoutMs }));
      const frame = await clock.run(connection.frames[Symbol.asyncIterator]().next());
      connection.close();
      const { producerId, producerEpoch } = kafka.decodeResponse(apis.initProducerId, 1, frame.value as Uint8Array).body;
      return { transactionalId: null, producerId, producerEpoch };
    },
    /** @returns a function that sends these values in one transaction, all with sequence 0, and gives the result of each send */
    async transactions(options: SendOptions = {}) {
      const connection = new TransactionsV1Connection(await dial());
      const producer = await clock.run(connection.initProducerId("shop", 60_000));
      return async (values: string[], end: "commit" | "abort"): Promise<ErrorName[]> => {
        expect(await clock.run(connection.addPartition(producer, place))).toBe("NONE");
        const results: ErrorName[] = [];
        for (const value of values) results.push(await send(0, [value], { ...options, producer }));
        expect(await clock.run(connection.end(producer, end))).toBe("NONE");
        await clock.advance(1000);
        return results;
      };
    },
    async stored(): Promise<string[]> {
      const values: string[] = [];
      const consumer = ottla.consumer({ group: "check", topics: [place.topic], offsetReset: "earliest", until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
      return values;
    },
  };
}

test.for([
  { codec: "none", configs: {} },
  { codec: "gzip", configs: {} },
  { codec: "none", configs: { "compression.type": "gzip", "message.timestamp.type": "LogAppendTime" } },
] as const)("new records are stored and a retry is not, with codec $codec and $configs", slow, async ({ codec, configs }) => {
  await using at = await start(configs);
  const batches = [["a", "b"], ["a", "b"], ["a", "c"], ["a", "c"], ["d"], ["d"]];
  for (const values of batches) expect(await at.send(0, values, { codec })).toBe("NONE");
  expect(await at.send(1, ["e"], { codec })).toBe("NONE");
  expect(await at.stored()).toEqual(["a", "b", "a", "c", "d", "e"]);
});

test("a new leader tells new records from a retry, also after a restart of all nodes", slow, async () => {
  await using at = await start();
  await at.send(0, ["a"]);
  await at.clock.run(Promise.all([1, 2, 3].map(at.stop)));
  await at.clock.run(Promise.all([1, 2, 3].map(at.start)));
  await at.clock.run(at.stop(1));
  await at.clock.advance(5000);
  const [topic] = await at.clock.run(at.ottla.admin().describeTopics([place.topic]));
  const nodeId = topic?.partitions[0]?.leader;
  for (const value of ["a", "b", "b"]) expect(await at.send(0, [value], { nodeId })).toBe("NONE");
  expect(await at.stored()).toEqual(["a", "b"]);
});

test("a retry that has more records than the first attempt is rejected, so that none is stored twice", slow, async () => {
  await using at = await start();
  await at.send(0, ["a"]);
  expect(await at.send(0, ["a", "b"])).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
  expect(await at.stored()).toEqual(["a"]);
});

test("for a client that cannot be kafkajs the sequence number alone decides, as on Kafka", slow, async () => {
  await using at = await start();
  for (const value of ["a", "b"]) expect(await at.send(0, [value], { version: 8 })).toBe("NONE");
  expect(await at.stored()).toEqual(["a"]);
});

test("new records in the next transaction are stored", slow, async () => {
  await using at = await start();
  const transaction = await at.transactions();
  expect(await transaction(["a", "a"], "commit")).toEqual(["NONE", "NONE"]);
  expect(await transaction(["b", "b"], "commit")).toEqual(["NONE", "NONE"]);
  expect(await at.stored()).toEqual(["a", "b"]);
});

test("new records in the same transaction are rejected, and the producer can repeat the transaction after an abort", slow, async () => {
  await using at = await start();
  const transaction = await at.transactions();
  expect(await transaction(["a", "b"], "abort")).toEqual(["NONE", "OUT_OF_ORDER_SEQUENCE_NUMBER"]);
  expect(await transaction(["a"], "commit")).toEqual(["NONE"]);
  expect(await at.stored()).toEqual(["a"]);
});

test("new records are stored if another broker forwards them to the leader", slow, async () => {
  await using at = await start();
  await at.send(0, ["a"]);
  for (const value of ["a", "b", "b"]) expect(await at.send(0, [value], { nodeId: 2 })).toBe("NONE");
  expect(await at.stored()).toEqual(["a", "b"]);
});

test("a late copy of a batch is not stored after new records have taken its sequence number", slow, async () => {
  await using at = await start();
  const timestamp = at.clock.wallMs();
  for (const value of ["a", "b", "a"]) expect(await at.send(0, [value], { timestamp })).toBe("NONE");
  expect(await at.stored()).toEqual(["a", "b"]);
});

test("a retry with more records is not acknowledged as a duplicate of an older batch with its sequence numbers", slow, async () => {
  await using at = await start();
  await at.send(0, ["a", "b"]);
  await at.send(0, ["c"]);
  expect(await at.send(0, ["c", "d"])).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
});

test("a retry of an older Sarama is a duplicate, although its interceptors have changed the records again", slow, async () => {
  await using at = await start();
  for (const value of ["a+", "a++"]) expect(await at.send(0, [value], { client: "Sarama 1.43" })).toBe("NONE");
  expect(await at.stored()).toEqual(["a+"]);
});

test.for([1, 2])("a changed retry of Sarama is a duplicate at node %i, although its header is that of kafkajs", slow, async (nodeId) => {
  await using at = await start();
  const [sarama, kafkajs] = [await at.idempotentProducer(0), await at.idempotentProducer(60_000)];
  for (const value of ["a+", "a++"]) expect(await at.send(0, [value], { producer: sarama, nodeId })).toBe("NONE");
  for (const value of ["b", "c"]) expect(await at.send(0, [value], { producer: kafkajs, nodeId })).toBe("NONE");
  expect(await at.stored()).toEqual(["a+", "b", "c"]);
});

test("new records of a transactional producer are stored in a later epoch too", slow, async () => {
  await using at = await start();
  await at.transactions();
  const transaction = await at.transactions();
  for (const value of ["a", "b"]) expect(await transaction([value], "commit")).toEqual(["NONE"]);
  expect(await at.stored()).toEqual(["a", "b"]);
});

test("a late copy of an aborted batch of Java's producer does not join the next transaction", slow, async () => {
  await using at = await start();
  const transaction = await at.transactions({ client: "Java", timestamp: at.clock.wallMs() });
  await transaction(["a"], "abort");
  await transaction(["a"], "commit");
  expect(await at.stored()).toEqual([]);
});

test("a retry is acknowledged if its records expand too far to be compared", slow, async () => {
  await using at = await start();
  const values = ["a".repeat(65 << 20)];
  expect(await at.send(0, values, { codec: "gzip" })).toBe("NONE");
  expect(await at.send(0, values, { codec: "gzip" })).toBe("NONE");
});

test("a request with many small batches does not make the leader hold as many copies of a large one", slow, async () => {
  await using at = await start();
  await at.send(0, ["a", "b".repeat(500_000)]);
  const readLog = Reflect.get(Log.prototype, "read");
  const read = vi.spyOn(Log.prototype, "read");
  onTestFinished(() => read.mockRestore());
  let mostAtOnce = 0;
  read.mockImplementation(function (this: Log, options) {
    mostAtOnce = Math.max(mostAtOnce, read.mock.settledResults.filter(({ type }) => type === "incomplete").length);
    return readLog.call(this, options);
  });
  await at.send(0, ["a"], { copies: 50 });
  expect(mostAtOnce).toBe(1);
});

test("new records are stored if concurrent sends have taken back the sequence numbers of several batches", slow, async () => {
  await using at = await start();
  for (const values of [["a", "b", "c"], ["a"], ["d", "e", "f", "g"]])
    for (const [sequence, value] of values.entries()) expect(await at.send(sequence, [value])).toBe("NONE");
  expect(await at.stored()).toEqual(["a", "b", "c", "d", "e", "f", "g"]);
});
