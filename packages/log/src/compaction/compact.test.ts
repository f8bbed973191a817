import { batches } from "@ottla/protocol";
import { expect, test } from "vitest";
import { KeyedLog } from "./keyed-log.test.kit.ts";

const day = 86_400_000;

async function filled(count: number, keys: number, settings = {}): Promise<KeyedLog> {
  const keyed = new KeyedLog(1, settings);
  await keyed.open();
  for (let n = 0; n < count; n++) await keyed.append([[`k${n % keys}`, `v${n}`]]);
  await keyed.flush();
  return keyed;
}

test("compaction keeps the latest value of each key at its offset, and merges the segments", async () => {
  const keyed = await filled(100, 5);
  const before = keyed.log.sizeBytes;
  const done = await keyed.compact();
  expect(done).toMatchObject({ from: 0 });
  const active = done?.until ?? 0;
  expect(active).toBeGreaterThan(90);
  expect(keyed.log.sizeBytes).toBeLessThan(before / 4);
  const records = await keyed.records();
  expect(records.filter(({ offset }) => offset < active).map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4].map((at) => active - 5 + at));
  await keyed.check();
  expect(await keyed.rig.disk.list("/data/log/t-0")).toHaveLength(2);
  expect(await keyed.compact()).toBe(null);
});

test("compaction removes a key's values first, and its tombstone once delete.retention.ms has passed and the caller allows it", async () => {
  const keyed = await filled(20, 2);
  await keyed.append([["k0", null]]);
  await keyed.flush();
  for (let n = 0; n < 12; n++) await keyed.append([["other", "x"]]);
  await keyed.flush();
  await keyed.compact();
  const ofKey = async (): Promise<(string | null)[]> => (await keyed.records()).filter(({ key }) => key === "k0").map(({ value }) => value);
  expect(await ofKey()).toEqual([null]);
  expect(keyed.log.tombstonesRemovedTo).toBe(0);
  for (const passedMs of [day / 2, day]) {
    await keyed.rig.host.clock.advance(passedMs);
    for (let n = 0; n < 12; n++) await keyed.append([["other", "x"]]);
    await keyed.flush();
    await keyed.compact({ mayRemoveTombstone: () => passedMs < day });
  }
  expect(await ofKey()).toEqual([null]);
  for (let n = 0; n < 12; n++) await keyed.append([["other", "x"]]);
  await keyed.flush();
  await keyed.compact();
  expect(await ofKey()).toEqual([]);
  expect(keyed.log.tombstonesRemovedTo).toBe(21);
  await keyed.check();
  await keyed.crash("none");
  expect([keyed.log.tombstonesRemovedTo, keyed.log.deletionsRemovedTo]).toEqual([21, 21]);
});

test.each([
  [0, 0],
  [7, 7],
  [undefined, 30],
])("a copy of a log whose last removed tombstone ends at %s knows that offset as %i after a restart", async (given, known) => {
  const keyed = await filled(0, 2);
  await keyed.rig.run(keyed.log.resetTo(0, 30, given));
  await keyed.crash("none");
  expect([keyed.log.tombstonesRemovedTo, keyed.log.deletionsRemovedTo]).toEqual([30, known]);
});

test("with little memory a log is compacted a part at a time", async () => {
  const keyed = await filled(200, 60);
  const ends: number[] = [];
  for (;;) {
    const done = await keyed.compact({ mapBytes: 24 * 40 });
    if (done === null) break;
    ends.push(done.until);
    await keyed.check();
  }
  expect(ends.length).toBeGreaterThan(3);
  expect(ends).toEqual([...ends].sort((a, b) => a - b));
  const records = await keyed.records();
  expect(records.length).toBeLessThan(90);
});

test("compaction skips records beyond the given offset, records within the minimum lag, and the active segment", async () => {
  const keyed = await filled(100, 5);
  const { log } = keyed;
  const nowMs = keyed.rig.host.clock.wallMs();
  expect(log.compactable({ upTo: 50, minLagMs: 0, deleteRetentionMs: 0, nowMs }).until).toBeLessThanOrEqual(50);
  expect(log.compactable({ upTo: 100, minLagMs: nowMs - 500, deleteRetentionMs: 0, nowMs }).until).toBe(0);
  expect(log.compactable({ upTo: 100, minLagMs: 0, deleteRetentionMs: 0, nowMs })).toMatchObject({ from: 0, cleanBytes: 0 });
  await keyed.compact({ upTo: 50 });
  const records = await keyed.records();
  expect(records.filter(({ offset }) => offset >= 50)).toHaveLength(50);
  await keyed.check();
});

test("a log with retention merges no segments that are far apart in time", { tags: "slow" }, async () => {
  const keyed = new KeyedLog(1, { retentionMs: 30 * day, segmentMs: day });
  await keyed.open();
  for (let n = 0; n < 6; n++) {
    await keyed.append([[`k${n}`, "x"]]);
    await keyed.flush();
    await keyed.rig.host.clock.advance(day * 0.7);
    await keyed.rig.run(keyed.log.roll());
  }
  await keyed.append([["last", "x"]]);
  await keyed.flush();
  await keyed.compact();
  expect((await keyed.rig.disk.list("/data/log/t-0")).filter((name) => name.endsWith(".log"))).toHaveLength(4);
  await keyed.check();
});

