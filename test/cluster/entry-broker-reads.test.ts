import type { DialledConnection } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { countRecords, errorName, kafka } from "@ottla/protocol";
import { RACK_AWARE_SELECTOR } from "@ottla/settings";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const slow = { tags: "slow" } as const;
const { apis } = kafka;
const IDS = [1, 2, 3];
const topic = "orders";
const clientId = "billing";
const MAX_WAIT_MS = 5000;

interface FetchOptions {
  readonly minBytes?: number;
  readonly maxBytes?: number;
  readonly rackId?: string;
  readonly currentLeaderEpoch?: number;
}

/** Three nodes in the racks `rack-1` to `rack-3`, and a client that asks as kafkajs does, with node 1 as its entry broker. */
async function start(assignments: number[][], settings: Settings = {}) {
  const nodes = new SimulatedNodes();
  const { clock, program } = nodes;
  const startNode = (id: number): Promise<void> => nodes.starting([id], IDS, { "broker.rack": `rack-${id}`, ...settings });
  await clock.run(Promise.all(IDS.map(startNode)));
  const ottla = nodes.client(IDS.map((id) => `node-${id}:9093`));
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: topic, assignments, configs: { "min.insync.replicas": "1" } }));
  const producer = ottla.producer();
  const limits = { maxFrameBytes: 64 << 20, signal: new AbortController().signal };
  let connection: DialledConnection | undefined;
  let frames: AsyncIterator<Uint8Array> | undefined;
  async function ask<Written, Read>(api: kafka.Api<unknown, never, Written, Read>, version: number, request: Written): Promise<Read> {
    connection ??= await program.network.dialFramed({ host: "node-1", port: 9092 }, limits);
    frames ??= connection.frames[Symbol.asyncIterator]();
    await connection.send(kafka.encodeRequest(api, version, { correlationId: 1, clientId, unknownTags: [] }, request));
    return kafka.decodeResponse(api, version, (await frames.next()).value as Uint8Array).body;
  }
  let lastThrottleMs = 0;
  return {
    lastThrottleMs: () => lastThrottleMs,
    nodes,
    clock,
    ottla,
    admin,
    startNode,
    async write(partition: number, value = "order"): Promise<void> {
      await clock.run(producer.send(topic, { partition, value }));
      await clock.advance(100);
    },
    /** @returns for each partition its error, or else the number of its records */
    async fetch({ currentLeaderEpoch = -1, ...options }: FetchOptions = {}): Promise<(string | number)[]> {
      const partitions = assignments.map((_, partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20, currentLeaderEpoch }));
      const { responses, throttleTimeMs } = await ask(apis.fetch, 11, {
        maxWaitMs: MAX_WAIT_MS,
        minBytes: 1,
        maxBytes: 10 << 20,
        isolationLevel: 1,
        topics: [{ topic, partitions }],
        forgottenTopicsData: [],
        rackId: "",
        ...options,
      });
      lastThrottleMs = throttleTimeMs;
      return responses
        .flatMap((each) => each.partitions)
        .map(({ errorCode, records }) => (errorCode === 0 ? countRecords(records === null ? [] : [records]) : errorName(errorCode)));
    },
    /** @returns for each partition its error, or else its latest offset */
    async listOffsets(): Promise<(string | number)[]> {
      const partitions = assignments.map((_, partitionIndex) => ({ partitionIndex, timestamp: -1 }));
      const response = await ask(apis.listOffsets, 3, { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }] });
      return response.topics
        .flatMap((each) => each.partitions)
        .map(({ errorCode, offset }) => (errorCode === 0 ? offset : errorName(errorCode)));
    },
    /** Deletes all records, as Sarama does when it is set to Kafka 2.0.
     * @returns for each partition its error, or else its new start offset */
    async deleteRecords(): Promise<(string | number)[]> {
      const partitions = assignments.map((_, partitionIndex) => ({ partitionIndex, offset: -1 }));
      const response = await ask(apis.deleteRecords, 1, { topics: [{ name: topic, partitions }], timeoutMs: 10_000 });
      return response.topics
        .flatMap((each) => each.partitions)
        .map(({ errorCode, lowWatermark }) => (errorCode === 0 ? lowWatermark : errorName(errorCode)));
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

const secured = { "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true };
const onlyWriting = [{ principal: "User:*", resourceType: "topic", resource: topic, operation: "write" }] as const;
const DENIED = "TOPIC_AUTHORIZATION_FAILED";

test("a client without permissions gets neither records nor offsets, wherever the partition is", slow, async () => {
  await using at = await start(
    [
      [1, 2],
      [2, 1],
      [3, 2],
    ],
    secured,
  );
  for (const partition of [0, 1, 2]) await at.write(partition);
  expect(await at.clock.run(at.fetch())).toEqual([1, 1, 1]);
  expect(await at.clock.run(at.listOffsets())).toEqual([1, 1, 1]);
  await at.clock.run(at.admin.createAcls([{ ...onlyWriting[0], principal: "User:ann" }], { force: true }));
  await at.clock.advance(100);
  expect(await at.clock.run(at.fetch())).toEqual([DENIED, DENIED, DENIED]);
  expect(await at.clock.run(at.listOffsets())).toEqual([DENIED, DENIED, DENIED]);
  expect(await at.clock.run(at.deleteRecords())).toEqual([DENIED, DENIED, DENIED]);
});

test("DeleteRecords reaches every leader, and the history of changes names the client", slow, async () => {
  await using at = await start([[1], [2], [3]]);
  for (const partition of [0, 1, 2]) await at.write(partition);
  expect(await at.clock.run(at.deleteRecords())).toEqual([1, 1, 1]);
  await at.clock.advance(1000);
  const changes = await at.clock.run(at.admin.describeChanges({ topic }));
  expect(changes.filter(({ item }) => item === "start offsets")).toMatchObject([1, 2, 3].map(() => ({ clientId, user: "User:ANONYMOUS" })));
});

test("a client that loses its permission while it waits at a leader does not get the next record", slow, async () => {
  await using at = await start([[2]], secured);
  const fetching = at.fetch();
  await at.clock.advance(100);
  await at.clock.run(at.admin.createAcls(onlyWriting, { force: true }));
  await at.clock.advance(100);
  await at.write(0);
  expect(await at.clock.run(fetching)).toEqual([DENIED]);
});

test.for([{ minBytes: 0 }, { maxBytes: 0 }])("a fetch with %o does not wait for records", slow, async (options) => {
  await using at = await start([[1], [1]]);
  const beganMs = at.clock.monotonicMs();
  expect(await at.clock.run(at.fetch(options))).toEqual([0, 0]);
  expect(at.clock.monotonicMs() - beganMs).toBeLessThan(MAX_WAIT_MS);
});

test("a backlog here and at another broker is read although it exceeds the client's share of memory", slow, async () => {
  await using at = await start([[1], [2]], { "queued.max.request.bytes": 8 << 20, "grpc.max.message.bytes": 8 << 20 });
  for (const partition of [0, 1]) await at.write(partition, "x".repeat(500_000));
  let fetched: unknown;
  void at.fetch().then((result) => (fetched = result));
  await at.clock.advance(MAX_WAIT_MS);
  expect(fetched).toEqual([1, 1]);
});

test.for(["", "rack-1"])("records that the entry broker's replica cannot read come from the leader (rack: %j)", slow, async (rackId) => {
  await using at = await start([[2, 1]], { "replica.selector.class": RACK_AWARE_SELECTOR });
  await at.write(0);
  await at.nodes.stop(1);
  await at.clock.run(at.startNode(1));
  await at.clock.advance(20_000);
  const { disk } = at.nodes.host(1);
  const files = [...(await at.nodes.copy(1)).keys()].filter((path) => /-0\/0+\.log$/.test(path));
  expect(files).toHaveLength(1);
  disk.makeUnreadable(files[0] as string, 0);
  expect(await at.clock.run(at.fetch({ rackId }))).toEqual([1]);
  disk.makeReadable();
});

test("a transaction in doubt is reported to a consumer whose entry broker follows the partition", slow, async () => {
  await using at = await start([[3, 2]]);
  const { nodes, clock, admin } = at;
  await clock.run(admin.createTopic({ name: "other", assignments: [[3]], configs: { "min.insync.replicas": "1" } }));
  const producer = at.ottla.producer({ transactionalId: "billing" });
  const transaction = producer.transaction(async (sender) => {
    await sender.send(topic, { value: "order" });
    await nodes.running.get(2)?.close();
  });
  await clock.run(transaction);
  // The controllers remember the outcomes of only the last few transactions.
  for (let count = 0; count < 3; count++) await clock.run(producer.transaction((sender) => sender.send("other", { value: "later" })));
  nodes.kill(3);
  await nodes.stop(2);
  await clock.run(at.startNode(2));
  await clock.advance(15_000);
  await clock.run(admin.electLeaders([{ topic, partition: 0 }], { unclean: true }));
  await clock.run(admin.reassignPartitions([{ topic, partition: 0, replicas: [2, 1] }]));
  await clock.advance(15_000);
  expect(await clock.run(admin.describeTopics([topic]))).toMatchObject([
    { partitions: [{ leader: 2, inSyncReplicas: expect.arrayContaining([1, 2]) }] },
  ]);
  // Node 3 is down, so the first fetch only sends the consumer to its coordinator.
  await clock.run(at.fetch());
  expect(await clock.run(at.fetch())).toEqual(["KAFKA_STORAGE_ERROR"]);
});

test("a client that sends leader epochs learns of a new leader at once, although another partition has records", slow, async () => {
  await using at = await start([
    [1, 2],
    [1, 2],
  ]);
  await at.write(0);
  await at.clock.run(at.admin.reassignPartitions([{ topic, partition: 1, replicas: [2, 1] }]));
  await at.clock.run(at.admin.electLeaders([{ topic, partition: 1 }]));
  await at.clock.advance(1000);
  expect(await at.clock.run(at.fetch({ currentLeaderEpoch: 0 }))).toEqual([1, "NOT_LEADER_OR_FOLLOWER"]);
});

test("the default quota does not limit what the entry broker fetches for a client with a higher one", slow, async () => {
  await using at = await start([[2]]);
  await at.write(0, "x".repeat(500_000));
  const quotas = [
    { clientId: null, limits: { consumer_byte_rate: 1000 } },
    { clientId, limits: { consumer_byte_rate: 100_000_000 } },
  ];
  await at.clock.run(at.admin.alterQuotas(quotas));
  await at.clock.advance(100);
  const beganMs = at.clock.monotonicMs();
  for (let count = 0; count < 3; count++) expect(await at.clock.run(at.fetch())).toEqual([1]);
  expect(at.clock.monotonicMs() - beganMs).toBeLessThan(MAX_WAIT_MS);
});

test("a client whose partitions have three leaders gets three times the quota of one broker", slow, async () => {
  await using at = await start([[1], [2], [3]]);
  for (const partition of [0, 1, 2]) await at.write(partition, "x".repeat(10_000));
  await at.clock.run(at.admin.alterQuotas([{ clientId, limits: { consumer_byte_rate: 10_000 } }]));
  await at.clock.advance(100);
  const isThrottledAt = async (bytesPerSecond: number): Promise<boolean> => {
    for (let count = 0; count < 60; count++, await at.clock.advance((30_000 / bytesPerSecond) * 1000)) await at.clock.run(at.fetch());
    return at.lastThrottleMs() > 0;
  };
  expect([await isThrottledAt(25_000), await isThrottledAt(40_000)]).toEqual([false, true]);
});

test("an idle consumer asks the other leaders only a few times while one of its partitions has no leader", slow, async () => {
  await using at = await start([[2], [3]]);
  await at.nodes.stop(3);
  const fetchesAtLeader = (): number => {
    const requests = at.nodes.running
      .get(2)
      ?.samples()
      .find(({ name }) => name === "kafka_network_requestmetrics_requests_total");
    return requests?.type === "counter" ? (requests.values.find(({ labels }) => labels?.["request"] === "Fetch")?.value ?? 0) : NaN;
  };
  // The first fetch after a broker has stopped only sends the consumer to its coordinator.
  await at.clock.run(at.fetch());
  const before = fetchesAtLeader();
  expect(await at.clock.run(at.fetch())).toEqual([0, "NOT_LEADER_OR_FOLLOWER"]);
  expect(fetchesAtLeader() - before).toBeGreaterThan(0);
  expect(fetchesAtLeader() - before).toBeLessThan(15);
});

test("records that are only in tiered storage come through the entry broker", slow, async () => {
  await using at = await start([[2, 1]], { "remote.storage.url": "memory://bucket", "remote.backup.interval.ms": 1000 });
  const configs = { "remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1" };
  await at.clock.run(at.admin.alterConfigs([{ resource: { topic }, set: configs }]));
  await at.write(0);
  await at.clock.advance(60_000);
  expect(await at.clock.run(at.admin.listOffsets([{ topic, partition: 0, at: "earliest-local" }]))).toMatchObject([{ offset: 1 }]);
  expect(await at.clock.run(at.fetch())).toEqual([1]);
});
