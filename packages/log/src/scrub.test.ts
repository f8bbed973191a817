import { DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import type { LogDirectory } from "./directory/log-directory.ts";
import type { Log } from "./log/log.ts";
import { batchOf, Rig, systems } from "./rig.test.kit.ts";

const HOUR_MS = 3_600_000;
const positionFile = "/data/log/scrub.position";
const segmentOf = (log: string, base = 0): string => `/data/log/${log}/${String(base).padStart(20, "0")}.log`;

async function start(rig: Rig, names = ["t-0"], segmentBytes = 1 << 30): Promise<{ directory: LogDirectory; log: Log; logs: Log[] }> {
  const directory = await rig.open();
  const logs: Log[] = [];
  for (const name of names) logs.push(await rig.openLog(directory, name, { segmentBytes, retentionBytes: 0 }));
  directory.startScrubbing();
  return { directory, log: logs[0] ?? expect.fail("no log"), logs };
}

async function fill(rig: Rig, log: Log, count: number, valueBytes = 100): Promise<void> {
  const batch = batchOf("v", 1, { valueBytes });
  for (let at = 0; at < count; at++) log.append(batch.slice(), 1);
  await rig.run(log.flush());
}

async function nextPass(rig: Rig, directory: LogDirectory, limitMs = 7 * 24 * HOUR_MS): Promise<void> {
  const before = directory.lastScrubMs;
  await rig.host.clock.runUntil(() => directory.lastScrubMs !== before, limitMs);
}

/** Lets a log claim to be this large, which decides the schedule. */
function pretendSize(log: Log, sizeBytes: number): void {
  Object.defineProperty(log, "sizeBytes", { value: sizeBytes });
}

test("a scrub finds wrong bytes, bad sectors and missing files that nobody reads, also in the active segment", async () => {
  const rig = new Rig();
  const { directory, logs } = await start(rig, ["a", "b", "c", "d"], 1000);
  for (const log of logs) await fill(rig, log, 8);
  rig.disk.flipBit(segmentOf("a", 5), 100);
  rig.disk.makeUnreadable(segmentOf("b"), 0);
  await rig.disk.remove(segmentOf("c"));
  await nextPass(rig, directory, 30_000);
  expect(logs.map((log) => log.damagedRanges)).toMatchObject([
    [{ from: 5, until: 6 }],
    [{ from: 0, until: 5 }],
    [{ from: 0, until: 5 }],
    [],
  ]);
});

test("between two passes over a small directory, which are six hours apart, no file is read", async () => {
  const rig = new Rig();
  const { directory, log } = await start(rig);
  await fill(rig, log, 8);
  await nextPass(rig, directory);
  const reads = rig.disk.count("read");
  rig.disk.flipBit(segmentOf("t-0"), 100);
  await rig.host.clock.advance(5.9 * HOUR_MS);
  expect(rig.disk.count("read")).toBe(reads);
  await nextPass(rig, directory, 0.4 * HOUR_MS);
  expect(log.isDamaged).toBe(true);
});

test("10 TB are read fast enough for five days, and the next pass begins within a week", { tags: "slow" }, async () => {
  const rig = new Rig();
  const { directory, log } = await start(rig);
  await fill(rig, log, 20, 500_000);
  pretendSize(log, 10e12);
  await rig.host.clock.advance(19_999);
  const begunMs = rig.host.clock.wallMs();
  await nextPass(rig, directory);
  const passMs = (directory.lastScrubMs ?? Infinity) - begunMs;
  expect((passMs * 10e12) / 10e6 / (24 * HOUR_MS)).toSatisfy((days: number) => days > 4 && days < 5.5);
  await nextPass(rig, directory, 6.1 * 24 * HOUR_MS);
});

test("a node that is restarted again and again finishes its pass all the same", { tags: "slow" }, async () => {
  const rig = new Rig();
  let { directory, log } = await start(rig);
  // These take three seconds.
  await fill(rig, log, 120, 100_000);
  rig.disk.flipBit(segmentOf("t-0"), log.sizeBytes - 1);
  let starts = 1;
  for (; directory.lastScrubMs === null && starts < 10; starts++) {
    await rig.host.clock.advance(21_000);
    await rig.run(directory.close({ brokerEpoch: 1 }));
    ({ directory, log } = await start(rig));
    await rig.host.clock.advance(1);
  }
  expect(starts).toSatisfy((count: number) => count > 2 && count < 10);
  expect(log.damagedRanges).toMatchObject([{ from: 119 }]);
});

test("after a start, little data is read whole even if the stop has interrupted a pass", async () => {
  const rig = new Rig();
  const first = await start(rig, ["a", "b", "c"]);
  for (const log of first.logs) await fill(rig, log, 8);
  await rig.host.clock.advance(20_010);
  await rig.run(first.directory.close({ brokerEpoch: 1 }));
  expect(first.directory.lastScrubMs).toBeNull();
  const { log } = await start(rig, ["a", "b", "c"]);
  rig.disk.flipBit(segmentOf("a"), 100);
  await rig.host.clock.advance(30_000);
  expect(log.isDamaged).toBe(true);
});

test.each([
  { name: "a restart begins no pass", change: () => {}, isDue: false },
  { name: "a garbled position file begins a pass", change: (rig: Rig) => rig.disk.flipBit(positionFile, 20), isDue: true },
  { name: "an unreadable position file begins a pass", change: (rig: Rig) => rig.disk.makeUnreadable(positionFile, 0), isDue: true },
  { name: "a clock that was set back begins a pass", change: (rig: Rig) => rig.host.clock.shiftWall(-24 * HOUR_MS), isDue: true },
  { name: "a long sleep begins a pass", change: (rig: Rig) => rig.host.clock.shiftWall(24 * HOUR_MS), isDue: true },
])("with much data, $name", async ({ change, isDue }) => {
  const rig = new Rig();
  const first = await start(rig);
  await fill(rig, first.log, 8);
  await nextPass(rig, first.directory);
  await rig.run(first.directory.close({ brokerEpoch: 1 }));
  change(rig);
  const { directory, log } = await start(rig);
  pretendSize(log, 1e9);
  await rig.host.clock.advance(30_000);
  expect(directory.lastScrubMs).not.toBeNull();
  expect(directory.lastScrubMs !== first.directory.lastScrubMs).toBe(isDue);
});

const changes = {
  retention: (log: Log) => log.applyRetention(0, log.endOffset),
  truncation: (log: Log) => log.truncateTo(12),
  removal: (log: Log, directory: LogDirectory) => directory.removeLog(log.name),
};

test.each(systems.flatMap((system) => Object.entries(changes).map(([name, change]) => ({ system, name, change }))))(
  "$name during a pass is not taken for damage on $system",
  async ({ system, change }) => {
    const rig = new Rig(1, { system });
    const { directory, log } = await start(rig, ["t-0"], 2_500_000);
    await fill(rig, log, 30, 100_000);
    await rig.host.clock.advance(20_100);
    expect(directory.lastScrubMs).toBeNull();
    await rig.run<unknown>(change(log, directory));
    await nextPass(rig, directory, 10_000);
    expect([log.gaps, rig.logged.filter(({ level }) => level !== "info")]).toEqual([[], []]);
  },
);

test("a pass that cannot open a file checks the other logs, warns, and is soon repeated", async () => {
  const rig = new Rig();
  const { directory, logs } = await start(rig, ["a", "b"]);
  for (const log of logs) await fill(rig, log, 8);
  rig.disk.flipBit(segmentOf("b"), 100);
  rig.disk.fault = (operation, path) => (path === segmentOf("a") ? new DiskError(operation, path, "EACCES") : undefined);
  await rig.host.clock.advance(30_000);
  expect([logs.map((log) => log.isDamaged), directory.lastScrubMs]).toEqual([[false, true], null]);
  expect(rig.logged).toContainEqual(expect.objectContaining({ level: "warn", message: expect.stringContaining("Cannot check log a") }));
  rig.disk.fault = null;
  for (const log of logs) pretendSize(log, 1e12);
  await nextPass(rig, directory, 7 * HOUR_MS);
});

test("copies of damaged files do not fill the disk", async () => {
  const rig = new Rig(1, { capacityBytes: 10 << 20, minFreeBytes: 5 << 20 });
  const { directory, log } = await start(rig);
  await fill(rig, log, 30, 100_000);
  rig.disk.flipBit(segmentOf("t-0"), 100);
  await nextPass(rig, directory);
  expect([log.isDamaged, await rig.disk.exists(`${segmentOf("t-0")}.damaged`)]).toEqual([true, false]);
});
