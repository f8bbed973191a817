import { copyBack, status, verify } from "@ottla/mirror";
import { expect, test, vi } from "vitest";
import { committed, COMPACTED, numbered, ORDERS, placed, send, startAndCatchUp, transact, withOrders } from "./mirror.test.kit.ts";
import { untilJobsLeft, work } from "./simulated/jobs.ts";
import type { TwoClusters } from "./simulated/two-clusters.ts";

const back = (both: TwoClusters) => copyBack(both.routeBack(), { onNotice: (text) => both.notices.push(text), onRecords: () => {} });

/** Afterwards the target has "old" at 0, "a" at 3, and "b" at 5. */
async function moveAndWrite(both: TwoClusters): Promise<void> {
  await send(both.source, ["old"]);
  await startAndCatchUp(both);
  await both.finish();
  both.kill();
  await transact(both.target, ["x"], "abort");
  await transact(both.target, ["a"], "commit");
  await send(both.target, ["b"]);
}

test("only what the old cluster lacks is copied, once, and each group continues with its next record", () =>
  withOrders({}, async (both, source, target) => {
    await moveAndWrite(both);
    const offsets = [0, 1, 2, 3, 4, 5, 6];
    for (const offset of offsets) await target.admin.commitGroupOffsets(`at-${offset}`, [{ ...ORDERS, offset }]);
    expect((await back(both)).topics).toEqual([{ topic: "orders", copiedRecords: 2, lag: 0, problem: null }]);
    expect((await Promise.all(offsets.map((offset) => committed(source, `at-${offset}`)))).flat()).toEqual([0, 1, 1, 1, 2, 2, 3]);
    await source.admin.commitGroupOffsets("at-0", [{ ...ORDERS, offset: 2 }]);
    await send(target, ["c"]);
    await back(both);
    expect(await placed(source)).toEqual(["0 old", "1 a", "2 b", "4 c"]);
    expect(await committed(source, "at-0")).toEqual([2]);
  }));

test("a topic with other new records is rejected, and copied whole after its deletion", () =>
  withOrders({}, async (both, source, target) => {
    await moveAndWrite(both);
    await send(source, ["straggler"]);
    expect((await back(both)).topics[0]?.problem).toContain("records of its own from offset 1");
    expect(await source.admin.listOffsets([{ ...ORDERS, at: "latest" }])).toMatchObject([{ offset: 2 }]);
    await source.admin.deleteTopics(["orders"]);
    await back(both);
    expect(await source.read("orders")).toEqual((await target.read("orders")).map((record, offset) => ({ ...record, offset })));
  }));

test.each([0, 1])("a producer that writes to the old cluster after %i records of a run is reported with the whole way out", (count) =>
  withOrders({}, async (both, source, target) => {
    await moveAndWrite(both);
    await target.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 5 }]);
    const route = both.routeBack();
    const producer = route.target.ottla.producer({ transactionalId: "__ottla_mirror_back" });
    const transaction = producer.transaction.bind(producer);
    vi.spyOn(route.target.ottla, "producer").mockReturnValueOnce(producer);
    vi.spyOn(producer, "transaction").mockImplementation((write) =>
      transaction((open) => {
        const sendAll = open.sendAll.bind(open);
        vi.spyOn(open, "sendAll").mockImplementation(async (topic, records) => {
          const before = await sendAll(topic, [...records].slice(0, count));
          await send(source, ["straggler"]);
          return [...before, ...(await sendAll(topic, [...records].slice(count)))];
        });
        return write(open);
      }),
    );
    const { topics } = await copyBack(route, { onNotice: () => {}, onRecords: () => {} });
    expect(topics[0]?.problem).toMatch(/stop the topic's producers .* save the records .* delete the topic/);
    expect((await source.read("orders")).map(({ value }) => value)).toEqual(["old", "straggler"]);
    await source.admin.deleteTopics(["orders"]);
    await back(both);
    expect(await placed(source)).toEqual(["0 old", "1 a", "2 b"]);
    expect(await committed(source, "billing")).toEqual([2]);
  }),
);

