import { failOver, Side, status } from "@ottla/mirror";
import { pb, uuidFromText, uuidToBytes } from "@ottla/protocol";
import { expect, test, vi } from "vitest";
import { caughtUp, committed, numbered, ORDERS, send, startAndCatchUp, untilStatus, withOrders } from "./mirror.test.kit.ts";

test("a group is ready once it has stopped, and continues with the next record", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(4));
    both.start();
    const consumer = source.ottla.consumer({ group: "billing", topics: ["orders"], count: 2 });
    for await (const { offset } of consumer) {
      if (offset === 0) continue;
      await consumer.commit();
      await untilStatus(both, { groups: [{ group: "billing", state: "active" }] });
    }
    await consumer.close();
    await untilStatus(both, { groups: [{ state: "ready" }] });
    expect(await target.admin.fetchGroupOffsets("billing")).toMatchObject([{ offset: 2, leaderEpoch: -1 }]);
    const read = [];
    for await (const { value } of target.ottla.consumer({ group: "billing", topics: ["orders"], until: "end" })) read.push(String(value));
    expect(read).toEqual(["n2", "n3"]);
  }));

test("a group's rewind in the source is copied, but once the group has committed in the target, nothing overwrites its offset", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(9));
    both.start();
    for (const offset of [5, 3]) {
      await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset, metadata: "note" }]);
      await caughtUp(both);
      expect(await target.admin.fetchGroupOffsets("billing")).toMatchObject([{ offset, metadata: "note" }]);
    }
    await target.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 1 }]);
    await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 8 }]);
    await both.finish();
    // As a request of a mirror that was frozen.
    const offsets = (await source.admin.describeTopics()).map(({ id }) =>
      pb.OffsetCommit.create({ topicId: uuidToBytes(uuidFromText(id)), offset: 8 }),
    );
    const value = pb.CommitOffsetsCall.create({ group: "billing", offsets, copy: { seenCommitTimeMs: Number.MAX_SAFE_INTEGER } });
    await target.ottla.context.cluster.call("commitOffsets", { case: "commitOffsets", value });
    expect(await committed(target, "billing")).toEqual([1]);
    await untilStatus(both, { groups: [{ state: "moved" }] });
  }));

test("an offset beyond the copy waits for its records", () =>
  withOrders({}, async (both, source, target) => {
    both.start();
    await source.ottla.producer({ transactionalId: "slow" }).transaction(async (transaction) => {
      await transaction.send("orders", { value: "a" });
      await source.admin.commitGroupOffsets("eager", [{ ...ORDERS, offset: 1 }]);
      await both.pause(5_000);
      await untilStatus(both, { groups: [{ state: "waiting", detail: "offset 1 of orders-0 is not copied yet" }] });
      expect(await committed(target, "eager")).toEqual([]);
    });
    await caughtUp(both);
    expect(await committed(target, "eager")).toEqual([1]);
  }));

test("a group can move after the finish", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(3));
    await startAndCatchUp(both);
    await both.finish();
    both.start();
    await source.admin.commitGroupOffsets("slow", [{ ...ORDERS, offset: 3 }]);
    await both.until(async () => expect(await committed(target, "slow")).toEqual([3]));
  }));

test("a slow mirror does not put back an offset that another has replaced", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(9));
    const slow = both.start(1);
    await caughtUp(both);
    const side = slow.route.source;
    const read = side.groupOffsets.bind(side);
    side.groupOffsets = async (group) => (await Promise.all([read(group), both.pause(20_000)]))[0];
    await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 4 }]);
    await both.pause(3_000);
    await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 9 }]);
    await startAndCatchUp(both);
    both.kill();
    await both.pause(20_000);
    expect(await committed(target, "billing")).toEqual([9]);
  }));

test("an offset that has waited for its records does not replace a later one from another mirror", () =>
  withOrders({}, async (both, source, target) => {
    const commit = (offset: number) => source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset }]);
    const slow = both.start(1);
    await commit(4);
    await both.pause(5_000);
    const paused = vi.spyOn(slow, "followGroups").mockResolvedValue([]);
    await send(source, numbered(9));
    await commit(9);
    await startAndCatchUp(both);
    both.kill();
    await commit(12);
    paused.mockRestore();
    await both.pause(5_000);
    expect(await committed(target, "billing")).toEqual([9]);
  }));

test("a group with an offset beyond the source's end is told the way out", () =>
  withOrders({}, async (both, source) => {
    await startAndCatchUp(both);
    await source.admin.commitGroupOffsets("dead", [{ ...ORDERS, offset: 99 }]);
    await expect(both.finish([], 2_000)).rejects.toThrow(/beyond the source's end, 0.*--exclude-groups/);
  }));

test("a group that the source has deleted is named, and one that runs in the target without its offsets blocks the finish", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(3));
    await source.admin.commitGroupOffsets("deleted", [{ ...ORDERS, offset: 3 }]);
    await startAndCatchUp(both);
    await source.admin.deleteGroups(["deleted"]);
    await target.admin.createTopic({ name: "first-wave", partitions: 1 });
    void target.ottla.consumer({ group: "split", topics: ["first-wave"] }).run({ eachRecord() {} });
    await both.pause(4_000);
    await source.admin.commitGroupOffsets("split", [{ ...ORDERS, offset: 2 }]);
    await untilStatus(both, { groups: [{ detail: expect.stringContaining("no longer has") }, { state: "waiting" }] });
  }));

