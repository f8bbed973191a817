import { listOwnership } from "@ottla/remote";
import { expect, test, vi } from "vitest";
import { SOURCE } from "./machines.test.kit.ts";
import { Operated, records, RETENTION_MS, STAGING, TIERED } from "./operated.test.kit.ts";

const OTHER = "memory://other";
const LATER = 3 * RETENTION_MS;
const givesWay = { problems: [{ reason: expect.stringContaining("ottla backup take-over") }] };
const needsConsent = { problems: [{ reason: expect.stringContaining("--accept-loss. That discards the records of archive-0") }] };
const keepsAll = { behind: false, warnings: [expect.stringContaining("A copy of this cluster")] };
const working = { behind: false, problems: [], warnings: [] };

/** Production is stopped, and its data directory is copied. */
async function copied() {
  const at = await Operated.with({ archive: TIERED });
  await at.stop(1);
  return Object.assign(at, { directory: await at.copy(1) });
}

const dataKeys = (at: Operated) =>
  at
    .bucket()
    .keys()
    .filter((key) => !key.startsWith("claims/"));

test("a staging copy that starts later than production neither writes to nor deletes from the store, and both clusters report the conflict", async () => {
  await using at = await copied();
  await at.startNode(1);
  await at.pass(1000);
  await at.startStaging(at.directory);
  expect(await at.read("archive", at.client("node-9:9093"))).toEqual(records(60));
  await at.run(at.admin(STAGING).deleteTopics(["archive"]));
  const before = dataKeys(at);
  await at.send("archive", 10);
  await at.pass(LATER);
  expect([await at.status(), await at.status(STAGING)]).toMatchObject([keepsAll, givesWay]);
  expect(dataKeys(at)).toEqual(expect.arrayContaining(before));
  expect([await at.read("archive"), await at.newest()]).toEqual([records(70), { topics: ["archive"], problems: [] }]);
  expect((await at.restore({ nodeId: 5 })).warnings).toEqual([expect.stringContaining("Two copies of the cluster")]);

  await at.stop(STAGING);
  expect(await at.after(at.admin().takeOverBackup())).toMatchObject(working);
  await at.pass(LATER);
  expect(await at.status()).toMatchObject(working);
  expect([at.bucket().keys("points/").length, await at.read("archive")]).toEqual([1, records(70)]);
  expect((await at.restore({ nodeId: 6 })).warnings).toEqual([]);
});

test("a staging copy that starts first deletes nothing once production is back, and production takes the store over", async () => {
  await using at = await copied();
  const before = dataKeys(at);
  await at.startStaging(at.directory);
  await at.run(at.admin(STAGING).deleteTopics(["archive"]));
  await at.pass(1000);
  await at.startNode(1);
  await at.pass(LATER);
  expect([await at.status(), await at.status(STAGING)]).toMatchObject([givesWay, keepsAll]);
  expect(dataKeys(at)).toEqual(expect.arrayContaining(before));

  await at.stop(STAGING);
  expect(await at.after(at.admin().takeOverBackup())).toMatchObject(working);
  await at.pass(LATER);
  expect(await at.status()).toMatchObject(working);
  expect([await at.read("archive"), await at.newest()]).toEqual([records(60), { topics: ["archive"], problems: [] }]);
});

test("a take-over by the wrong cluster deletes nothing while the other runs", async () => {
  await using at = await copied();
  await at.startNode(1);
  await at.pass(1000);
  await at.startStaging(at.directory);
  await at.run(at.admin(STAGING).deleteTopics(["archive"]));
  const before = dataKeys(at);
  expect(await at.after(at.admin(STAGING).takeOverBackup(), STAGING)).toMatchObject(needsConsent);
  await at.after(at.admin(STAGING).takeOverBackup({ acceptLoss: true }), STAGING);
  await at.pass(LATER);
  expect([await at.status(), await at.status(STAGING)]).toMatchObject([givesWay, keepsAll]);
  expect(dataKeys(at)).toEqual(expect.arrayContaining(before));
});

