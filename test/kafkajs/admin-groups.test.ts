import type { Admin } from "kafkajs";
import { test } from "vitest";
import { adminOf, byPartition, detailsOf, INVALID, offsets, UNKNOWN_TOPIC } from "./admin-kit.ts";
import { useBoth } from "./both.ts";

const { onBoth, onOttla } = useBoth();

async function fetched(admin: Admin, query: Parameters<Admin["fetchOffsets"]>[0]): Promise<unknown> {
  return (await admin.fetchOffsets(query)).flatMap(({ partitions }) => byPartition(partitions).map(({ offset }) => offset));
}

test.concurrent("setOffsets stores any offset, and resolveOffsets commits the ends in place of -2 and -1", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const topic = await scene.topic("orders", { partitions: 4, records: 3 });
    await scene.native.admin().deleteRecords([{ topic, partition: 0, before: 1 }]);
    const query = { groupId: scene.group, topics: [topic] };
    await admin.setOffsets({ groupId: scene.group, topic, partitions: offsets(-2, -1, 99) });
    return [
      await fetched(admin, query),
      await fetched(admin, { ...query, resolveOffsets: true }),
      await fetched(admin, { groupId: scene.group }),
    ];
  });
  expect(result).toEqual([
    ["-2", "-1", "99", "-1"],
    ["1", "3", "99", "3"],
    ["1", "3", "99", "3"],
  ]);
});

test.concurrent.for([true, false])("after resetOffsets with earliest %s, fromBeginning decides", async (earliest, { expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const topic = await scene.topic("orders", { records: 3 });
    await scene.native.admin().commitGroupOffsets(scene.group, [{ topic, partition: 0, offset: 1 }]);
    await admin.resetOffsets({ groupId: scene.group, topic, earliest });
    const stored = await fetched(admin, { groupId: scene.group, topics: [topic] });
    const [consumer, producer] = await Promise.all([scene.consumer(), scene.producer()]);
    const seen: string[] = [];
    await consumer.subscribe({ topic, fromBeginning: !earliest });
    await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) });
    await expect.poll(() => producer.send({ topic, messages: [{ value: "new" }] }).then(() => seen)).toContain("new");
    return [stored, seen[0]];
  });
  expect(result).toEqual(earliest ? [["-2"], "new"] : [["-1"], "0:0"]);
});

test.concurrent("a running group is listed and described, and can be changed only once it has stopped", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const topic = await scene.topic("orders", { records: 2 });
    const [groupId, unknown] = [scene.group, `${scene.prefix}unknown`];
    await scene.native.admin().commitGroupOffsets(groupId, [{ topic, partition: 0, offset: 2, metadata: "note" }]);
    const consumer = await scene.consumer();
    await consumer.subscribe({ topic });
    await consumer.run({ eachMessage: async () => {} });
    await expect.poll(async () => (await admin.listGroups()).groups).toContainEqual({ groupId, protocolType: "consumer" });
    const { groups } = await admin.describeGroups([groupId, unknown]);
    const described = groups
      .toSorted((one, other) => one.groupId.localeCompare(other.groupId))
      .map(({ members, ...group }) => ({
        ...group,
        members: members.map((each) => [
          each.clientId,
          scene.library.AssignerProtocol.MemberAssignment.decode(each.memberAssignment)?.assignment,
        ]),
      }));
    const rejected = [
      await detailsOf(() => admin.setOffsets({ groupId, topic, partitions: offsets(0) })),
      await detailsOf(() => admin.resetOffsets({ groupId, topic, earliest: true })),
      await detailsOf(() => admin.fetchOffsets({ groupId, resolveOffsets: true })),
      await detailsOf(() => admin.deleteGroups([groupId])),
      await detailsOf(() => admin.deleteGroups([unknown])),
    ];
    const committed = await admin.fetchOffsets({ groupId, topics: [] });
    await consumer.disconnect();
    return { described, rejected, committed, deleted: await admin.deleteGroups([groupId]), left: await admin.fetchOffsets({ groupId }) };
  });
  const notDeleted = ["NON_EMPTY_GROUP", "GROUP_ID_NOT_FOUND"].map((type) => ({
    name: "KafkaJSDeleteGroupsError",
    groups: [{ error: { type } }],
  }));
  expect(result).toMatchObject({
    described: [{ state: "Stable", protocol: "RoundRobinAssigner", members: [["kafkajs", { orders: [0] }]] }, { state: "Dead" }],
    rejected: [INVALID, INVALID, INVALID, ...notDeleted],
    committed: [{ topic: "orders", partitions: [{ partition: 0, offset: "2", metadata: "note" }] }],
    deleted: [{ groupId: "group", errorCode: 0 }],
    left: [],
  });
});

// kafkajs ignores the unknown partition.
test.concurrent("setOffsets stores nothing if a partition or an offset is wrong", async ({ expect }) => {
  const result = await onOttla(async (scene) => {
    const admin = await adminOf(scene);
    const topic = await scene.topic("orders");
    const set = (...values: number[]) => detailsOf(() => admin.setOffsets({ groupId: scene.group, topic, partitions: offsets(...values) }));
    return [await set(1, 1), await set(-3), await scene.committed()];
  });
  expect(result).toEqual([UNKNOWN_TOPIC, INVALID, {}]);
});
