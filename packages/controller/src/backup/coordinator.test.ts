import { describe, expect, test } from "vitest";
import { BackedUpCluster, endsOf, INTERVAL_MS, offsetsOf, URL } from "./backup.test.kit.ts";

async function backedUpCluster(): Promise<BackedUpCluster> {
  const cluster = await BackedUpCluster.start();
  await cluster.backedUp();
  return cluster;
}

const nowhere = { topicId: new Uint8Array(0), partition: 0 };

describe("a restore point", () => {
  test("has the cuts of all leaders, and the controllers' state at the barrier and no later", async () => {
    const cluster = await backedUpCluster();
    cluster.one.ends.set("orders-0", 5);
    cluster.two.ends.set("orders-1", 7);
    await cluster.commitOffset(3);
    cluster.two.responds = false;
    const barrier = await cluster.nextBarrier();
    await cluster.commitOffset(4);
    await cluster.pass(1000);
    const before = await cluster.points();
    await cluster.run(cluster.two.cut());
    await cluster.pass(100);
    const point = (await cluster.points()).at(-1);
    expect(point).toMatchObject({ barrier, previous: before.at(-1)?.barrier, clusterId: cluster.controller.clusterId });
    expect([endsOf(point), offsetsOf(point)]).toEqual([[5, 7], [3]]);
    const kinds = new Set(point?.facts.map(({ record }) => record.case));
    expect([...kinds]).toEqual(["cluster", "feature", "broker", "topic", "partition", "config", "groupOffsets"]);
    expect(await cluster.status()).toMatchObject({ url: URL, newestPointMs: point?.timeMs, remoteLogBytes: 120, problems: [] });
  });

  test("is not made, and nothing is uploaded, while consumers only commit the same offsets", { tags: "slow" }, async () => {
    const cluster = await BackedUpCluster.start();
    await cluster.commitOffset(3);
    await cluster.backedUp();
    const requests = { ...cluster.stores.requests };
    for (let round = 0; round < 3; round++) {
      await cluster.commitOffset(3);
      await cluster.pass(INTERVAL_MS / 2);
      expect((await cluster.status()).lagMs).toBe(0);
      await cluster.backedUp();
    }
    expect(cluster.stores.requests).toEqual({ ...requests, get: expect.any(Number) });
  });

  test("costs an idle cluster one read in each interval, and two listings every ten minutes", async () => {
    const cluster = await backedUpCluster();
    const { requests } = cluster.stores;
    const before = { ...requests };
    await cluster.pass(600_000);
    expect(requests).toEqual({ ...before, get: before.get + 10, list: before.list + 2 });
  });

  test("is not made because a restart has changed the leader epochs", async () => {
    const cluster = await backedUpCluster();
    const { put } = cluster.stores.requests;
    await cluster.restart();
    await cluster.backedUp();
    // The owner object of the new leadership.
    expect(cluster.stores.requests.put).toBe(put + 1);
    expect(await cluster.status()).toMatchObject({ lagMs: 0, problems: [] });
  });

  test("begins early by the time that the previous one took", async () => {
    const cluster = await backedUpCluster();
    cluster.two.responds = false;
    await cluster.nextBarrier();
    const firstMs = cluster.host.clock.monotonicMs();
    await cluster.pass(20_000);
    await cluster.run(cluster.two.cut());
    await cluster.nextBarrier();
    expect(Math.round((cluster.host.clock.monotonicMs() - firstMs) / 1000)).toBe(40);
  });

  test("ignores repeated reports and those of other barriers", async () => {
    const cluster = await backedUpCluster();
    const { one, two } = cluster;
    one.responds = two.responds = false;
    one.ends.set("orders-0", 5);
    const barrier = await cluster.nextBarrier();
    await cluster.run(one.cut());
    one.ends.set("orders-0", 9);
    await cluster.run(one.cut());
    await cluster.run(two.report({ case: "gaveUp", value: { ...nowhere, reason: "Too late" } }, barrier - 1));
    await cluster.run(two.cut());
    await cluster.pass(100);
    const point = (await cluster.points()).at(-1);
    expect([point?.barrier, endsOf(point), point?.partitions[0]?.upload?.endOffset]).toEqual([barrier, [5, 0], 5]);
  });

  test.each([
    ["is not uploaded", { endOffset: 5 }],
    ["is from another leader epoch", { leaderEpoch: 9 }],
    ["is missing", { partition: 9 }],
  ])("is retried if a cut %s", async (_, wrong) => {
    const cluster = await backedUpCluster();
    await cluster.commitOffset(1);
    cluster.two.responds = false;
    const barrier = await cluster.nextBarrier();
    const partitions = cluster.two.cuts().map((cut) => ({ ...cut, ...wrong }));
    await cluster.run(cluster.two.report({ case: "cuts", value: { partitions } }));
    cluster.two.responds = true;
    await cluster.pass(2000);
    expect((await cluster.points()).map((point) => point.barrier).filter((each) => each >= barrier)).toEqual([barrier + 1]);
    expect(cluster.logged.filter((line) => !line.startsWith("info"))).toEqual([]);
  });

  test("is retried if a topic is deleted before its cuts", async () => {
    const cluster = await backedUpCluster();
    cluster.two.responds = false;
    const barrier = await cluster.nextBarrier();
    await cluster.one.run({ case: "deleteTopics", value: { names: ["orders"], topicIds: [] } });
    await cluster.pass(2000);
    expect((await cluster.points()).at(-1)).toMatchObject({ barrier: barrier + 1, partitions: [] });
  });

  test("makes the controller reject uploads of an older generation once the partition has its cut", async () => {
    const cluster = await backedUpCluster();
    const { one, two } = cluster;
    one.responds = two.responds = false;
    await cluster.commitOffset(1);
    const barrier = await cluster.nextBarrier();
    await cluster.run(one.cut());
    expect(await cluster.run(one.upload(one.cuts(), barrier - 1))).toEqual([expect.stringContaining("would be collected")]);
    expect(await cluster.run(one.upload(one.cuts(), barrier))).toEqual([""]);
    expect(await cluster.run(two.upload(two.cuts(), barrier - 1))).toEqual([""]);
    await cluster.run(two.cut());
    await cluster.pass(100);
    expect(await cluster.run(two.upload(two.cuts(), barrier - 1))).toEqual([expect.stringContaining("collected as orphans")]);
  });
});

