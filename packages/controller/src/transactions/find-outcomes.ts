import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { hasForgottenElection, hasUncleanEvent } from "../cluster/events.ts";
import type { Context } from "../commands/context.ts";
import { PartitionSet } from "../partitions/partition-set.ts";
import type { State } from "../state/state.ts";
import { endedTransactions, latestTransaction, type NumberedTransaction } from "./known-transactions.ts";

const { NO_TRANSACTION, ONGOING, COMMITTED, ABORTED } = pb.TransactionState;

/**
 * Returns the outcomes of transactions that are still open in a partition's log. The partition's leader asks when its log may have lost
 * their markers. ONGOING also stands for a transaction that is decided, but whose marker the partition has not confirmed yet.
 *
 * An outcome is *unproven* if the controllers have forgotten it, or cannot tell which of the producer's transactions is meant. The reply
 * then has ABORTED or ONGOING, and marks it in `unknownIndexes` or `doubtfulProducerIds`. The leader decides whether that puts the
 * transaction in doubt ("Lost markers" in ADR 0012).
 */
export function findOutcomes({ entry }: Context, { topicId, partition, transactions }: pb.FindOutcomesCommand): pb.FindOutcomesReply {
  const includesPartition = (partitions: readonly pb.TopicPartitions[]): boolean =>
    PartitionSet.of(partitions).has(uuidFromBytes(topicId), partition);
  const { transactions: known, markers } = entry.state;
  const isUpToLeader = isLeftToLeader(entry.state, topicId, partition);
  const mayBeForgotten = !isUpToLeader && hasForgottenElection(entry.state);
  const doubtfulProducerIds: number[] = [];
  const unknownIndexes: number[] = [];
  const outcomes = transactions.map((open, index) => {
    const { producerId } = open;
    const pending = markers.get(producerId);
    const record = pending ? known.get(pending.transactionalId) : (known.ofProducer(producerId) ?? known.ofFormerProducer(producerId));
    const latest = record && latestTransaction(record, pending);
    const isOngoing = record?.state === ONGOING && isSameEpoch(record, open);
    // A pending marker that belongs to a later producer epoch says nothing about the transaction that is open in the log.
    const isOfLaterEpoch = pending !== undefined && epochOfTransaction(pending) > open.producerEpoch;
    // The partitions in which the producer's latest transaction is expected to be open: those whose marker is pending, or all of an ongoing
    // transaction.
    const openIn = isOfLaterEpoch ? [] : (pending?.partitions ?? (isOngoing ? record.partitions : []));
    const latestNumber = latest !== undefined && isSameEpoch(latest, open) ? latest.number : 0;
    const number = open.lastEnded + 1;
    // Whether the numbers show that the log's open transaction is not the latest one that the controllers know. It is usually an earlier
    // one, but can be a later one if the controllers have lost log entries.
    const isAnother = number < latestNumber ? areNumbersInLogs(record) : number > latestNumber && latestNumber > 0;
    if (includesPartition(openIn) && !(isAnother && open.lastEnded !== UNKNOWN_TRANSACTION_NUMBER)) {
      if (latestNumber === 1 || latestNumber === number) return ONGOING;
      if (isUpToLeader || mayBeForgotten) unknownIndexes.push(index);
      if (!isUpToLeader) doubtfulProducerIds.push(producerId);
      return ONGOING;
    }
    const committed = record && latest && wasCommitted(record, latest, open);
    if (committed === undefined) {
      unknownIndexes.push(index);
      // A previous leader may have put the transaction in doubt only because some partition's unclean election has left the event history,
      // and so skipped its marker. This partition may have lost nothing, so the leader must not presume an abort for that reason.
      if (mayBeForgotten) doubtfulProducerIds.push(producerId);
    }
    return committed === true ? COMMITTED : ABORTED;
  });
  return { outcomes, doubtfulProducerIds, unknownIndexes };
}

/**
 * Whether to report an unproven transaction as unknown, and so leave the decision to the partition's leader. From metadata.version 16 on,
 * the leader can tell from `completeSinceEpoch` whether its log may have lost a marker. At lower versions it cannot, and every failover
 * could put a live transaction in doubt. So at those versions the transaction is reported as unknown only if the cluster's events show an
 * unclean election of the partition.
 */
function isLeftToLeader(state: State, topicId: Uint8Array, partition: number): boolean {
  const record = state.topics.get(uuidFromBytes(topicId))?.partitions[partition];
  return record === undefined || record.completeSinceEpoch !== undefined || hasUncleanEvent(state, record);
}

/** The producer epoch of the transaction that a marker ends. A marker with the number 0 carries the raised epoch, which is one higher. */
function epochOfTransaction({ producerEpoch, number }: pb.MarkersRecord): number {
  return number === 0 ? producerEpoch - 1 : producerEpoch;
}

function isSameEpoch(one: Omit<NumberedTransaction, "number">, other: pb.OpenTransaction): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch;
}

/**
 * Whether leaders wrote the previous transaction's marker before the first batch of the latest one, so that a log's `lastEnded` is exact.
 * They do from the metadata.version at which `formerState` is set. At lower versions, `lastEnded` is also too low in a partition that
 * merely took no part in some transactions.
 */
function areNumbersInLogs(record: pb.TransactionRecord | undefined): boolean {
  return record?.formerState !== NO_TRANSACTION;
}

/** @returns undefined if the record proves neither outcome */
function wasCommitted(record: pb.TransactionRecord, latest: NumberedTransaction, open: pb.OpenTransaction): boolean | undefined {
  const ended = endedTransactions(record, latest).filter((each) => isSameEpoch(each, open));
  if (open.lastEnded !== UNKNOWN_TRANSACTION_NUMBER) return ended.find(({ number }) => number === open.lastEnded + 1)?.committed;
  // Without a number, the log's open transaction can be any ended transaction of its epoch. It is not the ongoing transaction, or the
  // caller would have found the partition among that transaction's partitions. So the outcomes of all those transactions must be known and
  // equal. For an earlier epoch, the record can show that only if the epoch had a single transaction.
  const endedInLatestEpoch = record.state === ONGOING ? latest.number - 1 : latest.number;
  const candidates = isSameEpoch(latest, open) ? endedInLatestEpoch : 1;
  const committed = ended[0]?.committed;
  return ended.length === candidates && ended.every((each) => each.committed === committed) ? committed : undefined;
}
