import { withFile } from "@ottla/host";
import { expect, test } from "vitest";
import { LogDamagedError } from "./errors.ts";
import type { Log } from "./log/log.ts";
import { batchOf, contentOf, Rig } from "./rig.test.kit.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const file = "/data/log/t-0/00000000000000000000.log";

/** Writes three durable batches of one record each. Then the power fails, or the log is closed cleanly. */
function threeBatches(rig: Rig, clean = false): Promise<[number, string][]> {
  return writeBatches(rig, 3, clean);
}

async function writeBatches(rig: Rig, count: number, clean: boolean): Promise<[number, string][]> {
  const directory = await rig.open();
  const log = await rig.openLog(directory);
  for (let at = 0; at < count; at++) log.append(batchOf("v"), 1);
  await rig.run(log.whenDurable(count));
  const content = await contentOf(rig, log);
  if (clean) await rig.run(directory.close({ brokerEpoch: 1 }));
  else rig.restart("all");
  return content;
}

async function readAt(rig: Rig, log: Log, offset: number): Promise<string> {
  try {
    const { parts } = await rig.run(log.read({ from: offset, until: offset + 1, maxBytes: 1 }));
    return Buffer.concat(parts).toString("latin1");
  } catch (error) {
    if (error instanceof LogDamagedError) return "damaged";
    throw error;
  }
}

test("after any flipped bit below the synced mark only the damaged batch cannot be read", { tags: "slow" }, async () => {
  const size = await (async () => {
    const rig = new Rig();
    await threeBatches(rig);
    return (await rig.bytesOf(file)).length;
  })();
  for (let bit = 0; bit < size * 8; bit += stride) {
    const rig = new Rig();
    const content = await threeBatches(rig);
    const damagedOffset = Math.floor(bit / 8 / (size / 3));
    rig.disk.flipBit(file, Math.floor(bit / 8), bit % 8);
    const log = await rig.openLog(await rig.open());
    expect(log.damagedRanges, `bit ${bit}`).toEqual([{ from: damagedOffset, until: damagedOffset + 1, file }]);
    expect([log.recovery.damaged, log.endOffset]).toEqual([true, 3]);
    for (const [offset, bytes] of content)
      expect(await readAt(rig, log, offset), `offset ${offset} with bit ${bit} flipped`).toBe(offset === damagedOffset ? "damaged" : bytes);
  }
});

test(
  "with two damaged batches in a row, a flipped bit in the second one's base offset never makes it readable at another offset",
  { tags: "slow" },
  async () => {
    for (let bit = 0; bit < 64; bit++) {
      const rig = new Rig();
      const content = await writeBatches(rig, 5, false);
      const size = (await rig.bytesOf(file)).length / 5;
      rig.disk.flipBit(file, 2 * size - 1, 0);
      rig.disk.flipBit(file, 2 * size + Math.floor(bit / 8), bit % 8);
      const log = await rig.openLog(await rig.open());
      const read: string[] = [];
      for (const [offset] of content) read.push(await readAt(rig, log, offset));
      const expected = content.map(([offset, bytes]) => (offset === 1 || offset === 2 ? "damaged" : bytes));
      expect(read, `bit ${bit} of the offset flipped`).toEqual(expected);
    }
  },
);

test("a bit that flipped after a clean shutdown is detected when its batch is read", async () => {
  for (let bit = 0; bit < 69 * 3 * 8; bit += 5 * stride) {
    const rig = new Rig();
    const content = await threeBatches(rig, true);
    rig.disk.flipBit(file, Math.floor(bit / 8), bit % 8);
    const log = await rig.openLog(await rig.open());
    const damagedOffset = Math.floor(bit / 8 / 69);
    for (const [offset, bytes] of content)
      expect(await readAt(rig, log, offset), `offset ${offset} with bit ${bit} flipped`).toBe(offset === damagedOffset ? "damaged" : bytes);
    expect(log.damagedRanges).toEqual([{ from: damagedOffset, until: damagedOffset + 1, file }]);
    expect(await rig.bytesOf(`${file}.damaged`)).toEqual(await rig.bytesOf(file));
  }
});