test("an older staging copy does not take over the cluster's new object store, even if the old store's ownership records were copied there", async () => {
  await using at = await copied();
  at.copyStore(OTHER);
  await at.startNode(1, { "remote.storage.url": OTHER });
  await at.pass(2000);
  at.copyStore(OTHER, (key) => key.startsWith("claims/"));
  // Another spelling of the same URL.
  vi.spyOn(at.stores, "bucket").mockReturnValue(at.bucket(OTHER));
  await at.startStaging(at.directory, { "remote.storage.url": `${OTHER}/` });
  await at.pass(LATER);
  expect([await at.status(), await at.status(STAGING)]).toMatchObject([keepsAll, givesWay]);
});

test("a copy of the store that lacks the newest manifest costs only the newest records", async () => {
  await using at = await Operated.with({ archive: TIERED });
  at.copyStore(OTHER);
  await at.send("archive", 20);
  await at.pass(1000);
  await at.restart({ "remote.storage.url": OTHER });
  expect(await at.after(at.admin().acceptBackupLoss({ topic: "archive" }))).toMatchObject(working);
  expect((await at.read("archive")).slice(0, 60)).toEqual(records(60));
});

test("a tiered partition frees no local records while its store is rejected", async () => {
  await using at = await Operated.with({ archive: { ...TIERED, "local.retention.bytes": "-2" } });
  await at.restart({ "remote.storage.url": OTHER });
  await at.run(at.admin().alterConfigs([{ resource: { topic: "archive" }, set: TIERED }]));
  await at.pass(LATER);
  expect(await at.after(at.admin().acceptBackupLoss({ topic: "archive" }))).toMatchObject(working);
  expect(await at.read("archive")).toEqual(records(60));
});

test("a quiet cluster notices a copy of its running directory, even one with a shorter retention", async () => {
  await using at = await Operated.with({ archive: TIERED }, { "remote.backup.retention.ms": 20_000 });
  const before = dataKeys(at);
  await at.startStaging(await at.copy(1), { "remote.backup.retention.ms": 1000 });
  await at.run(at.admin(STAGING).deleteTopics(["archive"]));
  await at.pass(20_000);
  expect([await at.status(), await at.status(STAGING)]).toMatchObject([givesWay, keepsAll]);
  expect(dataKeys(at)).toEqual(expect.arrayContaining(before));
});

test("a staging copy with a copy of the store needs no command, and production does not notice it", async () => {
  await using at = await copied();
  await at.startNode(1);
  await at.send("archive", 10);
  await at.pass(1000);
  at.copyStore(OTHER);
  await at.startStaging(at.directory, { "remote.storage.url": OTHER });
  await at.pass(LATER);
  expect([await at.status(), await at.status(STAGING)]).toMatchObject([working, working]);
  expect([await at.read("archive", at.client("node-9:9093")), await at.newest(OTHER)]).toMatchObject([records(60), { problems: [] }]);
});

test("a staging copy that had its own store does not take over production's store when it is pointed at it", async () => {
  await using at = await Operated.with({ orders: {} });
  await at.stop(1);
  const directory = await at.copy(1);
  await at.startNode(1);
  await at.startStaging(directory, { "remote.storage.url": OTHER });
  await at.after(at.admin(STAGING).takeOverBackup(), STAGING);
  await at.pass(LATER);
  await at.startStaging(await at.copy(STAGING));
  await at.pass(2000);
  expect([await at.status(), await at.status(STAGING)]).toMatchObject([keepsAll, givesWay]);
});

test("a directory that is put back takes the store over, and the later restore points stay for the retention", async () => {
  await using at = await copied();
  await at.startNode(1);
  await at.send("archive", 10);
  await at.pass(1000);
  const later = at.bucket().keys("points/").at(-1);
  await at.replace(1, at.directory);
  await at.startNode(1);
  await at.pass(1000);
  expect(await at.after(at.admin().takeOverBackup())).toMatchObject(needsConsent);
  expect(await at.after(at.admin().takeOverBackup({ acceptLoss: true }))).toMatchObject(working);
  await at.pass(RETENTION_MS - 1000);
  expect(at.bucket().keys("points/")).toContain(later);
  await at.pass(LATER);
  expect([await at.read("archive"), await at.newest()]).toMatchObject([records(60), { problems: [] }]);
});

