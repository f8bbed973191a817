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

/** The transaction's `lastEnded`, unless the replica may have missed or forgotten its producer's previous marker. Never rejects. */
export async function provenLastEnded({ log, producers }: Replica, open: OpenTransaction): Promise<number> {
  const { producerId, firstOffset, lastOffset, lastEnded } = open;
  // A leader writes the previous marker right before a producer's first batch, so the log must have that offset too.
  const from = producers.get(producerId)?.ended?.offset ?? Math.max(0, firstOffset - 1);
  // A gap can hide whole transactions, and retention and compaction leave no trace of it.
  if (from < Math.max(log.startOffset, log.sparseTo) || log.hasGapWithin(from, lastOffset)) return UNKNOWN_TRANSACTION_NUMBER;
  if (lastEnded > 0) return lastEnded;
  // A log that cannot be read is reported by its own reader.
  const first = await log
    .headers(firstOffset)
    .next()
    .catch(() => null);
  return first?.value?.baseSequence === 0 ? 0 : UNKNOWN_TRANSACTION_NUMBER;
}
