import { expect, test, vi } from "vitest";
import type { Log } from "./log/log.ts";
import { batchOf, Rig } from "./rig.test.kit.ts";

const MIB = 1 << 20;
const file = "/data/log/t-0/00000000000000000000.log";
const settings = { segmentBytes: 1 << 30, flush: { kind: "os" } } as const;
const batch = batchOf("v", 1, { valueBytes: 100_000 });
const BATCHES = 50;

/** Watches the files that are opened from now on. Returns a function that tells the size of the largest buffer that was read into. */
function watchReads({ disk }: Rig): () => number {
  let largest = 0;
  const open = disk.open.bind(disk);
  vi.spyOn(disk, "open").mockImplementation(async (...args) => {
    const opened = await open(...args);
    const read = opened.read.bind(opened);
    opened.read = (into, position) => {
      largest = Math.max(largest, into.length);
      return read(into, position);
    };
    return opened;
  });
  return () => largest;
}

async function written() {
  const rig = new Rig(1, { cacheBytes: 0 });
  const largestRead = watchReads(rig);
  const directory = await rig.open();
  const log = await rig.openLog(directory, "t-0", settings);
  for (let at = 0; at < BATCHES; at++) log.append(batch.slice(), 1);
  await rig.run(log.flush());
  return { rig, directory, log, largestRead };
}

/** Adds 4 MiB to the length of a batch, which still ends within the file. */
const damageLength = (rig: Rig, offset: number): void => rig.disk.flipBit(file, offset * batch.length + 9, 6);
const read = (rig: Rig, log: Log, from: number) => rig.run(log.read({ from, until: log.endOffset, maxBytes: 1 }));

test("a read takes no memory for a damaged length", async () => {
  const { rig, log, largestRead } = await written();
  damageLength(rig, 1);
  await expect(read(rig, log, 1)).rejects.toThrow("damaged");
  expect(log.damagedRanges).toEqual([{ from: 1, until: 2, file }]);
  expect((await read(rig, log, BATCHES - 1)).nextOffset).toBe(BATCHES);
  expect(largestRead()).toBeLessThanOrEqual(MIB);
});

test.each([
  { bytes: [], lengths: [1], until: 2 },
  // The search for the next valid batch meets the damaged length: in the first candidate, and in the batch that could contradict it.
  { bytes: [1], lengths: [2], until: 3 },
  { bytes: [1], lengths: [3], until: 2 },
])("a scrub takes no memory for a damaged length: %j", async ({ bytes, lengths, until }) => {
  const { rig, directory, log, largestRead } = await written();
  for (const offset of bytes) rig.disk.flipBit(file, offset * batch.length + 100);
  for (const offset of lengths) damageLength(rig, offset);
  directory.startScrubbing();
  await rig.host.clock.runUntil(() => directory.lastScrubMs !== null, 3_600_000);
  expect(log.damagedRanges[0]).toEqual({ from: 1, until, file });
  expect(largestRead()).toBeLessThanOrEqual(MIB);
});

test("recovery takes no memory for a damaged length", async () => {
  const { rig } = await written();
  damageLength(rig, 1);
  rig.restart("all");
  const largestRead = watchReads(rig);
  const log = await rig.openLog(await rig.open(), "t-0", settings);
  expect([log.damagedRanges, log.endOffset]).toEqual([[{ from: 1, until: 2, file }], BATCHES]);
  expect(largestRead()).toBeLessThanOrEqual(MIB);
});

test("a read far from the last entry of the index does not hold all batches in between", async () => {
  const rig = new Rig(1, { cacheBytes: 0 });
  const largestRead = watchReads(rig);
  const directory = await rig.open();
  const log = await rig.openLog(directory, "t-0", { ...settings, segmentBytes: BATCHES * batch.length });
  for (let at = 0; at <= BATCHES; at++) log.append(batch.slice(), 1);
  await rig.run(directory.close());
  // The index is built again, and ends at the damage.
  for (const name of await rig.disk.list("/data/log/t-0")) if (name.endsWith("index")) await rig.disk.remove(`/data/log/t-0/${name}`);
  damageLength(rig, 1);
  const reopened = await rig.openLog(await rig.open(), "t-0", settings);
  expect((await read(rig, reopened, BATCHES - 1)).nextOffset).toBe(BATCHES);
  expect(largestRead()).toBeLessThanOrEqual(MIB);
});

test("a batch that really is large is recovered and read", async () => {
  const { rig, log } = await written();
  const large = batchOf("large", 1, { valueBytes: 3 * MIB });
  log.append(large, 1);
  await rig.run(log.flush());
  rig.restart("all");
  const recovered = await rig.openLog(await rig.open(), "t-0", settings);
  expect(Buffer.concat((await read(rig, recovered, BATCHES)).parts).equals(large)).toBe(true);
});
