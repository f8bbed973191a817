// Replaces the extents of a chain whose objects are missing or damaged (ADR 0026).

import { assert, emptyBatch, encodeEndMarker, pb, setBaseOffset, setLeaderEpoch } from "@ottla/protocol";
import { type BlobReader, unlessLost } from "./blobs.ts";
import { describeExtent, describePage, type ExtentRange, type NewExtent } from "./describe-extent.ts";
import { readPage } from "./extents.ts";
import { covers, overlaps, type Ranges, unionOf } from "./ranges.ts";

/** The leader's local log, from which lost extents are uploaded again. It may have only the partition's newest records. */
export interface LocalCopy {
  readonly startOffset: number;
  /** The leader epoch at `startOffset`. */
  readonly firstEpoch: number;
  /** Whether the transactions that are open in the chain at `offset` are also open at that offset in this copy. */
  continues(open: readonly pb.TransactionStart[], offset: number): Promise<boolean>;
  /** Reads one extent from the start of the range. */
  read(range: ExtentRange): Promise<NewExtent>;
}

export interface MendOptions {
  readonly read: BlobReader;
  /** The start offset of the remote log. */
  readonly startOffset: number;
  /** The offsets that may be damaged. Only the extents that overlap these offsets are read and checked. */
  readonly suspect: Ranges;
  /**
   * The offsets whose loss an operator has accepted. A lost extent that lies within them is dropped if `copy` does not have its records.
   */
  readonly givenUp: Ranges;
  /** No further extent is read after this many. */
  readonly maxExtents: number;
  readonly copy: LocalCopy | null;
  /** Stores blobs in one object. */
  write(blobs: readonly Uint8Array[]): Promise<pb.BlobRef[]>;
}

export interface Mended {
  readonly chain: pb.ExtentChain;
  readonly isChanged: boolean;
  /** The suspect offsets below this offset were read. It is Infinity unless `maxExtents` stopped the reading. */
  readonly examinedTo: number;
  /** The offsets that cannot be read and were not replaced. The chain still refers to their objects, which may come back. */
  readonly lost: pb.OffsetRange[];
  /** The offsets whose records were removed from the chain, because they were given up. */
  readonly dropped: pb.OffsetRange[];
  /** The first offsets of the transactions that are presumed aborted, because their markers were dropped. */
  readonly abortedFrom: number[];
}

/** @throws ObjectStoreError if the store fails; the errors of `copy` and `write` */
export async function mendChain(chain: pb.ExtentChain, options: MendOptions): Promise<Mended> {
  return await new Mender(chain, options).run();
}

/** The end of a message about dropped offsets. It names the transactions that are presumed aborted because their markers were dropped. */
export function abortedText(abortedFrom: readonly number[]): string {
  return abortedFrom.length === 0 ? "" : `; the transactions that began at offsets ${abortedFrom.join(", ")} are presumed aborted`;
}

/** Stores the batches of an extent, and the list of its aborted transactions if there are any. The extent must have batches. */
export async function writeExtent({ bytes, extent, aborted }: NewExtent, write: MendOptions["write"]): Promise<pb.Extent> {
  const blobs = aborted.length === 0 ? [bytes] : [bytes, pb.AbortedTransactions.encode({ transactions: aborted })];
  const [blob, abortedBlob] = await write(blobs);
  return { ...extent, blob, aborted: abortedBlob };
}

class Mender {
  readonly #chain: pb.ExtentChain;
  readonly #options: MendOptions;
  readonly #lost: pb.OffsetRange[] = [];
  readonly #dropped: pb.OffsetRange[] = [];
  readonly #abortedFrom: number[] = [];
  #examinedCount = 0;
  #examinedTo = Infinity;
  /** The end offset of the last extent that was replaced, and the transactions that are open there. */
  #replacedTo: Pick<pb.ExtentChain, "endOffset" | "open"> | null = null;

  constructor(chain: pb.ExtentChain, options: MendOptions) {
    this.#chain = chain;
    this.#options = options;
  }

