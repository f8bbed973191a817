// A follower or a remote log may have copied its batches from another leader. If one of the two logs has given up offsets, they can end a
// transaction at different offsets, and the next marker of its producer here need not be its own ("Lost markers" in ADR 0012).
import { type BatchHeader, isRecoveredMarker, type pb, readEndMarker } from "@ottla/protocol";
import { overlaps } from "@ottla/remote";
import type { Replica } from "../replica.ts";
import { mayHaveGivenUp, walkLog } from "./walk-log.ts";

/** The end of a copy that a leader is about to continue. */
export interface CopyEnd {
  readonly endOffset: number;
  readonly open: readonly pb.TransactionStart[];
  /** Whether it may have given up offsets from this one on. */
  hasGivenUpFrom(offset: number): Promise<boolean>;
}

export interface Comparison {
  /** The copy's open transactions that the leader's log does not show to be open at the copy's end. */
  readonly unmatched: readonly pb.TransactionStart[];
  /** What the leader's log says, up to the copy's end, about a batch of an unmatched transaction.
   * @throws Error if damaged offsets hide that */
  outcomeOf(batch: BatchHeader): "committed" | "aborted" | "open" | "unknown";
}

/** May read the leader's log from the copy's oldest open transaction up to the copy's end. */
export async function compareTransactions({ log, producers }: Replica, copy: CopyEnd): Promise<Comparison> {
  const { endOffset, open } = copy;
  const { startOffset } = log;
  const isStillOpen = ({ producerId, firstOffset }: pb.TransactionStart): boolean =>
    producers.matchesLog && producers.openSince(producerId) === firstOffset;
  const compared = open.filter((each) => !isStillOpen(each) || mayHaveGivenUp(log, each.firstOffset));
  const markers = new Map(compared.map(({ producerId }) => [producerId, [] as { offset: number; committed: boolean }[]]));
  const [givenUp, damaged] = [[] as pb.OffsetRange[], [] as pb.OffsetRange[]];
  let readTo = Math.max(startOffset, firstOffsetOf(compared));
  if (readTo < endOffset)
    await walkLog(log, readTo, {
      isDone: () => readTo >= endOffset,
      onGap: (gap) => (gap.accepted ? givenUp : damaged).push(gap),
      onBatch(header, bytes) {
        const { producerId, baseOffset: offset } = header;
        readTo = header.lastOffset + 1;
        const marker = header.isControl && offset < endOffset ? readEndMarker(header, bytes) : null;
        if (marker !== null) markers.get(producerId)?.push({ offset, committed: marker.committed });
        if (isRecoveredMarker(header, bytes)) givenUp.push({ from: offset, until: readTo });
      },
    });
  const markerAfter = (producerId: number, from: number) => markers.get(producerId)?.find(({ offset }) => offset > from);
  // The first batch shows that both logs mean the same transaction. If that is deleted, only a log without gaps does.
  const isUnmatched = ({ producerId, firstOffset: from }: pb.TransactionStart): boolean =>
    markerAfter(producerId, from) !== undefined || overlaps(givenUp, { from, until: from < startOffset ? endOffset : from + 1 });
  // Damage may hide a marker, which the copy has unless it has given it up.
  const hidden = compared.filter((each) => !isStillOpen(each) && overlaps(damaged, { from: each.firstOffset, until: endOffset }));
  const mayBeMissed = hidden.length > 0 && (await copy.hasGivenUpFrom(firstOffsetOf(hidden)));
  return {
    unmatched: compared.filter((each) => isUnmatched(each) || (mayBeMissed && hidden.includes(each))),
    outcomeOf({ producerId, baseOffset: from }) {
      if (from < startOffset || overlaps(givenUp, { from, until: from + 1 })) return "unknown";
      const marker = markerAfter(producerId, from);
      if (overlaps(damaged, { from, until: marker?.offset ?? endOffset }))
        throw new Error(`its damaged offsets may hold the end of the transaction at offset ${from}; run ottla recover on its leader`);
      if (marker === undefined) return "open";
      return marker.committed ? "committed" : "aborted";
    },
  };
}

/** Infinity for none. */
export function firstOffsetOf(transactions: readonly pb.TransactionStart[]): number {
  return transactions.reduce((least, { firstOffset }) => Math.min(least, firstOffset), Infinity);
}
