import { Ottla } from "@ottla/client";
import { failOver, failOverStopped, status } from "@ottla/mirror";
import { pb, ProtocolError } from "@ottla/protocol";
import { TestNode } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
import { caughtUp, numbered, ORDERS, send, startAndCatchUp, untilNotice, untilStatus, withOrders } from "./mirror.test.kit.ts";
import { untilJobsLeft, work, WORKERS } from "./simulated/jobs.ts";
import type { Site, TwoClusters } from "./simulated/two-clusters.ts";

const drain = (both: TwoClusters, site: Site, left = 0): Promise<string[]> => work(site, "orders", () => untilJobsLeft(both, site, left));
const starts = async ({ admin }: Site): Promise<number[]> => (await admin.shareProgress(WORKERS)).map(({ start }) => start);

async function giveUpSource(both: TwoClusters): Promise<void> {
  both.kill();
  await failOver(both.route().target, () => true);
}

/** The site's only replica loses all records, and leads again after an unclean election. */
async function loseRecords(both: TwoClusters, site: Site): Promise<void> {
  site.cluster.machine(1).losePower("none");
  await both.heal();
  expect(await site.read("orders")).toEqual([]);
}

async function createGroupAt({ admin }: Site, offset: number): Promise<void> {
  await admin.alterGroupConfigs(WORKERS, { "share.order": "key" });
  await admin.resetShareGroup(WORKERS, [{ ...ORDERS, offset }]);
}

async function sendDelayed({ driver, source }: TwoClusters, value: string): Promise<void> {
  await using producer = source.ottla.producer();
  await producer.send("orders", { value, deliverAt: Math.floor(driver.clock.wallMs()) + 30_000 });
}

test("after a failover, waiting and delayed jobs run and finished ones do not", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["before"]);
    await sendDelayed(both, "delayed");
    await send(source, ["after"]);
    await drain(both, source, 1);
    await send(source, ["waiting"]);
    await startAndCatchUp(both);
    await giveUpSource(both);
    expect(await drain(both, target, 1)).toEqual(["waiting"]);
    expect(await drain(both, target)).toEqual(["delayed"]);
  }));

test("the copy follows a running group, also when it finishes a delayed job", () =>
  withOrders({}, async (both, source, target) => {
    await sendDelayed(both, "delayed");
    await send(source, ["a"]);
    both.start();
    await work(source, "orders", async () => {
      await untilJobsLeft(both, target, 1);
      await untilStatus(both, { groups: [{ state: "active" }] });
      await both.until(async () => expect(await starts(target)).toEqual([2]));
    });
  }));

test("the finish copies the start offsets of Kafka 4", () =>
  withOrders({ source: { imitate: "kafka-4" } }, async (both, source, target) => {
    await send(source, ["done"]);
    await startAndCatchUp(both);
    both.kill();
    await drain(both, source);
    await send(source, ["waiting"]);
    expect((await both.finish()).groups).toMatchObject([
      { state: "ready", detail: expect.stringContaining("only the group's start offsets") },
    ]);
    expect(await drain(both, target)).toEqual(["waiting"]);
  }));

test("progress beyond the copy does not hide the jobs that are sent after a failover", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["a"]);
    await createGroupAt(source, 5);
    both.start();
    await untilStatus(both, { groups: [{ state: "waiting", detail: expect.stringContaining("beyond the source's end") }] });
    await both.until(async () => expect(await starts(target)).toEqual([1]));
    await giveUpSource(both);
    await send(target, ["new"]);
    expect(await drain(both, target)).toEqual(["new"]);
  }));

test("after the target loses finished jobs, new jobs at the same offsets still run", () =>
  withOrders({}, async (both, source, target) => {
    await startAndCatchUp(both);
    await target.admin.alterConfigs([{ resource: { topic: "orders" }, set: { "flush.policy": "os" } }]);
    await send(source, numbered(3));
    await drain(both, source);
    await caughtUp(both);
    both.kill();
    await loseRecords(both, target);
    await giveUpSource(both);
    await send(target, ["new"]);
    expect(await drain(both, target)).toEqual(["new"]);
  }));

test("after the source loses finished jobs, new jobs at the same offsets still run in the target", () =>
  withOrders({ configs: { "flush.policy": "os" } }, async (both, source, target) => {
    await send(source, numbered(3));
    await drain(both, source);
    await loseRecords(both, source);
    await send(source, numbered(4, "new"));
    await startAndCatchUp(both);
    await both.finish();
    expect(await drain(both, target)).toEqual(numbered(4, "new"));
  }));

test("jobs that the source runs after the finish do not hide those of the target", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["a"]);
    await startAndCatchUp(both);
    await both.finish();
    await send(target, ["new"]);
    await send(source, ["late"]);
    await drain(both, source);
    await untilStatus(both, { groups: [{ state: "ready" }] });
    expect(await drain(both, target)).toEqual(["new"]);
  }));

