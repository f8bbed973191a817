/**
 * In a kafkajs transaction, a retry can send a stored record to another partition. These tests show when a broker rejects a request as such
 * a retry, and when it accepts an equal record.
 */
import { encodeBatch, type ErrorName, errorName, kafka, setLeaderEpoch } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { expect, test } from "vitest";
import { cluster } from "./three-nodes.test.kit.ts";

const slow = { tags: "slow" } as const;
const topic = "orders";
const REJECTED = "OUT_OF_ORDER_SEQUENCE_NUMBER";

/** Node 1 leads partition 0, node 2 partition 1, and node 3 partition 2. `send` and `commit` use a connection to node 1 by default. */
async function start(assignments = [1, 2, 3].map((leader) => [leader, (leader % 3) + 1])) {
  const nodes = await cluster();
  const { clock, ottla, program } = nodes;
  await clock.run(ottla.admin().createTopic({ name: topic, assignments, configs: { "min.insync.replicas": "1" } }));
  async function connectTo(nodeId: number): Promise<TransactionsV1Connection> {
    const limits = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
    return new TransactionsV1Connection(await clock.run(program.network.dialFramed({ host: `node-${nodeId}`, port: 9092 }, limits)));
  }
  const first = await connectTo(1);
  const producer = await clock.run(first.initProducerId("billing", 120_000));
  const sequences = assignments.map(() => 0);
  const add = async (partition: number, to = first) =>
    expect(await clock.run(to.addPartition(producer, { topic, partition }))).toBe("NONE");
  async function produce(
    partition: number,
    values: string[],
    { to = first, timeoutMs = 30_000, isCompressed = false } = {},
  ): Promise<ErrorName> {
    const { transactionalId, ...identity } = producer;
    const toEncode = values.map((value) => ({ key: null, value: Buffer.from(value), timestamp: clock.wallMs() }));
    const fields = { ...identity, baseSequence: sequences[partition] as number, isTransactional: true };
    const records = await encodeBatch(toEncode, { ...fields, codec: isCompressed ? "gzip" : "none", codecs: program.codecs });
    // kafkajs writes 0 as the leader epoch, and brokers recognize its batches by that.
    setLeaderEpoch(records, 0);
    const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }];
    const { responses } = await to.request(kafka.apis.produce, 7, { transactionalId, acks: -1, timeoutMs, topicData });
    const error = errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1);
    if (error === "NONE") sequences[partition] = (sequences[partition] as number) + values.length;
    return error;
  }
  async function send(partition: number, values: string[], to = first): Promise<ErrorName> {
    await add(partition, to);
    return clock.run(produce(partition, values, { to }));
  }
  const commit = async (to = first) => expect(await clock.run(to.end(producer, "commit"))).toBe("NONE");
  return { ...nodes, first, connectTo, add, produce, send, commit };
}

test.for([
  { pauseMs: 15_000, result: "NONE" },
  { pauseMs: 30_000, result: REJECTED },
])("an equal record for another partition after a pause of $pauseMs ms gets $result", slow, async ({ pauseMs, result }) => {
  await using at = await start();
  await at.send(1, ["a"]);
  await at.clock.advance(pauseMs);
  expect(await at.send(2, ["a"])).toBe(result);
});

test.for([
  { name: "has timed out at the broker", syncMs: 500, timeoutMs: 100, first: "REQUEST_TIMED_OUT" },
  { name: "was slow", syncMs: 5000, timeoutMs: 30_000, first: "NONE" },
])("a retry to another partition is rejected after a request that $name", slow, async ({ syncMs, timeoutMs, first }) => {
  await using at = await start();
  await at.send(0, ["earlier"]);
  await at.add(2);
  at.slow(syncMs);
  expect(await at.clock.run(at.produce(0, ["a"], { timeoutMs }))).toBe(first);
  at.slow(0);
  expect(await at.clock.run(at.produce(2, ["a"]))).toBe(REJECTED);
});

test("a retry to another partition is rejected if it arrives together with the first attempt", slow, async () => {
  await using at = await start();
  await at.send(0, ["earlier"]);
  await at.commit();
  await at.send(0, ["before"]);
  for (const partition of [1, 2]) await at.add(partition);
  expect(await at.clock.run(Promise.all([at.produce(1, ["a"]), at.produce(2, ["a"])]))).toEqual(["NONE", REJECTED]);
});

test(
  "a retry to another partition is rejected if the first attempt was stuck in the network until the client's timeout",
  slow,
  async () => {
    await using at = await start();
    await at.add(1);
    await at.clock.advance(30_000);
    expect(await at.clock.run(at.produce(1, ["a"]))).toBe("NONE");
    expect(await at.send(2, ["a"])).toBe(REJECTED);
  },
);

