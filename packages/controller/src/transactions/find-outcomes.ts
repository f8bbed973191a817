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
 * their markers.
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
    // The marker of a later epoch's transaction must not decide this one.
    const isOfLaterEpoch = pending !== undefined && epochOfTransaction(pending) > open.producerEpoch;
    // The partitions in which the producer's latest transaction is expected to be open: those whose marker is pending, or all of an ongoing
    // transaction.
    const openIn = isOfLaterEpoch ? [] : (pending?.partitions ?? (isOngoing ? record.partitions : []));
    const latestNumber = latest !== undefined && isSameEpoch(latest, open) ? latest.number : 0;
    const number = open.lastEnded + 1;
    // The open transaction can also be later than the latest, if the controllers have lost entries.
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
      // An earlier leader may have put it in doubt for a forgotten election alone, and then left out its marker.
      if (mayBeForgotten) doubtfulProducerIds.push(producerId);
    }
    return committed === true ? COMMITTED : ABORTED;
  });
  return { outcomes, doubtfulProducerIds, unknownIndexes };
}

/**
 * Whether to report an unproven transaction as such. From metadata.version 16 on, its leader knows whether the log is complete. Below that,
 * every failover could put a live transaction in doubt, so this needs an unclean election among the cluster's events.
 */
function isLeftToLeader(state: State, topicId: Uint8Array, partition: number): boolean {
  const record = state.topics.get(uuidFromBytes(topicId))?.partitions[partition];
  return record === undefined || record.completeSinceEpoch !== undefined || hasUncleanEvent(state, record);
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

/** @returns undefined if the record proves neither outcome */
function wasCommitted(record: pb.TransactionRecord, latest: NumberedTransaction, open: pb.OpenTransaction): boolean | undefined {
  const ended = endedTransactions(record, latest).filter((each) => isSameEpoch(each, open));
  if (open.lastEnded !== UNKNOWN_TRANSACTION_NUMBER) return ended.find(({ number }) => number === open.lastEnded + 1)?.committed;
  // Without a number it can be any transaction of its epoch, except an ongoing one, which does not include the partition. They must all be
  // known and agree. An earlier epoch is known only if it had one transaction.
  const endedInLatestEpoch = record.state === ONGOING ? latest.number - 1 : latest.number;
  const candidates = isSameEpoch(latest, open) ? endedInLatestEpoch : 1;
  const committed = ended[0]?.committed;
  return ended.length === candidates && ended.every((each) => each.committed === committed) ? committed : undefined;
}