describe("the status", () => {
  test("has the age of the oldest change that a broker or the controller has seen", async () => {
    const cluster = await backedUpCluster();
    const lagSeconds = async (): Promise<number> => Math.round((await cluster.status()).lagMs / 1000);
    await cluster.run(cluster.one.report({ case: "changed", value: true }));
    await cluster.pass(10_000);
    expect(await lagSeconds()).toBe(10);
    cluster.two.responds = false;
    await cluster.nextBarrier();
    await cluster.commitOffset(1);
    await cluster.pass(3000);
    await cluster.run(cluster.two.cut());
    await cluster.pass(100);
    expect(await lagSeconds()).toBe(3);
    cluster.two.responds = true;
    await cluster.backedUp();
    expect(await lagSeconds()).toBe(0);
  });

  test("names the partition that a broker waits for, however long it takes", async () => {
    const cluster = await backedUpCluster();
    cluster.two.responds = false;
    const barrier = await cluster.nextBarrier();
    const [cut = nowhere] = cluster.two.cuts();
    for (let round = 0; round < 6; round++) {
      await cluster.run(cluster.two.report({ case: "waitsFor", value: { ...cut, reason: "Uploading" } }));
      await cluster.pass(10_000);
    }
    expect(cluster.one.barrier).toBe(barrier);
    expect((await cluster.status()).problems).toEqual([{ topic: "orders", partition: 1, nodeId: 2, reason: "Uploading" }]);
    expect(cluster.metric("ottla_backup_blocked")).toEqual([{ labels: { topic: "orders", partition: "1", node: "2" }, value: 1 }]);
    await cluster.run(cluster.two.cut());
    await cluster.pass(100);
    expect(cluster.logged.slice(1)).toEqual([
      "warn: The backup is falling behind: orders-1 on node 2: Uploading",
      `info: The backup to ${URL} has caught up`,
    ]);
  });

  test("names a broker that never responds, and the barrier is retried", async () => {
    const cluster = await backedUpCluster();
    cluster.two.responds = false;
    const barrier = await cluster.nextBarrier();
    await cluster.pass(30_000);
    const { problems, lagMs } = await cluster.status();
    expect(problems).toMatchObject([{ nodeId: 2, reason: expect.stringContaining("the same remote.storage.url") }]);
    expect([Math.round(lagMs / 1000), cluster.one.barrier]).toEqual([30, barrier + 1]);
  });

  test("names a partition without a leader, and no barrier begins", async () => {
    const cluster = await backedUpCluster();
    const { barrier } = cluster.one;
    cluster.two.close();
    await cluster.pass(INTERVAL_MS + 15_000);
    expect((await cluster.status()).problems).toMatchObject([
      { topic: "orders", partition: 1, reason: expect.stringContaining("no leader") },
    ]);
    expect(cluster.one.barrier).toBe(barrier);
    cluster.two = await cluster.join(2);
    await cluster.backedUp();
    expect((await cluster.status()).problems).toEqual([]);
  });

  test("names a store that is down, which is logged once", async () => {
    const cluster = await backedUpCluster();
    cluster.stores.down = true;
    await cluster.commitOffset(1);
    await cluster.pass(2 * INTERVAL_MS);
    const { problems, lagMs } = await cluster.status();
    expect([problems, Math.round(lagMs / 1000)]).toMatchObject([[{ reason: expect.stringContaining(URL) }], 120]);
    cluster.stores.down = false;
    await cluster.backedUp();
    expect(offsetsOf((await cluster.points()).at(-1))).toEqual([1]);
    expect(cluster.logged.map((line) => line.split(":")[0])).toEqual(["info", "warn", "info"]);
  });

  test("reports a problem if the active controller restarts without remote.storage.url while the backup is on", async () => {
    const cluster = await backedUpCluster();
    await cluster.restart({ remoteStorageUrl: "" });
    await cluster.pass(INTERVAL_MS);
    const problems = [{ nodeId: 1, reason: expect.stringContaining("the active controller has no remote.storage.url") }];
    expect(await cluster.status()).toMatchObject({ enabled: true, problems });
  });

  test("is quiet once the backup is turned off on every node", async () => {
    const cluster = await backedUpCluster();
    await cluster.restart({ remoteStorageUrl: "" });
    cluster.one.responds = cluster.two.responds = false;
    await cluster.pass(INTERVAL_MS);
    const { backup } = cluster.one.image;
    await cluster.pass(INTERVAL_MS);
    expect(await cluster.status()).toMatchObject({ enabled: false, lagMs: 0, problems: [] });
    expect([backup?.pending, cluster.one.image.backup, cluster.metric("ottla_backup_lag_seconds")]).toEqual([false, backup, undefined]);
  });
});

