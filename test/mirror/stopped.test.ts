import { failOver, failOverStopped, needsOperator, status, verify } from "@ottla/mirror";
import { expect, test } from "vitest";
import {
  COMPACTED,
  numbered,
  ORDERS,
  placed,
  send,
  startAndCatchUp,
  transact,
  untilNotice,
  untilStatus,
  withOrders,
} from "./mirror.test.kit.ts";
import type { Site, TwoClusters } from "./simulated/two-clusters.ts";

const stopped = (why: string) => ({ topic: "orders", state: "stopped", problem: expect.stringContaining(why) });

test("a topic whose uncopied records are deleted stops and keeps its own, while the others continue", () =>
  withOrders({}, async (both, source, target) => {
    await source.admin.createTopic({ name: "other", partitions: 1 });
    await send(source, ["a"]);
    await startAndCatchUp(both);
    both.kill();
    await send(source, ["b", "c"]);
    await send(source, ["d"], "other");
    await source.admin.deleteRecords([{ ...ORDERS, before: 2 }]);
    both.start();
    await untilNotice(both, "deleted offsets 1 to 1");
    await untilStatus(both, { topics: [stopped("deleted offsets 1 to 1"), { topic: "other", lag: 0 }] });
    expect(await placed(target)).toEqual(["0 a"]);
    await expect(both.finish()).rejects.toThrow("deleted offsets 1 to 1");
    expect((await both.finish(["other"])).topics).toEqual(["other"]);
    await target.admin.deleteTopics(["orders"]);
    await both.until(async () => expect(await placed(target)).toEqual(["2 c"]));
  }));

test("a repartition topic continues after its processed records are purged", () =>
  withOrders({}, async (both, source, target) => {
    const topic = "app-words-repartition";
    await source.admin.createTopic({ name: topic, partitions: 1, configs: { "retention.ms": "-1" } });
    await send(source, ["a"], topic);
    await startAndCatchUp(both);
    both.kill();
    await send(source, ["b", "c"], topic);
    await source.admin.deleteRecords([{ topic, partition: 0, before: 3 }]);
    await both.finish();
    await send(target, ["d"], topic);
    expect(await placed(target, topic)).toEqual(["3 d"]);
  }));

test("a topic that the source deletes or creates again keeps its records", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["a"]);
    await startAndCatchUp(both);
    await source.admin.deleteTopics(["orders"]);
    await untilStatus(both, { topics: [stopped("has deleted the topic")] });
    await source.admin.createTopic({ name: "orders", partitions: 1 });
    await send(source, ["x", "y"]);
    await untilNotice(both, "created it again");
    expect(await placed(target)).toEqual(["0 a"]);
  }));

test("the target's own topic of the same name is not touched, and the copy begins once it is deleted", () =>
  withOrders({}, async (both, source, target) => {
    await target.admin.createTopic({ name: "orders", partitions: 1 });
    await send(source, ["a"]);
    both.start();
    await untilNotice(both, "not its mirror");
    expect(await placed(target)).toEqual([]);
    await expect(both.finish()).rejects.toThrow("delete it in the target");
    await target.admin.deleteTopics(["orders"]);
    await both.until(async () => expect(await placed(target)).toEqual(["0 a"]));
  }));

test.each(["runs", "is restarted"])("a source that loses records and grows again is noticed by a mirror that %s", (mirror) =>
  withOrders({ configs: { "flush.policy": "os" } }, async (both, source, target) => {
    await send(source, ["a", "b", "c"]);
    await startAndCatchUp(both);
    source.programMachine(0).freeze();
    source.cluster.machine(1).losePower("none");
    await both.heal();
    await send(source, numbered(4));
    expect((await verify(both.route(), () => {}))[0]?.problems).toEqual([expect.stringMatching(/the records at offset . differ/)]);
    if (mirror === "runs") source.thaw(0);
    else both.start();
    await untilNotice(both, "has lost records that were copied");
    await untilStatus(both, { topics: [stopped("has lost records that were copied")] });
    expect(await placed(target)).toEqual(["0 a", "1 b", "2 c"]);
  }),
);

