// What the record of a transactional id tells about past transactions: at most the outcomes of the latest two.
// A commit raises the epoch only with transactions v2, and a client that changes to v2 first takes a new epoch (KIP-890). So an epoch that a
// commit has ended had one transaction.

import { pb } from "@ottla/protocol";
import { isLatestCommitted } from "../state/transactions.ts";

const { COMMITTED } = pb.TransactionState;

export type NumberedTransaction = Pick<pb.TransactionRecord, "producerId" | "producerEpoch" | "number">;

/** The transaction that `record.state` describes.
 * @param pending its marker, while partitions have yet to confirm it
 * @returns undefined if there is none, or an abort has raised the epoch and its number is gone */
export function latestTransaction(record: pb.TransactionRecord, pending: pb.MarkersRecord | undefined): NumberedTransaction | undefined {
  if (record.number > 0) return record;
  const number = pending?.fencedNumber ?? (isLatestCommitted(record) ? 1 : undefined);
  return number === undefined ? undefined : { ...formerIdentity(record), number };
}

/** Those of the latest two transactions that are known to be committed. */
export function committedTransactions(record: pb.TransactionRecord, latest: NumberedTransaction): NumberedTransaction[] {
  const previous = record.formerState === COMMITTED ? previousCommit(record, latest) : undefined;
  return [previous, isLatestCommitted(record) ? latest : undefined].filter((each) => each !== undefined);
}

/** The transaction before `latest`, given that it was committed. */
function previousCommit(record: pb.TransactionRecord, latest: NumberedTransaction): NumberedTransaction | undefined {
  const { producerId, producerEpoch, number } = latest;
  if (number > 1) return { producerId, producerEpoch, number: number - 1 };
  if (producerEpoch > 0) return { producerId, producerEpoch: producerEpoch - 1, number: 1 };
  // The commit has used up the epochs of another producer id. The record has that id until the next transaction ends.
  return record.formerProducerId === producerId ? undefined : { ...formerIdentity(record), number: 1 };
}

function formerIdentity({ formerProducerId, formerProducerEpoch }: pb.TransactionRecord): Omit<NumberedTransaction, "number"> {
  return { producerId: formerProducerId, producerEpoch: formerProducerEpoch };
}
