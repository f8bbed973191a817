import { Ottla } from "@ottla/client";
import { messageOf, silentLogger } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { COMPACTED, COMPACTION_MS, Operated, records, RETENTION_MS, TIERED } from "./operated.test.kit.ts";

const OTHER = "memory://other";
const working = { behind: false, problems: [], warnings: [] };
const often = { "remote.backup.check.interval.ms": 2000 };

type Objects = Awaited<ReturnType<Operated["objectsOf"]>>;

describe("what the leader still has is uploaded again without an operator", () => {
  test.each<[string, Record<string, string>, (objects: Objects, at: Operated) => void]>([
    ["a missing extent", {}, ({ extents }, at) => at.bucket().delete(extents[1]!.key)],
    ["a damaged extent", {}, ({ extents }, at) => at.bucket().damage(extents[1]!.key)],
    ["a missing page", {}, ({ pages }, at) => at.bucket().delete(pages[0]!.key)],
    ["a missing manifest", {}, ({ manifest }, at) => at.bucket().delete(manifest)],
    ["a missing restore point", {}, (_, at) => at.bucket().delete(at.bucket().keys("points/").at(-1)!)],
    ["the manifest of a tiered partition that the leader remembers", TIERED, ({ manifest }, at) => at.bucket().delete(manifest)],
  ])("%s", async (_, configs, lose) => {
    await using at = await Operated.with({ orders: configs }, often);
    lose(await at.objectsOf("orders"), at);
    await at.pass(4000);
    expect([await at.status(), await at.newest()]).toMatchObject([working, { problems: [] }]);
    await at.pass(2 * RETENTION_MS);
    at.loseAll();
    await at.restore();
    await at.start([1]);
    expect(await at.read("orders")).toEqual(records(60));
  });

  test("an extent of a compacted topic", async () => {
    await using at = await Operated.with({ prices: COMPACTED }, often);
    await at.pass(COMPACTION_MS);
    const kept = await at.read("prices");
    expect(kept.length).toBeLessThan(60);
    at.bucket().delete((await at.objectsOf("prices")).extents[0]!.key);
    await at.pass(4000);
    expect([await at.status(), await at.newest()]).toMatchObject([working, { problems: [] }]);
    at.loseAll();
    await at.restore();
    await at.start([1]);
    expect(await at.read("prices")).toEqual(expect.arrayContaining(kept.slice(-7)));
  });

  test.each([{}, TIERED])("a manifest that is lost while the node is down, from an earlier restore point (%j)", async (configs) => {
    await using at = await Operated.with({ orders: configs });
    await at.run(at.admin().alterConfigs([{ resource: { topic: "orders" }, set: { "local.retention.bytes": "-2" } }]));
    await at.send("orders", 2);
    await at.pass(1000);
    await at.stop(1);
    const { manifest, extents } = await at.objectsOf("orders");
    at.bucket().delete(manifest);
    await at.restart();
    await at.pass(3 * RETENTION_MS);
    expect([await at.status(), await at.newest(), await at.read("orders")]).toMatchObject([working, { problems: [] }, records(62)]);
    expect((await at.objectsOf("orders")).extents[0]).toEqual(extents[0]);
  });
});

test("a repair also finds the damaged records behind a lost manifest", async () => {
  await using at = await Operated.with({ archive: TIERED });
  const { manifest, extents } = await at.objectsOf("archive");
  const { key, from, until } = extents[1]!;
  at.bucket().delete(manifest);
  at.bucket().damage(key);
  expect((await at.after(at.admin().repairBackup())).problems).toContainEqual(expect.objectContaining({ offsets: { from, until } }));
});

test("a repair ends only when the newest restore point has what it has checked", async () => {
  await using at = await Operated.with({ orders: {} });
  await at.restart({ "remote.backup.interval.ms": 600_000 });
  const { newestPointMs } = await at.status();
  await at.send("orders", 5);
  expect((await at.after(at.admin().repairBackup())).newestPointMs).toBeGreaterThan(newestPointMs!);
});

/** The object disappears when a leader next uploads a manifest, and from then on checks take seconds. */
function loseAtNextUpload(at: Operated, lostKey: string): void {
  at.stores.fault = ({ kind, key }) => {
    if (kind !== "put" || !key.startsWith("packs/")) return null;
    at.bucket().delete(lostKey);
    at.stores.fault = (request) => (request.kind === "get" && request.key.startsWith("packs/") ? { slowMs: 2000 } : null);
    return null;
  };
}

