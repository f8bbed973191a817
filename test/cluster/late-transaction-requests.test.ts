import type { ErrorName } from "@ottla/protocol";
import { TransactionsV1Connection as Connection } from "@ottla/testbed";
import { describe, expect, test } from "vitest";
import { cluster, IDS } from "./three-nodes.test.kit.ts";

// With transactions v1 a request does not say which transaction it belongs to (T4). A request on a connection that the producer has left
// stands for one that the network has delayed.

const topic = "orders";
const group = "shop";
const input = { topic, partition: 0 };
const login = { user: "shop", password: "a-test-password" };
const retriable: readonly ErrorName[] = [
  "CONCURRENT_TRANSACTIONS",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "NOT_COORDINATOR",
  "UNKNOWN_TOPIC_OR_PARTITION",
];

/** Three nodes, and a producer that has committed its first transaction over the connection `first`.
 * @param o.isNamed whether the client names its software, as all but kafkajs and a few others do */
async function start({ isNamed, hasSasl = false }: { isNamed: boolean; hasSasl?: boolean }) {
  const sasl = {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
    "grpc.security.protocol": "PLAINTEXT",
    "node.security.protocol": "PLAINTEXT",
    "sasl.initial.users": `${login.user}=${login.password}`,
  };
  const nodes = await cluster(hasSasl ? sasl : {});
  const { clock, ottla, program } = nodes;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: topic, partitions: 3 }));
  const connect = async (nodeId: number): Promise<Connection> => {
    await clock.advance(1);
    const options = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
    const connection = new Connection(await clock.run(program.network.dialFramed({ host: `node-${nodeId}`, port: 9092 }, options)));
    if (isNamed) await clock.run(connection.nameSoftware());
    if (hasSasl) await clock.run(connection.authenticate(login));
    return connection;
  };
  const once = (request: Promise<ErrorName>): Promise<ErrorName> => clock.run(request);
  const retried = async (request: () => Promise<ErrorName>): Promise<void> => {
    let error = await once(request());
    for (let tries = 1; retriable.includes(error) && tries < 20; tries++) error = await once(request());
    expect(error).toBe("NONE");
  };
  const first = await connect(1);
  const producer = await clock.run(first.initProducerId("shop", 60_000));
  const sequences = [0, 0, 0];
  const write = async (coordinator: Connection, partition: number, value: string): Promise<void> => {
    await retried(() => coordinator.addPartition(producer, { topic, partition }));
    const record = { value, sequence: sequences[partition] ?? 0, timestamp: clock.wallMs() };
    sequences[partition] = record.sequence + 1;
    const leader = await connect((await clock.run(admin.describeTopics([topic])))[0]?.partitions[partition]?.leader ?? -1);
    await retried(() => leader.produce(producer, { topic, partition }, record));
  };
  const end = (coordinator: Connection, how: "commit" | "abort"): Promise<void> => retried(() => coordinator.end(producer, how));
  await write(first, 0, "first");
  await end(first, "commit");
  return {
    ...nodes,
    first,
    producer,
    connect,
    once,
    write,
    end,
    async commitOffset(coordinator: Connection, groupCoordinator: Connection, offset: number): Promise<void> {
      await retried(() => coordinator.addOffsets(producer, group));
      await retried(() => groupCoordinator.commitOffset(producer, group, input, offset));
    },
    async committedValues(): Promise<string[]> {
      const values: string[] = [];
      const consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
      return values.toSorted();
    },
    committedOffset: async () => (await clock.run(admin.fetchGroupOffsets(group, [input])))[0]?.offset,
    state: async () => (await clock.run(admin.describeTransactions(["shop"])))[0]?.state,
  };
}

describe.each([
  { client: "names its software", isNamed: true, nextNode: 2, closes: false },
  { client: "names its software before it authenticates", isNamed: true, hasSasl: true, nextNode: 2, closes: false },
  { client: "has no name, and has reconnected to the same broker", isNamed: false, nextNode: 1, closes: false },
  { client: "has no name, and closes the connection", isNamed: false, nextNode: 2, closes: true },
])("a client that $client", ({ nextNode, closes, ...client }) => {
  async function deliver({ clock, first }: Awaited<ReturnType<typeof start>>, request: Promise<ErrorName>): Promise<void> {
    const settled = request.catch(() => {});
    if (closes) await clock.advance(200).then(() => first.close());
    await clock.run(settled);
    await clock.advance(1_000);
  }

  test.each([
    { late: "abort", next: "commit", values: ["credit", "debit", "first"] },
    { late: "commit", next: "abort", values: ["first", "second"] },
  ] as const)("does not have its transaction split by a late $late of the previous transaction", async ({ late, next, values }) => {
    await using rig = await start(client);
    await rig.write(rig.first, 0, "second");
    const second = await rig.connect(nextNode);
    await rig.end(second, late);
    await rig.write(second, 1, "debit");
    await deliver(rig, rig.first.end(rig.producer, late));
    await rig.write(second, 2, "credit");
    await rig.end(second, next);
    expect(await rig.committedValues()).toEqual(values);
  });

  test.each(["AddPartitionsToTxn", "AddOffsetsToTxn"])("does not have a new transaction started by a late %s", async (api) => {
    await using rig = await start(client);
    const { first, producer } = rig;
    const second = await rig.connect(nextNode);
    await rig.write(second, 0, "second");
    await rig.end(second, "commit");
    await deliver(rig, api === "AddOffsetsToTxn" ? first.addOffsets(producer, group) : first.addPartition(producer, input));
    expect(await rig.state()).toBe("committed");
  });
});

