import { memoryHost, type MemoryHost } from "@ottla/host";
import { batches, encodeBatchSync, errorName, kafka, readEndMarker, type Uuid } from "@ottla/protocol";
import { expect, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import type { Node, Settings } from "./node.ts";
import { ask, KAFKA_PORT, request } from "./kafka.test.kit.ts";

const { addPartitionsToTxn, createTopics, endTxn, fetch, initProducerId, listOffsets, listTransactions, metadata, produce } = kafka.apis;
const { deleteRecords, describeProducers, txnOffsetCommit, offsetFetch } = kafka.apis;

/** Errors after which a producer asks again. */
const passing = new Set(["NOT_LEADER_OR_FOLLOWER", "NOT_ENOUGH_REPLICAS", "NOT_COORDINATOR", "CONCURRENT_TRANSACTIONS"]);

/** Three nodes with topic `t` of two partitions, and a client that speaks with any of them. */
class Cluster {
  readonly client: MemoryHost;
  readonly #settings: Settings;
  #hosts: readonly MemoryHost[];
  #nodes: readonly Node[] = [];

  private constructor(hosts: readonly MemoryHost[], client: MemoryHost, settings: Settings) {
    this.#hosts = hosts;
    this.client = client;
    this.#settings = settings;
  }

  static async start(settings: Settings = {}): Promise<Cluster> {
    const hosts = machines();
    const cluster = new Cluster(hosts, memoryHost({ seed: 4, beside: hosts[0], hostName: "client" }), settings);
    await cluster.#run();
    const topic = { name: "t", numPartitions: 2, replicationFactor: 3, assignments: [], configs: [] };
    await ask(cluster.client, 1, createTopics, 7, { topics: [topic], timeoutMs: 5000, validateOnly: false });
    return cluster;
  }

  async #run(): Promise<void> {
    const settings = (nodeId: number) => ({ ...voterSettings(nodeId, 3), listeners: `PLAINTEXT://node-${nodeId}:${KAFKA_PORT}` });
    const nodes = this.#hosts.map((host, at) => start(host, { ...settings(at + 1), ...this.#settings }));
    this.#nodes = await this.client.clock.run(Promise.all(nodes));
  }

  /** Cuts the power of all machines, after an orderly stop or in the midst of work, and starts them again. */
  async restart(o: { isOrderly: boolean }): Promise<void> {
    if (o.isOrderly) await this.client.clock.run(Promise.all(this.#nodes.map((node) => node.close())));
    for (const host of this.#hosts) host.crash();
    this.#hosts = this.#hosts.map((host) => host.restart());
    await this.#run();
  }

  /** Takes a node off the network, for good. */
  lose(lost: number): void {
    for (const [at, { network }] of this.#hosts.entries())
      for (const other of [1, 2, 3]) {
        if (other === at + 1 || (other !== lost && at + 1 !== lost)) continue;
        network.setFault({ refused: true }, `node-${other}`);
        network.reset(`node-${other}`);
      }
  }

  async leaderOf(partition: number, via = 1): Promise<number> {
    const { topics } = await ask(this.client, via, metadata, 9, { topics: [{ name: "t" }] });
    return topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId ?? -1;
  }

  /** The values that a reader gets, and the last stable offset. */
  async read(
    partition: number,
    isolationLevel: 0 | 1,
    via = 1,
    fetchOffset = 0,
  ): Promise<{ values: string[]; stable: number; aborted: number; abortedFrom: number[] }> {
    const asked = { partition, fetchOffset, partitionMaxBytes: 1 << 20 };
    const request = { maxWaitMs: 0, minBytes: 0, isolationLevel, topics: [{ topic: "t", partitions: [asked] }], forgottenTopicsData: [] };
    const { responses } = await ask(this.client, await this.leaderOf(partition, via), fetch, 11, request);
    const found = responses[0]?.partitions[0];
    expect(errorName(found?.errorCode ?? -1)).toBe("NONE");
    const ahead = [...(found?.abortedTransactions ?? [])];
    const aborted = new Set<number>();
    const values: string[] = [];
    for (const { header, bytes } of batches(found?.records ?? new Uint8Array(0))) {
      while ((ahead[0]?.firstOffset ?? Infinity) <= header.lastOffset) aborted.add(ahead.shift()?.producerId ?? -1);
      if (header.isControl) aborted.delete(header.producerId);
      else if (!header.isTransactional || !aborted.has(header.producerId)) values.push(Buffer.from(bytes.subarray(-2, -1)).toString());
    }
    const abortedFrom = (found?.abortedTransactions ?? []).map(({ firstOffset }) => firstOffset);
    return { values, stable: found?.lastStableOffset ?? -1, aborted: abortedFrom.length, abortedFrom };
  }

  /** How transactions ended, as the partition's log says. */
  async ends(partition: number): Promise<string[]> {
    const asked = { partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 };
    const request = {
      maxWaitMs: 0,
      minBytes: 0,
      isolationLevel: 0,
      topics: [{ topic: "t", partitions: [asked] }],
      forgottenTopicsData: [],
    };
    const { responses } = await ask(this.client, await this.leaderOf(partition), fetch, 11, request);
    const controls = [...batches(responses[0]?.partitions[0]?.records ?? new Uint8Array(0))].filter(({ header }) => header.isControl);
    return controls.map(({ header, bytes }) => (readEndMarker(header, bytes)?.committed ? "commit" : "abort"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.clock.run(Promise.all(this.#nodes.map((node) => node.close())));
  }
}

/** A producer that asks again after errors that pass. */
class Producer {
  readonly #cluster: Cluster;
  readonly #sequences = new Map<number, number>();
  readonly #transactionalId: string;
  producerId = -1;
  producerEpoch = -1;
  via = 1;

  constructor(cluster: Cluster, transactionalId: string) {
    this.#cluster = cluster;
    this.#transactionalId = transactionalId;
  }

  async begin(): Promise<void> {
    await this.#repeat(async () => {
      const answer = await ask(this.#cluster.client, this.via, initProducerId, 4, {
        transactionalId: this.#transactionalId,
        transactionTimeoutMs: 10_000,
      });
      Object.assign(this, answer);
      return answer.errorCode;
    });
  }

  /** @param version below 12 a partition must have been added before */
  async send(partition: number, value: string, version = 12): Promise<string> {
    const { producerId, producerEpoch } = this;
    const baseSequence = this.#sequences.get(partition) ?? 0;
    const records = encodeBatchSync([{ timestamp: 1, key: null, value: Buffer.from(value) }], {
      producerId,
      producerEpoch,
      baseSequence,
      isTransactional: true,
    });
    const error = await this.#repeat(async () => {
      const leader = await this.#cluster.leaderOf(partition, this.via);
      if (leader < 0) return 6;
      const { responses } = await ask(this.#cluster.client, leader, produce, version, {
        transactionalId: this.#transactionalId,
        acks: -1,
        timeoutMs: 5000,
        topicData: [{ name: "t", partitionData: [{ index: partition, records }] }],
      });
      return responses[0]?.partitionResponses[0]?.errorCode ?? -1;
    });
    if (error === "NONE") this.#sequences.set(partition, baseSequence + 1);
    return error;
  }

  async add(...partitions: number[]): Promise<string> {
    const { producerId, producerEpoch } = this;
    return this.#repeat(async () => {
      const { resultsByTopic } = await ask(this.#cluster.client, this.via, addPartitionsToTxn, 3, {
        transactionalId: this.#transactionalId,
        producerId,
        producerEpoch,
        topics: [{ name: "t", partitions }],
      });
      return resultsByTopic[0]?.resultsByPartition[0]?.partitionErrorCode ?? -1;
    });
  }

  /** @param version from 5 on the producer goes on with the next epoch */
  async end(committed: boolean, version = 5): Promise<string> {
    const { producerId, producerEpoch } = this;
    return this.#repeat(async () => {
      const answer = await ask(this.#cluster.client, this.via, endTxn, version, {
        transactionalId: this.#transactionalId,
        producerId,
        producerEpoch,
        committed,
      });
      if (answer.errorCode === 0 && version >= 5) {
        Object.assign(this, { producerId: answer.producerId, producerEpoch: answer.producerEpoch });
        this.#sequences.clear();
      }
      return answer.errorCode;
    });
  }

  async #repeat(attempt: () => Promise<number>): Promise<string> {
    for (let left = 300; ; left--) {
      const error = errorName(await attempt());
      if (!passing.has(error) || left === 0) return error;
      await this.#cluster.client.clock.advance(100);
    }
  }
}

