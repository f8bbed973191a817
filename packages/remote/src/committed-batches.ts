import { type BatchHeader, batches, type pb } from "@ottla/protocol";
import { BoundedMap } from "@ottla/host";
import type { BlobReader } from "./blobs.ts";
import { Downloads } from "./downloads.ts";
import { BackupError } from "./errors.ts";
import { abortedWithin, extentsFrom, readManifest } from "./extents.ts";
import type { IsCommitted } from "./outcomes.ts";
import { cutOf } from "./points.ts";

const READ_AHEAD = { maxBytes: 12 << 20, maxRequests: 16 };
const CACHED_BLOBS = 32;

export interface StoredBatch {
  readonly header: BatchHeader;
  readonly bytes: Uint8Array;
}

/**
 * Yields, one extent at a time, the batches of a restore point's partition that have committed records at or above the offset `from`. The
 * CRCs of the individual batches are not checked.
 * @throws ObjectStoreError, DamagedObjectError; BackupError if offsets are missing
 */
export async function* committedBatches(
  read: BlobReader,
  partition: pb.PointPartition,
  isCommitted: IsCommitted,
  from: number,
): AsyncGenerator<Iterable<StoredBatch>, void, undefined> {
  const cut = cutOf(partition);
  if (from >= cut.endOffset) return;
  const { log } = await readManifest(read, partition.upload);
  const committed = new Set(cut.transactions.filter((open) => isCommitted(cut, open)).map(({ producerId }) => producerId));
  const unfinished = log.open.filter(({ producerId }) => !committed.has(producerId)).map((open) => ({ ...open, endOffset: Infinity }));
  // The search for aborted transactions reads the same pages again for each extent, so its reads are cached.
  const readCached = cached(read);

  let nextOffset = from;
  for await (const { extent, bytes } of new Downloads(READ_AHEAD).inOrder(read, extentsFrom(readCached, log.extents, from))) {
    if (extent.baseOffset > nextOffset) throw missingOffsets(nextOffset, extent.baseOffset);
    const aborted = await abortedWithin(readCached, log.extents, extent.baseOffset, extent.endOffset);
    yield withoutAborted(bytes, [...aborted, ...unfinished], nextOffset);
    nextOffset = extent.endOffset;
  }
  if (nextOffset < cut.endOffset) throw missingOffsets(nextOffset, cut.endOffset);
}

function missingOffsets(from: number, until: number): Error {
  return new BackupError("DAMAGED_BACKUP", `the backup lacks the offsets ${from} to ${until - 1}`);
}

/** @param aborted the aborted transactions, in order of their end offsets */
function* withoutAborted(bytes: Uint8Array, aborted: readonly pb.AbortedRange[], from: number): Generator<StoredBatch> {
  const latestFirst = new Map<number, pb.AbortedRange[]>();
  for (const range of aborted.toReversed())
    if (latestFirst.get(range.producerId)?.push(range) === undefined) latestFirst.set(range.producerId, [range]);
  const isAborted = ({ producerId, baseOffset, lastOffset }: BatchHeader): boolean => {
    const ranges = latestFirst.get(producerId) ?? [];
    while ((ranges.at(-1)?.endOffset ?? Infinity) < baseOffset) ranges.pop();
    return (ranges.at(-1)?.firstOffset ?? Infinity) <= lastOffset;
  };
  for (const batch of batches(bytes)) {
    const { header } = batch;
    if (header.isControl || header.recordCount === 0 || header.lastOffset < from) continue;
    if (!header.isTransactional || !isAborted(header)) yield batch;
  }
}

function cached(read: BlobReader): BlobReader {
  const recent = new BoundedMap<string, Uint8Array>(CACHED_BLOBS);
  return async (blob) => {
    const id = `${blob?.key} ${blob?.position}`;
    const bytes = recent.get(id) ?? (await read(blob));
    recent.set(id, bytes);
    return bytes;
  };
}