test("a second late request that is right behind the first does not pass for its retry", async () => {
  await using rig = await start({ isNamed: true });
  const { first, producer } = rig;
  const second = await rig.connect(2);
  await rig.write(second, 0, "second");
  await rig.end(second, "abort");
  await rig.write(second, 1, "third");
  await rig.clock.run(Promise.all([first.end(producer, "abort"), first.end(producer, "abort")]));
  expect(await rig.state()).toBe("ongoing");
});

test("a client that does not name its software can end its transactions at other brokers, over old connections", async () => {
  await using rig = await start({ isNamed: false });
  const { producer, once } = rig;
  const connections = [await rig.connect(2), await rig.connect(3), rig.first, await rig.connect(1)];
  for (const [at, coordinator] of connections.entries()) {
    expect(await once((connections[at - 1] ?? rig.first).addOffsets(producer, group))).toBe("NONE");
    expect(await once(coordinator.end(producer, "commit"))).toBe("NONE");
  }
});

test("a client that stays with its connections never has to retry", async () => {
  await using rig = await start({ isNamed: true });
  const { first, once } = rig;
  const groupCoordinator = await rig.connect(2);
  const producer = await rig.clock.run(first.initProducerId("shop", 60_000));
  const errors = new Set<ErrorName>();
  for (const offsets of [[1], [2, 3], [], [4]]) {
    errors.add(await once(first.addPartition(producer, input)));
    for (const offset of offsets) {
      errors.add(await once(first.addOffsets(producer, group)));
      errors.add(await once(groupCoordinator.commitOffset(producer, group, input, offset)));
    }
    errors.add(await once(first.end(producer, "commit")));
  }
  expect([...errors]).toEqual(["NONE"]);
  expect(await rig.committedOffset()).toBe(4);
});

test("a client that aborts after every error, and never retries, commits its offsets in the end", async () => {
  await using rig = await start({ isNamed: true });
  const { first, producer, once } = rig;
  const outcomes: ("commit" | "abort")[] = [];
  for (let offset = 1; offset <= 5; offset++) {
    await once(first.addOffsets(producer, group));
    outcomes.push((await once(first.commitOffset(producer, group, input, offset))) === "NONE" ? "commit" : "abort");
    await rig.end(first, outcomes.at(-1)!);
  }
  expect([outcomes, await rig.committedOffset()]).toEqual([["abort", "abort", "commit", "commit", "commit"], 5]);
});

describe("a late TxnOffsetCommit", () => {
  test("does not commit an aborted offset with the next transaction", async () => {
    await using rig = await start({ isNamed: false });
    const { first, producer } = rig;
    const abandoned = await rig.connect(2);
    await rig.commitOffset(first, abandoned, 10);
    await rig.end(first, "commit");
    // The producer stops waiting for offset 30, and does not send it again.
    await rig.once(first.addOffsets(producer, group));
    await rig.end(first, "abort");
    await rig.once(first.addOffsets(producer, group));
    await rig.once(abandoned.commitOffset(producer, group, input, 30));
    await rig.end(first, "commit");
    expect(await rig.committedOffset()).toBe(10);
  });

  test.each([
    { of: "the next transaction", endsBetween: true },
    { of: "its own transaction", endsBetween: false },
  ])("does not replace a newer offset of $of", async ({ endsBetween }) => {
    await using rig = await start({ isNamed: true });
    const { first, producer } = rig;
    const [abandoned, next] = [await rig.connect(2), await rig.connect(3)];
    await rig.commitOffset(first, abandoned, 10);
    await rig.commitOffset(first, next, 20);
    if (endsBetween) await rig.end(first, "commit");
    await rig.commitOffset(first, next, 30);
    await rig.once(abandoned.commitOffset(producer, group, input, 20));
    await rig.end(first, "commit");
    expect(await rig.committedOffset()).toBe(30);
  });

  test("does not replace a newer offset in the first transaction of an epoch", async () => {
    await using rig = await start({ isNamed: true });
    const { first, once } = rig;
    const [abandoned, next] = [await rig.connect(2), await rig.connect(3)];
    const producer = await rig.clock.run(first.initProducerId("shop", 60_000));
    await once(first.addOffsets(producer, group));
    for (const offset of [10, 20]) await once(next.commitOffset(producer, group, input, offset));
    await once(abandoned.commitOffset(producer, group, input, 10));
    await once(first.end(producer, "commit"));
    expect(await rig.committedOffset()).toBe(20);
  });
});

test("late requests change nothing after a failover of the controllers", async () => {
  await using rig = await start({ isNamed: true });
  const { clock, producer } = rig;
  const { leaderId } = await clock.run(rig.ottla.admin().describeQuorum());
  const [one = 0, other = 0] = IDS.filter((nodeId) => nodeId !== leaderId);
  const [abandoned, next] = [await rig.connect(one), await rig.connect(other)];
  await rig.commitOffset(abandoned, abandoned, 10);
  await rig.end(next, "abort");
  await rig.commitOffset(next, next, 20);
  rig.kill(leaderId);
  await clock.advance(10_000);
  await rig.once(abandoned.commitOffset(producer, group, input, 10));
  await rig.once(abandoned.end(producer, "abort"));
  await rig.end(next, "commit");
  expect(await rig.committedOffset()).toBe(20);
});
