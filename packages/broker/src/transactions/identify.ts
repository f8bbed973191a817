// What a leader's log proves about a transaction that is open in it ("Lost markers" in ADR 0012).
import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import type { Leader } from "../partition/leader/leader.ts";
import type { OpenTransaction } from "../partition/producers/producers.ts";
import type { Replica } from "../partition/replica.ts";

/**
 * Whether the log cannot have lost a marker of this transaction: it has had no unclean election since the transaction's last batch, and
 * has no gap from its first batch on. The transaction is then the latest one of its producer.
 */
export function isLogCompleteFor({ replica: { log }, record }: Leader, { firstOffset, lastOffset }: OpenTransaction): boolean {
  // The leader that accepted the last batch had identified the transaction, so an earlier loss does not matter.
  const epoch = log.epochAt(lastOffset) ?? -1;
  return epoch >= (record.completeSinceEpoch ?? Infinity) && !log.hasGapWithin(firstOffset, log.endOffset);
}

/**
 * The number of the producer's previous transaction in this epoch, or 0 if the log proves that there was none.
 * @returns UNKNOWN_TRANSACTION_NUMBER if the replica may have missed or forgotten the producer's previous marker
 */
export function provenLastEnded({ log, producers }: Replica, { producerId, firstOffset, lastEnded }: OpenTransaction): number {
  if (lastEnded > 0) return lastEnded;
  const first = producers.get(producerId)?.batches.find(({ baseOffset }) => baseOffset === firstOffset);
  // If the producer had an earlier transaction, the leader wrote its marker right before the producer's first batch here. So the absence
  // of that marker proves something only if the log still has the offset before the batch.
  const before = Math.max(0, firstOffset - 1);
  const isFirst = first?.baseSequence === 0 && before >= log.startOffset && !log.hasGapWithin(before, firstOffset);
  return isFirst ? 0 : UNKNOWN_TRANSACTION_NUMBER;
}