test("a stream application is told to take a new id, because a reset of its offsets would count records twice", () =>
  withOrders({}, async (both, source, target) => {
    await source.admin.createTopic({ name: "app-sums-changelog", partitions: 1 });
    await moveAndWrite(both);
    await target.admin.commitGroupOffsets("app", [{ ...ORDERS, offset: 5 }]);
    expect((await back(both)).groups).toMatchObject([{ state: "not copied", detail: expect.stringContaining("with a new id") }]);
  }));

test("before the finish, mirror back copies only the groups' offsets", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(3));
    await startAndCatchUp(both);
    await target.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 2 }]);
    expect(await back(both)).toMatchObject({ topics: [{ copiedRecords: 0, lag: 0 }], groups: [{ state: "ready" }] });
    expect(await committed(source, "billing")).toEqual([2]);
  }));

test("the wrong direction is rejected", () =>
  withOrders({}, async (both) => {
    await moveAndWrite(both);
    await expect(copyBack(both.route(), { onNotice: () => {}, onRecords: () => {} })).rejects.toThrow("swap them");
  }));

test("a second move and its way back ignore the offsets of the first", () =>
  withOrders({}, async (both, source, target) => {
    await moveAndWrite(both);
    await back(both);
    await target.admin.deleteTopics(["orders"]);
    await startAndCatchUp(both);
    await both.finish();
    await send(target, numbered(4));
    await back(both);
    expect((await source.read("orders")).map(({ value }) => value)).toEqual(["old", "a", "b", ...numbered(4)]);
  }));

test("a record that fits only with its compression goes back, and deleted ones are reported", () =>
  withOrders({}, async (both, source, target) => {
    await moveAndWrite(both);
    await target.ottla.producer({ compression: "gzip" }).send("orders", { value: "x".repeat(3e6) });
    await target.admin.deleteRecords([{ ...ORDERS, before: 6 }]);
    expect((await back(both)).topics).toMatchObject([{ copiedRecords: 1, problem: expect.stringContaining("deleted offsets 1 to 5") }]);
    expect((await source.read("orders")).map(({ value }) => value?.length)).toEqual([3, 3e6]);
  }));

test("a source that has lost copied records and grown again is rejected", () =>
  withOrders({ target: { settings: { "log.flush.policy": "os" } } }, async (both, source, target) => {
    await startAndCatchUp(both);
    await both.finish();
    await send(target, numbered(3, "lost"));
    await back(both);
    target.cluster.machine(1).losePower("none");
    await both.heal();
    await send(target, numbered(5));
    await target.admin.commitGroupOffsets("billing", [{ ...ORDERS, offset: 2 }]);
    expect(await back(both)).toMatchObject({
      topics: [{ problem: expect.stringContaining("has lost records below offset 3") }],
      groups: [{ state: "waiting" }],
    });
    await source.admin.deleteTopics(["orders"]);
    expect(await back(both)).toMatchObject({ topics: [{ lag: 0, problem: null }], groups: [{ state: "ready" }] });
    expect(await placed(source)).toEqual(await placed(target));
    expect(await committed(source, "billing")).toEqual([2]);
  }));

test("a run that finds nothing new counts as proof that no tombstone is missed", () =>
  withOrders({ configs: { ...COMPACTED, "delete.retention.ms": "20000" } }, async (both, source, target) => {
    await send(source, ["k=first"]);
    await startAndCatchUp(both);
    await both.finish();
    both.kill();
    await both.pause(25_000);
    await back(both);
    await send(target, numbered(60, "k="));
    await both.until(async () => expect((await placed(target)).length).toBeLessThan(30));
    expect((await back(both)).topics).toMatchObject([{ lag: 0, problem: null }]);
  }));

