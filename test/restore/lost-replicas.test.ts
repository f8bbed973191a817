import { expect, test } from "vitest";
import { COMPACTED, COMPACTION_MS, Operated, records, RETENTION_MS, TIERED } from "./operated.test.kit.ts";

const working = { behind: false, problems: [], warnings: [] };

/** The topic "t" has its only replica on broker 2, and its 60 records are uploaded. */
async function onSecond(configs: Record<string, string>): Promise<Operated> {
  const at = await Operated.with({});
  await at.startNode(2);
  await at.run(at.admin().createTopic({ name: "t", assignments: [[2]], configs }));
  await at.send("t", 60);
  await at.pass(2000);
  return at;
}

async function elect(at: Operated): Promise<void> {
  await at.pass(500);
  await at.run(at.admin().electLeaders([], { unclean: true }));
  await at.pass(1000);
}

test.each([{}, TIERED])("a partition whose only disk is lost continues from the store (%j)", async (configs) => {
  await using at = await onSecond(configs);
  await at.replace(2);
  await at.startNode(2);
  await elect(at);
  await at.send("t", 2);
  await at.pass(3 * RETENTION_MS);
  expect([await at.read("t"), await at.status(), await at.newest()]).toMatchObject([records(62), working, { problems: [] }]);
});

test.each([{}, TIERED, COMPACTED])("an old copy of the only replica gets the later records from the store (%j)", async (configs) => {
  await using at = await onSecond(configs);
  await at.stop(2);
  const copy = await at.copy(2);
  await at.startNode(2);
  await at.send("t", 40);
  await at.pass(configs === COMPACTED ? COMPACTION_MS : 2000);
  const before = await at.read("t");
  await at.replace(2, copy);
  await at.startNode(2);
  await elect(at);
  const after = await at.read("t");
  expect(configs === COMPACTED ? after.slice(-7) : after).toEqual(configs === COMPACTED ? before.slice(-7) : records(100));
});

test("a leader with records that were never committed replaces them by those of the store", async () => {
  await using at = await onSecond({});
  await at.stop(2);
  const copy = await at.copy(2);
  await at.startNode(2);
  at.stores.down = true;
  await at.run(
    at
      .client()
      .producer()
      .sendAll(
        "t",
        Array.from({ length: 30 }, () => ({ value: "lost" })),
      ),
  );
  await at.stop(2);
  const diverged = await at.copy(2);
  await at.replace(2, copy);
  await at.startNode(2);
  await elect(at);
  at.stores.down = false;
  await at.send("t", 10);
  await at.pass(3000);
  await at.replace(2, diverged);
  await at.startNode(2);
  await elect(at);
  expect(await at.read("t")).toEqual(records(70));
});

test.each([
  ["the store is down", (at: Operated) => void (at.stores.down = true), {}],
  ["the new broker has no remote.storage.url", () => {}, { "remote.storage.url": "" }],
])("the partition waits while %s, and the status says for which offsets", async (_, prepare, settings) => {
  await using at = await onSecond({});
  await at.replace(2);
  prepare(at);
  await at.startNode(2, settings);
  await elect(at);
  expect((await at.status()).problems).toContainEqual(expect.objectContaining({ topic: "t", offsets: { from: 0, until: 60 } }));
  await expect(at.run(at.client().producer({ deliveryTimeoutMs: 1000 }).send("t", { value: "early" }))).rejects.toThrow("does not lead");
  expect(await at.run(at.admin().describeHealth())).toMatchObject({ healthy: false, offline: 1 });
  expect(await at.run(at.admin().describeLogDirs({ nodes: [2] }))).toMatchObject([
    { partitions: [{ hindered: expect.stringContaining("from the object store") }] },
  ]);
  at.stores.down = false;
  await at.stop(2);
  await at.startNode(2);
  await elect(at);
  await at.pass(3000);
  expect([await at.read("t"), await at.status()]).toMatchObject([records(60), working]);
});

test.each([{}, TIERED])("an operator can give up offsets while the store is down, and no offset is used twice (%j)", async (configs) => {
  await using at = await onSecond(configs);
  await at.replace(2);
  at.stores.down = true;
  await at.startNode(2);
  await elect(at);
  await at.run(at.admin().acceptBackupLoss({ topic: "t" }));
  await at.send("t", 2);
  at.stores.down = false;
  await at.pass(3 * RETENTION_MS);
  expect(await at.read("t")).toEqual(records(62, { from: 0, until: configs === TIERED ? 0 : 60 }));
  expect(await at.status()).toMatchObject(working);
});

