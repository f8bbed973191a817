import { pb, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { PartitionSet } from "../partitions/partition-set.ts";

const { NO_TRANSACTION, ONGOING, COMMITTING, COMMITTED, ABORTED } = pb.TransactionState;

/**
 * Returns the outcomes of transactions that are still open in a partition's log. The partition's leader asks when its log may have lost
 * their markers.
 */
export function findOutcomes({ entry }: Context, { topicId, partition, transactions }: pb.FindOutcomesCommand): pb.FindOutcomesReply {
  const includesPartition = (partitions: readonly pb.TopicPartitions[]): boolean =>
    PartitionSet.of(partitions).has(uuidFromBytes(topicId), partition);
  const { transactions: known, markers } = entry.state;
  const outcomeOf = (open: pb.OpenTransaction): pb.TransactionState => {
    const pending = markers.get(open.producerId);
    // Fencing in the last epoch changes the producer id too.
    const record =
      pending?.fencedNumber === undefined ? known.ofProducer(open.producerId) : beforeFencing(known.get(pending.transactionalId), pending);
    const isOngoing = record?.state === ONGOING && record.producerEpoch === open.producerEpoch;
    // The marker of a later epoch's transaction must not decide this one.
    const isOfLaterEpoch = pending !== undefined && epochOfTransaction(pending) > open.producerEpoch;
    // The partitions in which the producer's latest transaction is expected to be open: those whose marker is pending, or all of an ongoing
    // transaction.
    const openIn = isOfLaterEpoch ? [] : (pending?.partitions ?? (isOngoing ? record.partitions : []));
    if (includesPartition(openIn) && !(record && isEarlier(record, open))) return ONGOING;
    return record && isCommitted(record, open) ? COMMITTED : ABORTED;
  };
  const outcomes = transactions.map(outcomeOf);
  const doubtful = transactions.filter(({ producerId }, at) => outcomes[at] === ONGOING && isUnnumberedAbort(markers.get(producerId)));
  return { outcomes, doubtfulProducerIds: doubtful.map(({ producerId }) => producerId) };
}

/** Below metadata.version 15, a marker that fences its producer does not say which of the epoch's transactions it aborts. */
function isUnnumberedAbort(marker: pb.MarkersRecord | undefined): boolean {
  return marker?.number === 0 && !marker.committed && marker.fencedNumber === undefined;
}

/** A marker with the number 0 has raised the epoch. */
function epochOfTransaction({ producerEpoch, number }: pb.MarkersRecord): number {
  return number === 0 ? producerEpoch - 1 : producerEpoch;
}

/** The record with the epoch and the number of its latest transaction, if the pending marker has replaced them. */
function beforeFencing(record: pb.TransactionRecord | undefined, pending: pb.MarkersRecord): pb.TransactionRecord | undefined {
  if (record === undefined || pending.fencedNumber === undefined) return record;
  return { ...record, producerEpoch: epochOfTransaction(pending), number: pending.fencedNumber };
}

/**
 * Whether the transaction that is open in the log is older than the producer's latest transaction, within the same epoch.
 *
 * A producer's transactions are numbered within an epoch: `number` is the latest, and `lastEnded` is the last one whose marker is in the
 * partition's log. Comparing them works only from the metadata.version at which logs record these numbers; `formerState`, the outcome of
 * the previous transaction, is set only then. At lower versions, `lastEnded` also lags when the partition merely took no part in some
 * transactions.
 */
function isEarlier({ producerEpoch, number, formerState }: pb.TransactionRecord, open: pb.OpenTransaction): boolean {
  return formerState !== NO_TRANSACTION && producerEpoch === open.producerEpoch && open.lastEnded + 1 < number;
}

/**
 * Whether the transaction that is open in the log was committed. The state has the outcomes of only the producer's latest two transactions.
 */
function isCommitted(record: pb.TransactionRecord, { producerEpoch, lastEnded }: pb.OpenTransaction): boolean {
  const { state, number, formerState, formerProducerEpoch } = record;
  const isCurrentEpoch = record.producerEpoch === producerEpoch;
  // A commit bumps the epoch only for producers that bump it after every transaction, and so have one transaction per epoch. A past epoch
  // with several transactions was therefore ended by an abort.
  if (!isCurrentEpoch && (formerProducerEpoch !== producerEpoch || lastEnded > 0)) return false;
  // How many transactions the producer has begun after the open one.
  const laterTransactionCount = isCurrentEpoch ? number - lastEnded - 1 : number;
  return laterTransactionCount === 0
    ? state === COMMITTING || state === COMMITTED
    : laterTransactionCount === 1 && formerState === COMMITTED;
}
