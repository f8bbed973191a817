import { type MachineImage, memoryHost, type MemoryHost, ObjectStoreError, silentLogger } from "@ottla/host";
import { batches, pb } from "@ottla/protocol";
import { type BlobReader, Downloads, mendChain } from "@ottla/remote";
import { describe, expect, test } from "vitest";
import { batchOf, beginTransaction, endTransaction, openRig, transactional } from "../partition/partition.test.kit.ts";
import { decodeProducerSnapshot } from "../partition/producers/producer-snapshot.ts";
import { isNumberUnknown } from "../transactions/unknown-number.ts";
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

/** Refills the partition on another machine, unless it is complete there. */
async function refill(source: Source, { host = memoryHost(), read = readerOf(source) }: { host?: MemoryHost; read?: BlobReader } = {}) {
  const { partition, environment, run } = await openRig(host);
  const errors: string[] = [];
  Object.assign(environment, { logger: { ...silentLogger, error: (_: unknown, message: string) => errors.push(message) } });
  const { replica } = partition.requireLeader();
  const { remote } = source.state;
  if (remote?.upload === undefined) throw new Error("nothing was uploaded");
  const { signal } = new AbortController();
  if (replica.log.endOffset < remote.upload.endOffset)
    await run(refillLog(replica, remote, { upload: remote.upload, read, downloads: new Downloads(), signal }));
  return { replica, errors, open: replica.producers.transactionsOpenBefore(Infinity) };
}

const third = [{ ...transactional, lastEnded: 2 }];

describe.each([
  ["lies before the end that a tiered partition downloads", { tiered: true }],
  ["is deleted", { deletesMarkers: true }],
])("if the previous end marker %s, an open transaction keeps its number", (_, options) => {
  test("in the refilled log, and in a follower of it", async () => {
    const source = await withThirdTransaction(options);
    await source.upload();
    const { replica, open, errors } = await refill(source);
    expect(replica.log.startOffset).toBe(4);
    expect(open).toMatchObject(third);
    expect(errors).toEqual([]);
    const { producers } = decodeProducerSnapshot(replica.producers.snapshotAt(4), 10);
    expect(producers.get(transactional.producerId)?.ended?.number).toBe(2);
  });

  test("although the leader had its own marker before the upload", async () => {
    const source = await withThirdTransaction(options);
    const goal = source.goal(true);
    await endTransaction(source, 3, false);
    await beginTransaction(source, 4);
    await endTransaction(source, 4, true);
    expect(await source.round(true, goal)).toEqual([]);
    expect((await refill(source)).open).toMatchObject(third);
  });

  test("whenever the power fails", { tags: "slow" }, async () => {
    const source = await withThirdTransaction(options);
    await source.upload();
    const host = memoryHost();
    const images: MachineImage[] = [];
    host.disk.fault = () => void images.push(host.image());
    await refill(source, { host });
    host.disk.fault = null;
    for (const [seed, image] of [...images, host.image()].entries())
      for (const keep of ["none", "random"] as const)
        expect((await refill(source, { host: image.boot({ keep, seed }) })).open, `operation ${seed}, ${keep} kept`).toMatchObject(third);
  });
});

test("a transaction that was fenced before the upload keeps its number", async () => {
  const source = await withThirdTransaction({ tiered: true });
  const goal = source.goal(true);
  await endTransaction(source, 0, false, 1);
  await source.round(true, goal);
  expect((await refill(source)).open).toMatchObject(third);
});

test("a log that has an open transaction's first batch, but not its number, gets the number", async () => {
  const source = await withThirdTransaction({ deletesMarkers: true });
  await source.upload();
  const lagging = await openRig();
  const { log } = lagging.partition.requireLeader().replica;
  await lagging.run(log.resetTo(4));
  const { parts } = await source.run(source.partition.read(4, 5, 1024));
  for (const { header, bytes } of batches(Buffer.concat(parts))) log.replicate(bytes, header);
  await lagging.run(log.flush());
  expect((await refill(source, { host: lagging.host.restart() })).open).toMatchObject(third);
});

