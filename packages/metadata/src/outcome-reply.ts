// What the controllers tell a partition's leader about a transaction that is open in its log ("Lost markers" in ADR 0012), and how
// `FindOutcomesReply` encodes it. Nodes of different builds exchange that reply, so the encoding must never change.

import { assert, pb } from "@ottla/protocol";

const { ONGOING, COMMITTED, ABORTED } = pb.TransactionState;

/** The controllers have identified the transaction, and know its state. */
export interface ProvenOutcome {
  readonly kind: "proven";
  /** A transaction that is decided stays "ongoing" until the partition has confirmed its marker. */
  readonly state: "ongoing" | "committed" | "aborted";
}

/** The controllers cannot tell which of the producer's transactions is meant, or have forgotten its outcome. */
export interface UnknownOutcome {
  readonly kind: "unknown";
  /** Whether the producer's latest transaction is ongoing in this partition. The log's open transaction may still be an earlier one. */
  readonly isLatestOngoing: boolean;
}

/**
 * Only below metadata.version 16. The controllers have no proof, but the cluster's events show no unclean election of the partition. They
 * know nothing of gaps, so the leader must check for those itself.
 */
export interface InferredOutcome {
  readonly kind: "inferred";
  /** What holds if the leader's log has no gap from the transaction's first batch on. */
  readonly withoutGap: ProvenOutcome | UnknownOutcome;
}

export type FoundOutcome = ProvenOutcome | UnknownOutcome | InferredOutcome;

/** A transaction of a `FindOutcomesCommand`, with what the controllers have found for it. */
export interface Finding<Transaction extends pb.OpenTransaction = pb.OpenTransaction> {
  readonly transaction: Transaction;
  readonly found: FoundOutcome;
}

/** @param findings in the order of the command's transactions */
export function encodeOutcomes(findings: readonly Finding[]): pb.FindOutcomesReply {
  const doubtfulProducerIds: number[] = [];
  const unknownIndexes: number[] = [];
  const outcomes = findings.map(({ transaction, found }, index) => {
    if (found.kind === "inferred") doubtfulProducerIds.push(transaction.producerId);
    const outcome = found.kind === "inferred" ? found.withoutGap : found;
    if (outcome.kind === "proven") return { ongoing: ONGOING, committed: COMMITTED, aborted: ABORTED }[outcome.state];
    // `TransactionState` has no value for an unknown outcome. Leaders of earlier builds expect ABORTED in its place.
    unknownIndexes.push(index);
    return outcome.isLatestOngoing ? ONGOING : ABORTED;
  });
  return { outcomes, doubtfulProducerIds, unknownIndexes };
}

/** @param transactions the transactions of the command that `reply` belongs to */
export function decodeOutcomes<Transaction extends pb.OpenTransaction>(
  transactions: readonly Transaction[],
  reply: pb.FindOutcomesReply,
): Finding<Transaction>[] {
  assert(reply.outcomes.length === transactions.length, `${reply.outcomes.length} outcomes came for ${transactions.length} transactions`);
  const unknownIndexes = new Set(reply.unknownIndexes);
  const inferredProducerIds = new Set(reply.doubtfulProducerIds);
  return transactions.map((transaction, index) => {
    const state = reply.outcomes[index];
    const outcome: ProvenOutcome | UnknownOutcome = unknownIndexes.has(index)
      ? { kind: "unknown", isLatestOngoing: state === ONGOING }
      : { kind: "proven", state: state === ONGOING ? "ongoing" : state === COMMITTED ? "committed" : "aborted" };
    return { transaction, found: inferredProducerIds.has(transaction.producerId) ? { kind: "inferred", withoutGap: outcome } : outcome };
  });
}
