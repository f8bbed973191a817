import { type Disk, memoryHost } from "@ottla/host";
import { emptyBatch } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type LogObserver, ReplicaLogs } from "./replica-logs.ts";

const NAME = `${"0".repeat(32)}-0`;
const DIRECTORY = `/log/${NAME}`;

function batch(baseOffset: number, lastOffset = baseOffset): Uint8Array {
  return emptyBatch({ baseOffset, lastOffset, leaderEpoch: 0 });
}

function segment(base: number): string {
  return `${DIRECTORY}/${String(base).padStart(20, "0")}.log`;
}

/** What an observer hears of one log with three segments of a batch each. */
function observed() {
  const heard: string[] = [];
  const observer: LogObserver = {
    appended: () => {},
    onBatchesRemoved: (_, batches) => heard.push(`removed from ${batches[0]?.baseOffset}`),
    onDirectoryRemoved: () => {},
    onCompacted: (_, from, until) => heard.push(`compacted ${from} to ${until}`),
    onSynced: () => {},
    syncedAfterFailure: () => {},
  };
  const logs = new ReplicaLogs(observer);
  for (const offset of [0, 1, 2]) logs.wrote(segment(offset), 0, [batch(offset)]);
  const ranges = (): number[][] => (logs.logs.get(NAME)?.batches ?? []).map(({ baseOffset, lastOffset }) => [baseOffset, lastOffset]);
  return { logs, heard, ranges };
}

async function write(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(path, "create");
  await file.write([bytes], 0);
  await file.close();
}

test("a sync that overtakes an earlier one of the same file makes its own batches durable", () => {
  const { logs } = observed();
  const [slow, quick] = [{}, {}];
  logs.syncBegun(segment(2), slow);
  logs.wrote(segment(2), batch(2).length, [batch(3)]);
  logs.syncBegun(segment(2), quick);
  logs.synced(segment(2), quick);
  expect(logs.logs.get(NAME)?.batches.map(({ durable }) => durable)).toEqual([false, false, true, true]);
});

test("a compacted segment replaces the former ones at once, although their files are removed one by one", () => {
  const { logs, heard, ranges } = observed();
  const compacted = `${segment(0)}.cleaned`;
  logs.wrote(compacted, 0, [batch(0, 1)]);
  logs.synced(compacted);
  logs.removed(segment(1));
  expect(ranges()).toEqual([
    [0, 0],
    [1, 1],
    [2, 2],
  ]);
  logs.renamed(compacted, segment(0));
  expect(ranges()).toEqual([
    [0, 1],
    [2, 2],
  ]);
  expect(heard).toEqual(["compacted 0 to 2", "compacted 0 to 2"]);
});

test("a segment that is deleted while another one is compacted counts as removed", () => {
  const { logs, heard } = observed();
  const compacted = `${segment(0)}.cleaned`;
  logs.wrote(compacted, 0, [batch(0, 1)]);
  logs.synced(compacted);
  logs.renamed(segment(1), `${segment(1)}.deleted`);
  expect(heard).toEqual(["compacted 0 to 2", "removed from 1"]);
});

test("after a power failure between the removals of former segments, the compacted segment counts", async () => {
  const { logs, ranges } = observed();
  const { disk } = memoryHost({ seed: 1 });
  for (const path of ["/log", DIRECTORY]) await disk.makeDirectory(path);
  await write(disk, segment(0), batch(0));
  await write(disk, `${segment(0)}.cleaned`, batch(0, 1));
  await write(disk, segment(2), batch(2));
  await logs.loadFromDisk(disk, "/log");
  expect(ranges()).toEqual([
    [0, 1],
    [2, 2],
  ]);
});

test.each([
  { isSynced: true, left: 3 },
  { isSynced: false, left: 2 },
])("a flipped bit that puts the base offset out of range is damage like any other (synced: $isSynced)", async ({ isSynced, left }) => {
  const { logs, ranges } = observed();
  if (isSynced) {
    logs.syncBegun(segment(2));
    logs.synced(segment(2));
  }
  const { disk } = memoryHost({ seed: 1 });
  for (const path of ["/log", DIRECTORY]) await disk.makeDirectory(path);
  for (const offset of [0, 1]) await write(disk, segment(offset), batch(offset));
  const flipped = batch(2);
  // The base offset is now above 2^60.
  flipped[0] = 0x10;
  await write(disk, segment(2), flipped);
  await logs.loadFromDisk(disk, "/log");
  expect(ranges()).toHaveLength(left);
});