test.each([
  ["other records at the same offsets", 10, needsConsent],
  ["no records", 0, working],
])(
  "a cluster that is ahead of its old copy needs acceptLoss to take the store back only if records would be lost: the copy uploaded %s",
  async (_, count, expected) => {
    const settings = { "remote.backup.retention.ms": 60_000 };
    await using at = await Operated.with({ archive: TIERED }, settings);
    await at.stop(1);
    const earlier = await at.copy(1);
    await at.startNode(1, settings);
    await at.send("archive", 20);
    await at.pass(1000);
    await at.stop(1);
    const later = await at.copy(1);
    await at.replace(1, earlier);
    await at.startNode(1, settings);
    await at.after(at.admin().takeOverBackup({ acceptLoss: true }));
    await at.send("archive", count);
    await at.pass(1000);
    await at.replace(1, later);
    await at.startNode(1, settings);
    expect(await at.after(at.admin().takeOverBackup())).toMatchObject(expected);
    expect(await at.after(at.admin().takeOverBackup({ acceptLoss: true }))).toMatchObject(working);
    expect(await at.read("archive")).toEqual(records(80));
  },
);

test.each(["damaged", "deleted"])("a take-over needs consent although the other copy's newest restore point is %s", async (fate) => {
  await using at = await copied();
  await at.startNode(1);
  for (let round = 0; round < 2; round++) {
    await at.send("archive", 10);
    await at.pass(1000);
  }
  await at.replace(1, at.directory);
  const newest = at.bucket().keys("points/").at(-1)!;
  if (fate === "damaged") at.bucket().get(newest)!.fill(0);
  await at.startNode(1);
  await at.pass(1000);
  if (fate === "deleted") at.bucket().delete(newest);
  expect((await at.after(at.admin().takeOverBackup())).problems).toMatchObject([{ reason: expect.stringContaining("--accept-loss") }]);
  expect(await at.after(at.admin().takeOverBackup({ acceptLoss: true }))).toMatchObject(working);
});

test("a tiered cluster whose empty objects are lost keeps its backup, and no other cluster can claim the store", async () => {
  await using at = await copied();
  const data = at.bucket().keys("logs/");
  for (const key of at.bucket().keys("claims/")) at.bucket().delete(key);
  await at.startStaging(new Map());
  await at.pass(1000);
  await at.after(at.admin(STAGING).takeOverBackup(), STAGING);
  expect((await at.status(STAGING)).problems).toMatchObject([{ reason: expect.stringContaining("it has the backup of cluster") }]);
  await at.startNode(1);
  await at.pass(2000);
  expect([await at.status(), at.bucket().keys("logs/"), await at.read("archive")]).toMatchObject([working, data, records(60)]);
});

test("an incomplete copy of the store is rejected with the offsets that it lacks, and accepted once it is complete", async () => {
  await using at = await Operated.with({ archive: TIERED, orders: {} });
  const [{ key, from, until }, local] = [(await at.objectsOf("archive")).extents[1]!, (await at.objectsOf("orders")).extents[1]!];
  at.copyStore(OTHER, (each) => each !== key && each !== local.key);
  await at.restart({ "remote.storage.url": OTHER });
  expect((await at.status()).problems).toMatchObject([
    { reason: expect.stringContaining("it lacks records of 1 tiered partition") },
    { topic: "archive", partition: 0, offsets: { from, until } },
  ]);
  at.copyStore(OTHER, (each) => each === key);
  expect(await at.after(at.admin().repairBackup())).toMatchObject(working);
  expect([await at.read("archive"), await at.newest(OTHER)]).toMatchObject([records(60), { problems: [] }]);
});