test("readers of committed records see all of a transaction or nothing, in every partition", { tags: "slow" }, async () => {
  await using cluster = await Cluster.start();
  const [one, other] = [new Producer(cluster, "one"), new Producer(cluster, "other")];
  await one.begin();
  await other.begin();
  expect([await one.send(0, "a"), await other.send(0, "x"), await one.send(1, "b")]).toEqual(["NONE", "NONE", "NONE"]);
  expect(await cluster.read(0, 0)).toMatchObject({ values: ["a", "x"] });
  expect(await cluster.read(0, 1)).toMatchObject({ values: [], stable: 0 });
  expect(await one.end(true)).toBe("NONE");
  expect(await cluster.read(0, 1)).toMatchObject({ values: ["a"], stable: 1 });
  expect(await cluster.read(1, 1)).toMatchObject({ values: ["b"], stable: 2 });
  expect(await other.end(false)).toBe("NONE");
  expect(await cluster.read(0, 1)).toMatchObject({ values: ["a"], stable: 4, aborted: 1 });
  // The end of the partition is what a reader reaches: its lag does not stay at 1.
  const end = await ask(cluster.client, await cluster.leaderOf(0), listOffsets, 5, {
    replicaId: -1,
    isolationLevel: 1,
    topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }],
  });
  expect(end.topics[0]?.partitions[0]?.offset).toBe(4);
});