test("status and verify do not report records that were copied back, or written since, as late writes to the source", () =>
  withOrders({}, async (both, source, target) => {
    const copiedBack = (lag: number | null) => ({ state: "copied back", lag, problem: null });
    await source.admin.createTopic({ name: "quiet", partitions: 1 });
    await moveAndWrite(both);
    await back(both);
    expect(await status(both.route())).toMatchObject({ topics: [copiedBack(0), copiedBack(0)], blockers: [] });
    expect((await both.finish()).topics).toEqual([]);
    await target.admin.createTopic({ name: "recent", partitions: 1 });
    await back(both);
    for (const topic of ["orders", "quiet"]) await send(source, ["c"], topic);
    expect((await status(both.route())).topics).toMatchObject([copiedBack(1), copiedBack(1), copiedBack(null)]);
    expect((await verify(both.route(), () => {})).flatMap(({ problems }) => problems)).toEqual([]);
    await expect(both.finish()).rejects.toThrow("To move the topic again");
  }));

test("a limit on timestamps is named instead of copied, and the target's own is explained", () =>
  withOrders({}, async (both, source, target) => {
    const configs = { "message.timestamp.before.max.ms": "2000" };
    await target.admin.createTopics([
      { name: "new", partitions: 1, configs },
      { name: "strict", partitions: 1, configs },
    ]);
    await source.admin.createTopic({ name: "strict", partitions: 1, configs });
    for (const topic of ["new", "strict"]) await send(target, ["a"], topic);
    await both.pause(3_000);
    expect((await back(both)).topics).toMatchObject([
      { copiedRecords: 1, problem: null },
      { problem: expect.stringContaining("raise the topic's") },
    ]);
    expect(both.notices).toContainEqual(expect.stringContaining("before.max.ms=2000 is not copied"));
  }));

test("the settings that an empty topic loses are named", () =>
  withOrders({ configs: { "message.timestamp.before.max.ms": "2000", "retention.ms": "60000" } }, async (both, _source, target) => {
    await target.admin.createTopic({ name: "orders", partitions: 1, configs: { "retention.ms": "90000", "segment.ms": "90000" } });
    await back(both);
    expect(both.notices.filter((text) => text.includes("replaced")).sort()).toEqual([
      expect.stringMatching(/before.max.ms=2000 is replaced .* set it again after the last run/),
      expect.stringMatching(/retention.ms=60000 is replaced by the source's 90000$/),
    ]);
  }));

test("only a share group that has moved is told to skip the jobs in the old cluster", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["done"]);
    await work(source, "orders", () => untilJobsLeft(both, source, 0));
    await moveAndWrite(both);
    expect((await back(both)).groups).toMatchObject([{ state: "ready" }]);
    await work(target, "orders", () => untilJobsLeft(both, target, 0));
    expect((await back(both)).groups).toMatchObject([{ state: "not copied", detail: expect.stringContaining("latest offsets") }]);
  }));

test("a run that another has overtaken says so, and nothing is copied twice", () =>
  withOrders({}, async (both, source) => {
    await moveAndWrite(both);
    const route = both.routeBack([], 1);
    vi.spyOn(route.source, "offsets").mockImplementationOnce((...args) => back(both).then(() => route.source.offsets(...args)));
    await expect(copyBack(route, { onNotice: () => {}, onRecords: () => {} })).rejects.toThrow("one at a time");
    expect(await placed(source)).toEqual(["0 old", "1 a", "2 b"]);
  }));

test("a topic keeps its replicas in a target whose default is one replica, as Kafka's is", () =>
  withOrders(
    { source: { nodes: 3, settings: { "default.replication.factor": "1" } }, target: { nodes: 3 } },
    async (both, source, target) => {
      await target.admin.createTopic({ name: "invoices", partitions: 1 });
      await send(target, ["a"], "invoices");
      await back(both);
      const [invoices] = await source.admin.describeTopics(["invoices"]);
      expect(invoices?.partitions[0]?.replicas).toHaveLength(3);
    },
  ));