test("the other batches of a file that lost bytes in its middle can still be read", async () => {
  const rig = new Rig();
  const content = await threeBatches(rig, true);
  const bytes = await rig.bytesOf(file);
  const writer = await rig.disk.open(file, "write");
  await writer.truncate(0);
  await writer.write([bytes.subarray(0, 30), bytes.subarray(40)], 0);
  await writer.close();
  const log = await rig.openLog(await rig.open());
  const served: string[] = [];
  for (const [offset] of content) served.push(await readAt(rig, log, offset));
  expect(served).toEqual(["damaged", content[1]?.[1], content[2]?.[1]]);
});

test("a damaged file is copied, its offsets are not reused, and appends continue after them", async () => {
  const rig = new Rig();
  await threeBatches(rig);
  rig.disk.flipBit(file, 69 * 2 + 65, 3);
  const damagedBytes = await rig.bytesOf(file);
  let log = await rig.openLog(await rig.open());
  expect(await rig.bytesOf(`${file}.damaged`)).toEqual(damagedBytes);
  expect(log.append(batchOf("later"), 2)).toEqual({ baseOffset: 3, lastOffset: 3 });
  await rig.run(log.whenDurable(4));
  rig.restart("all");
  log = await rig.openLog(await rig.open());
  expect(log.damagedRanges).toEqual([{ from: 2, until: 3, file }]);
  expect(await readAt(rig, log, 2)).toBe("damaged");
  expect(await readAt(rig, log, 3)).toContain("later");
});

test("all offsets of a missing segment file count as damaged", async () => {
  const rig = new Rig();
  const directory = await rig.open();
  let log = await rig.openLog(directory, "t-0", { segmentBytes: 100 });
  for (let at = 0; at < 4; at++) log.append(batchOf("v"), 0);
  await rig.run(log.whenDurable(4));
  rig.restart("all");
  await rig.disk.remove("/data/log/t-0/00000000000000000002.log");
  await rig.disk.remove("/data/log/t-0/00000000000000000003.log");
  log = await rig.openLog(await rig.open());
  expect(log.damagedRanges.map(({ from, until }) => [from, until])).toEqual([
    [2, 3],
    [3, 4],
  ]);
  expect([log.startOffset, log.endOffset]).toEqual([0, 4]);
  expect(await readAt(rig, log, 1)).not.toBe("damaged");
  expect(await readAt(rig, log, 3)).toBe("damaged");
});

test("a file that was truncated below the synced mark counts as damaged from there on", async () => {
  for (const size of [0, 1, 68, 69, 100, 137, 138, 206]) {
    const rig = new Rig();
    await threeBatches(rig);
    const open = await rig.disk.open(file, "write");
    await open.truncate(size);
    const log = await rig.openLog(await rig.open());
    expect(log.damagedRanges, `${size} bytes`).toEqual([{ from: Math.floor(size / 69), until: 3, file }]);
    expect(log.endOffset).toBe(3);
  }
});

test("a file that is deleted or truncated while the log is open counts as damaged at the next read; other files can be read", async () => {
  for (const harm of ["deleted", "cut short"]) {
    // Without a cache and with one open file, reads must open the changed file again.
    const rig = new Rig(1, { cacheBytes: 0, maxOpenFiles: 1 });
    const log = await rig.openLog(await rig.open(), "t-0", { segmentBytes: 100 });
    for (let at = 0; at < 4; at++) log.append(batchOf("v"), 0);
    await rig.run(log.whenDurable(4));
    expect(await readAt(rig, log, 3)).not.toBe("damaged");
    const second = "/data/log/t-0/00000000000000000001.log";
    if (harm === "deleted") await rig.disk.remove(second);
    else await (await rig.disk.open(second, "write")).truncate(30);
    const damaged = [];
    for (let offset = 0; offset < 4; offset++) damaged.push((await readAt(rig, log, offset)) === "damaged");
    expect(damaged, harm).toEqual([false, true, false, false]);
    expect(log.damagedRanges, harm).toEqual([{ from: 1, until: 2, file: second }]);
    expect(log.append(batchOf("later"), 0).baseOffset, harm).toBe(4);
  }
});

test("accepting the loss makes reads skip the damaged records, and returns their offsets", async () => {
  const rig = new Rig();
  const content = await threeBatches(rig);
  rig.disk.flipBit(file, 69 + 62);
  let log = await rig.openLog(await rig.open());
  expect(await rig.run(log.acceptLoss())).toEqual([{ from: 1, until: 2, file }]);
  expect(await rig.run(log.acceptLoss())).toEqual([]);
  rig.restart("all");
  log = await rig.openLog(await rig.open());
  expect(log.recovery.damaged).toBe(false);
  expect(log.damagedRanges).toEqual([]);
  expect(await contentOf(rig, log)).toEqual([content[0], content[2]]);
  expect((await rig.run(log.read({ from: 1, until: 3, maxBytes: 1 }))).nextOffset).toBe(3);
});