test("records that are lost during a repair are reported at its end, and only once", async () => {
  await using at = await Operated.with({ orders: {}, archive: TIERED });
  const { key, from, until } = (await at.objectsOf("archive")).extents[1]!;
  at.bucket().delete((await at.objectsOf("orders")).extents[1]!.key);
  loseAtNextUpload(at, key);
  expect((await at.after(at.admin().repairBackup())).problems).toMatchObject([{ topic: "archive", offsets: { from, until } }]);
});

test("a repair whose first check finds nothing new still waits for the check after the leader's upload", async () => {
  await using at = await Operated.with({ archive: TIERED });
  await at.pass(2 * RETENTION_MS);
  await at.stop(1);
  const { manifest, extents } = await at.objectsOf("archive");
  const { key, from, until } = extents[1]!;
  const bytes = at.bucket().get(manifest)!;
  at.bucket().delete(manifest);
  await at.restart();
  await at.send("archive", 2);
  await at.pass(2000);
  at.bucket().put(manifest, bytes);
  loseAtNextUpload(at, key);
  expect((await at.after(at.admin().repairBackup())).problems).toMatchObject([{ topic: "archive", offsets: { from, until } }]);
});

async function consumeArchive(at: Operated) {
  await using consumer = at.client().consumer({ assign: [{ topic: "archive", offset: "beginning" }], until: "end" });
  const offsets: number[] = [];
  await consumer.run({ eachRecord: ({ offset }) => void offsets.push(offset) });
  return offsets;
}

const lookUpArchive = async (at: Operated) =>
  (await at.admin().listOffsets([{ topic: "archive", partition: 0, at: 1 }])).map(({ offset }) => offset);

test.each([
  ["a consumer", consumeArchive, [...Array(60).keys()]],
  ["a lookup by time", lookUpArchive, [0]],
])("%s finds the tiered records although their manifest is replaced and collected while it is read", async (_, read, offsets) => {
  await using at = await Operated.with({ archive: TIERED }, { "remote.backup.retention.ms": 1000 });
  const { manifest } = await at.objectsOf("archive");
  at.stores.fault = ({ kind, key }) => {
    if (kind !== "get" || key !== manifest) return null;
    at.stores.fault = null;
    return { slowMs: 12_000 };
  };
  const outcome = read(at).catch(messageOf);
  await at.pass(100);
  await at.send("archive", 2);
  await at.pass(5800);
  expect(at.bucket().keys()).not.toContain(manifest);
  expect(await at.run(outcome)).toEqual(offsets);
  // The client repeats a lookup while the first one still waits.
  await at.pass(12_000);
  expect(at.warnings.join()).not.toContain("is missing");
});

test("the status is not up to date until a restore point has the repair", async () => {
  await using at = await Operated.with({ orders: {} });
  at.bucket().delete((await at.objectsOf("orders")).extents[1]!.key);
  at.stores.fault = ({ kind, key }) => (kind === "put" && key.startsWith("points/") ? { slowMs: 5000 } : null);
  await at.run(at.admin().repairBackup());
  await at.pass(1500);
  expect([(await at.status()).behind, (await at.newest()).problems.length]).toEqual([true, 1]);
  expect([await at.after(Promise.resolve()), await at.newest()]).toMatchObject([working, { problems: [] }]);
});

