import { pb, ProtocolError } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { endTransactionOf } from "./end-transaction.ts";
import { throwStillEnding, checkTransactionalId, isEnding } from "./find-transaction.ts";
import { identityOf, isFormerIdentity, newProducerId, nextProducerEpoch } from "./identity.ts";

/**
 * Handles InitProducerId: gives the producer the next epoch of its transactional id, which fences all earlier producers. A transaction that
 * they left open is aborted first.
 * @throws RetryLaterError to have the command retried later; ProtocolError INVALID_TRANSACTION_TIMEOUT, PRODUCER_FENCED,
 *   CONCURRENT_TRANSACTIONS, POLICY_VIOLATION
 */
export function initProducer(context: Context, { transactionalId, timeoutMs, former }: pb.InitProducerCommand): pb.InitProducerReply {
  const { entry, config, requester } = context;
  const { transactions } = entry.state;
  checkTransactionalId(transactionalId);
  if (timeoutMs < 1 || timeoutMs > config.transactionMaxTimeoutMs)
    throw new ProtocolError(
      "INVALID_TRANSACTION_TIMEOUT",
      `Transactional id "${transactionalId}" asks for a transaction timeout of ${timeoutMs} ms; it must be 1 to ${config.transactionMaxTimeoutMs} (transaction.max.timeout.ms)`,
    );
  const existing = transactions.get(transactionalId);
  if (!existing && transactions.count >= config.transactionalIdMaxCount)
    evictIdleId(entry, transactionalId, config.transactionalIdMaxCount);
  // A producer that starts again after an error sends the id and epoch that it has had until now (`former`, KIP-360).
  if (existing && former) {
    // If the last initialization has replaced exactly this id and epoch, the request is a retry of it, and gets the same response.
    const isRetry = isFormerIdentity(existing, former) && existing.state === pb.TransactionState.NO_TRANSACTION;
    if (isRetry) return { ending: false, ...identityOf(existing) };
    if (former.producerId !== existing.producerId || former.producerEpoch !== existing.producerEpoch)
      throw new ProtocolError(
        "PRODUCER_FENCED",
        `Producer ${former.producerId} in epoch ${former.producerEpoch} cannot be reinitialized: another instance with transactional id "${transactionalId}" has taken over`,
      );
  }
  // An open transaction is aborted first. `ending: true` tells the broker to send the command again; the controller holds it until the
  // abort is complete.
  if (existing?.state === pb.TransactionState.ONGOING)
    return { ending: true, ...identityOf(endTransactionOf(entry, existing, { commit: false, raiseEpoch: true })) };
  // If the last transaction is decided, but some of its partitions have not confirmed the commit or abort marker, the producer must wait.
  if (existing && isEnding(existing)) throwStillEnding(context, existing);
  const next = existing ? nextProducerEpoch(entry, existing) : { producerId: newProducerId(entry), producerEpoch: 0 };
  const record: pb.TransactionRecord = {
    transactionalId,
    ...next,
    timeoutMs,
    state: pb.TransactionState.NO_TRANSACTION,
    number: 0, // counts the producer's transactions in this epoch
    startedMs: 0,
    changedMs: entry.decidedAtMs,
    partitions: [],
    groups: [],
    clientId: requester?.clientId ?? "",
    clientHost: requester?.host ?? "",
    // Remembered so that a producer that retries this request after a lost response is not fenced by its own first attempt.
    formerProducerId: former?.producerId ?? 0,
    formerProducerEpoch: former?.producerEpoch ?? -1,
    formerState: pb.TransactionState.NO_TRANSACTION, // the outcome of the transaction before the latest one
  };
  entry.write({ case: "transaction", value: record });
  return { ending: false, ...next };
}

/** Evicts the transactional id that has been idle longest, because some applications use a new id each time.
 * @throws ProtocolError POLICY_VIOLATION if every id has an open or ending transaction */
function evictIdleId(entry: PendingEntry, transactionalId: string, maxCount: number): void {
  let longestIdle: pb.TransactionRecord | null = null;
  for (const record of entry.state.transactions.all())
    if (record.state !== pb.TransactionState.ONGOING && !isEnding(record) && record.changedMs < (longestIdle?.changedMs ?? Infinity))
      longestIdle = record;
  if (longestIdle === null)
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Cannot add transactional id "${transactionalId}": ${maxCount} others have open transactions (transactional.id.max.count); end some of them first`,
    );
  entry.write({ case: "removeTransaction", value: { transactionalId: longestIdle.transactionalId } });
}