test.each(["damaged", "lost", "deleted"])("a file that was %s is whole once a copy is put back", async (how) => {
  const rig = new Rig();
  const content = await threeBatches(rig);
  const copy = new Uint8Array(3 * 69);
  await rig.run(withFile(rig.disk, file, "read", (open) => open.read(copy, 0)));
  if (how === "deleted") await rig.run(rig.disk.remove(file));
  else rig.disk.flipBit(file, 69 + 62);
  const directory = await rig.open();
  const damaged = await rig.openLog(directory);
  expect(await readAt(rig, damaged, 1)).toBe("damaged");
  if (how === "lost") await rig.run(damaged.markLost(1));
  await rig.run(directory.close({ brokerEpoch: 1 }));
  await rig.run(withFile(rig.disk, file, "create", (open) => open.write([copy], 0)));
  const log = await rig.openLog(await rig.open());
  expect([log.recovery.damaged, log.unreadableRanges, await contentOf(rig, log)]).toEqual([false, [], content]);
});

test("a read that skips an accepted loss finds and records new damage behind it", async () => {
  const rig = new Rig();
  await threeBatches(rig);
  rig.disk.flipBit(file, 62);
  const log = await rig.openLog(await rig.open());
  await rig.run(log.acceptLoss());
  rig.disk.flipBit(file, 69 + 62);
  await expect(rig.run(log.read({ from: 0, until: 3, maxBytes: 1 }))).rejects.toThrow(LogDamagedError);
  expect(log.damagedRanges).toMatchObject([{ until: 2, file }]);
});

test.each([
  ["known", false],
  ["not found yet", true],
])("the records after a damaged header that is deleted and %s can be read and truncated", async (_, clean) => {
  const rig = new Rig();
  const content = await writeBatches(rig, 4, clean);
  rig.disk.flipBit(file, (await rig.bytesOf(file)).length / 4 + 7, 3);
  const before = await rig.openLog(await rig.open());
  await rig.run(before.deleteRecordsTo(2));
  expect([await contentOf(rig, before), before.unreadableRanges]).toEqual([content.slice(2), []]);
  rig.restart("all");
  const log = await rig.openLog(await rig.open());
  expect([await contentOf(rig, log), log.unreadableRanges]).toEqual([content.slice(2), []]);
  await rig.run(log.truncateTo(2));
  log.append(batchOf("w"), 2);
  await rig.run(log.whenDurable(3));
  expect((await contentOf(rig, log)).map(([offset]) => offset)).toEqual([2]);
});

const deletions = {
  directory: (rig: Rig) => rig.disk.removeDirectory("/data/log/t-0"),
  "first segment": (rig: Rig) => rig.disk.remove(file),
};

test.each(Object.entries(deletions))("a log whose %s was deleted can be truncated there, and takes appends again", async (_, remove) => {
  const rig = new Rig();
  const before = await rig.open();
  const written = await rig.openLog(before, "t-0", { segmentBytes: 150 });
  for (let at = 0; at < 5; at++) written.append(batchOf("v"), 1);
  await rig.run(written.flush());
  await rig.run(before.close({ brokerEpoch: 1 }));
  await remove(rig);
  const log = await rig.openLog(await rig.open());
  await rig.run(log.truncateTo(1));
  log.append(batchOf("w"), 2);
  await rig.run(log.flush());
  expect([await contentOf(rig, log), rig.fatal]).toEqual([[[0, expect.stringContaining("w")]], []]);
});

test("copies repair a log whose directory was deleted", async () => {
  const rig = new Rig();
  const before = await rig.open();
  const written = await rig.openLog(before, "t-0", { segmentBytes: 150 });
  for (let at = 0; at < 5; at++) written.append(batchOf("v"), 1);
  await rig.run(written.flush());
  const copies = await rig.bytesOf(file);
  await rig.run(before.close({ brokerEpoch: 1 }));
  await deletions.directory(rig);
  const log = await rig.openLog(await rig.open());
  await expect(contentOf(rig, log)).rejects.toThrow(LogDamagedError);
  expect(await rig.run(log.repair(copies, 0, 0))).toBe(true);
  expect(await rig.bytesOf(file)).toEqual(copies);
});
