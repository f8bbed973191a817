// The markers that a log has recovered into its gaps may not fit a remote log that has some of the given-up batches: that one may have
// other transactions open, and may be past their markers.
import type { Log } from "@ottla/log";
import { isRecoveredMarker, type pb } from "@ottla/protocol";
import type { ChainWriter } from "@ottla/remote";
import { walkLog } from "../partition/producers/walk-log.ts";

interface GivenUp extends pb.OffsetRange {
  /**
   * The markers that the log has recovered up to here for its producers' latest transactions. If the offsets are too few for them, the last
   * ones can wait for a later gap.
   */
  readonly markers: readonly Uint8Array[];
  /** The chain's transactions that are open here and have no records in the log, so that nobody knows their outcome. */
  readonly unknown: readonly pb.TransactionStart[];
}

/**
 * Finds the next given-up offsets that a chain reaches before its open transactions have all ended.
 * @param onMissed called for a transaction whose marker the log has before the chain's end
 * @throws Error if damaged offsets before them hide what became of a transaction
 */
export async function nextGivenUp(
  log: Log,
  { open, stableOffset, endOffset }: ChainWriter,
  onMissed: (firstOffset: number) => void,
): Promise<GivenUp | null> {
  const waiting = new Map(open.map((transaction) => [transaction.producerId, transaction]));
  const lastRecords = new Map<number, number>();
  const markers = new Map<number, Uint8Array>();
  const found: { range?: pb.OffsetRange; isWhole?: true; damagedFrom?: number } = {};
  const onGivenUp = (from: number, until: number): void => {
    if (until > endOffset) found.range = { from: found.range?.from ?? Math.max(from, endOffset), until };
  };
  await walkLog(log, Math.max(stableOffset, log.startOffset), {
    isDone: () => waiting.size === 0 || found.isWhole === true,
    onGap({ from, until, accepted }) {
      if (accepted) onGivenUp(from, until);
      else found.damagedFrom ??= from;
    },
    onBatch(header, bytes) {
      const { producerId, baseOffset, lastOffset } = header;
      if (isRecoveredMarker(header, bytes)) {
        if (!markers.has(producerId)) markers.set(producerId, Uint8Array.from(bytes));
        onGivenUp(baseOffset, lastOffset + 1);
      } else if (found.range !== undefined) found.isWhole = true;
      else if (header.isControl) {
        const firstOffset = waiting.get(producerId)?.firstOffset ?? Infinity;
        if (firstOffset < baseOffset && baseOffset < endOffset) onMissed(firstOffset);
        if (firstOffset < baseOffset) waiting.delete(producerId);
      } else if (header.isTransactional) {
        lastRecords.set(producerId, lastOffset);
        markers.delete(producerId);
      }
    },
  });
  const { range, damagedFrom } = found;
  if (range === undefined) return null;
  if (damagedFrom !== undefined)
    throw new Error(`its damaged offsets from ${damagedFrom} on may belong to an open transaction; run ottla recover on its leader`);
  return {
    ...range,
    markers: markers.size <= range.until - range.from ? [...markers.values()] : await soonestFirst(log, range.until, markers),
    unknown: [...waiting.values()].filter(({ producerId, firstOffset }) => (lastRecords.get(producerId) ?? -1) < firstOffset),
  };
}

/** Orders markers by the next batch of their producers, which each must precede. */
async function soonestFirst(log: Log, from: number, markers: ReadonlyMap<number, Uint8Array>): Promise<Uint8Array[]> {
  const [ordered, rest] = [[] as Uint8Array[], new Map(markers)];
  await walkLog(log, from, {
    isDone: () => rest.size === 0,
    onGap() {},
    onBatch({ producerId }) {
      const marker = rest.get(producerId);
      if (marker !== undefined) ordered.push(marker);
      rest.delete(producerId);
    },
  });
  return [...ordered, ...rest.values()];
}