test("after a failover, a group that has read further in the source is never told to discard its position", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(4));
    await startAndCatchUp(both);
    both.kill();
    await send(source, numbered(4));
    for (const [group, offset] of Object.entries({ beyond: 8, unmoved: 8, within: 3 }))
      await source.admin.commitGroupOffsets(group, [{ ...ORDERS, offset }]);
    await failOver(both.route().target, () => true);
    for (const group of ["beyond", "within"]) await target.admin.commitGroupOffsets(group, [{ ...ORDERS, offset: 1 }]);
    expect((await status(both.route())).groups.map(({ detail }) => detail)).toEqual([
      expect.stringContaining("keep its offsets in the target"),
      expect.stringContaining("reset-offsets unmoved --topic orders:0 --to-offset 4 "),
      expect.stringContaining("reset-offsets within --topic orders:0 --to-offset 3 "),
    ]);
    await target.admin.commitGroupOffsets("unmoved", [{ ...ORDERS, offset: 4 }]);
    expect((await status(both.route())).blockers).toEqual([]);
  }));

test.each(["other", "orders", null])("a group waits for its offset in an open transaction, with an earlier one for topic %s", (topic) =>
  withOrders({}, async (both, source, target) => {
    await source.admin.createTopic({ name: "other", partitions: 1 });
    for (const name of ["orders", "other"]) await send(source, numbered(2), name);
    if (topic !== null) await source.admin.commitGroupOffsets("billing", [{ topic, partition: 0, offset: 2 }]);
    await startAndCatchUp(both);
    await using consumer = source.ottla.consumer({ group: "billing", assign: [{ ...ORDERS, offset: 2 }], autoCommit: false });
    await source.ottla.producer({ transactionalId: "slow" }).transaction(async (transaction) => {
      await transaction.commitOffsets(consumer, [{ ...ORDERS, offset: 1 }]);
      expect((await status(both.route())).groups).toMatchObject([{ state: "waiting" }]);
      await expect(both.finish([], 2_000)).rejects.toThrow("an open transaction has offsets of this group");
    });
    await both.finish();
    expect(await committed(target, "billing")).toContain(1);
  }),
);

test("a group with offsets beyond the copy stays waiting until each partition is reset as the status advises", () =>
  withOrders({}, async (both, source, target) => {
    const at = (offset: number) => [0, 1].map((partition) => ({ ...ORDERS, partition, offset }));
    await source.admin.createPartitions("orders", 2);
    await startAndCatchUp(both);
    await both.finish();
    await source.ottla.producer().sendAll(
      "orders",
      [0, 1].map((partition) => ({ partition, value: "late" })),
    );
    await source.admin.commitGroupOffsets("billing", at(1));
    for (const offset of at(0)) {
      const detail = expect.stringContaining(`--topic orders:${offset.partition} --to-offset 0 `);
      expect((await status(both.route())).groups).toMatchObject([{ state: "waiting", detail }]);
      await target.admin.commitGroupOffsets("billing", [offset]);
    }
    expect((await status(both.route())).groups).toMatchObject([{ state: "moved" }]);
  }));

test("the group with the empty id is named over either protocol, until it is left out", () =>
  withOrders({ source: { imitate: "kafka-4" } }, async (both, source) => {
    await startAndCatchUp(both);
    const route = both.route();
    await route.source.admin.commitGroupOffsets("", [{ ...ORDERS, offset: 0 }]);
    const overGrpc = { ...route, source: new Side(source.ottla, route.source.limits.signal) };
    for (const each of [route, overGrpc]) {
      expect((await status(each)).blockers).toEqual([expect.stringContaining("--exclude-groups ''")]);
      expect((await status({ ...each, includesGroup: (group) => group !== "" })).blockers).toEqual([]);
    }
  }));

test("a group that the mirror may not read fails it, until the permission is granted", () =>
  withOrders(
    { source: { settings: { "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": "true" } } },
    async (both, source, target) => {
      const rule = { principal: "User:ANONYMOUS", operation: "describe", resourceType: "group", resource: "billing" } as const;
      await source.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 0 }]);
      await source.admin.createAcls([{ ...rule, principal: "User:other" }]);
      const mirror = both.start();
      await untilStatus(both, { blockers: [expect.stringContaining("grant the permission, or leave it out")] });
      await both.until(() => expect(mirror.failing).toContain("groups"));
      expect(both.notices).toContainEqual(expect.stringContaining("grant the permission"));
      await source.admin.createAcls([rule]);
      await both.until(async () => expect([mirror.failing.size, await committed(target, "billing")]).toEqual([0, [0]]));
    },
  ));