test("a transaction that begins after a long pause may send equal records", slow, async () => {
  await using at = await start();
  await at.send(0, ["earlier"]);
  await at.commit();
  await at.clock.advance(30_000);
  expect([await at.send(1, ["a"]), await at.send(2, ["a"])]).toEqual(["NONE", "NONE"]);
});

test("a first attempt is rejected if its retry has overtaken it on a new connection", slow, async () => {
  await using at = await start();
  await at.send(0, ["earlier"]);
  await at.add(1);
  await at.send(2, ["a"], await at.connectTo(1));
  expect(await at.clock.run(at.produce(1, ["a"]))).toBe(REJECTED);
});

test("a retry to another partition is rejected while the first attempt is still on its way to the leader", slow, async () => {
  await using at = await start();
  for (const partition of [0, 1]) await at.add(partition);
  await at.clock.run(at.produce(1, ["earlier"]));
  at.host(1).network.setFault({ bytesPerSecond: 100_000 }, "node-2");
  const large = "a".repeat(200_000);
  void at.produce(1, [large]).catch(() => {});
  await at.clock.advance(100);
  at.first.close();
  expect(await at.clock.run(at.produce(0, [large], { to: await at.connectTo(1) }))).toBe(REJECTED);
});

test("a transaction continues on a new connection although its last batch is too large to decompress", slow, async () => {
  await using at = await start();
  await at.add(1);
  expect(await at.clock.run(at.produce(1, ["a".repeat(65 << 20)], { isCompressed: true }))).toBe("NONE");
  expect(await at.send(2, ["b"], await at.connectTo(1))).toBe("NONE");
});

test("after a reconnect, a retried record is detected even if it is last in its batch and another request came first", slow, async () => {
  await using at = await start();
  await at.send(1, ["a", "b"]);
  const second = await at.connectTo(1);
  expect(await at.send(0, ["other"], second)).toBe("NONE");
  expect(await at.send(2, ["c", "d", "a"], second)).toBe(REJECTED);
});

test(
  "a retry to another partition is rejected also after another request was rejected for the partition of its first attempt",
  slow,
  async () => {
    await using at = await start();
    await at.send(1, ["a"]);
    await at.send(2, ["b"]);
    const second = await at.connectTo(1);
    expect([await at.send(1, ["b"], second), await at.send(0, ["a"], second)]).toEqual([REJECTED, REJECTED]);
  },
);

test("after a reconnect in one transaction, the next one may send equal records to several partitions", slow, async () => {
  await using at = await start();
  await at.send(1, ["a"]);
  const second = await at.connectTo(1);
  await at.send(0, ["other"], second);
  await at.commit(second);
  expect([await at.send(1, ["a"], second), await at.send(2, ["a"], second)]).toEqual(["NONE", "NONE"]);
});

test.for([
  { name: "is open and has carried only batches that this broker leads", earlierPartition: 0, closes: false, result: "NONE" },
  { name: "has closed", earlierPartition: 0, closes: true, result: REJECTED },
  { name: "has carried a batch for another leader", earlierPartition: 2, closes: false, result: REJECTED },
])("an equal record at a second broker gets $result if the connection to the first $name", slow, async (each) => {
  await using at = await start();
  await at.send(each.earlierPartition, ["earlier"]);
  await at.send(0, ["a"]);
  if (each.closes) at.first.close();
  await at.clock.advance(300);
  expect(await at.send(1, ["a"], await at.connectTo(2))).toBe(each.result);
});

test("a retry to another partition is rejected on a connection that the client had left for another entry broker", slow, async () => {
  await using at = await start();
  await at.send(0, ["earlier"]);
  await at.commit();
  await at.send(0, ["before"]);
  await at.send(1, ["a"], await at.connectTo(3));
  await at.clock.run(at.stop(3));
  expect(await at.send(0, ["a"])).toBe(REJECTED);
});

test("a retry to another partition is rejected although the broker of the first attempt has already returned", slow, async () => {
  await using at = await start([[1], [2], [2]]);
  await at.send(0, ["earlier"]);
  await at.commit();
  await at.send(0, ["before"]);
  await at.send(1, ["a"], await at.connectTo(3));
  at.cutOff(3);
  await at.clock.advance(6000);
  at.heal(3);
  await at.clock.advance(6000);
  expect(await at.send(2, ["a"])).toBe(REJECTED);
});

test(
  "a possible retry gets a retriable error while it cannot be checked, because another partition of its transaction has no leader",
  slow,
  async () => {
    await using at = await start([[1], [2], [3]]);
    await at.send(2, ["a"]);
    await at.clock.run(at.stop(3));
    expect(await at.send(1, ["b"])).toBe("NOT_ENOUGH_REPLICAS");
    await at.clock.run(at.start(3));
    await at.clock.advance(1000);
    expect([await at.send(1, ["a"]), await at.send(1, ["b"])]).toEqual([REJECTED, "NONE"]);
  },
);