const hidden = {
  "aborted records": { configs: {}, hide: (source) => transact(source, numbered(100), "abort") },
  compaction: { configs: COMPACTED, hide: (source) => send(source, numbered(100, "k=")) },
} satisfies Record<string, { configs: object; hide: (source: Site) => Promise<void> }>;

test.each(Object.entries(hidden))("a restarted mirror notices a loss that is hidden by %s", (_, { configs, hide }) =>
  withOrders({ configs: { ...configs, "flush.policy": "os", "segment.bytes": "1048576" } }, async (both, source) => {
    await send(source, ["lost=1"]);
    await hide(source);
    await startAndCatchUp(both);
    both.kill();
    source.cluster.machine(1).losePower("none");
    await both.heal();
    await source.admin.alterConfigs([{ resource: { topic: "orders" }, set: { "flush.policy": "os", ...configs } }]);
    await send(source, ["k=new"]);
    await both.until(async () => {
      await hide(source);
      expect((await source.read("orders")).filter(({ offset }) => offset > 0 && offset < 110)).toEqual([]);
    });
    await hide(source);
    expect((await status(both.route())).topics).toMatchObject([stopped("has lost records that were copied")]);
    both.start();
    await untilNotice(both, "has lost records that were copied");
  }),
);

test("a mirror that may have missed a tombstone stops, and verify finds the key if it is forced on", () =>
  withOrders({ configs: { ...COMPACTED, "delete.retention.ms": "5000" } }, async (both, source) => {
    await send(source, ["gone=1", "kept=1"]);
    await startAndCatchUp(both);
    both.kill();
    await send(source, ["gone="]);
    await both.until(async () => {
      await send(source, numbered(20, "other="));
      expect((await source.read("orders")).map(({ key }) => key)).not.toContain("gone");
    });
    const { topics } = await status(both.route());
    expect(topics).toMatchObject([stopped("delete.retention.ms=5000")]);
    expect((await verify(both.route(), () => {}))[0]?.problems).toEqual([expect.stringContaining("delete.retention.ms=5000")]);
    await expect(both.finish()).rejects.toMatchObject({ code: "TOPIC_STOPPED" });
    both.start();
    await untilNotice(both, "delete.retention.ms=5000");
    both.kill();
    await both
      .route()
      .target.setTopic("orders", { "mirror.error": null, "mirror.synced.ms": String(Math.floor(both.driver.clock.wallMs())) });
    await startAndCatchUp(both);
    expect((await verify(both.route(), () => {}))[0]?.problems).toEqual([expect.stringContaining("offset 0 has another latest value")]);
  }));

test("a compacted topic that lags for longer than delete.retention.ms is idle, not stopped, if no uncopied record was compacted", () =>
  withOrders({ configs: { ...COMPACTED, "delete.retention.ms": "5000" } }, async (both, source) => {
    await send(source, ["a=1"]);
    await startAndCatchUp(both);
    both.kill();
    await send(source, ["b=1"]);
    await both.pause(10_000);
    expect((await status(both.route())).topics).toMatchObject([{ state: "idle", lag: 1 }]);
  }));

test("verify accepts a key that the target has deleted since the finish, also once its tombstone has expired", () =>
  withOrders({ configs: { ...COMPACTED, "delete.retention.ms": "20000" } }, async (both, source, target) => {
    await send(source, ["a=1"]);
    await startAndCatchUp(both);
    await both.finish();
    await send(target, ["a="]);
    await both.until(async () => {
      await send(target, numbered(20, "k="));
      await both.pause(10_000);
      expect((await target.read("orders")).filter(({ offset }) => offset < 2)).toEqual([]);
    });
    expect((await verify(both.route(), () => {}))[0]?.problems).toEqual([]);
  }));

test("a mirror that has run for longer than delete.retention.ms survives a short stop with a compaction", () =>
  withOrders({ configs: { ...COMPACTED, "delete.retention.ms": "20000" } }, async (both, source) => {
    await send(source, ["k=first"]);
    both.start();
    await both.pause(25_000);
    both.kill();
    await send(source, numbered(60, "k="));
    await both.until(async () => expect((await placed(source)).length).toBeLessThan(30));
    await both.finish();
    expect((await verify(both.route(), () => {}))[0]?.problems).toEqual([]);
  }));

