// What the record of a transactional id tells about past transactions: at most the outcomes of the latest two.
//
// The record does not say how many transactions an earlier epoch had, but in two cases it must have had exactly one: if a commit raised
// the epoch, or if the producer continued in the raised epoch without InitProducerId. Both happen only with transactions v2, where every
// transaction has its own epoch. A client that changes from v1 to v2 first takes a new epoch (KIP-890).

import { pb } from "@ottla/protocol";
import { isLatestCommitted } from "../state/transactions.ts";

const { COMMITTED, ABORTING, ABORTED } = pb.TransactionState;

export type NumberedTransaction = Pick<pb.TransactionRecord, "producerId" | "producerEpoch" | "number">;

export interface EndedTransaction extends NumberedTransaction {
  readonly committed: boolean;
}

/**
 * The transaction that `record.state` describes.
 * @param pending that transaction's markers record, which exists until all partitions have confirmed their marker
 * @returns undefined if there is none, or if an abort has raised the epoch and the transaction's number is no longer stored
 */
export function latestTransaction(record: pb.TransactionRecord, pending: pb.MarkersRecord | undefined): NumberedTransaction | undefined {
  if (record.number > 0) return record;
  const number = pending?.fencedNumber ?? (isLatestCommitted(record) ? 1 : undefined);
  return number === undefined ? undefined : { ...formerIdentity(record), number };
}

/** The producer's latest two transactions, as far as they have ended and the record has their outcomes. */
export function endedTransactions(record: pb.TransactionRecord, latest: NumberedTransaction): EndedTransaction[] {
  const { state, formerState } = record;
  const previous = formerState === COMMITTED || formerState === ABORTED ? previousTransaction(record, latest) : undefined;
  const hasLatestEnded = isLatestCommitted(record) || state === ABORTING || state === ABORTED;
  return [
    ...(previous ? [{ ...previous, committed: formerState === COMMITTED }] : []),
    ...(hasLatestEnded ? [{ ...latest, committed: isLatestCommitted(record) }] : []),
  ];
}

/** The transaction before `latest`, provided that the producer did not call InitProducerId between the two. */
function previousTransaction(record: pb.TransactionRecord, latest: NumberedTransaction): NumberedTransaction | undefined {
  const { producerId, producerEpoch, number } = latest;
  if (number > 1) return { producerId, producerEpoch, number: number - 1 };
  if (producerEpoch > 0) return { producerId, producerEpoch: producerEpoch - 1, number: 1 };
  // `latest` is in epoch 0, so a previous transaction can only have had the last epoch of the former producer id. The record keeps that id
  // until `latest` ends.
  return record.formerProducerId === producerId ? undefined : { ...formerIdentity(record), number: 1 };
}

function formerIdentity({ formerProducerId, formerProducerEpoch }: pb.TransactionRecord): Omit<NumberedTransaction, "number"> {
  return { producerId: formerProducerId, producerEpoch: formerProducerEpoch };
}
