// What a leader's log proves about a transaction that is open in it ("Lost markers" in ADR 0012).
import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import type { Leader } from "../partition/leader/leader.ts";
import type { OpenTransaction } from "../partition/producers/producers.ts";
import type { Replica } from "../partition/replica.ts";
import type { LocalFacts } from "./decide-outcome.ts";

export function localFactsOf({ replica, record }: Leader, { firstOffset, lastOffset }: OpenTransaction): LocalFacts {
  const { log, producers, settings } = replica;
  return {
    hasGap: log.hasGapWithin(firstOffset, log.endOffset),
    // Only elections after the transaction's last batch count. The leader that accepted that batch knew which transaction was open, so an
    // earlier unclean election does not matter.
    hasOnlyCleanElections: (log.epochAt(lastOffset) ?? -1) >= (record.completeSinceEpoch ?? Infinity),
    isFollowedByDamage: producers.unseenGapAfter(lastOffset) !== undefined,
    isDeleted: lastOffset !== -1 && lastOffset < replica.startOffset,
    allowsUncleanElection: settings.uncleanLeaderElectionEnable,
  };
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
