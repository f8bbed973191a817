import { expect, test } from "vitest";
import { batchOf, contentOf, Rig } from "../rig.test.kit.ts";

const day = 86_400_000;

test("retention deletes old segments, oldest first, up to the given offset, and finally the active one", async () => {
  const rig = new Rig();
  const log = await rig.openLog(await rig.open(), "t-0", { segmentBytes: 150, retentionMs: 2 * day });
  for (let at = 0; at < 6; at++) log.append(batchOf(`d${at}`, 1, { timestamp: at * day, valueBytes: 60 }), 0);
  await rig.run(log.whenDurable(6));
  expect(await rig.run(log.applyRetention(4 * day, 1))).toEqual({ deletedSegments: 1 });
  expect(log.startOffset).toBe(1);
  expect(await rig.run(log.applyRetention(4 * day, 6))).toEqual({ deletedSegments: 1 });
  expect(log.startOffset).toBe(2);
  expect(await rig.run(log.applyRetention(100 * day, 5))).toEqual({ deletedSegments: 3 });
  expect(await rig.run(log.applyRetention(100 * day, 6))).toEqual({ deletedSegments: 1 });
  expect([log.startOffset, log.endOffset, log.sizeBytes]).toEqual([6, 6, 0]);
  expect(log.append(batchOf("next"), 0).baseOffset).toBe(6);
});

test.each(["keeps running", "is shut down cleanly", "crashes"])(
  "records without timestamps age from the last write when the node %s",
  { tags: "slow" },
  async (event) => {
    const rig = new Rig();
    const settings = { retentionMs: 2 * day, segmentMs: 100 * day };
    const directory = await rig.open();
    let log = await rig.openLog(directory, "t-0", settings);
    for (let at = 0; at < 3; at++) {
      await rig.host.clock.advance(1.5 * day);
      log.append(batchOf(`d${at}`, 1, { timestamp: -1 }), 0);
      await rig.run(log.whenDurable(at + 1));
    }
    if (event !== "keeps running") {
      if (event === "is shut down cleanly") await rig.run(directory.close({ brokerEpoch: 1 }));
      rig.restart("all");
      log = await rig.openLog(await rig.open(), "t-0", settings);
    }
    const { clock } = rig.host;
    await clock.advance(1.5 * day);
    expect(await rig.run(log.applyRetention(clock.wallMs(), 3))).toEqual({ deletedSegments: 0 });
    await clock.advance(day);
    expect(await rig.run(log.applyRetention(clock.wallMs(), 3))).toEqual({ deletedSegments: 1 });
  },
);

test("retention deletes segments beyond the retention size, but never the active one", async () => {
  const rig = new Rig();
  const log = await rig.openLog(await rig.open(), "t-0", { segmentBytes: 150, retentionBytes: 300 });
  for (let at = 0; at < 6; at++) log.append(batchOf(`d${at}`, 1, { valueBytes: 60 }), 0);
  await rig.run(log.whenDurable(6));
  await rig.run(log.applyRetention(0, 6));
  expect([log.startOffset, log.sizeBytes > 300 && log.sizeBytes < 450]).toEqual([4 - 1, true]);
  log.configure({ ...tiny, retentionBytes: 0 });
  await rig.run(log.applyRetention(0, 6));
  expect([log.startOffset, log.endOffset]).toEqual([5, 6]);
});

const tiny = {
  segmentBytes: 150,
  segmentMs: 7 * day,
  indexIntervalBytes: 100,
  retentionMs: -1,
  retentionBytes: -1,
  flush: { kind: "commit" },
} as const;

test("a read of a segment that retention deletes meanwhile fails with the new start of the log", async () => {
  const rig = new Rig(1, { cacheBytes: 0 });
  const log = await rig.openLog(await rig.open(), "t-0", { ...tiny, retentionBytes: 0 });
  for (let at = 0; at < 3; at++) log.append(batchOf(`d${at}`, 1, { valueBytes: 60 }), 0);
  await rig.run(log.whenDurable(3));
  rig.disk.latencyMs = (operation) => (operation === "read" ? 50 : 0);
  const reading = log.read({ from: 0, until: 3, maxBytes: 1 });
  const deleting = log.applyRetention(0, 3);
  await rig.run(deleting);
  await expect(rig.run(reading)).rejects.toThrow("it holds offsets 2 to 2");
  rig.disk.latencyMs = 0;
  expect((await contentOf(rig, log)).map(([offset]) => offset)).toEqual([2]);
});

test("a new segment starts when the active one is too large or too old by the wall clock", async () => {
  const rig = new Rig();
  const log = await rig.openLog(await rig.open(), "t-0", { ...tiny, segmentBytes: 1_000, segmentMs: 1_000 });
  const bases = async (): Promise<string[]> => (await rig.disk.list(log.directory)).filter((name) => name.endsWith(".log"));
  log.append(batchOf("a", 1, { timestamp: 5 * day }), 0);
  log.append(batchOf("b", 1, { timestamp: 1 }), 0);
  await rig.run(log.whenDurable(2));
  expect((await bases()).length).toBe(1);
  await rig.host.clock.advance(1_001);
  log.append(batchOf("c"), 0);
  await rig.run(log.whenDurable(3));
  expect(await bases()).toEqual(["00000000000000000000.log", "00000000000000000002.log"]);
  log.append(batchOf("d", 1, { valueBytes: 950 }), 0);
  await rig.run(log.whenDurable(4));
  expect(await bases()).toEqual(["00000000000000000000.log", "00000000000000000002.log", "00000000000000000003.log"]);
});

test("records above the end cannot be deleted", async () => {
  const rig = new Rig();
  const log = await rig.openLog(await rig.open());
  await expect(rig.run(log.deleteRecordsTo(1))).rejects.toMatchObject({ error: "OFFSET_OUT_OF_RANGE" });
});

test("a segment that only a future timestamp keeps from retention is reported once it has been closed for the retention time", async () => {
  const rig = new Rig();
  const { clock } = rig.host;
  const log = await rig.openLog(await rig.open(), "t-0", { segmentBytes: 150, retentionMs: 2 * day });
  const maxTimestamp = clock.wallMs() + 100 * day;
  log.append(batchOf("odd", 1, { timestamp: maxTimestamp, valueBytes: 60 }), 0);
  log.append(batchOf("plain", 1, { timestamp: clock.wallMs(), valueBytes: 60 }), 0);
  await rig.run(log.whenDurable(2));
  expect(log.segmentKeptByFutureTimestamp(clock.wallMs() + day)).toBeNull();
  expect(log.segmentKeptByFutureTimestamp(clock.wallMs() + 3 * day)).toEqual({ endOffset: 1, maxTimestamp });
  expect(log.segmentKeptByFutureTimestamp(maxTimestamp - 3_600_000)).toBeNull();
});