test("with transactions v1, a producer must add its partitions first, and keeps its epoch", { tags: "slow" }, async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "old");
  await producer.begin();
  expect([await producer.send(0, "a", 9), await producer.send(0, "a", 11)]).toEqual(["INVALID_TXN_STATE", "TRANSACTION_ABORTABLE"]);
  expect([await producer.add(0), await producer.send(0, "a", 9), await producer.end(true, 3)]).toEqual(["NONE", "NONE", "NONE"]);
  expect([await producer.add(0), await producer.send(0, "b", 9), await producer.end(false, 3)]).toEqual(["NONE", "NONE", "NONE"]);
  expect([await producer.add(0), await producer.send(0, "c", 9), await producer.end(true, 3)]).toEqual(["NONE", "NONE", "NONE"]);
  expect(await cluster.read(0, 1)).toMatchObject({ values: ["a", "c"], stable: 6 });
  expect(producer.producerEpoch).toBe(0);
});

// One of the three leads the controllers, and each leads some of the partitions.
test.each([1, 2, 3])(
  "a transaction continues when node %i is lost, and the new leaders write its markers",
  { tags: "slow" },
  async (lost) => {
    await using cluster = await Cluster.start();
    const producer = new Producer(cluster, "payments");
    producer.via = 1 + (lost % 3);
    await producer.begin();
    expect([await producer.send(0, "a"), await producer.send(1, "b")]).toEqual(["NONE", "NONE"]);
    cluster.lose(lost);
    expect([await producer.send(0, "c"), await producer.end(true)]).toEqual(["NONE", "NONE"]);
    expect([await producer.send(1, "d"), await producer.end(false)]).toEqual(["NONE", "NONE"]);
    expect(await cluster.read(0, 1, producer.via)).toMatchObject({ values: ["a", "c"], stable: 3 });
    expect(await cluster.read(1, 1, producer.via)).toMatchObject({ values: ["b"], stable: 4 });
  },
);

