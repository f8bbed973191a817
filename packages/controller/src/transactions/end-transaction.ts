import { assert, pb, ProtocolError, requireSameTransaction, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { isLatestCommitted } from "../state/transactions.ts";
import { throwStillEnding, checkTransactionalId, currentNumber, isEnding, isStaleNumber, transactionOf } from "./find-transaction.ts";
import { identityOf, isFormerIdentity, nextProducerEpoch } from "./identity.ts";
import { completePendingOffsets } from "./pending-offsets.ts";

const { ONGOING, COMMITTING, ABORTING, COMMITTED, ABORTED } = pb.TransactionState;

/**
 * Commits or aborts a producer's transaction. The first request decides the outcome. Its reply has `ending: true` if the leaders of the
 * transaction's partitions have yet to write their markers. The request may then be repeated, and the repetition waits for those markers.
 * @throws RetryLaterError to have the command retried later; ProtocolError INVALID_TXN_STATE, and the errors of {@link transactionOf}
 */
export function endTransaction(context: Context, command: pb.EndTransactionCommand): pb.EndTransactionReply {
  const { entry } = context;
  const { producer, commit, raiseEpoch, expectedNumber } = command;
  if (!producer) throw new ProtocolError("INVALID_REQUEST", "Cannot end a transaction: the request names no producer");
  const existing = entry.state.transactions.get(producer.transactionalId);
  // The request may carry the producer's previous epoch: an earlier reply was lost, or the cluster has aborted the transaction, for
  // instance on a timeout. Such a request is accepted as a repetition if it asks for the outcome that was already decided. The request must
  // also have `raiseEpoch` (transactions v2), because only then does the producer take its new epoch from the reply. `transactionOf` fences
  // all other requests with the previous epoch.
  const sameOutcome: readonly pb.TransactionState[] = commit ? [COMMITTING, COMMITTED] : [ABORTING, ABORTED];
  const isRepeated = raiseEpoch && existing && isFormerIdentity(existing, producer) && sameOutcome.includes(existing.state);
  const record = isRepeated ? existing : transactionOf(context, producer);
  if (record.state === ONGOING) {
    if (isStaleNumber(record, expectedNumber)) return { ...replyFor(record), isStale: true };
    // A producer that aborts may have abandoned a commit of offsets without retrying it. Revoking the leases (offset-leases.ts) makes that
    // commit fail if it arrives late.
    if (!commit) for (const group of record.groups) context.offsetLeases.revoke(record.producerId, group);
    const ended = endTransactionOf(entry, record, { commit, raiseEpoch });
    if (isEnding(ended)) context.endingTransactions.addWaitingBroker(record.producerId, context.nodeId);
    return replyFor(ended);
  }
  // No transaction is open. With `raiseEpoch`, every commit or abort raises the epoch, so a request in the current epoch cannot mean the
  // previous transaction, whose outcome is recorded. It means a transaction that only the producer knows of: none of its batches has
  // arrived, or a restore from a backup has lost it.
  if (raiseEpoch && !isRepeated) {
    if (!commit) return abortEmptyTransaction(context, record);
    throw new ProtocolError(
      "INVALID_TXN_STATE",
      `Cannot commit a transaction of "${record.transactionalId}": none is open in epoch ${record.producerEpoch}`,
    );
  }
  if (record.state === (commit ? COMMITTING : ABORTING)) {
    // Wait for the markers by having the command retried. Once the command has waited long enough, `mayWait` is false, and the reply has
    // `ending: true`.
    if (context.mayWait) throwStillEnding(context, record);
    return replyFor(record);
  }
  if (record.state === (commit ? COMMITTED : ABORTED)) return replyFor(record);
  throw new ProtocolError(
    "INVALID_TXN_STATE",
    `Cannot ${commit ? "commit" : "abort"} a transaction of "${record.transactionalId}": ${whyNotOpen(record)}`,
  );
}

/**
 * Raises the epoch of a producer that aborts before any of its batches has arrived. Otherwise a late batch would count in its next
 * transaction.
 * @throws RetryLaterError
 */
function abortEmptyTransaction(context: Context, record: pb.TransactionRecord): pb.EndTransactionReply {
  const { entry } = context;
  if (isEnding(record)) throwStillEnding(context, record);
  const { producerId: formerProducerId, producerEpoch: formerProducerEpoch } = record;
  const next = { ...nextProducerEpoch(entry, record), number: 0, formerProducerId, formerProducerEpoch };
  const after = { ...record, ...next, state: ABORTED, changedMs: entry.decidedAtMs };
  entry.write({ case: "transaction", value: after });
  return replyFor(after);
}

function replyFor(record: pb.TransactionRecord): pb.EndTransactionReply {
  return { ending: isEnding(record), ...identityOf(record), number: currentNumber(record), isStale: false };
}

/** Aborts an open transaction at an operator's request, and fences its producer.
 * @throws ProtocolError TRANSACTIONAL_ID_NOT_FOUND, INVALID_TXN_STATE */
export function abortTransaction({ entry }: Context, { transactionalId, only }: pb.AbortTransactionCall): pb.AbortTransactionAnswer {
  checkTransactionalId(transactionalId);
  const record = entry.state.transactions.get(transactionalId);
  if (!record) throw new ProtocolError("TRANSACTIONAL_ID_NOT_FOUND", `There is no transactional id "${transactionalId}"`);
  if (only) requireSameTransaction(transactionalId, only, record.state === ONGOING ? record : null);
  if (record.state !== ONGOING)
    throw new ProtocolError("INVALID_TXN_STATE", `"${transactionalId}" has no open transaction: ${whyNotOpen(record)}`);
  endTransactionOf(entry, record, { commit: false, raiseEpoch: true });
  return {};
}

/**
 * Decides the outcome of an open transaction, in one entry of the controllers' log. The entry commits or drops the transaction's offsets,
 * and has a markers record, from which the leaders of the transaction's partitions learn the outcome.
 * @param o.raiseEpoch bumps the producer epoch, which fences late batches of the ended transaction
 * @returns the new record
 */
export function endTransactionOf(
  entry: PendingEntry,
  record: pb.TransactionRecord,
  o: { commit: boolean; raiseEpoch: boolean },
): pb.TransactionRecord {
  const { transactionalId, producerId, producerEpoch, number } = record;
  assert(record.state === ONGOING && number >= 1, `transaction ${number} of producer ${producerId} ends in state ${record.state} (T1)`);
  assert(entry.state.markers.get(producerId) === undefined, `producer ${producerId} ends a transaction while a marker is pending (T1)`);
  completePendingOffsets(entry, transactionalId, o.commit);
  // Partitions of deleted topics need no marker.
  const partitions = record.partitions.filter(({ topicId }) => entry.state.topics.get(uuidFromBytes(topicId)) !== undefined);
  if (partitions.length > 0) {
    // `number` counts the transactions within one producer epoch, so it is 0 when the epoch is raised.
    const marker = o.raiseEpoch ? { producerEpoch: producerEpoch + 1, number: 0 } : { producerEpoch, number };
    const fencedNumber = o.raiseEpoch ? number : undefined;
    entry.write({ case: "markers", value: { producerId, ...marker, fencedNumber, committed: o.commit, transactionalId, partitions } });
  }
  const next = o.raiseEpoch ? { ...nextProducerEpoch(entry, record), number: 0 } : { producerId, producerEpoch, number };
  const after: pb.TransactionRecord = {
    ...record,
    ...next,
    state: partitions.length > 0 ? (o.commit ? COMMITTING : ABORTING) : o.commit ? COMMITTED : ABORTED,
    startedMs: 0,
    changedMs: entry.decidedAtMs,
    partitions,
    groups: [],
    formerProducerId: producerId,
    formerProducerEpoch: producerEpoch,
  };
  entry.write({ case: "transaction", value: after });
  return after;
}

function whyNotOpen(record: pb.TransactionRecord): string {
  const { state } = record;
  if (isLatestCommitted(record)) return "the last one was committed";
  if (state === ABORTING || state === ABORTED) return "the last one was aborted";
  return "the producer has not begun one";
}
