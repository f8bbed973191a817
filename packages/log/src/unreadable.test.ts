import { DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import { KeyedLog } from "./compaction/keyed-log.test.kit.ts";
import { batchOf, contentOf, Rig } from "./rig.test.kit.ts";

const file = "/data/log/t-0/00000000000000000000.log";
const BATCHES = 20;
/** In the second page of 4 KiB, which has parts of the batches 3 to 7. */
const BAD_BYTE = 5000;
const damaged = [{ from: 3, until: 8, file }];

/** A log of batches of about a kilobyte, whose records are all zeros. */
async function written() {
  const rig = new Rig(1, { cacheBytes: 0 });
  const directory = await rig.open();
  const log = await rig.openLog(directory);
  for (let at = 0; at < BATCHES; at++) log.append(batchOf("\0".repeat(1000)), 1);
  await rig.run(log.flush());
  const content = await contentOf(rig, log);
  const copies = Buffer.concat(content.slice(3, 8).map(([, bytes]) => Buffer.from(bytes, "latin1")));
  return { rig, directory, log, content, copies };
}

test("a bad sector costs only its batches, and copies of them repair it", async () => {
  const { rig, log, content, copies } = await written();
  rig.disk.makeUnreadable(file, BAD_BYTE);
  await expect(contentOf(rig, log)).rejects.toThrow("Cannot read offsets 3 to 7");
  expect(log.damagedRanges).toEqual(damaged);
  expect(await contentOf(rig, log, 8)).toEqual(content.slice(8));
  expect((await rig.bytesOf(`${file}.damaged`)).length).toBe(log.sizeBytes);
  expect(await rig.run(log.repair(copies, 3, 0))).toBe(true);
  expect(await contentOf(rig, log)).toEqual(content);
});

test("a segment is written anew if its bad sector cannot be overwritten", async () => {
  const { rig, log, content, copies } = await written();
  rig.disk.makeUnreadable(file, BAD_BYTE);
  await expect(contentOf(rig, log)).rejects.toThrow("damaged");
  rig.disk.fault = (operation, path) => (operation === "write" && path === file ? new DiskError(operation, path, "EIO") : undefined);
  expect(await rig.run(log.repair(copies, 3, 0))).toBe(true);
  expect([await contentOf(rig, log), rig.fatal]).toEqual([content, []]);
});

test("a read error that passes within a second is no damage", async () => {
  const { rig, log, content } = await written();
  rig.disk.makeUnreadable(file, BAD_BYTE);
  rig.host.clock.after(1000, () => rig.disk.makeReadable());
  expect(await contentOf(rig, log)).toEqual(content);
  expect(rig.logged.filter(({ level }) => level === "error")).toEqual([]);
});

test("records come back by themselves when the disk can read them again", async () => {
  const { rig, log, content } = await written();
  rig.disk.makeUnreadable(file, 0, log.sizeBytes);
  await expect(contentOf(rig, log)).rejects.toThrow("Cannot read offsets 0 to 19");
  await rig.run(log.markLost(0));
  await rig.host.clock.advance(60_000);
  rig.disk.makeReadable();
  await rig.host.clock.runUntil(() => log.unreadableRanges.length === 0);
  expect(await contentOf(rig, log)).toEqual(content);
});

test("recovery records a bad sector among the synced batches as damage", async () => {
  const { rig, content } = await written();
  rig.restart("all");
  rig.disk.makeUnreadable(file, BAD_BYTE);
  const log = await rig.openLog(await rig.open());
  expect(log.damagedRanges).toEqual(damaged);
  expect(await contentOf(rig, log, 8)).toEqual(content.slice(8));
});

test("recovery does not take unreadable bytes beyond the synced mark for a torn tail", async () => {
  const { rig, content } = await written();
  rig.restart("all");
  await rig.disk.remove("/data/log/marks.slots");
  rig.disk.makeUnreadable(file, BAD_BYTE);
  const directory = await rig.open();
  await expect(rig.openLog(directory)).rejects.toThrow(`read ${file} failed: EIO`);
  rig.disk.makeReadable();
  expect(await contentOf(rig, await rig.openLog(directory))).toEqual(content);
});

test("an unreadable index is rebuilt", async () => {
  const { rig, directory, content } = await written();
  await rig.run(directory.close({ brokerEpoch: 1 }));
  rig.disk.makeUnreadable(file.replace(".log", ".index"), 0);
  expect(await contentOf(rig, await rig.openLog(await rig.open()), 10)).toEqual(content.slice(10));
});

test("a log can be truncated just before a bad sector", async () => {
  const { rig, log, content } = await written();
  rig.disk.makeUnreadable(file, BAD_BYTE);
  await rig.run(log.truncateTo(3));
  expect([await contentOf(rig, log), rig.fatal]).toEqual([content.slice(0, 3), []]);
});

test.each(["makeUnreadable", "flipBit"] as const)("compaction records the damage that it meets: %s", async (fault) => {
  const keyed = new KeyedLog();
  await keyed.open();
  for (let at = 0; at < 30; at++) await keyed.append([["key", `v${at}`]]);
  await keyed.rig.run(keyed.log.flush());
  keyed.rig.disk[fault](file, 30);
  await expect(keyed.compact()).rejects.toThrow(file);
  expect(keyed.log.damagedRanges).toMatchObject([{ from: 0, file }]);
});

test.each(["ENOSPC", "EIO"] as const)("a repair whose writes fail with %s can be repeated, and does not stop the node", async (code) => {
  const { rig, log, content, copies } = await written();
  rig.disk.makeUnreadable(file, BAD_BYTE);
  await expect(contentOf(rig, log)).rejects.toThrow("damaged");
  rig.disk.fault = (operation, path) =>
    operation === "write" && path.includes("/t-0/") ? new DiskError(operation, path, code) : undefined;
  await expect(rig.run(log.repair(copies, 3, 0))).rejects.toThrow(code);
  rig.disk.fault = null;
  expect(rig.fatal).toEqual([]);
  expect(await rig.run(log.repair(copies, 3, 0))).toBe(true);
  expect(await contentOf(rig, log)).toEqual(content);
});

test("a file that was missing for a while is used again", async () => {
  const { rig, log, content } = await written();
  await rig.disk.rename(file, "/data/away");
  await rig.run(log.scrub(null, () => Promise.resolve()));
  expect(log.isDamaged).toBe(true);
  await rig.disk.rename("/data/away", file);
  await rig.host.clock.advance(10_000);
  expect(await contentOf(rig, log)).toEqual(content);
});
