import { pb, ProtocolError } from "@ottla/protocol";
import { type Context, RetryLaterError } from "../commands/context.ts";

const { ONGOING, COMMITTING, ABORTING } = pb.TransactionState;
const MAX_ID_LENGTH = 1000;

/** @throws ProtocolError INVALID_REQUEST */
export function checkTransactionalId(id: string): void {
  if (id === "") throw new ProtocolError("INVALID_REQUEST", "A transactional id must not be empty");
  if (id.length > MAX_ID_LENGTH)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `The transactional id "${id.slice(0, 40)}…" has ${id.length} characters, the limit is ${MAX_ID_LENGTH}`,
    );
}

/** Returns the record of a transactional producer, unless a newer producer has replaced it.
 * @throws ProtocolError INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, and the errors of {@link checkTransactionalId} */
export function transactionOf({ entry: { state } }: Pick<Context, "entry">, producer: pb.TransactionalProducer): pb.TransactionRecord {
  const { transactionalId: id, producerId, producerEpoch } = producer;
  checkTransactionalId(id);
  // `formerProducerId` is the producer's previous id. A request with that id is fenced rather than unknown.
  const record = state.transactions.get(id);
  if (record?.producerId !== producerId && record?.formerProducerId !== producerId)
    throw new ProtocolError(
      "INVALID_PRODUCER_ID_MAPPING",
      `Transactional id "${id}" ${record ? `belongs to producer ${record.producerId}` : "is not known"}, so producer ${producerId} cannot use it; start again with InitProducerId`,
    );
  if (record.producerId === producerId && record.producerEpoch < producerEpoch)
    throw new ProtocolError(
      "PRODUCER_FENCED",
      `Producer ${producerId} in epoch ${producerEpoch} is fenced: transactional id "${id}" is only in epoch ${record.producerEpoch}, as after a restore from a backup; start a new producer`,
    );
  if (record.producerId !== producerId || record.producerEpoch !== producerEpoch)
    throw new ProtocolError(
      "PRODUCER_FENCED",
      `Producer ${producerId} in epoch ${producerEpoch} is fenced: transactional id "${id}" is in epoch ${record.producerEpoch}, because another instance has started with the same id, or its transaction timed out or was aborted by an operator`,
    );
  return record;
}

/** The number of the producer's open transaction, or else of its next one. */
export function currentNumber({ state, number }: pb.TransactionRecord): number {
  return state === ONGOING ? number : number + 1;
}

/**
 * Whether a request may have arrived late, and be meant for an earlier transaction than the current one (ADR 0029).
 * @param expectedNumber the number of the transaction that the broker takes the request to be for. It is 0, and nothing is checked, if each
 *   of the producer's transactions has its own epoch
 */
export function isStaleNumber(record: pb.TransactionRecord, expectedNumber: number): boolean {
  return expectedNumber !== 0 && expectedNumber !== currentNumber(record);
}

/** Whether the transaction's outcome is decided, but not all of its partitions have confirmed their marker yet. */
export function isEnding({ state }: pb.TransactionRecord): boolean {
  return state === COMMITTING || state === ABORTING;
}

/**
 * Makes the command wait until all partitions have confirmed the marker of the producer's last transaction.
 * @throws RetryLaterError to have the command retried later; ProtocolError CONCURRENT_TRANSACTIONS once the command has waited long enough
 */
export function throwStillEnding({ mayWait }: Pick<Context, "mayWait">, { transactionalId }: pb.TransactionRecord): never {
  if (mayWait) throw new RetryLaterError(transactionEndKey(transactionalId));
  throw new ProtocolError(
    "CONCURRENT_TRANSACTIONS",
    `The last transaction of "${transactionalId}" is decided, but not all of its partitions have a reachable leader to write the marker; try again`,
  );
}

/** The key under which commands wait for a transaction to complete. */
export function transactionEndKey(transactionalId: string): string {
  return `transaction ${transactionalId}`;
}
