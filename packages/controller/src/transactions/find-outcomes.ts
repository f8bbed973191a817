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
  const doubtfulProducerIds: number[] = [];
  const outcomes = transactions.map((open) => {
    const { producerId } = open;
    const pending = markers.get(producerId);
    const record = pending ? known.get(pending.transactionalId) : (known.ofProducer(producerId) ?? known.ofFormerProducer(producerId));
    const latest = record && latestTransaction(record, pending);
    const isOngoing = record?.state === ONGOING && isSameEpoch(record, open);
    // The marker of a later epoch's transaction must not decide this one.
    const isOfLaterEpoch = pending !== undefined && epochOfTransaction(pending) > open.producerEpoch;
    // The partitions in which the producer's latest transaction is expected to be open: those whose marker is pending, or all of an ongoing
    // transaction.
    const openIn = isOfLaterEpoch ? [] : (pending?.partitions ?? (isOngoing ? record.partitions : []));
    const seemsEarlier = latest !== undefined && isSameEpoch(latest, open) && open.lastEnded + 1 < latest.number;
    if (includesPartition(openIn) && !(seemsEarlier && areNumbersInLogs(record))) {
      if (seemsEarlier || isUnnumberedAbort(pending)) doubtfulProducerIds.push(producerId);
      return ONGOING;
    }
    if (record === undefined || latest === undefined) return ABORTED;
    const isProven = open.lastEnded === UNKNOWN_TRANSACTION_NUMBER ? isEveryCandidateCommitted : isCommitted;
    return isProven(record, latest, open) ? COMMITTED : ABORTED;
  });
  return { outcomes, doubtfulProducerIds };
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
 * Whether the logs had the number of the previous transaction when the latest began. That holds from the metadata.version at which
 * `formerState` is set. At lower versions, `lastEnded` also lags when the partition merely took no part in some transactions.
 */
function areNumbersInLogs(record: pb.TransactionRecord | undefined): boolean {
  return record?.formerState !== NO_TRANSACTION;
}

function isCommitted(record: pb.TransactionRecord, latest: NumberedTransaction, open: pb.OpenTransaction): boolean {
  return committedTransactions(record, latest).some((each) => isSameEpoch(each, open) && each.number === open.lastEnded + 1);
}

/** For a transaction without a number. It can be any of its epoch, except an ongoing one, which does not include the partition. */
function isEveryCandidateCommitted(record: pb.TransactionRecord, latest: NumberedTransaction, open: pb.OpenTransaction): boolean {
  const committed = committedTransactions(record, latest).filter((each) => isSameEpoch(each, open));
  // A commit in an earlier epoch is known only if it has ended that epoch, and so was its only transaction.
  if (!isSameEpoch(latest, open)) return committed.length > 0;
  const endedCount = record.state === ONGOING ? latest.number - 1 : latest.number;
  return endedCount > 0 && committed.length === endedCount;
}
