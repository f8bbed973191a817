/** What becomes of a batch that has the sequence number of its producer's last one, as kafkajs sends after a request without a response. */
import { encodeBatch, type ErrorName, errorName, kafka } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { expect, test } from "vitest";
import { cluster } from "./three-nodes.test.kit.ts";

const slow = { tags: "slow" } as const;
const place = { topic: "orders", partition: 0 };
const { apis } = kafka;

interface SendOptions {
  readonly nodeId?: number | undefined;
  readonly version?: number;
  readonly codec?: "none" | "gzip";
}

/** A partition that node 1 leads. Each batch gets a later timestamp than the one before, like a retry of kafkajs. */
async function start(configs: Record<string, string> = {}) {
  const nodes = await cluster();
  const { clock, ottla, program } = nodes;
  await clock.run(ottla.admin().createTopic({ name: place.topic, assignments: [[1, 2, 3]], configs }));
  const options = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
  const dial = (nodeId = 1) => clock.run(program.network.dialFramed({ host: `node-${nodeId}`, port: 9092 }, options));
  return {
    ...nodes,
    async send(baseSequence: number, values: string[], { nodeId = 1, version = 7, codec = "none" }: SendOptions = {}) {
      await clock.advance(10);
      const toEncode = values.map((value) => ({ key: null, value: Buffer.from(value), timestamp: clock.wallMs() }));
      const records = await clock.run(
        encodeBatch(toEncode, { producerId: 7, producerEpoch: 0, baseSequence, codec, codecs: program.codecs }),
      );
      const topicData = [{ name: place.topic, partitionData: [{ index: 0, records }] }];
      const request = { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData };
      const connection = await dial(nodeId);
      void connection.send(kafka.encodeRequest(apis.produce, version, { correlationId: 1, clientId: "shop", unknownTags: [] }, request));
      const frame = await clock.run(connection.frames[Symbol.asyncIterator]().next());
      connection.close();
      const { responses } = kafka.decodeResponse(apis.produce, version, frame.value as Uint8Array).body;
      return errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1);
    },
    /** @returns a function that sends these values in one transaction, all with sequence 0, and gives the result of each send */
    async transactions() {
      const connection = new TransactionsV1Connection(await dial());
      const producer = await clock.run(connection.initProducerId("shop", 60_000));
      return async (values: string[], end: "commit" | "abort"): Promise<ErrorName[]> => {
        expect(await clock.run(connection.addPartition(producer, place))).toBe("NONE");
        const results: ErrorName[] = [];
        for (const value of values) {
          await clock.advance(10);
          results.push(await clock.run(connection.produce(producer, place, { value, sequence: 0, timestamp: clock.wallMs() })));
        }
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
