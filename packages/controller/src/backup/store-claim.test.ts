import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../cluster.test.kit.ts";
import { ClusterBroker } from "../cluster-broker.test.kit.ts";
import { startController } from "../controller.test.kit.ts";
import { BackedUpCluster, endsOf, INTERVAL_MS, offsetsOf, URL } from "./backup.test.kit.ts";

const OTHER_URL = "memory://other";

async function withRecords(): Promise<BackedUpCluster> {
  const cluster = await BackedUpCluster.start();
  cluster.one.ends.set("orders-0", 5);
  await cluster.backedUp();
  return cluster;
}

test("a URL that cannot be used fails the start", async () => {
  await expect(startController(memoryHost({ seed: 1 }), { config: { remoteStorageUrl: "ftp://backups" } })).rejects.toThrow(/s3:\/\//);
});

test("a second cluster with the same prefix names the owner, writes nothing, and starts once the prefix is empty", async () => {
  const first = await withRecords();
  const bucket = first.stores.bucket(URL);
  const keys = bucket.keys();
  const second = await BackedUpCluster.start({}, memoryHost({ seed: 2, objectStores: first.stores }));
  await second.pass(INTERVAL_MS);
  const reason = `Cannot back up cluster ${second.controller.clusterId} to ${URL}: cluster ${first.controller.clusterId} has claimed it; give this cluster a new prefix in remote.storage.url`;
  expect((await second.status()).problems).toMatchObject([{ reason }]);
  expect([second.logged, await second.events(), bucket.keys()]).toEqual([[`error: ${reason}`], [reason], keys]);
  for (const key of keys) bucket.delete(key);
  await second.backedUp();
  expect((await second.status()).problems).toEqual([]);
});

test("a cluster stops writing when the claim of another appears beside its own", async () => {
  const cluster = await withRecords();
  const bucket = cluster.stores.bucket(URL);
  bucket.put(`claims/v1-${"0".repeat(32)}-rival`, new Uint8Array(0));
  const keys = bucket.keys();
  await cluster.commitOffset(1);
  await cluster.pass(INTERVAL_MS + 1000);
  expect((await cluster.status()).problems).toMatchObject([{ reason: expect.stringContaining("cluster rival has claimed it") }]);
  expect(await cluster.run(cluster.one.upload(cluster.one.cuts(), cluster.one.barrier))).toEqual([expect.stringContaining("rival")]);
  expect(bucket.keys()).toEqual(keys);
});

test.each(["claims/", "points/"])("a lost response to a write of %s is no conflict, also after a restart", async (prefix) => {
  const host = memoryHost({ seed: 1 });
  host.objectStores.shared.fault = ({ kind, key }) => (kind === "put" && key.startsWith(prefix) ? "lose-answer" : null);
  const cluster = await BackedUpCluster.start({}, host);
  await cluster.pass(5000);
  await cluster.restart();
  await cluster.pass(5000);
  cluster.stores.fault = null;
  await cluster.commitOffset(1);
  await cluster.backedUp();
  expect((await cluster.status()).problems).toEqual([]);
  expect(cluster.logged.filter((line) => line.startsWith("error"))).toEqual([]);
  expect(
    cluster.stores
      .bucket(URL)
      .keys()
      .filter((key) => key.startsWith("claims/v1-")),
  ).toHaveLength(1);
});

test("the backup starts again in a new prefix, and in the previous one after that", async () => {
  const cluster = await withRecords();
  for (const url of [OTHER_URL, URL]) {
    const { barrier } = cluster.one;
    await cluster.restart({ remoteStorageUrl: url });
    await cluster.backedUp();
    const points = (await cluster.points(url)).filter((point) => point.barrier > barrier);
    expect([points[0]?.previous, endsOf(points.at(-1)), points.at(-1)?.partitions[0]?.upload?.version]).toEqual([0, [5, 0], 1]);
  }
});

test("the backup starts again when the bucket has been emptied", async () => {
  const cluster = await withRecords();
  const bucket = cluster.stores.bucket(URL);
  const storeId = cluster.one.image.backup?.storeId;
  for (const key of bucket.keys()) bucket.delete(key);
  await cluster.commitOffset(1);
  await cluster.backedUp();
  expect(cluster.one.image.backup?.storeId).not.toBe(storeId);
  expect((await cluster.points()).map((point) => [point.previous, endsOf(point), offsetsOf(point)])).toEqual([[0, [5, 0], [1]]]);
  expect((await cluster.events()).at(-1)).toContain("everything is uploaded again");
});

/** An idle cluster with several restore points, whose objects below `prefix` were deleted a little over an interval ago. */
async function idleAfterLosing(prefix: string): Promise<BackedUpCluster> {
  const cluster = await withRecords();
  await cluster.backedUp();
  const bucket = cluster.stores.bucket(URL);
  for (const key of bucket.keys()) if (key.startsWith(prefix)) bucket.delete(key);
  await cluster.pass(INTERVAL_MS + 5000);
  return cluster;
}

test.each(["", "points/"])(
  'an idle cluster replaces the lost objects below "%s" within an interval, and lists only the new point',
  async (prefix) => {
    const cluster = await idleAfterLosing(prefix);
    const [point, ...others] = await cluster.points();
    expect([endsOf(point), others]).toEqual([[5, 0], []]);
    expect(await cluster.status()).toMatchObject({ newestPointMs: point?.timeMs, oldestPointMs: point?.timeMs, problems: [] });
  },
);

test("an idle cluster reports within an interval that its store rejects requests, and only warns if the store is down", async () => {
  const cluster = await withRecords();
  cluster.stores.down = true;
  await cluster.pass(INTERVAL_MS + 5000);
  expect(await cluster.status()).toMatchObject({ problems: [], warnings: [expect.stringContaining("Cannot look at the object store")] });
  cluster.stores.down = false;
  await cluster.pass(INTERVAL_MS);
  expect(await cluster.status()).toMatchObject({ problems: [], warnings: [] });
  cluster.stores.fault = () => "refuse";
  await cluster.pass(INTERVAL_MS);
  expect(await cluster.status()).toMatchObject({ problemCount: 1 });
});

test(
  "a cluster started from an old copy of its disk backs up nothing, and only notes the conflict in the store",
  { tags: "slow" },
  async () => {
    const cluster = await withRecords();
    const copy = cluster.host.image();
    await cluster.commitOffset(1);
    await cluster.backedUp();
    cluster.host.crash();
    const keys = cluster.stores.bucket(URL).keys();
    await cluster.reopen(copy.killed({ seed: 2 }));
    await cluster.commitOffset(2);
    await cluster.pass(2 * INTERVAL_MS);
    expect((await cluster.status()).problems).toMatchObject([{ reason: expect.stringContaining("an old copy or a clone") }]);
    const added = cluster.stores
      .bucket(URL)
      .keys()
      .filter((key) => !keys.includes(key));
    expect(added).toEqual([expect.stringMatching(/^claims\/rival-/)]);
  },
);

test("the next active controller continues the backup", async () => {
  const cluster = await TestCluster.of([1, 2, 3], { config: { remoteStorageUrl: URL, remoteBackupIntervalMs: 1000 } });
  const leader = await cluster.leader();
  const bucket = leader.host.objectStores.shared.bucket(URL);
  await cluster.clock.advance(3000);
  const keys = bucket.keys("points/");
  cluster.crash(leader.nodeId);
  await cluster.leader();
  await cluster.clock.advance(3000);
  expect([keys.length, bucket.keys("points/"), bucket.keys("claims/").length]).toEqual([1, keys, 2]);
  const { reply } = await (await ClusterBroker.join(cluster)).run({ case: "describeBackup", value: {} });
  expect(reply).toMatchObject({ value: { enabled: true, lagMs: 0, problems: [] } });
});
