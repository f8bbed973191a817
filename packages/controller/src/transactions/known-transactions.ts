// What the record of a transactional id tells about past transactions: at most the outcomes of the latest two.
// Only with transactions v2 does a producer go on in a raised epoch without initializing again, and a client that changes to v2 first takes
// a new epoch (KIP-890). So such an epoch, and one that a commit has ended, had one transaction.

import { pb } from "@ottla/protocol";
import { isLatestCommitted } from "../state/transactions.ts";

const { COMMITTED, ABORTING, ABORTED } = pb.TransactionState;

export type NumberedTransaction = Pick<pb.TransactionRecord, "producerId" | "producerEpoch" | "number">;

export interface EndedTransaction extends NumberedTransaction {
  readonly committed: boolean;
}

/** The transaction that `record.state` describes.
 * @param pending its marker, while partitions have yet to confirm it
 * @returns undefined if there is none, or an abort has raised the epoch and its number is gone */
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

/** The transaction before `latest`, given that the producer has not initialized between them. */
function previousTransaction(record: pb.TransactionRecord, latest: NumberedTransaction): NumberedTransaction | undefined {
  const { producerId, producerEpoch, number } = latest;
  if (number > 1) return { producerId, producerEpoch, number: number - 1 };
  if (producerEpoch > 0) return { producerId, producerEpoch: producerEpoch - 1, number: 1 };
  // The previous transaction used up the epochs of another producer id. The record keeps that id until the next transaction ends.
  return record.formerProducerId === producerId ? undefined : { ...formerIdentity(record), number: 1 };
}

function formerIdentity({ formerProducerId, formerProducerEpoch }: pb.TransactionRecord): Omit<NumberedTransaction, "number"> {
  return { producerId: formerProducerId, producerEpoch: formerProducerEpoch };
}
