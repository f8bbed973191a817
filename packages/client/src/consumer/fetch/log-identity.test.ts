import { emptyBatch, errors, kafka, readBatchHeader } from "@ottla/protocol";
import { expect, test } from "vitest";
import { NO_TOPIC_ID } from "../../kafka/topic-ids.ts";
import { ScriptedKafka } from "../../testing/scripted-kafka.test.kit.ts";
import { LogIdentity } from "./log-identity.ts";

const name = "orders";

/** A topic without an id that has the records a and b, and a consumer that has read them from `offset` on. A fetch gets one batch. */
async function consuming(server: ScriptedKafka, offset = 0) {
  const log = { batches: [] as Buffer[], start: 0, leaderEpoch: 0 };
  const { metadata, produce, fetch, listOffsets } = kafka.apis;
  server.on(metadata, () => {
    const partitions = [{ errorCode: 0, partitionIndex: 0, leaderId: 1, leaderEpoch: log.leaderEpoch, replicaNodes: [1], isrNodes: [1] }];
    const topics = [{ errorCode: 0, name, topicId: NO_TOPIC_ID, partitions }];
    return { brokers: [{ nodeId: 1, host: "kafka", port: 9092 }], clusterId: "one", controllerId: 1, topics };
  });
  server.on(produce, ({ topicData }) => {
    const batch = Buffer.from(topicData[0]?.partitionData[0]?.records ?? []);
    const baseOffset = log.batches.push(batch) - 1;
    batch.writeBigInt64BE(BigInt(baseOffset));
    batch.writeInt32BE(log.leaderEpoch, 12);
    return { responses: [{ name, topicId: NO_TOPIC_ID, partitionResponses: [{ index: 0, errorCode: 0, baseOffset }] }] };
  });
  server.on(listOffsets, ({ topics }) => {
    const found = topics[0]?.partitions[0]?.timestamp === -2 ? log.start : log.batches.length;
    return { topics: [{ name, partitions: [{ partitionIndex: 0, errorCode: 0, offset: found }] }] };
  });
  server.on(
    fetch,
    ({ topics }) => {
      const from = topics[0]?.partitions[0]?.fetchOffset ?? 0;
      const end = log.batches.length;
      const errorCode = from < log.start || from > end ? errors.OFFSET_OUT_OF_RANGE.code : 0;
      const offsets = { highWatermark: end, lastStableOffset: end, logStartOffset: log.start };
      const partitions = [{ partitionIndex: 0, errorCode, ...offsets, abortedTransactions: [], records: log.batches[from] ?? null }];
      return { responses: [{ topic: name, topicId: NO_TOPIC_ID, partitions }] };
    },
    50,
  );
  const client = server.client();
  const producer = client.producer({ acks: 1 });
  const send = async (values: string): Promise<void> => {
    for (const value of values) await server.run(producer.send(name, { value }));
  };
  await send("ab");
  const consumer = client.consumer({ assign: [{ topic: name, partition: 0, offset }], offsetReset: "earliest" });
  let seen = "";
  consumer.run({ eachRecord: ({ value }) => void (seen += String(value)) }).catch((error: unknown) => (seen += ` ${String(error)}`));
  const wait = (): Promise<void> => server.host.clock.advance(2_000);
  await wait();
  return async function afterPause(change: Partial<typeof log>, values: string): Promise<string> {
    consumer.pause();
    await wait();
    Object.assign(log, change);
    await send(values);
    consumer.resume();
    await wait();
    return seen;
  };
}

test.each([
  [0, "x", "abx"],
  [0, "xy", "abxy"],
  [0, "xyz", "abxyz"],
  [2, "xyz", "xyz"],
])("a consumer that began at offset %i reads all of a recreated topic with the records %s", async (offset, values, expected) => {
  await using server = await ScriptedKafka.start();
  const afterPause = await consuming(server, offset);
  expect(await afterPause({ batches: [] }, values)).toBe(expected);
});

test("a consumer fails if it cannot tell whether its topic was recreated or had an unclean election", async () => {
  await using server = await ScriptedKafka.start();
  const afterPause = await consuming(server);
  expect(await afterPause({ batches: [], leaderEpoch: 1 }, "xyz")).toMatch(/^ab .*created again, or an unclean election/);
});

test.each([{}, { start: 2 }, { leaderEpoch: 1 }])(
  "a consumer reads no record twice if the log is still the same after the change %j",
  async (change) => {
    await using server = await ScriptedKafka.start();
    const afterPause = await consuming(server);
    expect(await afterPause(change, "cd")).toBe("abcd");
    expect(server.logged).toEqual([]);
  },
);

test.each([
  { timeMs: 899, change: "recreated" },
  { timeMs: 1_000, change: null },
  { timeMs: 1_001, change: "recreated" },
])("if a refetched batch has other bounds and time $timeMs instead of 900 to 1000, the change is $change", ({ timeMs, change }) => {
  const identity = new LogIdentity();
  identity.batch = {
    ...readBatchHeader(emptyBatch({ baseOffset: 0, lastOffset: 4, leaderEpoch: 0 })),
    baseTimestamp: 900,
    maxTimestamp: 1_000,
  };
  const found = Buffer.from(emptyBatch({ baseOffset: identity.onFetch(5, 0, 500), lastOffset: 9, leaderEpoch: 0 }));
  const timestampPositions = [27, 35];
  for (const at of timestampPositions) found.writeBigInt64BE(BigInt(timeMs), at);
  expect(identity.onFetched(found, 0)).toBe(change);
});