test(
  "the transaction of a vanished producer is aborted after its timeout, and its offsets do not delay others",
  { tags: "slow" },
  async () => {
    await using cluster = await Cluster.start();
    const producer = new Producer(cluster, "gone");
    await producer.begin();
    await producer.send(0, "a");
    const { producerId, producerEpoch } = producer;
    const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: null }];
    const commit = { transactionalId: "gone", groupId: "g", producerId, producerEpoch, topics: [{ name: "t", partitions }] };
    const committed = async (version: number) => {
      const { topics } = await ask(cluster.client, 1, txnOffsetCommit, version, commit);
      return errorName(topics[0]?.partitions[0]?.errorCode ?? -1);
    };
    // Up to version 4 a producer adds the group first: what comes late then must not begin another transaction.
    const before = [await committed(3), await committed(4)];
    expect([...before, await committed(5)]).toEqual(["INVALID_TXN_STATE", "TRANSACTION_ABORTABLE", "NONE"]);
    // Offsets that would replace those of the transaction may be late too, on a new connection.
    expect(await committed(3)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    const offset = async () => {
      const asked = { groupId: "g", topics: [{ name: "t", partitionIndexes: [0] }], requireStable: true };
      const { topics } = await ask(cluster.client, 1, offsetFetch, 7, asked);
      const found = topics?.[0]?.partitions[0];
      return [errorName(found?.errorCode ?? -1), found?.committedOffset];
    };
    expect(await offset()).toEqual(["UNSTABLE_OFFSET_COMMIT", -1]);
    await cluster.client.clock.advance(12_000);
    expect(await offset()).toEqual(["NONE", -1]);
    expect(await cluster.read(0, 1)).toMatchObject({ values: [], stable: 2 });
    expect(await producer.send(0, "b")).toBe("INVALID_PRODUCER_EPOCH");
  },
);

test("a transaction that commits -1 deletes its group's offset when it is committed, and not before", { tags: "slow" }, async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "rewinds");
  const commit = async (committedOffset: number) => {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }];
    const { producerId, producerEpoch } = producer;
    const transaction = { transactionalId: "rewinds", groupId: "g", producerId, producerEpoch, topics };
    return errorName((await ask(cluster.client, 1, txnOffsetCommit, 5, transaction)).topics[0]?.partitions[0]?.errorCode ?? -1);
  };
  const offset = async () => {
    const { topics } = await ask(cluster.client, 1, offsetFetch, 7, { groupId: "g", topics: [{ name: "t", partitionIndexes: [0] }] });
    return topics?.[0]?.partitions[0]?.committedOffset;
  };
  await producer.begin();
  expect([await commit(7), await producer.end(true), await offset()]).toEqual(["NONE", "NONE", 7]);
  expect([await commit(-2), await offset(), await producer.end(false), await offset()]).toEqual(["NONE", 7, "NONE", 7]);
  expect([await commit(-1), await offset(), await producer.end(true), await offset()]).toEqual(["NONE", 7, "NONE", -1]);
});

test("aborted transactions are listed in the order in which they began, as kafkajs needs them", { tags: "slow" }, async () => {
  await using cluster = await Cluster.start();
  const [first, second] = [new Producer(cluster, "first"), new Producer(cluster, "second")];
  for (const producer of [first, second]) {
    await producer.begin();
    expect(await producer.send(0, "x")).toBe("NONE");
  }
  expect([await second.end(false), await first.end(false)]).toEqual(["NONE", "NONE"]);
  expect(await cluster.read(0, 1)).toMatchObject({ abortedFrom: [0, 1] });
});

test("a reader that waits for many bytes gets them as soon as their transaction is committed", async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "payments");
  await producer.begin();
  expect(await producer.send(0, "x".repeat(2_000))).toBe("NONE");
  const { clock } = cluster.client;
  const leader = await cluster.leaderOf(0);
  const startedMs = clock.monotonicMs();
  const waiting = request(cluster.client, leader, fetch, 11, {
    maxWaitMs: 60_000,
    minBytes: 1_000,
    isolationLevel: 1,
    forgottenTopicsData: [],
    topics: [{ topic: "t", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }],
  });
  expect(await producer.end(true)).toBe("NONE");
  const { responses } = await clock.run(waiting);
  expect(responses[0]?.partitions[0]?.records?.length).toBeGreaterThan(2_000);
  expect(clock.monotonicMs() - startedMs).toBeLessThan(10_000);
});

