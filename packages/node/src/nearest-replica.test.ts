import type { MemoryHost } from "@ottla/host";
import { encodeBatchSync, errors, kafka, type Uuid } from "@ottla/protocol";
import { afterEach, expect, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import { ask as askNode, KAFKA_PORT, request } from "./kafka.test.kit.ts";
import type { Node, Settings } from "./node.ts";

const { apis } = kafka;
const NO_ID = "00000000000000000000000000000000" as Uuid;
const RACK_AWARE = { "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector" };
const rackOf = (nodeId: number): string => `rack-${nodeId}`;

/** Three real nodes on simulated machines, each in a rack of its own, with a partition that node 1 leads. */
let hosts: [MemoryHost, MemoryHost, MemoryHost];
let nodes: Node[];

async function startCluster(settings: Settings): Promise<void> {
  hosts = machines();
  const of = (nodeId: number): Settings => ({
    ...voterSettings(nodeId, 3),
    listeners: `PLAINTEXT://node-${nodeId}:${KAFKA_PORT}`,
    ...settings,
  });
  nodes = await hosts[0].clock.run(Promise.all(hosts.map((host, at) => start(host, of(at + 1)))));
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
  const topics = [{ name: "orders", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  await ask(apis.createTopics, 7, { topics, timeoutMs: 5000, validateOnly: false });
}

afterEach(() => hosts[0].clock.run(Promise.all(nodes.map((node) => node.close()))));

function ask<W, R>(api: kafka.Api<unknown, never, W, R>, version: number, body: W, nodeId = 1): Promise<R> {
  return askNode(hosts[0], nodeId, api, version, body);
}

async function produce(value: string): Promise<void> {
  const records = encodeBatchSync([{ key: null, value: Buffer.from(value), timestamp: hosts[0].clock.wallMs() }]);
  const topicData = [{ name: "orders", topicId: NO_ID, partitionData: [{ index: 0, records }] }];
  const answer = await ask(apis.produce, 9, { transactionalId: null, acks: -1, timeoutMs: 5000, topicData });
  expect(answer.responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
}

function fetchOf(rackId: string, fetchOffset: number, maxWaitMs: number): kafka.FetchRequest {
  const partition = {
    partition: 0,
    fetchOffset,
    partitionMaxBytes: 1 << 20,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    replicaDirectoryId: NO_ID,
    highWatermark: 0,
  };
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    sessionId: 0,
    sessionEpoch: -1,
    maxWaitMs,
    minBytes: 1,
    maxBytes: 1 << 20,
    isolationLevel: 1,
    forgottenTopicsData: [],
    rackId,
    topics: [{ topic: "orders", topicId: NO_ID, partitions: [partition] }],
  };
}

/** Fetches from one node. An answer is the node to ask instead, the name of an error, or how many bytes of records came. */
async function fetch(nodeId: number, rack: string, from = 0, version = 12): Promise<string> {
  const row = (await ask(apis.fetch, version, fetchOf(rack, from, 0), nodeId)).responses[0]?.partitions[0];
  if (row === undefined) return "nothing";
  const name = Object.entries(errors).find(([, { code }]) => code === row.errorCode)?.[0];
  if (row.errorCode !== 0) return String(name);
  if (row.preferredReadReplica !== undefined && row.preferredReadReplica >= 0) return `ask node ${row.preferredReadReplica}`;
  return (row.records?.length ?? 0) > 0 ? "records" : "no records";
}

test("KIP-392: a consumer is sent to the replica in its rack and gets records there; one in another rack, or in none, reads from the leader", async () => {
  await startCluster(RACK_AWARE);
  await produce("a");
  expect(await fetch(1, rackOf(2))).toBe("ask node 2");
  await hosts[0].clock.advance(100);
  expect([await fetch(2, rackOf(2)), await fetch(2, rackOf(2), 1)]).toEqual(["records", "no records"]);
  for (const rack of [rackOf(1), "rack-9", ""]) expect(await fetch(1, rack)).toBe("records");
  // Version 10 has no rack.
  expect(await fetch(1, rackOf(2), 0, 10)).toBe("records");
  // A follower serves only its own rack: others have old metadata.
  for (const rack of [rackOf(3), ""]) expect(await fetch(2, rack)).toBe("NOT_LEADER_OR_FOLLOWER");
});

test("a consumer that waits at a follower gets the next record as soon as it is committed", async () => {
  await startCluster(RACK_AWARE);
  const waiting = request(hosts[0], 2, apis.fetch, 12, fetchOf(rackOf(2), 0, 60_000));
  await hosts[0].clock.advance(1000);
  const beforeMs = hosts[0].clock.monotonicMs();
  await produce("a");
  const answer = await hosts[0].clock.run(waiting);
  expect(answer.responses[0]?.partitions[0]?.records?.length).toBeGreaterThan(0);
  expect(hosts[0].clock.monotonicMs() - beforeMs).toBeLessThan(200);
});

test("without replica.selector.class everybody reads from the leader", async () => {
  await startCluster({});
  await produce("a");
  expect(await fetch(1, rackOf(2))).toBe("records");
});

test("no consumer is sent to a replica that is gone, or has not the offset that it asks for", { tags: "slow" }, async () => {
  await startCluster(RACK_AWARE);
  await produce("a");
  expect(await fetch(1, rackOf(3), 2)).toBe("OFFSET_OUT_OF_RANGE");
  await hosts[0].clock.run(nodes[2]?.close() ?? Promise.resolve());
  expect(await fetch(1, rackOf(3))).toBe("records");
});
