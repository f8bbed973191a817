// Renews the old extents of a chain, so that the objects with deleted records are no longer needed, and a collection deletes them
// (ADR 0026; B19). The records are copied from the store itself, so this also works for a tiered partition.

import { batches, pb } from "@ottla/protocol";
import { unlessLost } from "./blobs.ts";
import { type ChainContext, hasBytesOf } from "./chain-writer.ts";
import { describeExtent, describePage, openAt } from "./describe-extent.ts";
import { readPage } from "./extents.ts";
import { PACKS, parseDataKey } from "./keys.ts";
import { writeExtent } from "./mend.ts";
import { unionOf } from "./ranges.ts";
import { readExtent } from "./source-log.ts";

/** One call stops after it has read this many extents and pages, so that it does not hold up a restore point. */
const READS_PER_CALL = 16;

export interface Renewal {
  /** The barrier of the oldest restore point. An object is old if its generation is not above this number. */
  readonly floor: number;
  /** Earlier calls have renewed the extents below this offset. */
  readonly from: number;
}

export interface Renewed {
  /** The same object as before if nothing has changed. */
  readonly chain: pb.ExtentChain;
  /** Where the next call continues; null if there is nothing left. */
  readonly next: number | null;
  /** Whether compaction has changed the leader's log since an old extent was uploaded. Then the whole log must be uploaded again. */
  readonly isOutdated: boolean;
  /** The offsets whose objects are missing or damaged. Their extents stay as they are. */
  readonly suspect: pb.OffsetRange[];
}

/** Whether the blob keeps an old object in the store that also has the blobs of other partitions, which may have deleted their records. */
export function isInOldPack(blob: pb.BlobRef | undefined, floor: number): boolean {
  return isOld(blob, floor) && blob?.key.startsWith(PACKS) === true;
}

function isOld(blob: pb.BlobRef | undefined, floor: number): boolean {
  return (parseDataKey(blob?.key ?? "")?.generation ?? Infinity) <= floor;
}

/**
 * Copies each old extent to an object of its own if it is in a shared object, or has batches below the start offset. The copy lacks those
 * batches. So an extent is not copied again unless more of its records are deleted.
 * @param isCompacted whether to compare the old extents with the leader's log, which must have all offsets of the chain
 * @throws the errors of the log and of the store
 */
export async function renewChain(chain: pb.ExtentChain, renewal: Renewal, isCompacted: boolean, context: ChainContext): Promise<Renewed> {
  const { read, objects, prefix, startOffset } = context;
  const { floor } = renewal;
  const from = Math.max(renewal.from, startOffset);
  const progress: { reads: number; next: number | null; isOutdated: boolean } = { reads: 0, next: null, isOutdated: false };
  const suspect: pb.OffsetRange[] = [];

  const renewAll = async (extents: pb.Extent[]): Promise<pb.Extent[]> => {
    const renewed: pb.Extent[] = [];
    for (const extent of extents) {
      const isDue = extent.endOffset > from && !progress.isOutdated && progress.next === null;
      if (isDue && progress.reads >= READS_PER_CALL) progress.next = extent.baseOffset;
      const next = !isDue || progress.next !== null ? extent : await unlessLost((extent.level === 0 ? renewExtent : renewPage)(extent));
      if (next === null) suspect.push({ from: Math.max(extent.baseOffset, startOffset), until: extent.endOffset });
      renewed.push(next ?? extent);
    }
    return renewed.every((each, at) => each === extents[at]) ? extents : renewed.filter(({ endOffset }) => endOffset > startOffset);
  };

  const renewPage = async (page: pb.Extent): Promise<pb.Extent> => {
    const before = await readPage(read, page);
    const extents = await renewAll(before);
    // A page counts after its content, so that each call gets further, however deep the pages are nested.
    progress.reads++;
    if (extents === before && !isInOldPack(page.blob, floor)) return page;
    const [blob] = await objects.writeAlone(prefix, [pb.ExtentPage.encode({ extents })]);
    return describePage(extents, page.level, blob);
  };

  const renewExtent = async (extent: pb.Extent): Promise<pb.Extent> => {
    if (!isOld(extent.blob, floor)) return extent;
    const mayBeCopied = isInOldPack(extent.blob, floor) || extent.baseOffset < startOffset;
    if (mayBeCopied || isCompacted) progress.reads++;
    const renewed = mayBeCopied ? await copy(extent, floor, context) : extent;
    if (isCompacted) progress.isOutdated = !(await isAsInLog(renewed, context));
    return renewed;
  };

  const extents = await renewAll(chain.extents);
  const { next, isOutdated } = progress;
  return { chain: extents === chain.extents ? chain : { ...chain, extents }, next, isOutdated, suspect: unionOf(suspect) };
}

async function copy(extent: pb.Extent, floor: number, { read, objects, prefix, startOffset }: ChainContext): Promise<pb.Extent> {
  const stored = await read(extent.blob);
  const deleted = [...batches(stored)].filter(({ header }) => header.lastOffset < startOffset);
  if (deleted.length === 0 && !isInOldPack(extent.blob, floor)) return extent;
  const kept = stored.subarray(deleted.reduce((sum, { bytes }) => sum + bytes.length, 0));
  const from = Math.max(extent.baseOffset, startOffset);
  const range = { from, until: extent.endOffset, open: openAt({ extent, bytes: stored }, from) };
  const next = describeExtent(kept, range, extent.lastEpoch, extent.newestMs);
  const written = kept.length === 0 ? next.extent : await writeExtent(next, (blobs) => objects.writeAlone(prefix, blobs));
  return { ...written, uploadedMs: extent.uploadedMs };
}

async function isAsInLog(extent: pb.Extent, { log, startOffset, clock }: ChainContext): Promise<boolean> {
  const range = { from: Math.max(extent.baseOffset, startOffset), until: extent.endOffset, open: extent.open };
  // `readExtent` may stop at half of its limit, and has to get beyond the extent's last batch.
  const local = await readExtent(log, range, 2 * (extent.sizeBytes + 1), clock.wallMs());
  return local?.extent.endOffset === extent.endOffset && hasBytesOf([extent], local.bytes);
}