describe("collection", () => {
  const config = { remoteBackupIntervalMs: 1000, remoteBackupRetentionMs: 14_000 };

  test("keeps the points of the retention time, and counts the stored bytes", { tags: "slow" }, async () => {
    const cluster = await BackedUpCluster.start(config);
    for (let offset = 0; offset < 30; offset++) {
      await cluster.commitOffset(offset);
      await cluster.backedUp();
    }
    const ages = (await cluster.points()).map(({ timeMs }) => cluster.host.clock.wallMs() - timeMs);
    expect(ages[0]).toBeGreaterThanOrEqual(14_000);
    expect(ages[0]).toBeLessThan(19_000);
    await cluster.pass(20_000);
    const points = await cluster.points();
    expect(points.map(offsetsOf)).toEqual([[29]]);
    const bucket = cluster.stores.bucket(URL);
    const storedBytes = bucket.keys().reduce((sum, key) => sum + (bucket.get(key)?.length ?? 0), 0);
    expect(await cluster.status()).toMatchObject({ storedBytes, oldestPointMs: points[0]?.timeMs });
    const requests = { ...cluster.stores.requests };
    await cluster.pass(20_000);
    expect(cluster.stores.requests).toEqual({ ...requests, get: expect.any(Number), list: expect.any(Number) });
  });

  test("delays no point while its requests hang", { tags: "slow" }, async () => {
    const cluster = await BackedUpCluster.start(config);
    cluster.stores.fault = ({ kind, key }) => (kind === "remove" || (kind === "list" && !/^(claims|points)/.test(key)) ? "hang" : null);
    for (let offset = 0; offset < 20; offset++) {
      await cluster.commitOffset(offset);
      await cluster.pass(1500);
      expect(offsetsOf((await cluster.points()).at(-1))).toEqual([offset]);
    }
  });
});