test("reads during a compaction give whole batches up to the end, whatever segment is replaced meanwhile", async () => {
  const keyed = await filled(300, 7);
  const { log, rig } = keyed;
  let rounds = 0;
  const read = async (): Promise<void> => {
    for (; log.sparseTo < 250; rounds++) {
      for (let from = 0; from < 300;) {
        const { parts, nextOffset } = await log.read({ from, until: 300, maxBytes: 200 });
        const headers = parts.flatMap((part) => [...batches(part)]).map(({ header }) => header);
        expect(headers[0]?.baseOffset).toBeLessThanOrEqual(from);
        expect(headers.at(-1)?.lastOffset).toBe(nextOffset - 1);
        from = nextOffset;
      }
    }
  };
  await rig.run(Promise.all([keyed.beginCompaction(), read()]));
  expect(rounds).toBeGreaterThan(0);
  await keyed.check();
});

test("a compaction stops when the log start offset rises or the log is closed, and the next compaction succeeds", async () => {
  const keyed = await filled(300, 7);
  const { log, rig } = keyed;
  for (const change of [() => log.deleteRecordsTo(100), () => log.close()]) {
    const [outcome] = await rig.run(Promise.allSettled([keyed.beginCompaction(), change()]));
    expect(outcome).toMatchObject({ status: "rejected", reason: { name: "CompactionStoppedError" } });
  }
  await keyed.crash("all");
  expect(await keyed.compact()).toMatchObject({ from: 0 });
  await keyed.check();
});

test("records whose loss was accepted become a range without records", async () => {
  const keyed = await filled(100, 100);
  keyed.rig.restart("all");
  keyed.rig.disk.flipBit("/data/log/t-0/00000000000000000000.log", 300);
  await keyed.open();
  expect(keyed.log.damagedRanges).toHaveLength(1);
  expect(await keyed.compact()).toBe(null);
  await keyed.rig.run(keyed.log.acceptLoss());
  await keyed.compact();
  expect(keyed.log.gapAt(3)).toBe(null);
  expect((await keyed.records()).length).toBe(99);
});

test("removed ranges are split where a leader epoch begins", async () => {
  const keyed = await filled(10, 1);
  for (let n = 0; n < 30; n++) await keyed.append([["k0", `w${n}`]], 2);
  await keyed.flush();
  await keyed.compact();
  const found = await keyed.batches();
  expect(found.slice(0, 2).map(({ header }) => [header.baseOffset, header.lastOffset, header.leaderEpoch, header.recordCount])).toEqual([
    [0, 9, 1, 0],
    [10, expect.any(Number), 2, 0],
  ]);
  await keyed.check();
});

test(
  "on a nearly full disk, compaction skips a segment that needs too much space, and compacts it once others have freed some",
  { tags: "slow" },
  async () => {
    const MiB = 1 << 20;
    const keyed = new KeyedLog(1, { segmentBytes: 16 * MiB }, { capacityBytes: 150 * MiB, minFreeBytes: 8 * MiB });
    const { rig, log } = await keyed.open().then(() => keyed);
    // Everything but one record of the first segment stays, and almost nothing of the second.
    for (let n = 0; n < 90; n++) await keyed.append([[`k${n < 31 ? n : 0}`, `${n}`.padEnd(MiB / 2, ".")]]);
    await keyed.flush();
    const { freeBytes } = await rig.disk.space("/data");
    const filler = await rig.disk.open("/filler", "create");
    await filler.write([new Uint8Array(freeBytes - 12 * MiB)], 0);
    await expect(keyed.compact()).rejects.toThrow("a segment needs more than the 4 MB that /data/log can spare");
    expect((await rig.disk.space("/data")).freeBytes).toBeGreaterThan(25 * MiB);
    await keyed.check();
    expect(await keyed.compact()).toMatchObject({ from: 0 });
    expect(log.sizeBytes).toBeLessThan(32 * MiB);
    await keyed.check();
  },
);

test("expired tombstones count as dirty, also after a restart, unless the last compaction was not allowed to remove them", async () => {
  const keyed = new KeyedLog();
  await keyed.open();
  let keys = 0;
  const deleteKeys = async (): Promise<void> => {
    for (let count = 0; count < 30; count++) await keyed.append([[`k${keys++}`, null]]);
    await keyed.flush();
  };
  const cleanBytes = (deleteRetentionMs: number): number =>
    keyed.log.compactable({ upTo: keys, minLagMs: 0, deleteRetentionMs, nowMs: keyed.rig.host.clock.wallMs() }).cleanBytes;
  await deleteKeys();
  const first = await keyed.compact();
  await keyed.stop();
  expect([cleanBytes(60_000), cleanBytes(0)]).toEqual([first?.bytes, 0]);
  await deleteKeys();
  await keyed.compact({ deleteRetentionMs: 0, mayRemoveTombstone: () => false });
  expect(cleanBytes(0)).toBe(first?.bytes);
});