test("a cluster whose store is gone for good moves to an empty one once the tiered records are given up", async () => {
  await using at = await Operated.with({ archive: TIERED, orders: {} });
  await at.restart({ "remote.storage.url": OTHER });
  expect([(await at.status()).behind, at.bucket(OTHER).keys()]).toEqual([true, []]);
  const [local] = await at.run(at.admin().listOffsets([{ topic: "archive", partition: 0, at: "earliest-local" }]));
  expect(await at.after(at.admin().acceptBackupLoss({ topic: "archive" }))).toMatchObject(working);
  expect(await at.read("archive")).toEqual(records(60, { from: 0, until: local!.offset }));
  expect(await at.newest(OTHER)).toEqual({ topics: ["archive", "orders"], problems: [] });
});

test.each([
  ["the node's clock", 0],
  ["a clock that the node and the store share", 1],
])("a start with %s a month ahead deletes no restore point", async (_, share) => {
  const [MONTH_MS, settings] = [30 * 86_400_000, { "remote.backup.retention.ms": 20_000 }];
  await using at = await Operated.with({ orders: {} }, settings);
  await at.run(at.admin().deleteTopics(["orders"]));
  await at.pass(1000);
  const points = at.bucket().keys("points/");
  at.clock.shiftWall(MONTH_MS);
  at.stores.clockErrorMs = share * MONTH_MS;
  await at.restart(settings);
  await at.pass(15_000);
  expect(at.bucket().keys("points/")).toEqual(points);
  expect((await at.status()).warnings).toEqual(share === 1 ? [] : [expect.stringContaining("43200 minutes ahead of")]);
});

test("the objects of an expired restore point outlive it by one collection, so that a restore that has chosen it can finish", async () => {
  await using at = await Operated.with({ orders: {} }, { "remote.backup.retention.ms": 14_000 });
  const [point, objects] = [at.bucket().keys("points/").at(-1)!, at.bucket().keys("logs/")];
  await at.run(at.admin().deleteTopics(["orders"]));
  await at.clock.runUntil(() => at.bucket().get(point) === undefined, 30_000);
  await at.pass(1000);
  expect(at.bucket().keys("logs/")).toEqual(objects);
  await at.pass(3000);
  expect(at.bucket().keys("logs/")).toEqual([]);
});

test("a broker that has a copy of the controllers' store uploads nothing, and the status says so", async () => {
  await using at = await Operated.with({});
  at.copyStore(OTHER);
  await at.startNode(2, { "remote.storage.url": OTHER });
  await at.run(at.admin().createTopic({ name: "archive", assignments: [[2]], configs: TIERED }));
  await at.send("archive", 60);
  await at.pass(LATER);
  expect((await at.status()).problems).toMatchObject([{ reason: expect.stringContaining("give all nodes the same remote.storage.url") }]);
  expect(at.bucket(OTHER).keys("logs/")).toEqual([]);
});

test("an old directory with a later copy of the store says which records it leaves out", async () => {
  await using at = await copied();
  await at.startNode(1);
  await at.send("archive", 10);
  await at.pass(1000);
  at.copyStore(OTHER);
  await at.replace(1, at.directory);
  await at.startNode(1, { "remote.storage.url": OTHER });
  await at.pass(1000);
  expect(at.warnings).toContainEqual(expect.stringMatching(/the records of archive-0.*ottla restore/));
});

test.each(["busy", "idle"])(
  "a cluster that is %s repairs a store that was put back to a snapshot, before the regular check",
  async (kind) => {
    const settings = { "remote.backup.retention.ms": 20_000 };
    await using at = await Operated.with({ orders: {}, other: {} }, settings);
    const snapshot = dataKeys(at);
    await at.send("orders", 10);
    await at.pass(1000);
    // An idle cluster lists only its claims.
    const owners = kind === "idle" ? (await listOwnership(at.stores.open(SOURCE), new AbortController().signal)).owners : [];
    for (const key of [...dataKeys(at), ...owners.map((owner) => owner.key)]) if (!snapshot.includes(key)) at.bucket().delete(key);
    if (kind === "busy") await at.send("other", 2);
    await at.pass(7000);
    expect([await at.status(), await at.newest()]).toMatchObject([working, { problems: [] }]);
    expect((await at.objectsOf("orders")).extents.at(-1)?.until).toBe(70);
  },
);
