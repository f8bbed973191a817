import type { MemoryHost } from "@ottla/host";
import { errors, kafka } from "@ottla/protocol";
import { afterAll, beforeAll, expect, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import { ask as askNode, KAFKA_PORT, request } from "./kafka.test.kit.ts";
import type { Node } from "./node.ts";

const { apis } = kafka;
const groups = ["", "billing", "café", "reports", "shipping", "search"];
const partition = { partitionIndex: 0, committedOffset: 12, committedMetadata: "here" };

/** Three real nodes on simulated machines, with groups that have committed through one of them. */
let hosts: [MemoryHost, MemoryHost, MemoryHost];
let nodes: Node[];

beforeAll(async () => {
  hosts = machines();
  const settings = (nodeId: number) => ({ ...voterSettings(nodeId, 3), listeners: `PLAINTEXT://node-${nodeId}:${KAFKA_PORT}` });
  nodes = await hosts[0].clock.run(Promise.all(hosts.map((host, at) => start(host, settings(at + 1)))));
  const topic = { name: "orders", numPartitions: 2, replicationFactor: 3, assignments: [], configs: [] };
  await ask(apis.createTopics, 7, { topics: [topic], timeoutMs: 5000, validateOnly: false });
});

afterAll(() => hosts[0].clock.run(Promise.all(nodes.map((node) => node.close()))));

function ask<W, R>(api: kafka.Api<unknown, never, W, R>, version: number, body: W, nodeId = 1): Promise<R> {
  return askNode(hosts[0], nodeId, api, version, body);
}

function together<R>(requests: readonly Promise<R>[]): Promise<R[]> {
  return hosts[0].clock.run(Promise.all(requests));
}

async function commitAll(): Promise<void> {
  for (const groupId of groups) {
    const { topics } = await ask(apis.offsetCommit, 8, { groupId, topics: [{ name: "orders", partitions: [partition] }] });
    expect(topics).toMatchObject([{ partitions: [{ errorCode: 0 }] }]);
  }
}

async function list(filters: { statesFilter?: string[]; typesFilter?: string[] } = {}): Promise<string[]> {
  const listed: string[] = [];
  for (const nodeId of [1, 2, 3]) {
    const answer = await ask(apis.listGroups, 5, filters, nodeId);
    listed.push(...answer.groups.map(({ groupId }) => groupId));
  }
  return listed.sort();
}

test("each group is listed by one broker, the one that is named its coordinator", async () => {
  await commitAll();
  expect(await list()).toEqual(groups.toSorted());
  const { coordinators } = await ask(apis.findCoordinator, 4, { keyType: 0, coordinatorKeys: groups });
  for (const { key, nodeId } of coordinators) {
    const own = await ask(apis.listGroups, 5, {}, nodeId);
    expect(own.groups).toContainEqual({ groupId: key, protocolType: "", groupState: "Empty", groupType: "classic" });
  }
  expect(await list({ statesFilter: ["stable", "EMPTY"], typesFilter: ["Classic"] })).toEqual(groups.toSorted());
  expect(await list({ statesFilter: ["Stable"] })).toEqual([]);
  expect(await list({ typesFilter: ["consumer"] })).toEqual([]);
});

test("a group without members is empty, and one that is not there is dead or, in newer versions, not found", async () => {
  await commitAll();
  const asked = { groups: ["billing", "nobody"], includeAuthorizedOperations: true };
  expect((await ask(apis.describeGroups, 5, asked)).groups).toMatchObject([
    { groupId: "billing", errorCode: 0, groupState: "Empty", protocolType: "", members: [] },
    { groupId: "nobody", errorCode: 0, groupState: "Dead", members: [] },
  ]);
  expect((await ask(apis.describeGroups, 6, asked, 2)).groups.map(({ errorCode }) => errorCode)).toEqual([
    0,
    errors.GROUP_ID_NOT_FOUND.code,
  ]);
});

test("members join through any node, share the partitions out, and are seen by Kafka's tools", async () => {
  const member = { groupId: "workers", sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, protocolType: "consumer" };
  const protocols = [{ name: "range", metadata: Buffer.from("orders") }];
  const joined = await together(
    [1, 2].map((nodeId) => request(hosts[0], nodeId, apis.joinGroup, 3, { ...member, memberId: "", protocols })),
  );
  const [one, other] = joined.map(({ memberId }) => memberId);
  expect(joined).toMatchObject([1, 2].map(() => ({ errorCode: 0, generationId: 1, protocolName: "range", leader: joined[0]?.leader })));
  const leader = joined.find(({ memberId, leader: id }) => memberId === id);
  expect(leader?.members.map(({ memberId }) => memberId).toSorted()).toEqual([one, other].toSorted());
  // Until the members know their partitions, Kafka tells neither what they subscribe to nor what they had.
  expect((await ask(apis.describeGroups, 5, { groups: ["workers"] })).groups).toMatchObject([
    {
      groupState: "CompletingRebalance",
      members: [1, 2].map(() => ({ memberMetadata: new Uint8Array(0), memberAssignment: new Uint8Array(0) })),
    },
  ]);
  const assignments = joined.map(({ memberId }, at) => ({ memberId, assignment: Buffer.from(`${at}`) }));
  const synced = await together(
    joined.map(({ memberId }, at) => {
      const own = memberId === leader?.memberId ? assignments : [];
      return request(hosts[0], 2 - at, apis.syncGroup, 2, { groupId: "workers", generationId: 1, memberId, assignments: own });
    }),
  );
  expect(synced.map(({ assignment }) => Buffer.from(assignment).toString())).toEqual(["0", "1"]);
  const { groups } = await ask(apis.describeGroups, 5, { groups: ["workers"] });
  expect(groups).toMatchObject([{ groupState: "Stable", protocolType: "consumer", protocolData: "range", members: [{}, {}] }]);
  expect((await ask(apis.heartbeat, 3, { groupId: "workers", generationId: 1, memberId: one ?? "" })).errorCode).toBe(0);
  for (const { memberId } of joined) await ask(apis.leaveGroup, 2, { groupId: "workers", memberId });
  expect((await ask(apis.deleteGroups, 2, { groupsNames: ["workers"] })).results).toMatchObject([{ errorCode: 0 }]);
});

test("committed offsets are deleted one by one, and with their group", async () => {
  await commitAll();
  const partitions = [0, 1, 7].map((partitionIndex) => ({ partitionIndex }));
  const offsets = { groupId: "billing", topics: [{ name: "orders", partitions }] };
  const deleted = await ask(apis.offsetDelete, 0, offsets);
  expect(deleted).toMatchObject({ errorCode: 0, topics: [{ name: "orders" }] });
  expect(deleted.topics[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([0, 0, errors.UNKNOWN_TOPIC_OR_PARTITION.code]);
  // The group itself is there until somebody deletes it, or the offsets of all groups are looked through.
  expect((await ask(apis.offsetDelete, 0, offsets)).errorCode).toBe(0);

  const { results } = await ask(apis.deleteGroups, 3, { groupsNames: ["", "café", "billing", "nobody"] });
  expect(results).toMatchObject([
    { groupId: "", errorCode: 0 },
    { groupId: "café", errorCode: 0 },
    { groupId: "billing", errorCode: 0, errorMessage: null },
    { groupId: "nobody", errorCode: errors.GROUP_ID_NOT_FOUND.code, errorMessage: expect.stringContaining("nobody") },
  ]);
  expect(await list()).toEqual(["reports", "search", "shipping"]);
});