test.each([
  ["known", "are missing in the target"],
  ["unknown", "are missing otherwise"],
])("after a failover whose end offset is %s, the status calls uncopied jobs missing, not repeated", (end, detail) =>
  withOrders({}, async (both, source, target) => {
    await send(source, ["copied"]);
    await startAndCatchUp(both);
    both.kill();
    await send(source, numbered(3));
    await drain(both, source);
    if (end === "known") await giveUpSource(both);
    else {
      await source.admin.deleteRecords([{ ...ORDERS, before: 3 }]);
      await failOverStopped(both.route());
    }
    expect(await drain(both, target)).toEqual(["copied"]);
    expect((await status(both.route())).groups).toMatchObject([{ state: "moved", detail: expect.stringContaining(detail) }]);
  }),
);

test("a rewind in the source is copied, and one in the target stays", () =>
  withOrders({}, async (both, source, target) => {
    await send(source, numbered(3));
    await drain(both, source);
    await startAndCatchUp(both);
    await source.admin.resetShareGroup(WORKERS, [{ ...ORDERS, offset: 1 }]);
    await caughtUp(both);
    expect(await starts(target)).toEqual([1]);
    await target.admin.resetShareGroup(WORKERS, [{ ...ORDERS, offset: 0 }]);
    await untilNotice(both, "finished more jobs in the source");
    expect(await starts(target)).toEqual([0]);
  }));

test("a group whose progress the source does not tell is told how to become a share group of the target", () =>
  withOrders({}, async (both, source) => {
    await send(source, ["done"]);
    await drain(both, source);
    const route = both.route();
    const call = route.source.cluster.call.bind(route.source.cluster);
    vi.spyOn(route.source.cluster, "call").mockImplementation((name, ...args) =>
      name === "describeShareOffsets" ? Promise.reject(new ProtocolError("UNSUPPORTED_VERSION", "as Kafka 4.0")) : call(name, ...args),
    );
    expect((await status(route)).groups).toMatchObject([
      { state: "not copied", detail: expect.stringMatching(/ottla group config.*kafka-share-groups.sh/) },
    ]);
  }));

test("a consumer group of the same name in the target is reported", () =>
  withOrders({}, async (both, source, target) => {
    await startAndCatchUp(both);
    await target.admin.commitGroupOffsets(WORKERS, [{ ...ORDERS, offset: 0 }]);
    await drain(both, source);
    await untilNotice(both, "the target has a consumer group of this name");
  }));

test("a copy of more blocks than a node has memory for is rejected", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const blocks = Array.from({ length: 25_001 }, (_, block) => pb.ShareBlock.create({ block, starts: [0], lengths: [1] }));
  const copies = [{ topicId: new Uint8Array(16), partition: 0, endOffset: 2 ** 30, blocks, seenReset: 0 }];
  const value = { group: "senders", partitions: [], copies };
  await expect(ottla.context.cluster.call("alterShareOffsets", { case: "alterShareOffsets", value })).rejects.toThrow("the limit is 25000");
});

test.each(["before", "after"])(
  "when the target loses records after the finish, new jobs at those offsets run, with progress copied %s the loss",
  (when) =>
    withOrders({}, async (both, source, target) => {
      await startAndCatchUp(both);
      await target.admin.alterConfigs([{ resource: { topic: "orders" }, set: { "flush.policy": "os" } }]);
      await send(source, numbered(3));
      await createGroupAt(source, 2);
      await both.finish();
      await loseRecords(both, target);
      await send(target, numbered(4, "new"));
      if (when === "after") {
        await drain(both, source);
        await both.until(async () => expect(await starts(target)).toEqual([3]));
      }
      expect(await drain(both, target)).toEqual(numbered(4, "new"));
    }),
);

test.each(["source", "target"] as const)(
  "when records below a group's reset offset are lost, new jobs at those offsets run in the %s",
  (site) =>
    withOrders({ configs: { "flush.policy": "os" } }, async (both, source) => {
      await send(source, numbered(3));
      await createGroupAt(source, 3);
      await loseRecords(both, source);
      await send(source, numbered(4, "new"));
      await startAndCatchUp(both);
      await both.finish();
      expect(await drain(both, both[site])).toEqual(numbered(4, "new"));
    }),
);

test("a reset beyond the log's end outlasts a restart", () =>
  withOrders({}, async (both, source) => {
    await createGroupAt(source, 2);
    await source.cluster.machine(1).stop();
    await both.heal();
    await send(source, numbered(3));
    expect(await drain(both, source)).toEqual(["n2"]);
  }));

test("restarts of the target before and after the finish repeat no job", () =>
  withOrders({}, async (both, source, target) => {
    const restart = async (): Promise<void> => {
      target.cluster.machine(1).losePower("none");
      await both.heal();
    };
    await send(source, ["a"]);
    await drain(both, source);
    await startAndCatchUp(both);
    await restart();
    await send(source, ["b"]);
    await both.finish();
    await restart();
    await drain(both, source);
    await both.until(async () => expect(await starts(target)).toEqual([2]));
    await send(target, ["new"]);
    expect(await drain(both, target)).toEqual(["new"]);
  }));