describe("tiered records whose object is lost", () => {
  test.each(["extents", "pages"] as const)(
    "are reported in the status, make a consumer fail, and can be given up without losing other records (%s)",
    async (kind) => {
      await using at = await Operated.with({ archive: TIERED });
      const { key, from, until } = (await at.objectsOf("archive"))[kind][kind === "pages" ? 0 : 1]!;
      at.bucket().delete(key);
      await at.restart();
      const problem = {
        topic: "archive",
        partition: 0,
        offsets: { from, until },
        reason: expect.stringContaining("--accept-loss --topic archive"),
      };
      expect(await at.status()).toMatchObject({ behind: true, problems: [problem] });
      await expect(at.read("archive")).rejects.toThrow("the object is missing");
      await at.send("archive", 10);
      await at.pass(1000);
      expect(await at.after(at.admin().acceptBackupLoss({ topic: "archive", partition: 0 }))).toMatchObject(working);
      expect([await at.read("archive"), await at.newest()]).toMatchObject([records(70, { from, until }), { problems: [] }]);
    },
  );

  test("are reported once a consumer has failed on them, and can be read again when their object is restored", async () => {
    await using at = await Operated.with({ archive: TIERED });
    const { key, from, until } = (await at.objectsOf("archive")).extents[1]!;
    at.bucket().damage(key);
    await expect(at.read("archive")).rejects.toThrow(`Offsets ${from} to ${until - 1} are affected`);
    expect((await at.status()).problems).toMatchObject([{ offsets: { from, until } }]);
    at.bucket().damage(key);
    // Giving up what is no longer lost drops nothing.
    expect(await at.after(at.admin().acceptBackupLoss({ topic: "archive" }))).toMatchObject(working);
    await at.pass(10_000);
    expect(await at.read("archive")).toEqual(records(60));
  });

  test("are not dropped with a manifest that may come back", async () => {
    await using at = await Operated.with({ archive: TIERED });
    await at.send("archive", 40);
    await at.pass(3 * RETENTION_MS);
    await at.stop(1);
    const { manifest } = await at.objectsOf("archive");
    const bytes = at.bucket().get(manifest)!;
    at.bucket().delete(manifest);
    await at.restart();
    await at.send("archive", 2);
    await at.pass(3 * RETENTION_MS);
    expect((await at.status()).problems[0]).toMatchObject({ topic: "archive", offsets: { from: 0 } });
    at.bucket().put(manifest, bytes);
    expect(await at.after(at.admin().repairBackup())).toMatchObject(working);
    expect(await at.read("archive")).toEqual(records(102));
  });
});

describe("a restore that accepts loss", () => {
  test.each([undefined, OTHER])("has everything else, and says what is missing (new store: %s)", async (remoteStorageUrl) => {
    await using at = await Operated.with({ debug: TIERED, payments: {} });
    const { key, from, until } = (await at.objectsOf("debug")).extents[1]!;
    at.loseAll();
    at.bucket().delete(key);
    const keys = at.bucket().keys();
    await expect(at.restore({ remoteStorageUrl })).rejects.toThrow(key);
    const { missing } = await at.restore({ remoteStorageUrl, acceptLoss: true });
    expect([missing, at.bucket().keys()]).toEqual([
      [{ topic: "debug", partition: 0, fromOffset: from, untilOffset: until, abortedFrom: [] }],
      keys,
    ]);
    await at.startNode(1, { "remote.storage.url": remoteStorageUrl ?? "" });
    await at.pass(3 * RETENTION_MS);
    expect([await at.read("debug"), await at.read("payments")]).toEqual([records(60, { from, until }), records(60)]);
    expect((await at.status()).problems).toEqual([]);
  });

  test("takes the records of a lost manifest from an earlier restore point", async () => {
    await using at = await Operated.with({ orders: {} });
    await at.send("orders", 2);
    await at.pass(1000);
    at.bucket().delete((await at.objectsOf("orders")).manifest);
    at.loseAll();
    expect((await at.restore({ acceptLoss: true })).missing).toEqual([
      { topic: "orders", partition: 0, fromOffset: 60, untilOffset: 62, abortedFrom: [] },
    ]);
    await at.start([1]);
    expect(await at.read("orders")).toEqual(records(60));
    await at.send("orders", 2);
    expect(await at.read("orders")).toEqual(records(64, { from: 60, until: 62 }));
  });
});

