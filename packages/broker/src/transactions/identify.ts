// What a leader's log proves about a transaction that is open in it ("Lost markers" in ADR 0012).
import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import type { Leader } from "../partition/leader/leader.ts";
import type { OpenTransaction } from "../partition/producers/producers.ts";
import type { Replica } from "../partition/replica.ts";

/** Whether the log cannot have lost the transaction's marker, so that it is its producer's latest. */
export function isLogCompleteFor({ replica: { log }, record }: Leader, { firstOffset, lastOffset }: OpenTransaction): boolean {
  // The leader that accepted the last batch had identified the transaction, so an earlier loss does not matter.
  const epoch = log.epochAt(lastOffset) ?? -1;
  return epoch >= (record.completeSinceEpoch ?? Infinity) && !log.hasGapWithin(firstOffset, log.endOffset);
}

/** The transaction's `lastEnded`, unless the replica may have missed or forgotten its producer's previous marker. */
export function provenLastEnded({ log, producers }: Replica, { producerId, firstOffset, lastEnded }: OpenTransaction): number {
  if (lastEnded > 0) return lastEnded;
  const first = producers.get(producerId)?.batches.find(({ baseOffset }) => baseOffset === firstOffset);
  // A leader writes the previous marker right before a producer's first batch, so the log must have that offset too.
  const before = Math.max(0, firstOffset - 1);
  const isFirst = first?.baseSequence === 0 && before >= log.startOffset && !log.hasGapWithin(before, firstOffset);
  return isFirst ? 0 : UNKNOWN_TRANSACTION_NUMBER;
}