test("a topic that is only named like one of a stream program stops too", () =>
  withOrders({}, async (both, source) => {
    await source.admin.createTopics([{ name: "shop-program" }, { name: "shop-ledger", partitions: 1, configs: { "retention.ms": "-1" } }]);
    await send(source, ["a"], "shop-ledger");
    await startAndCatchUp(both);
    both.kill();
    await send(source, ["b"], "shop-ledger");
    await source.admin.deleteRecords([{ topic: "shop-ledger", partition: 0, before: 2 }]);
    await expect(both.finish()).rejects.toThrow("deleted offsets 1 to 1");
  }));

test("a cleanup policy that the target rejects blocks the finish", () =>
  withOrders({ target: { settings: { "remote.storage.url": "memory://store" } } }, async (both, source, target) => {
    await target.admin.alterConfigs([{ resource: { broker: "default" }, set: { "remote.storage.enable": "true" } }]);
    await source.admin.createTopic({ name: "prices", configs: COMPACTED });
    await startAndCatchUp(both);
    await source.admin.alterConfigs([{ resource: { topic: "orders" }, set: COMPACTED }]);
    await untilStatus(both, { blockers: ['Topic "orders": the target lacks cleanup.policy=compact'] });
    await expect(both.finish([], 2_000)).rejects.toThrow("the target rejects cleanup.policy=compact");
  }));

test("all commands agree on records that were deleted while no mirror ran", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["a"]);
    await startAndCatchUp(both);
    both.kill();
    await send(source, ["b", "c"]);
    expect((await status(both.route())).topics).toMatchObject([
      { state: "idle", lag: 2, problem: expect.stringContaining("mirror start") },
    ]);
    await expect(failOverStopped(both.route())).rejects.toMatchObject({ code: "TOPIC_NOT_STOPPED" });
    await source.admin.deleteRecords([{ ...ORDERS, before: 2 }]);
    const { topics } = await status(both.route());
    expect(topics).toMatchObject([stopped("deleted offsets 1 to 1")]);
    expect(await verify(both.route(), () => {})).toMatchObject([{ problems: [topics[0]?.problem] }]);
    await expect(both.finish()).rejects.toMatchObject({ code: "TOPIC_STOPPED" });
    await failOverStopped(both.route());
    await send(target, ["d"]);
    expect(await placed(target)).toEqual(["0 a", "1 d"]);
  }));

/** As if the last sign of life were that old, or came from a clock that is that far behind. */
function ageSyncedTime(both: TwoClusters, minutes: number): Promise<void> {
  const syncedMs = Math.floor(both.driver.clock.wallMs()) - minutes * 60_000;
  return both.route().target.setTopic("orders", { "mirror.synced.ms": String(syncedMs) });
}

test("a topic without lag is shown as idle when its mirror has not reported for too long, which does not block the finish", () =>
  withOrders({}, async (both, source) => {
    await send(source, ["a"]);
    await startAndCatchUp(both);
    both.kill();
    for (const minutes of [-600, 70]) {
      await ageSyncedTime(both, minutes);
      expect((await status(both.route())).topics).toMatchObject([{ state: "copying", problem: null }]);
    }
    await ageSyncedTime(both, 80);
    const { topics, blockers } = await status(both.route());
    expect(topics).toMatchObject([{ state: "idle", lag: 0, problem: expect.stringContaining("mirror start") }]);
    expect([...blockers, ...topics.filter(needsOperator)]).toEqual([]);
    both.start();
    expect((await status(both.route())).topics).toMatchObject([{ state: "copying", problem: null }]);
  }));

test("a topic that waits for an open transaction is shown as idle only when no mirror is running", () =>
  withOrders({}, async (both, source) => {
    const waiting = (state: string) => [{ state, problem: expect.stringContaining("open transaction") }];
    await startAndCatchUp(both);
    await source.ottla.producer({ transactionalId: "slow" }).transaction(async (transaction) => {
      await transaction.send("orders", { value: "open" });
      await ageSyncedTime(both, 80);
      expect((await status(both.route())).topics).toMatchObject(waiting("copying"));
      both.kill();
      await ageSyncedTime(both, 80);
      expect(await status(both.route())).toMatchObject({ topics: waiting("idle"), blockers: [expect.any(String)] });
    });
  }));