test.each([
  ["commit", "the cluster"],
  ["abort", "the cluster"],
  ["commit", "a restore"],
  ["abort", "a restore"],
] as const)("a transaction keeps its outcome (%s) when %s gives up its marker", async (outcome, who) => {
  await using at = await Operated.with({});
  await at.run(at.admin().createTopic({ name: "t", partitions: 1, configs: { ...TIERED, "local.retention.bytes": "-2" } }));
  const producer = at.client().producer({ transactionalId: "x", lingerMs: 0, compression: "none" });
  const transaction = async (value: string, end: typeof outcome): Promise<void> => {
    const work = producer.transaction(async (tx) => {
      await tx.send("t", { value: value.padEnd(1100) });
      await new Promise<void>((resolve) => at.clock.after(1000, resolve));
      if (end === "abort") throw new Error("aborted");
    });
    await at.run(work.catch(() => {}));
    await at.pass(1000);
  };
  await transaction("first", outcome);
  await transaction("second", outcome === "commit" ? "abort" : "commit");
  await at.run(at.admin().alterConfigs([{ resource: { topic: "t" }, set: TIERED }]));
  await at.send("t", 20);
  await at.pass(2000);
  const before = await at.read("t");
  const marker = (await at.objectsOf("t")).extents.find(({ from, until }) => from === 1 && until === 2)!;
  at.bucket().delete(marker.key);
  if (who === "the cluster") {
    await at.restart();
    expect(await at.after(at.admin().acceptBackupLoss({ topic: "t" }))).toMatchObject(working);
    expect(await at.read("t")).toEqual(before);
  }
  at.loseAll();
  await at.restore({ acceptLoss: who === "a restore" });
  await at.start([1]);
  expect([before[0], await at.read("t")]).toEqual([outcome === "commit" ? "0=first" : "2=second", before]);
});

test("an aborted transaction that begins among given-up offsets, right after another one, stays aborted", async () => {
  await using at = await Operated.with({});
  await at.run(at.admin().createTopic({ name: "t", partitions: 1, configs: TIERED }));
  const producer = at.client().producer({ transactionalId: "x", lingerMs: 0, compression: "none" });
  const abort = (...sizes: number[]): Promise<unknown> =>
    producer
      .transaction(async (tx) => {
        for (const size of sizes) {
          for (let count = size < 1000 ? 2 : 1; count > 0; count--) await tx.send("t", { value: "aborted".padEnd(size) });
          await new Promise<void>((resolve) => at.clock.after(1000, resolve));
        }
        throw new Error("aborted");
      })
      .catch(() => {});
  await at.run(abort(1100));
  await at.run(abort(100, 1100));
  await at.send("t", 20);
  await at.pass(3000);
  const before = await at.read("t");
  at.bucket().delete((await at.objectsOf("t")).extents.find(({ from, until }) => from === 1 && until > 3)!.key);
  expect((await at.restore({ nodeId: 5, acceptLoss: true })).missing).toMatchObject([{ fromOffset: 1, abortedFrom: [0] }]);
  await at.restart();
  expect(await at.after(at.admin().acceptBackupLoss({ topic: "t" }))).toMatchObject(working);
  expect([await at.read("t"), await at.read("t"), await at.newest()]).toMatchObject([before, before, { problems: [] }]);
});

test("a backup that may not be read is not up to date", async () => {
  await using at = await Operated.with({ orders: {} }, often);
  at.stores.fault = ({ kind }) => (kind === "get" ? "refuse" : undefined);
  await at.pass(3000);
  expect(await at.status()).toMatchObject({ behind: true, problems: [{ reason: expect.stringContaining("Cannot check the objects") }] });
});

test("the samples of the regular check reach the last of many small extents", async () => {
  await using at = await Operated.with({ orders: {} }, { "remote.backup.check.interval.ms": 1000, "remote.backup.check.bytes": 2 ** 21 });
  at.bucket().damage((await at.objectsOf("orders")).extents.at(-1)!.key);
  // Each check has about one chance in eleven to draw that extent.
  await at.pass(120_000);
  expect(await at.newest()).toMatchObject({ problems: [] });
});

test("a job worker that reaches lost records logs why it gets no more", async () => {
  await using at = await Operated.with({ jobs: TIERED });
  at.bucket().delete((await at.objectsOf("jobs")).extents[1]!.key);
  const errors: string[] = [];
  const logger = { ...silentLogger, error: (_: unknown, message: string) => void errors.push(message) };
  const ottla = new Ottla({ bootstrap: "node-1:9093", host: at.machine("worker"), logger });
  const running = ottla.consumer({ shareGroup: "workers", topics: ["jobs"], offsetReset: "earliest" }).run({ eachRecord: () => {} });
  await at.pass(5000);
  await at.run(Promise.all([ottla.close(), running]));
  expect(errors).toEqual([expect.stringContaining("the object is missing")]);
});