test("an open transaction keeps its number if the last extent is given up", async () => {
  const source = await withThirdTransaction({ deletesMarkers: true });
  for (let count = 0; count < 4; count++) await source.produce(batchOf(source.host, { value: "x".repeat(400) }));
  await source.upload();
  const { log: chain } = await source.manifest();
  const last = chain.extents.at(-1)?.blob;
  const read: BlobReader = (blob) => (blob === last ? Promise.reject(new ObjectStoreError("missing", "gone")) : readerOf(source)(blob));
  const all = [{ from: 0, until: chain.endOffset }];
  const mended = await mendChain(chain, {
    read,
    startOffset: 4,
    suspect: all,
    givenUp: all,
    maxExtents: 99,
    copy: null,
    write: async () => [],
  });
  expect(mended).toMatchObject({ isChanged: true, chain: { open: [{ firstOffset: 4, lastEnded: 2 }] } });
});

test("a replica that skips records forgets the producers of its old log", async () => {
  const source = await withThirdTransaction({ tiered: true });
  await endTransaction(source, 3, true);
  await source.upload();
  await source.produce(batchOf(source.host));
  await source.upload();
  const lagging = await openRig();
  await beginTransaction(lagging, 1);
  await lagging.run(lagging.partition.requireLeader().replica.producers.save());
  const { open, replica } = await refill(source, { host: lagging.host.restart() });
  expect(replica.log.startOffset).toBe(7);
  expect([open, [...replica.producers.entries()]]).toEqual([[], []]);
});

test("a first transaction whose first batch is deleted is known to be the first", async () => {
  const source = await uploading(1024);
  for (const sequence of [0, 1]) await source.produce(batchOf(source.host, { ...transactional, sequence, isTransactional: true }), 1);
  await source.upload();
  await source.run(source.partition.deleteRecords(1, 1_000));
  await source.upload();
  const { replica, open } = await refill(source);
  expect(open).toMatchObject([{ lastEnded: 0 }]);
  expect(await isNumberUnknown(replica, transactional.producerId)).toBe(false);
});

test("the numbers of many producers take one snapshot", async () => {
  const source = await uploading(1 << 20, { "segment.bytes": "1000000" });
  source.state.tiered = true;
  const producerIds = Array.from({ length: 20 }, (_, at) => at);
  const leader = source.partition.requireLeader();
  for (const producerId of producerIds) await source.produce(batchOf(source.host, { producerId, isTransactional: true }), producerId + 1);
  for (const producerId of producerIds)
    await source.run(leader.endTransaction({ producerId, producerEpoch: 0, number: producerId + 1, committed: true }, 1_000, 0));
  await source.upload();
  for (const producerId of producerIds)
    await source.produce(batchOf(source.host, { producerId, sequence: 1, isTransactional: true }), producerId + 2);
  await source.upload();
  const host = memoryHost();
  const { open, replica } = await refill(source, { host });
  expect(open).toMatchObject(producerIds.map((producerId) => ({ producerId, lastEnded: producerId + 1 })));
  expect((await host.clock.run(host.disk.list(replica.log.directory))).filter((name) => name.endsWith(".snapshot"))).toHaveLength(1);
});

describe("from a manifest without numbers", () => {
  const withoutNumbers =
    (source: Source): BlobReader =>
    async (blob) => {
      const read = readerOf(source);
      if (blob !== source.state.remote?.upload?.manifest) return await read(blob);
      const manifest = pb.Manifest.decode(await read(blob));
      const open = manifest.log?.open.map((each) => ({ ...each, lastEnded: undefined })) ?? [];
      return pb.Manifest.encode({ ...manifest, log: manifest.log && { ...manifest.log, open } });
    };

  test("the previous end marker is looked for in the store", async () => {
    const source = await withThirdTransaction({ tiered: true });
    await source.upload();
    expect(await refill(source, { read: withoutNumbers(source) })).toMatchObject({ open: third, errors: [] });
  });

  test("a log that gets all records downloads them once", async () => {
    const source = await uploading(1024);
    await source.produce(batchOf(source.host));
    await source.upload();
    await beginTransaction(source, 1);
    await source.upload();
    const blobs: string[] = [];
    await refill(source, { read: (blob) => (blobs.push(JSON.stringify(blob)), withoutNumbers(source)(blob)) });
    expect(blobs).toEqual([...new Set(blobs)]);
  });

  test("a deleted marker is reported, once", async () => {
    const source = await withThirdTransaction({ deletesMarkers: true });
    await source.upload();
    const { errors } = await refill(source, { read: withoutNumbers(source) });
    expect(errors).toEqual([expect.stringContaining("producer 5 at offset 4 of partition 0 of topic orders may get another outcome")]);
  });
});
