import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { PartitionSet } from "../partitions/partition-set.ts";
import { committedTransactions, latestTransaction, type NumberedTransaction } from "./known-transactions.ts";

const { NO_TRANSACTION, ONGOING, COMMITTED, ABORTED } = pb.TransactionState;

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
    const record = known.ofProducer(open.producerId) ?? known.ofFormerProducer(open.producerId);
    const latest = record && latestTransaction(record, pending);
    const isOngoing = record?.state === ONGOING && isSameEpoch(record, open);
    // The marker of a later epoch's transaction must not decide this one.
    const isOfLaterEpoch = pending !== undefined && epochOfTransaction(pending) > open.producerEpoch;
    // The partitions in which the producer's latest transaction is expected to be open: those whose marker is pending, or all of an ongoing
    // transaction.
    const openIn = isOfLaterEpoch ? [] : (pending?.partitions ?? (isOngoing ? record.partitions : []));
    if (includesPartition(openIn) && !(latest && isEarlier(record, latest, open))) return ONGOING;
    return latest && isCommitted(record, latest, open) ? COMMITTED : ABORTED;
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

function isSameEpoch(one: Omit<NumberedTransaction, "number">, other: pb.OpenTransaction): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch;
}

/**
 * Whether the transaction that is open in the log is older than the producer's latest transaction, within the same epoch.
 *
 * A producer's transactions are numbered within an epoch: `number` is the latest, and `lastEnded` is the last one whose marker is in the
 * partition's log. Comparing them works only from the metadata.version at which logs record these numbers; `formerState`, the outcome of
 * the previous transaction, is set only then. At lower versions, `lastEnded` also lags when the partition merely took no part in some
 * transactions.
 */
function isEarlier({ formerState }: pb.TransactionRecord, latest: NumberedTransaction, open: pb.OpenTransaction): boolean {
  return formerState !== NO_TRANSACTION && isSameEpoch(latest, open) && open.lastEnded + 1 < latest.number;
}

/** Whether the state proves that the transaction which is open in the log was committed. */
function isCommitted(record: pb.TransactionRecord, latest: NumberedTransaction, open: pb.OpenTransaction): boolean {
  const committed = committedTransactions(record, latest).filter((each) => isSameEpoch(each, open));
  if (open.lastEnded !== UNKNOWN_TRANSACTION_NUMBER) return committed.some(({ number }) => number === open.lastEnded + 1);
  // It can be any transaction of its epoch, except an ongoing one, which does not include the partition. An epoch before the latest
  // transaction's is known to be committed only if it had a single one.
  const candidateCount = isSameEpoch(latest, open) ? latest.number - (record.state === ONGOING ? 1 : 0) : 1;
  return candidateCount > 0 && committed.length === candidateCount;
}