test("readers are not sent below the start of a partition when an open transaction has lost its first records", async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "payments");
  await producer.begin();
  expect([await producer.send(0, "a"), await producer.send(0, "b")]).toEqual(["NONE", "NONE"]);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 1 }] }];
  await ask(cluster.client, await cluster.leaderOf(0), deleteRecords, 1, { topics, timeoutMs: 5000 });
  expect(await cluster.read(0, 1, 1, 1)).toMatchObject({ values: [], stable: 1 });
  expect(await producer.end(true)).toBe("NONE");
  expect(await cluster.read(0, 1, 1, 1)).toMatchObject({ values: ["b"], stable: 3 });
});

test("transactional requests with a negative producer epoch get INVALID_PRODUCER_ID_MAPPING", async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "payments");
  await producer.begin();
  const { producerId } = producer;
  producer.producerEpoch = -5;
  const refused = "INVALID_PRODUCER_ID_MAPPING";
  expect([await producer.send(0, "a"), await producer.add(0), await producer.end(true)]).toEqual([refused, refused, refused]);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: null }] }];
  const commit = { transactionalId: "payments", groupId: "g", producerId, producerEpoch: -5, topics };
  const answer = await ask(cluster.client, 1, txnOffsetCommit, 5, commit);
  expect(errorName(answer.topics[0]?.partitions[0]?.errorCode ?? -1)).toBe(refused);
});

test("of three brokers, one lists a transaction: tools ask all of them", async () => {
  await using cluster = await Cluster.start();
  const ids = ["a", "b", "c", "d", "e", "f"];
  for (const id of ids) await new Producer(cluster, id).begin();
  const lists = [];
  for (const via of [1, 2, 3]) {
    const asked = { stateFilters: [], producerIdFilters: [], transactionalIdPattern: null };
    const { transactionStates } = await ask(cluster.client, via, listTransactions, 2, asked);
    lists.push(...transactionStates.map(({ transactionalId }) => transactionalId));
  }
  expect(lists.sort()).toEqual(ids);
});

test("every replica of a partition tells which transactions are open in it", { tags: "slow" }, async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "payments");
  await producer.begin();
  expect(await producer.send(1, "a")).toBe("NONE");
  for (const via of [1, 2, 3]) {
    const { topics } = await ask(cluster.client, via, describeProducers, 0, { topics: [{ name: "t", partitionIndexes: [1] }] });
    const { producerId, producerEpoch } = producer;
    expect(topics[0]?.partitions).toMatchObject([
      { errorCode: 0, activeProducers: [{ producerId, producerEpoch, currentTxnStartOffset: 0 }] },
    ]);
  }
});

test(
  "after a power failure that lost transaction markers, read_committed consumers still get exactly the committed records",
  { tags: "slow" },
  async () => {
    await using cluster = await Cluster.start({ "log.flush.policy": "os" });
    const [paid, cancelled] = [new Producer(cluster, "paid"), new Producer(cluster, "cancelled")];
    for (const producer of [paid, cancelled]) await producer.begin();
    expect([await paid.send(0, "a"), await cancelled.send(0, "x"), await paid.send(1, "b")]).toEqual(["NONE", "NONE", "NONE"]);
    await cluster.restart({ isOrderly: true });
    expect([await paid.end(true), await cancelled.end(false)]).toEqual(["NONE", "NONE"]);
    await cluster.restart({ isOrderly: false });
    await cluster.client.clock.advance(5_000);
    expect(await cluster.read(0, 1)).toMatchObject({ values: ["a"], stable: 4 });
    expect(await cluster.read(1, 1)).toMatchObject({ values: ["b"], stable: 2 });
    expect([await cancelled.send(0, "c"), await cancelled.end(true)]).toEqual(["NONE", "NONE"]);
    expect(await cluster.read(0, 1)).toMatchObject({ values: ["a", "c"], stable: 6 });
  },
);

