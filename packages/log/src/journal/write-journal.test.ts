import { DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import { KeyedLog } from "../compaction/keyed-log.test.kit.ts";
import type { LogDirectory } from "../directory/log-directory.ts";
import { decodeFile, NewerFormatError } from "../format/file-header.ts";
import type { Log } from "../log/log.ts";
import { batchOf, contentOf, Rig, settings } from "../rig.test.kit.ts";

const FIRST_FILE = "/data/log/writes-0.journal";

async function start(rig: Rig, logCount = 1, maxBytes = 1 << 20): Promise<{ directory: LogDirectory; logs: Log[]; log: Log }> {
  const directory = await rig.open();
  await rig.run(directory.useJournal(maxBytes));
  const logs: Log[] = [];
  for (let at = 0; at < logCount; at++) logs.push(await rig.openLog(directory, `t-${at}`));
  return { directory, logs, log: logs[0] as Log };
}

/** Appends a record to each log, and waits until they are acknowledged. */
async function write(rig: Rig, logs: readonly Log[], label = "record", valueBytes = 0): Promise<void> {
  for (const log of logs) log.append(batchOf(label, 1, { valueBytes }), 0);
  await rig.run(Promise.all(logs.map((log) => log.whenDurable(log.endOffset))));
}

async function syncedDuring(rig: Rig, work: () => Promise<unknown>): Promise<string[]> {
  const before = rig.disk.count();
  await work();
  return rig.disk.operations.filter(({ n, operation }) => n > before && operation.startsWith("sync")).map(({ path }) => path);
}

test("writes to a hundred logs share one sync, and survive a power failure", { tags: "slow" }, async () => {
  const rig = new Rig(1, { maxOpenFiles: 200 });
  const { logs } = await start(rig, 100);
  await write(rig, logs, "first");
  expect(await syncedDuring(rig, () => write(rig, logs, "second"))).toEqual([FIRST_FILE]);
  const contents = [];
  for (const log of logs) contents.push(await contentOf(rig, log));
  rig.restart("none");
  for (const [at, log] of (await start(rig, 100)).logs.entries()) expect(await contentOf(rig, log)).toEqual(contents[at]);
});

test("a write that arrives during a sync of the journal waits for its own sync only", async () => {
  const rig = new Rig();
  const { logs } = await start(rig, 3);
  await write(rig, logs);
  rig.disk.latencyMs = (operation) => (operation === "sync" ? 10 : 0);
  for (const log of logs) {
    log.append(batchOf("record"), 0);
    await rig.host.clock.advance(1);
  }
  await rig.host.clock.advance(9);
  expect(logs.map((log) => log.durableOffset)).toEqual([2, 2, 1]);
});

test("no segment is synced to make room for another open file", async () => {
  const rig = new Rig(1, { maxOpenFiles: 2 });
  const { logs } = await start(rig, 20);
  await write(rig, logs);
  expect(new Set(await syncedDuring(rig, () => write(rig, logs)))).toEqual(new Set([FIRST_FILE]));
});

test("bytes that the disk lost while their file was closed stop the node before the journal is trimmed", async () => {
  const rig = new Rig(1, { maxOpenFiles: 2 });
  const { logs, log } = await start(rig, 5);
  await write(rig, logs);
  const written = await contentOf(rig, log);
  rig.disk.flipBit("/data/log/t-0/00000000000000000000.log", 65);
  await rig.host.clock.advance(61_000);
  expect(rig.fatal).toMatchObject([{ reason: "SYNC" }]);
  rig.restart("all");
  expect(await contentOf(rig, (await start(rig)).log)).toEqual(written);
});

test("a large write syncs its segment and is not written twice", async () => {
  const rig = new Rig();
  const { directory, logs } = await start(rig);
  expect(await syncedDuring(rig, () => write(rig, logs, "large", 300_000))).toContain("/data/log/t-0/00000000000000000000.log");
  expect(directory.journalBytes).toBe(0);
});

test("a busy log syncs its segment once for every 512 KiB, without waiting for a trim", async () => {
  const rig = new Rig();
  const { logs } = await start(rig, 1, 16 << 20);
  await write(rig, logs);
  const synced = await syncedDuring(rig, async () => {
    for (let count = 0; count < 18; count++) await write(rig, logs, "record", 50_000);
  });
  expect(synced.filter((path) => path.endsWith(".log"))).toHaveLength(1);
});

test.each(["none", "all", "random"] as const)(
  "a power failure while a large file is half emptied is no damage (kept: %s)",
  { tags: "slow" },
  async (keep) => {
    const rig = new Rig();
    const { log, logs } = await start(rig, 1, 16 << 20);
    for (let count = 0; count < 100; count++) await write(rig, logs, "record", 50_000);
    const written = await contentOf(rig, log);
    let steps = 0;
    rig.disk.keepAtFault = keep;
    rig.disk.fault = (operation, path) => (operation === "truncate" && path === FIRST_FILE && ++steps === 3 ? "crash" : undefined);
    await rig.host.clock.advance(61_000);
    expect(steps).toBe(3);
    rig.restart(keep);
    const reopened = (await start(rig)).log;
    expect(await contentOf(rig, reopened)).toEqual(written);
    expect(reopened.relaxedDurability).toBe(false);
  },
);

test("a small write that follows a large write is not durable until the large write is synced", async () => {
  const rig = new Rig();
  const { log } = await start(rig);
  rig.disk.latencyMs = (operation, path) => (operation === "sync" && path.endsWith(".log") ? 1000 : 0);
  for (const valueBytes of [300_000, 10]) {
    log.append(batchOf("record", 1, { valueBytes }), 0);
    await rig.run(log.whenWritten(log.endOffset));
  }
  await rig.host.clock.advance(500);
  expect(log.durableOffset).toBe(0);
  await rig.host.clock.advance(600);
  expect(log.durableOffset).toBe(2);
});

test("a small write does not wait for a trim's sync of its segment", async () => {
  const rig = new Rig();
  const { log, logs } = await start(rig);
  await write(rig, logs);
  rig.disk.latencyMs = (operation, path) => (operation === "sync" && path.endsWith(".log") ? 30_000 : 0);
  await rig.host.clock.advance(61_000);
  log.append(batchOf("during the sync"), 0);
  await rig.host.clock.advance(1);
  expect(log.durableOffset).toBe(2);
});

test("the journal stays within its limit while segments sync slowly, and is empty when idle and after a clean stop", async () => {
  const rig = new Rig();
  const { directory, logs } = await start(rig, 8, 20_000);
  rig.disk.latencyMs = (operation, path) => (operation !== "sync" ? 0 : path.endsWith(".log") ? 50 : 1);
  for (let round = 0; round < 100; round++) {
    await write(rig, logs);
    expect(directory.journalBytes).toBeLessThanOrEqual(20_000);
  }
  await rig.host.clock.advance(62_000);
  expect(directory.journalBytes).toBe(0);
  await write(rig, logs);
  await rig.run(directory.close({ brokerEpoch: 1 }));
  rig.restart("none");
  for (const file of [FIRST_FILE, "/data/log/writes-1.journal"]) expect(await rig.bytesOf(file)).toHaveLength(0);
  expect((await start(rig)).log.endOffset).toBe(101);
});

test("replay leaves a compacted segment as it is", async () => {
  const keyed = new KeyedLog();
  await keyed.open();
  await keyed.rig.run(keyed.directory!.useJournal(1 << 20));
  for (let at = 0; at < 30; at++) {
    await keyed.append([[`key ${at % 3}`, `value ${at}`]]);
    await keyed.rig.run(keyed.log.whenDurable(at + 1));
  }
  await keyed.compact();
  const compacted = await keyed.records();
  expect(compacted.length).toBeLessThan(20);
  await keyed.crash("none");
  expect(await keyed.records()).toEqual(compacted);
});

test("replay does not bring back a segment that retention has deleted", async () => {
  const rig = new Rig();
  const { log, logs } = await start(rig);
  await write(rig, logs);
  log.configure({ ...settings, retentionMs: 1 });
  await rig.run(log.applyRetention(1_000_000, 1));
  rig.restart("none");
  await rig.open();
  expect(await rig.disk.exists("/data/log/t-0/00000000000000000000.log")).toBe(false);
});

test("retention may delete a segment while its sync waits for a free file", async () => {
  const rig = new Rig(1, { maxOpenFiles: 2 });
  const { log, logs } = await start(rig, 3);
  await write(rig, [log]);
  rig.disk.latencyMs = (operation, path) => (operation === "sync" && path.endsWith(".log") ? 1000 : 0);
  for (const other of logs.slice(1)) other.append(batchOf("large", 1, { valueBytes: 300_000 }), 0);
  await rig.host.clock.advance(10);
  log.configure({ ...settings, retentionMs: 1 });
  await rig.run(log.applyRetention(1_000_000, 1));
  await rig.host.clock.advance(5_000);
  expect(rig.fatal).toEqual([]);
  await write(rig, [log]);
  rig.restart("none");
  const recovered = (await start(rig)).log;
  expect([recovered.startOffset, recovered.endOffset, recovered.isDamaged]).toEqual([1, 2, false]);
});

test("a log closes while an earlier write waits for one file of the journal and a later one is synced in the other", async () => {
  const rig = new Rig();
  const { log, logs } = await start(rig);
  await write(rig, logs);
  await rig.host.clock.advance(59_990);
  rig.disk.latencyMs = (operation, path) => (operation === "sync" && path === FIRST_FILE ? 1000 : 0);
  for (const label of ["before the files change places", "after"]) {
    log.append(batchOf(label), 0);
    await rig.host.clock.advance(20);
  }
  await rig.run(log.close());
  expect(log.closedClean).toBe(true);
});

test("a log closes while the write of an earlier mark outlasts that of a later one", async () => {
  const rig = new Rig();
  const { log, logs } = await start(rig);
  await write(rig, logs, "large", 300_000);
  for (const markMs of [1000, 0]) {
    rig.disk.latencyMs = (operation, path) => (operation === "write" && path.endsWith("marks.slots") ? markMs : 0);
    log.append(batchOf("large", 1, { valueBytes: 300_000 }), 0);
    await rig.host.clock.advance(20);
  }
  await rig.run(log.close());
  expect([log.closedClean, log.durableOffset]).toEqual([true, 3]);
});

test("records written after a reset to below the old start survive a power failure", async () => {
  const rig = new Rig();
  const { log, logs } = await start(rig);
  for (const offset of [26, 11]) {
    await rig.run(log.resetTo(offset));
    await write(rig, logs);
  }
  const written = await contentOf(rig, log);
  rig.restart("none");
  const recovered = (await start(rig)).log;
  expect([recovered.startOffset, recovered.endOffset, recovered.isDamaged]).toEqual([11, 12, false]);
  expect(await contentOf(rig, recovered)).toEqual(written);
});

test("retention keeps the file of an empty last segment, to which a record is appended meanwhile", async () => {
  const rig = new Rig();
  const { log, logs } = await start(rig);
  await write(rig, logs);
  await rig.run(log.roll());
  await write(rig, logs);
  await rig.run(log.truncateTo(1));
  log.configure({ ...settings, retentionMs: 1 });
  rig.disk.latencyMs = (operation, path) => (operation === "sync" && path.endsWith("states.journal") ? 100 : 0);
  const retention = log.applyRetention(1_000_000, 1);
  await rig.host.clock.advance(10);
  await write(rig, logs);
  const written = await contentOf(rig, log);
  await rig.run(retention);
  await rig.host.clock.advance(62_000);
  expect(rig.fatal).toEqual([]);
  rig.restart("none");
  expect(await contentOf(rig, (await start(rig)).log)).toEqual(written);
});

test("with damaged states, replay does not bring back truncated records", async () => {
  const rig = new Rig();
  const { log, logs } = await start(rig);
  for (let round = 0; round < 3; round++) await write(rig, logs);
  await rig.run(log.truncateTo(1));
  rig.disk.flipBit("/data/log/states.journal", (await rig.bytesOf("/data/log/states.journal")).length - 1);
  rig.restart("all");
  const recovered = (await start(rig)).log;
  expect([recovered.endOffset, recovered.recovery.damaged]).toEqual([1, true]);
});

test("when the journal cannot be written, appends still succeed and survive a power failure", async () => {
  const rig = new Rig();
  const { logs } = await start(rig);
  rig.disk.fault = (operation, path) =>
    operation === "write" && path.includes("/writes-") ? new DiskError(operation, path, "ENOSPC") : undefined;
  for (let round = 0; round < 3; round++) await write(rig, logs);
  expect([rig.fatal, rig.logged.length]).toEqual([[], 1]);
  rig.restart("none");
  expect((await start(rig)).log.endOffset).toBe(3);
});

test("a failed sync of the journal is fatal", async () => {
  const rig = new Rig();
  const { log } = await start(rig);
  rig.disk.fault = (operation, path) => (operation === "sync" && path === FIRST_FILE ? new DiskError(operation, path, "EIO") : undefined);
  log.append(batchOf("record"), 0);
  await rig.host.clock.advance(1);
  expect(rig.fatal).toMatchObject([{ cause: { code: "EIO", path: FIRST_FILE } }]);
});

test("the journal keeps the records of a failed log until that is removed", async () => {
  const rig = new Rig();
  const { directory, log, logs } = await start(rig);
  await write(rig, logs);
  rig.disk.failNext("write", "EIO");
  await expect(write(rig, logs)).rejects.toMatchObject({ reason: "EIO" });
  await rig.host.clock.advance(62_000);
  expect(directory.journalBytes).toBeGreaterThan(0);
  await rig.run(directory.removeLog(log.name));
  await rig.host.clock.advance(2_000);
  expect(directory.journalBytes).toBe(0);
});

test(
  "the journal is replayed on a full disk; if replay lacks space, the start fails and loses nothing until space is freed",
  { tags: "slow" },
  async () => {
    for (const isFilledAgain of [false, true]) {
      const rig = new Rig(1, { capacityBytes: 64 << 20 });
      const { logs } = await start(rig, 12, 32 << 20);
      await rig.host.clock.advance(10_000);
      await (await rig.disk.open("/data/log/reserve.space", "write")).sync();
      await rig.disk.syncDirectory("/data/log");
      for (let round = 0; round < 15; round++) await write(rig, logs, "record", 50_000);
      rig.disk.fill();
      rig.restart("none");
      if (isFilledAgain) {
        rig.disk.fill();
        await expect(rig.open()).rejects.toThrow("the disk is full. Free 10 MiB and start again");
        rig.disk.unfill();
      }
      for (const log of (await start(rig, 12)).logs) expect(log.endOffset).toBe(15);
    }
  },
);

test("a damaged last frame below the synced mark is not taken for a torn write, and flags the logs as incomplete", async () => {
  const rig = new Rig();
  await write(rig, (await start(rig)).logs);
  rig.disk.flipBit(FIRST_FILE, 70);
  rig.restart("all");
  expect((await start(rig)).log.relaxedDurability).toBe(true);
});

test("a damaged last frame flags the logs as incomplete, even if the power failure has lost the synced mark", async () => {
  const rig = new Rig();
  await write(rig, (await start(rig)).logs);
  rig.disk.flipBit(FIRST_FILE, 70);
  rig.restart("none");
  expect((await start(rig)).log).toMatchObject({ endOffset: 0, relaxedDurability: true });
});

test("damage in the journal flags the logs as incomplete, across another crash, and the frames after it still count", async () => {
  const rig = new Rig();
  const { logs } = await start(rig, 2);
  await write(rig, logs.slice(0, 1));
  for (let frame = 0; frame < 2; frame++) await write(rig, logs.slice(1));
  rig.disk.flipBit(FIRST_FILE, 70);
  for (let crash = 0; crash < 2; crash++) {
    rig.restart("none");
    const recovered = (await start(rig, 2)).logs;
    expect(recovered.map(({ endOffset, relaxedDurability }) => [endOffset, relaxedDurability])).toEqual([
      [0, true],
      [2, true],
    ]);
  }
  expect(await rig.disk.exists(`${FIRST_FILE}.damaged`)).toBe(true);
});

test("a build that knows only the first version of a directory rejects it once the journal is used", async () => {
  const rig = new Rig();
  const openAsVersion1 = async () => decodeFile(await rig.bytesOf("/data/log/directory.id"), { magic: "OTTLADIR", version: 1 }, "");
  const directory = await rig.open();
  expect(await openAsVersion1()).toHaveLength(16);
  await rig.run(directory.useJournal(1 << 20));
  rig.restart("none");
  await expect(openAsVersion1()).rejects.toThrow(NewerFormatError);
  expect((await rig.open()).directoryId).toBe(directory.directoryId);
});
