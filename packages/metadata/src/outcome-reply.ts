// How `FindOutcomesReply` carries what the controllers have found for transactions that are open in a log ("Lost markers" in ADR 0012).
// At metadata.version 16 it has a `TransactionState` for each, which cannot say "unknown", and lists the unproven ones separately.

import { assert, needsLevel16Forms, pb } from "@ottla/protocol";

const { ONGOING, COMMITTED, ABORTED } = pb.TransactionState;
const { OUTCOME_UNKNOWN, OUTCOME_LATEST_ONGOING, OUTCOME_ONGOING, OUTCOME_COMMITTED, OUTCOME_ABORTED } = pb.FoundOutcome;

const STATES_AT_LEVEL_16: Readonly<Record<pb.FoundOutcome, pb.TransactionState>> = {
  [OUTCOME_LATEST_ONGOING]: ONGOING,
  [OUTCOME_ONGOING]: ONGOING,
  [OUTCOME_COMMITTED]: COMMITTED,
};

/** @param found in the order of the command's transactions */
export function encodeOutcomes(found: pb.FoundOutcome[], metadataVersion: number): pb.FindOutcomesReply {
  if (!needsLevel16Forms(metadataVersion)) return pb.FindOutcomesReply.create({ found });
  return pb.FindOutcomesReply.create({
    outcomes: found.map((each) => STATES_AT_LEVEL_16[each] ?? ABORTED),
    unknownIndexes: found.flatMap((each, index) => (each === OUTCOME_UNKNOWN || each === OUTCOME_LATEST_ONGOING ? index : [])),
  });
}

/** @param transactions the transactions of the command that `reply` belongs to */
export function decodeOutcomes(transactions: readonly pb.OpenTransaction[], reply: pb.FindOutcomesReply): pb.FoundOutcome[] {
  const count = reply.found.length + reply.outcomes.length;
  assert(count === transactions.length, `${count} outcomes came for ${transactions.length} transactions`);
  if (reply.found.length > 0) return reply.found;
  const unknownIndexes = new Set(reply.unknownIndexes);
  return transactions.map(({ producerId }, index) => {
    const state = reply.outcomes[index];
    if (unknownIndexes.has(index) || reply.doubtfulProducerIds.includes(producerId))
      return state === ONGOING ? OUTCOME_LATEST_ONGOING : OUTCOME_UNKNOWN;
    return state === ONGOING ? OUTCOME_ONGOING : state === COMMITTED ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
  });
}
