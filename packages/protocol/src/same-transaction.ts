import { ProtocolError } from "./errors.ts";
import type { TransactionIdentity } from "./grpc/generated/client.ts";

/**
 * Refuses an abort that is meant for an earlier transaction than the open one. With transactions v1 they have the same epoch, so the
 * number tells them apart. Kafka has no number, and there the start time has to do.
 * @param open null if no transaction is open
 * @throws ProtocolError INVALID_TXN_STATE
 */
export function requireSameTransaction(transactionalId: string, meant: TransactionIdentity, open: TransactionIdentity | null): void {
  if (open === null) throw transactionEndedError(transactionalId);
  const isSameProducer = meant.producerId === open.producerId && meant.producerEpoch === open.producerEpoch;
  const isSameNumber = meant.number === undefined || open.number === undefined || meant.number === open.number;
  if (!isSameProducer || !isSameNumber || meant.startedMs !== open.startedMs) throw transactionEndedError(transactionalId);
}

export function transactionEndedError(transactionalId: string): ProtocolError {
  return new ProtocolError("INVALID_TXN_STATE", `That transaction has ended, so nothing of "${transactionalId}" was aborted`);
}
