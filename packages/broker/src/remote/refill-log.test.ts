import { memoryHost, type MemoryHost } from "@ottla/host";
import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { type BlobReader, Downloads } from "@ottla/remote";
import { expect, test } from "vitest";
import { batchOf, beginTransaction, endTransaction, openRig } from "../partition/partition.test.kit.ts";
import { provenLastEnded } from "../transactions/identify.ts";
import { refillLog } from "./refill-log.ts";
import { uploading } from "./uploader.test.kit.ts";

type Source = Awaited<ReturnType<typeof uploading>>;

/** A leader whose producer has two ended transactions in the store, and a third that is open and not uploaded yet. */
async function withThirdTransaction({ tiered = false, deletesMarkers = false } = {}): Promise<Source> {
  const source = await uploading(1024);
  source.state.tiered = tiered;
  for (const number of [1, 2]) {
    await beginTransaction(source, number);
    await endTransaction(source, number, true);
  }
  await source.upload();
  if (deletesMarkers) await source.run(source.partition.deleteRecords(source.partition.highWatermark, 1_000));
  await beginTransaction(source, 3);
  await source.produce(batchOf(source.host));
  return source;
}

/** Reads the store without the clock of the leader's machine. */
function readerOf({ bucket }: Source): BlobReader {
  return async (blob) => (blob && bucket.get(blob.key)?.subarray(blob.position, blob.position + blob.length)) ?? new Uint8Array(0);
}

/** Refills the partition on another machine. */
async function refill(source: Source, host: MemoryHost = memoryHost()) {
  const { partition, run } = await openRig(host);
  const { replica } = partition.requireLeader();
  const { remote } = source.state;
  if (remote?.upload === undefined) throw new Error("nothing was uploaded");
  const { signal } = new AbortController();
  await run(refillLog(replica, remote, { upload: remote.upload, read: readerOf(source), downloads: new Downloads(), signal }));
  return { replica, open: replica.producers.transactionsOpenBefore(Infinity) };
}

test.each([
  ["is downloaded", {}, 2],
  ["lies before the end that a tiered partition downloads", { tiered: true }, UNKNOWN_TRANSACTION_NUMBER],
  ["is deleted", { deletesMarkers: true }, UNKNOWN_TRANSACTION_NUMBER],
])("a refill knows the previous transaction's number only from its end marker: the marker %s", async (_, options, lastEnded) => {
  const source = await withThirdTransaction(options);
  await source.upload();
  const { replica, open } = await refill(source);
  expect(open.map((each) => provenLastEnded(replica, each))).toEqual([lastEnded]);
});

test("a replica whose refill skips offsets forgets the producers of its old log", async () => {
  const source = await withThirdTransaction({ tiered: true });
  await endTransaction(source, 3, true);
  await source.upload();
  await source.produce(batchOf(source.host));
  await source.upload();
  const lagging = await openRig();
  await beginTransaction(lagging, 1);
  await lagging.run(lagging.partition.requireLeader().replica.producers.save());
  const { open, replica } = await refill(source, lagging.host.restart());
  expect(replica.log.startOffset).toBe(7);
  expect([open, [...replica.producers.entries()]]).toEqual([[], []]);
});
