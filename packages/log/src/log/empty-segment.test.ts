import { expect, test } from "vitest";
import { batchOf, contentOf, Rig } from "../rig.test.kit.ts";
import type { Log } from "./log.ts";

const DIRECTORY = "/data/log/t-0";
const EMPTY_FILE = `${DIRECTORY}/00000000000000000004.log`;

/** Returns a log with offsets 0 to 3 and an empty last segment at offset 4, after a clean restart. */
async function sealedLog(rig: Rig): Promise<Log> {
  const directory = await rig.open();
  const log = await rig.openLog(directory);
  for (let at = 0; at < 4; at++) log.append(batchOf(`old${at}`), 0);
  await rig.run(log.sealSegments());
  await rig.run(directory.close({ brokerEpoch: 1 }));
  return await rig.openLog(await rig.open());
}

/** Appends past offset 4 in one segment, starts another, and expects all batches to survive a power failure. */
async function expectLaterBatchesKept(rig: Rig, log: Log): Promise<void> {
  for (let at = 0; at < 6; at++) log.append(batchOf(`new${at}`), 1);
  await rig.run(log.roll());
  log.append(batchOf("last"), 1);
  await rig.run(log.whenDurable(log.endOffset));
  const written = await contentOf(rig, log);
  rig.restart();
  expect(await contentOf(rig, await rig.openLog(await rig.open()))).toEqual(written);
}

const changes: Record<string, (log: Log) => Promise<void>> = {
  truncation: (log) => log.truncateTo(2),
  reset: (log) => log.resetTo(2),
  gap: (log) => log.skipTo({ from: 4, until: 9, epochs: [], accepted: true }),
};

test.each(Object.entries(changes))("a %s after a clean restart removes the file of the empty last segment", async (_, change) => {
  const rig = new Rig();
  const log = await sealedLog(rig);
  await rig.run(change(log));
  expect(await rig.run(rig.disk.exists(EMPTY_FILE))).toBe(false);
});

test("recovery keeps the segments that follow a leftover empty file", async () => {
  const rig = new Rig();
  const log = await sealedLog(rig);
  await rig.run(log.truncateTo(2));
  await rig.run((await rig.run(rig.disk.open(EMPTY_FILE, "create"))).close());
  await rig.run(rig.disk.syncDirectory(DIRECTORY));
  await expectLaterBatchesKept(rig, log);
});