  async run(): Promise<Mended> {
    const extents = await this.#mendAll(this.#chain.extents);
    const replacedTo = this.#replacedTo;
    const open = replacedTo?.endOffset === this.#chain.endOffset ? replacedTo.open : this.#chain.open;
    return {
      chain: { ...this.#chain, extents, open },
      isChanged: replacedTo !== null,
      examinedTo: this.#examinedTo,
      lost: unionOf(this.#lost),
      dropped: unionOf(this.#dropped),
      abortedFrom: this.#abortedFrom,
    };
  }

  async #mendAll(extents: readonly pb.Extent[]): Promise<pb.Extent[]> {
    const mended: pb.Extent[] = [];
    for (const extent of extents) mended.push(...(await this.#mend(extent)));
    return mended;
  }

  async #mend(extent: pb.Extent): Promise<pb.Extent[]> {
    const { read, startOffset, suspect, maxExtents, write } = this.#options;
    const range = { from: Math.max(extent.baseOffset, startOffset), until: extent.endOffset };
    if (range.from >= range.until || !overlaps(suspect, range)) return [extent];
    if (this.#examinedCount >= maxExtents) {
      this.#examinedTo = Math.min(this.#examinedTo, range.from);
      return [extent];
    }
    if (extent.level === 0) {
      this.#examinedCount++;
      const isIntact = (await unlessLost(read(extent.blob).then(() => read(extent.aborted)))) !== null;
      return isIntact ? [extent] : ((await this.#replace(extent, range)) ?? [extent]);
    }
    const before = await unlessLost(readPage(read, extent));
    const extents = before === null ? await this.#replace(extent, range) : await this.#mendAll(before);
    if (extents === null || extents.every((each, at) => each === before?.[at])) return [extent];
    const [blob] = await write([pb.ExtentPage.encode({ extents })]);
    return [describePage(extents, extent.level, blob)];
  }

  /** @returns extents of level 0, or null if records would be lost that were not given up */
  async #replace(lost: pb.Extent, needed: pb.OffsetRange, copy = this.#options.copy): Promise<pb.Extent[] | null> {
    const { givenUp, write } = this.#options;
    const copyFrom = Math.min(copy?.startOffset ?? Infinity, needed.until);
    const lacksRecords = needed.from < copyFrom;
    if (lacksRecords && !covers(givenUp, needed)) {
      this.#lost.push(needed);
      return null;
    }
    const extents: pb.Extent[] = [];
    // If the copy starts within the extent and no records are lacking, the offsets before the copy's start have been deleted from the
    // partition, and the markers among them cannot be read anywhere. The transactions that were open before the extent are then ignored,
    // because their earlier records have been deleted too.
    const openBefore = !lacksRecords && copyFrom > lost.baseOffset ? [] : await this.#openBefore(lost);
    let end = { endOffset: lost.baseOffset, open: openBefore };
    const add = async (next: NewExtent): Promise<void> => {
      extents.push(next.bytes.length === 0 ? next.extent : await writeExtent(next, write));
      end = { endOffset: next.extent.endOffset, open: next.openAtEnd };
    };
    if (lacksRecords) {
      this.#dropped.push({ from: needed.from, until: copyFrom });
      const epoch = copy !== null && copyFrom < needed.until ? copy.firstEpoch : lost.lastEpoch;
      const gap = gapIn(lost, { from: lost.baseOffset, until: copyFrom, open: end.open }, await this.#startAfter(lost), epoch);
      this.#abortedFrom.push(...gap.aborted.map(({ firstOffset }) => firstOffset));
      await add(gap);
    }
    while (copy !== null && end.endOffset < needed.until)
      await add(await copy.read({ from: end.endOffset, until: needed.until, open: end.open }));
    assert(end.endOffset === lost.endOffset, `an extent that ends at ${lost.endOffset} was replaced up to ${end.endOffset} (B15)`);
    if (copy !== null && !lacksRecords && !(await this.#fits(copy, lost, openBefore, end.open)))
      return await this.#replace(lost, needed, null);
    this.#replacedTo = end;
    return extents;
  }

  /**
   * Whether the copy and the chain agree on the open transactions at both ends of an extent. They may differ if the offset of a marker was
   * given up in only one of them.
   */
  async #fits(copy: LocalCopy, lost: pb.Extent, atStart: pb.TransactionStart[], atEnd: pb.TransactionStart[]): Promise<boolean> {
    const after = await this.#startAfter(lost);
    const goesOn = ({ producerId, firstOffset }: pb.TransactionStart): boolean => {
      const next = after.open.find((each) => each.producerId === producerId)?.firstOffset ?? Infinity;
      // The copy cannot know of a transaction's records before the copy's start offset, so the chain may have an earlier first offset for
      // the same transaction.
      return next === firstOffset || (next < copy.startOffset && !atStart.some((each) => each.firstOffset === next));
    };
    const isFollowed = after.baseOffset === lost.endOffset && lost.endOffset < this.#chain.endOffset;
    return (!isFollowed || atEnd.every(goesOn)) && (await copy.continues(atStart, lost.baseOffset));
  }

  async #openBefore({ level, baseOffset, open }: pb.Extent): Promise<pb.TransactionStart[]> {
    if (this.#replacedTo?.endOffset === baseOffset) return this.#replacedTo.open;
    if (level === 0) return open;
    // The extent of a page does not list the open transactions, so they are worked out from the extent before it.
    const previous = baseOffset > this.#options.startOffset ? await this.#firstKnown(this.#chain.extents, baseOffset - 1) : null;
    if (previous === null || previous.baseOffset >= baseOffset) return [];
    const bytes = await unlessLost(this.#options.read(previous.blob));
    const range = { from: previous.baseOffset, until: baseOffset, open: previous.open };
    return bytes === null ? previous.open : describeExtent(bytes, range, previous.lastEpoch, 0).openAtEnd;
  }

  async #startAfter({ endOffset }: pb.Extent): Promise<ExtentStart> {
    return (await this.#firstKnown(this.#chain.extents, endOffset)) ?? { baseOffset: this.#chain.endOffset, open: this.#chain.open };
  }

  /** The first extent of level 0 that ends after `offset`, and is in no lost page. */
  async #firstKnown(extents: readonly pb.Extent[], offset: number): Promise<pb.Extent | null> {
    for (const extent of extents) {
      if (extent.endOffset <= offset) continue;
      if (extent.level === 0) return extent;
      const found = await this.#firstKnown((await unlessLost(readPage(this.#options.read, extent))) ?? [], offset);
      if (found !== null) return found;
    }
    return null;
  }
}

/** An offset, and the transactions that are open there. */
type ExtentStart = Pick<pb.Extent, "baseOffset" | "open">;

/**
 * Makes an extent without records for offsets that were given up (B18). If a transaction that began earlier had its marker among these
 * offsets, the extent gets a new marker for it. Otherwise the producer's next marker would end two transactions. The new marker is a commit
 * marker only if the manifest proves that the transaction was not aborted.
 * @param after the first offset at or after the end of `lost` whose open transactions are known, and those transactions
 */
function gapIn(lost: pb.Extent, range: ExtentRange, after: ExtentStart, epoch: number): NewExtent {
  const { from, until } = range;
  const leaderEpoch = Math.max(epoch, 0);
  const nextOf = ({ producerId }: pb.TransactionStart): number =>
    after.open.find((each) => each.producerId === producerId)?.firstOffset ?? Number.MAX_SAFE_INTEGER;
  // Each marker must precede the first offset of its producer's next transaction. Otherwise a consumer would take it for the end of that
  // next transaction.
  const ended = range.open
    .filter((each) => nextOf(each) !== each.firstOffset)
    .sort((one, other) => nextOf(one) - nextOf(other))
    .slice(0, until - from);
  const parts = ended.map(({ producerId, firstOffset }, at) => {
    const committed = after.baseOffset <= lost.endOffset && firstOffset < (lost.abortedFrom ?? Infinity);
    const marker = encodeEndMarker({ committed, number: 0 }, { producerId, producerEpoch: 0, timestamp: lost.newestMs });
    setBaseOffset(marker, from + at);
    setLeaderEpoch(marker, leaderEpoch);
    return marker;
  });
  if (parts.length > 0 && from + parts.length < until)
    parts.push(emptyBatch({ baseOffset: until - 1, lastOffset: until - 1, leaderEpoch }));
  return describeExtent(Buffer.concat(parts), range, parts.length === 0 ? -1 : leaderEpoch, lost.newestMs);
}