test("a partition gets an abort marker only if the aborted transaction wrote records to it", { tags: "slow" }, async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "old");
  await producer.begin();
  const transact = async (partition: number, value: string, committed: boolean) =>
    expect([
      await producer.add(partition),
      value === "" ? "NONE" : await producer.send(partition, value, 9),
      await producer.end(committed, 3),
    ]).toEqual(["NONE", "NONE", "NONE"]);
  await transact(0, "a", false);
  await transact(0, "b", true);
  await transact(0, "", false);
  await transact(1, "x", false);
  await transact(0, "c", true);
  // @platformatic/kafka leaves out everything between the first record of an aborted transaction and its producer's last abort.
  expect(await cluster.ends(0)).toEqual(["abort", "commit", "commit", "commit", "commit"]);
  expect(await cluster.read(0, 1)).toMatchObject({ values: ["b", "c"], aborted: 1 });
});

test(
  "a transaction whose first records were lost in a power failure cannot continue, and the next transaction works",
  { tags: "slow" },
  async () => {
    await using cluster = await Cluster.start({ "log.flush.policy": "os" });
    const producer = new Producer(cluster, "payments");
    await producer.begin();
    expect(await producer.send(0, "a")).toBe("NONE");
    await cluster.restart({ isOrderly: false });
    expect(await producer.send(0, "b")).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    expect([await producer.end(false), await producer.send(0, "c"), await producer.end(true)]).toEqual(["NONE", "NONE", "NONE"]);
    expect(await cluster.read(0, 1)).toMatchObject({ values: ["c"] });
  },
);

test("AddPartitionsToTxn 5 adds to one transaction and verifies each partition of another", async () => {
  await using cluster = await Cluster.start();
  const [one, other] = [new Producer(cluster, "one"), new Producer(cluster, "other")];
  await one.begin();
  await other.begin();
  await other.add(1);
  const topics = [{ name: "t", partitions: [0, 1] }];
  const { resultsByTransaction } = await ask(cluster.client, 1, addPartitionsToTxn, 5, {
    transactions: [
      { transactionalId: "one", producerId: one.producerId, producerEpoch: one.producerEpoch, verifyOnly: false, topics },
      { transactionalId: "other", producerId: other.producerId, producerEpoch: other.producerEpoch, verifyOnly: true, topics },
      { transactionalId: "nobody", producerId: 77, producerEpoch: 0, verifyOnly: true, topics },
    ],
  });
  const results = resultsByTransaction.map(({ transactionalId, topicResults }) => [
    transactionalId,
    topicResults[0]?.resultsByPartition.map(({ partitionErrorCode }) => errorName(partitionErrorCode)),
  ]);
  expect(Object.fromEntries(results)).toEqual({
    one: ["NONE", "NONE"],
    other: ["TRANSACTION_ABORTABLE", "NONE"],
    nobody: ["INVALID_PRODUCER_ID_MAPPING", "INVALID_PRODUCER_ID_MAPPING"],
  });
  expect([await one.send(0, "a", 11), await other.send(0, "x", 11)]).toEqual(["NONE", "TRANSACTION_ABORTABLE"]);
});

test("TxnOffsetCommit 6 commits offsets by topic id, and returns UNKNOWN_TOPIC_ID for an unknown id", async () => {
  await using cluster = await Cluster.start();
  const producer = new Producer(cluster, "one");
  await producer.begin();
  const described = await ask(cluster.client, 1, metadata, 12, { topics: [{ name: "t" }] });
  const topicIds = [described.topics[0]!.topicId, "0123456789abcdef0123456789abcdef" as Uuid];
  const partitions = [0, 2].map((partitionIndex) => ({ partitionIndex, committedOffset: 7, committedMetadata: null }));
  const { topics } = await ask(cluster.client, 1, txnOffsetCommit, 6, {
    transactionalId: "one",
    groupId: "g",
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    topics: topicIds.map((topicId) => ({ topicId, partitions })),
  });
  expect(topics.map(({ topicId, partitions: results }) => [topicId, ...results.map(({ errorCode }) => errorName(errorCode))])).toEqual([
    [topicIds[0], "NONE", "UNKNOWN_TOPIC_OR_PARTITION"],
    [topicIds[1], "UNKNOWN_TOPIC_ID", "UNKNOWN_TOPIC_ID"],
  ]);
  expect(await producer.end(true)).toBe("NONE");
  const fetched = await ask(cluster.client, 1, offsetFetch, 7, { groupId: "g", topics: null });
  expect(fetched.topics).toMatchObject([{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 7 }] }]);
});
