import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { Admin } from "../admin.ts";

const member = { ...pb.MemberDescription.create({ memberId: "m-1", clientId: "billing-1", clientHost: "10.0.0.5", topics: ["t"] }) };

/**
 * Topic "t" with three records, a minute old and a second apart, in partition 0 of three. Member m-1 of group "g" holds partitions 0 and 1.
 */
async function started(): Promise<{ cluster: FakeCluster; admin: Admin; [Symbol.asyncDispose](): Promise<void> }> {
  const cluster = await FakeCluster.start();
  const topic = cluster.addTopic("t", 3);
  const client = cluster.client();
  const nowMs = cluster.host.clock.wallMs();
  const records = [60_000, 59_000, 58_000].map((ageMs) => ({ value: "x", partition: 0, timestamp: nowMs - ageMs }));
  await cluster.run(client.producer().sendAll("t", records));
  const assigned = [{ topicId: topic.id, partitions: [0, 1] }];
  cluster.onAdminCall = (call) => {
    if (call.case !== "describeGroups") throw new Error(`unexpected ${String(call.case)}`);
    const group = pb.GroupDescription.create({ group: "g", state: pb.GroupState.STABLE_GROUP, generation: 7, assignor: "range" });
    const groups = [{ ...group, members: [{ ...member, assigned, target: assigned }] }];
    return { case: "describeGroups", value: { groups: groups.filter(({ group: id }) => call.value.groups.includes(id)) } };
  };
  return { cluster, admin: client.admin(), [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

test("a group's lag is reported in offsets and in time, with the member that reads each partition", async () => {
  await using rig = await started();
  const { cluster, admin } = rig;
  const offsets = [0, 2].map((partition) => ({ topic: "t", partition, offset: partition === 0 ? 1 : 0 }));
  await cluster.run(admin.commitGroupOffsets("g", offsets));
  const rows = await cluster.run(admin.groupLag("g"));
  expect(rows.map(({ partition, committed, end, lag, owner }) => [partition, committed, end, lag, owner?.clientId])).toEqual([
    [0, 1, 3, 2, "billing-1"],
    [1, null, 0, 0, "billing-1"],
    [2, 0, 0, 0, undefined],
  ]);
  expect(rows[0]?.lagMs).toBeGreaterThanOrEqual(59_000);
  expect(rows[0]?.lagMs).toBeLessThan(60_000);
  expect(rows.slice(1).map(({ lagMs }) => lagMs)).toEqual([0, 0]);
});

test("records that were deleted before the group read them do not count as lag", async () => {
  await using rig = await started();
  const { cluster, admin } = rig;
  await cluster.run(admin.commitGroupOffsets("g", [{ topic: "t", partition: 0, offset: 0 }]));
  await cluster.run(admin.deleteRecords([{ topic: "t", partition: 0, before: 2 }]));
  const [row] = await cluster.run(admin.groupLag("g"));
  expect([row?.committed, row?.end, row?.lag]).toEqual([0, 3, 1]);
});

test("when many groups are listed, a group with only aborted records left has no lag, and the other groups have lag", async () => {
  await using rig = await started();
  const { cluster, admin } = rig;
  const producer = cluster.client().producer({ transactionalId: "p" });
  const aborted = producer.transaction(async (tx) => {
    await tx.sendAll(
      "t",
      [1, 2].map(() => ({ value: "x", partition: 0 })),
    );
    throw new Error("aborted");
  });
  await cluster.run(aborted.catch(() => {}));
  const groups = [0, 1, 2, 3, 3, 4, 6].map((offset, at) => ({ group: `g${at}`, offset }));
  for (const { group, offset } of groups) await cluster.run(admin.commitGroupOffsets(group, [{ topic: "t", partition: 0, offset }]));
  let requests = 0;
  cluster.onCall = (name) => void (name === "listOffsets" && requests++);
  cluster.onAdminCall = () => ({
    case: "describeGroups",
    value: { groups: groups.map(({ group }) => pb.GroupDescription.create({ group })) },
  });
  for (const ages of [true, false]) {
    requests = 0;
    const rows = await cluster.run(
      admin.groupLag(
        groups.map(({ group }) => group),
        { ages },
      ),
    );
    expect(rows.filter(({ partition }) => partition === 0).map(({ lag }) => lag)).toEqual([6, 5, 4, 0, 0, 0, 0]);
  }
  // The start, the end, and each offset up to the one that has a record left.
  expect(requests).toBe(5);
});

test("lag is still reported for the other partitions if one has no leader", async () => {
  await using rig = await started();
  const { cluster, admin } = rig;
  const offsets = [0, 1].map((partition) => ({ topic: "t", partition, offset: 0 }));
  await cluster.run(admin.commitGroupOffsets("g", offsets));
  cluster.partition("t", 1).leader = -1;
  const rows = await cluster.run(admin.groupLag("g"));
  expect(rows.map(({ partition, end, lag, owner }) => [partition, end, lag, owner?.clientId])).toEqual([
    [0, 3, 3, "billing-1"],
    [1, null, null, "billing-1"],
  ]);
});

test("groups are described in the terms of Kafka's tools, and the error for a missing group names it", async () => {
  await using rig = await started();
  const { cluster, admin } = rig;
  expect(await cluster.run(admin.describeGroups(["g"]))).toMatchObject([
    {
      group: "g",
      type: "classic",
      state: "Stable",
      generation: 7,
      members: [{ instanceId: null, assigned: [{ topic: "t", partition: 0 }, {}] }],
    },
  ]);
  await expect(cluster.run(admin.describeGroups(["g", "nobody"]))).rejects.toThrow('Cannot describe group "nobody"');
});

test("planning an offset reset commits nothing; a shift starts at the committed offset and stays within the log", async () => {
  await using rig = await started();
  const { cluster, admin } = rig;
  const first = { topic: "t", partition: 0 };
  await cluster.run(admin.commitGroupOffsets("g", [{ ...first, offset: 2 }]));
  const plan = (...wanted: Parameters<Admin["planGroupReset"]>): Promise<unknown> => cluster.run(admin.planGroupReset(...wanted));
  const topicId = (await cluster.run(admin.describeTopics(["t"])))[0]?.id;
  expect(await plan("g", [first], { shift: -1 })).toEqual([{ ...first, topicId, offset: 1, committed: 2, outside: null }]);
  expect(await plan("g", [first], { shift: 5 })).toEqual([{ ...first, topicId, offset: 3, committed: 2, outside: 7 }]);
  expect(await plan("g", [{ ...first, offset: 1 }], "given")).toMatchObject([{ offset: 1, committed: 2 }]);
  expect(await plan("g", [{ ...first, offset: 1 }], "beginning")).toMatchObject([{ offset: 0 }]);
  expect(await plan("g", ["t"], "committed")).toMatchObject([{ offset: 2 }, { offset: 0, committed: null }, { partition: 2 }]);
  await expect(plan("g", ["t"], { shift: 1 })).rejects.toThrow(/Cannot reset group "g" on t-1: .*no offset.*t-2/s);
  expect(await cluster.run(admin.fetchGroupOffsets("g"))).toMatchObject([{ offset: 2 }]);
  expect(await cluster.run(admin.resetGroupOffsets("g", [first], { shift: -9 }))).toEqual([{ ...first, offset: 0 }]);
  expect(await cluster.run(admin.fetchGroupOffsets("g"))).toMatchObject([{ offset: 0 }]);
});