test("a partition that has lost its disk and one object gets the other records once that is given up", async () => {
  await using at = await onSecond({});
  const { key, from, until } = (await at.objectsOf("t")).extents[1]!;
  at.bucket().delete(key);
  await at.replace(2);
  await at.startNode(2);
  await elect(at);
  expect(await at.after(at.admin().acceptBackupLoss({ topic: "t" }))).toMatchObject(working);
  expect([await at.read("t"), await at.newest()]).toMatchObject([records(60, { from, until }), { problems: [] }]);
});

test("a request that fails after a loss was accepted drops no other records", async () => {
  await using at = await onSecond({});
  const { extents } = await at.objectsOf("t");
  const { key, from, until } = extents[1]!;
  at.bucket().delete(key);
  await at.replace(2);
  await at.startNode(2);
  await elect(at);
  expect((await at.status()).problems[0]).toMatchObject({ topic: "t", offsets: { from, until } });
  let failures = 5;
  at.stores.fault = (request) => (request.hostName === "node-2" && request.key === extents[4]!.key && failures-- > 0 ? "fail" : undefined);
  await at.run(at.admin().acceptBackupLoss({ topic: "t" }));
  await at.pass(30_000);
  expect([await at.read("t"), await at.status()]).toMatchObject([records(60, { from, until }), working]);
});

test("one command gives up the last object of a tiered partition that has lost its disk", async () => {
  await using at = await onSecond(TIERED);
  const { key, from, until } = (await at.objectsOf("t")).extents.at(-1)!;
  at.bucket().delete(key);
  await at.replace(2);
  await at.startNode(2);
  await elect(at);
  expect((await at.status()).problems[0]).toMatchObject({ topic: "t", offsets: { from, until } });
  expect(await at.after(at.admin().acceptBackupLoss({ topic: "t" }))).toMatchObject(working);
  expect(await at.read("t")).toEqual(records(60, { from, until }));
});

test("an old copy of a tiered replica keeps the records that the store has lost", async () => {
  await using at = await onSecond({ ...TIERED, "local.retention.bytes": "-2" });
  await at.stop(2);
  const copy = await at.copy(2);
  await at.startNode(2);
  await at.send("t", 40);
  await at.pass(2000);
  at.bucket().delete((await at.objectsOf("t")).extents[1]!.key);
  await at.replace(2, copy);
  await at.startNode(2);
  await elect(at);
  expect(await at.read("t")).toEqual(records(100));
});

test("the restore points that can replace a lost manifest do not expire while an operator has yet to decide", async () => {
  await using at = await onSecond(TIERED);
  await at.send("t", 20);
  await at.pass(1000);
  const { manifest } = await at.objectsOf("t");
  await at.stop(2);
  at.bucket().delete(manifest);
  await at.startNode(2);
  await at.after(at.admin().repairBackup());
  await at.pass(4 * RETENTION_MS);
  expect(await at.after(at.admin().acceptBackupLoss({ topic: "t" }))).toMatchObject(working);
  expect((await at.read("t")).slice(0, 60)).toEqual(records(60));
});

test("a replica that comes back and is elected uploads what the store and the other replica have lost", async () => {
  await using at = await Operated.with({});
  for (const nodeId of [2, 3]) await at.startNode(nodeId);
  await at.run(at.admin().createTopic({ name: "t", assignments: [[2, 3]], configs: { "min.insync.replicas": "1" } }));
  await at.send("t", 60);
  await at.pass(2000);
  await at.stop(3);
  at.bucket().delete((await at.objectsOf("t")).extents[1]!.key);
  await at.replace(2);
  await at.startNode(2);
  await elect(at);
  await at.startNode(3);
  await at.stop(2);
  await elect(at);
  await at.pass(5000);
  expect([await at.read("t"), await at.status(), await at.newest()]).toMatchObject([records(60), working, { problems: [] }]);
});

test("a mistyped URL does not make the empty log of a lost replica win", async () => {
  await using at = await onSecond({});
  await at.replace(2);
  const mistyped = { "remote.storage.url": "memory://sorce" };
  await at.restart(mistyped);
  await at.startNode(2, mistyped);
  await elect(at);
  await at.pass(5000);
  await expect(at.run(at.client().producer({ deliveryTimeoutMs: 1000 }).send("t", { value: "early" }))).rejects.toThrow("does not lead");
  await at.stop(2);
  await at.restart();
  await at.startNode(2);
  await elect(at);
  expect(await at.read("t")).toEqual(records(60));
});