test("a topic that appears after the finish fails the status until another finish", () =>
  withOrders({}, async (both, source, target) => {
    const failing = async () => (await status(both.route())).topics.filter(needsOperator);
    expect(await failing()).toEqual([]);
    await startAndCatchUp(both);
    await both.finish();
    both.kill();
    await source.admin.createTopic({ name: "late", partitions: 1 });
    await send(source, ["a"], "late");
    expect(await failing()).toMatchObject([{ topic: "late", problem: expect.stringContaining("mirror start") }]);
    await expect(both.finish()).rejects.toThrow("this topic has no copy");
    await startAndCatchUp(both);
    await both.finish();
    expect(await failing()).toEqual([]);
    expect(await placed(target, "late")).toEqual(["0 a"]);
  }));

test("the lag in seconds rises behind an open transaction", () =>
  withOrders({}, async (both, source) => {
    const mirror = both.start();
    await source.ottla.producer({ transactionalId: "slow" }).transaction(async (transaction) => {
      await transaction.send("orders", { value: "open" });
      await send(source, ["acknowledged"]);
      await both.pause(30_000);
      expect(mirror.progress[0]?.lagMs).toBeGreaterThan(20_000);
    });
    await both.until(() => expect(mirror.progress[0]?.lagMs).toBeLessThan(5_000));
  }));

test("all commands agree on a source that was truncated and grew again while no mirror ran", () =>
  withOrders({ configs: { "flush.policy": "os" } }, async (both, source, target) => {
    await send(source, ["a", "b"]);
    await startAndCatchUp(both);
    both.kill();
    source.cluster.machine(1).losePower("none");
    await both.heal();
    await send(source, ["x", "y"]);
    const { topics } = await status(both.route());
    expect(topics).toMatchObject([stopped("has lost records that were copied")]);
    expect(await verify(both.route(), () => {})).toMatchObject([{ problems: [topics[0]?.problem] }]);
    await expect(both.finish()).rejects.toMatchObject({ code: "TOPIC_STOPPED" });
    await failOverStopped(both.route());
    expect(await placed(target)).toEqual(["0 a", "1 b"]);
  }));

const failovers = {
  "with the source": (both: TwoClusters) => failOverStopped(both.route()),
  "without it": (both: TwoClusters) => failOver(both.route().target, () => true),
};

test.each([
  ["with the source", ["x", "y"], "without a record of where its copy ended"],
  ["without it", ["x", "y"], "the records at offset 0 differ"],
  ["without it", ["x"], "it ends at offset 1, and the copy at 2"],
] as const)("all commands agree after a failover %s, if the source has %j in place of copied records", (how, values, why) =>
  withOrders({ configs: { "flush.policy": "os" } }, async (both, source) => {
    await send(source, ["a", "b"]);
    await startAndCatchUp(both);
    both.kill();
    source.cluster.machine(1).losePower("none");
    await both.heal();
    await send(source, values);
    await failovers[how](both);
    const { topics } = await status(both.route());
    expect(topics.filter(needsOperator)).toMatchObject([{ state: "finished", problem: expect.stringContaining(why) }]);
    expect((await verify(both.route(), () => {}))[0]?.problems[0]).toBe(topics[0]?.problem);
    await expect(both.finish()).rejects.toMatchObject({ code: "LATE_RECORDS", message: expect.stringContaining(why) });
  }),
);

test("a finished topic stays deleted after a restart, until the whole move is repeated", () =>
  withOrders({}, async (both, source, target) => {
    await source.admin.createTopic({ name: "other", partitions: 1 });
    await startAndCatchUp(both);
    await both.finish();
    both.kill();
    await target.admin.deleteTopics(["orders"]);
    both.start();
    await untilNotice(both, "deleted in the target after its finish");
    await expect(both.finish()).rejects.toThrow("deleted in the target after its finish");
    expect(await target.admin.listTopics()).not.toContain("orders");

    await target.admin.deleteTopics(["other"]);
    await startAndCatchUp(both);
    // The earlier finish says nothing about a mirror that is deleted in order to copy it again.
    await both.finish(["other"]);
    await target.admin.deleteTopics(["orders"]);
    await both.until(async () => expect(await target.admin.listTopics()).toContain("orders"));
  }));
