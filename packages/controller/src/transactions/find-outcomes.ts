import { encodeOutcomes, UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { Context } from "../commands/context.ts";
import { PartitionSet } from "../partitions/partition-set.ts";
import type { State } from "../state/state.ts";
import { endedTransactions, latestTransaction, type NumberedTransaction } from "./known-transactions.ts";

const { NO_TRANSACTION, ONGOING } = pb.TransactionState;
const { OUTCOME_UNKNOWN, OUTCOME_LATEST_ONGOING, OUTCOME_ONGOING, OUTCOME_COMMITTED, OUTCOME_ABORTED } = pb.FoundOutcome;

/**
 * Returns the outcomes of transactions that are still open in a partition's log. The partition's leader asks when its log may have lost
 * their markers, and decides what to do about an outcome that is unknown ("Lost markers" in ADR 0012).
 */
export function findOutcomes({ entry }: Context, command: pb.FindOutcomesCommand): pb.FindOutcomesReply {
  const found = command.transactions.map((transaction) => findOutcome(entry.state, command, transaction));
  return encodeOutcomes(found, metadataVersionOf(entry.state));
}

/**
 * Looks the transaction up in the producer's history: by its number (rule 1 of "Lost markers" in ADR 0012), or else by its epoch alone
 * (rule 2). Transactions are numbered from 1 in each producer epoch. `open.lastEnded` is the number of the producer's last marker in the
 * partition's log, so the transaction that is open there has the next number.
 */
function findOutcome(
  { transactions: known, markers }: State,
  { topicId, partition }: pb.FindOutcomesCommand,
  open: pb.OpenTransaction,
): pb.FoundOutcome {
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
  // Whether the numbers show that the transaction that is open in the partition is not the latest transaction that the controllers know.
  // The partition's transaction is then usually the older of the two. It can be the newer one if the controllers have lost entries of their
  // own Raft log.
  const isAnother = number < latestNumber ? areNumbersInLogs(record) : number > latestNumber && latestNumber > 0;
  const isOpenInPartition = PartitionSet.of(openIn).has(uuidFromBytes(topicId), partition);
  if (isOpenInPartition && !(isAnother && open.lastEnded !== UNKNOWN_TRANSACTION_NUMBER)) {
    const isLatest = latestNumber === 1 || latestNumber === number;
    return isLatest ? OUTCOME_ONGOING : OUTCOME_LATEST_ONGOING;
  }
  const committed = record && latest && wasCommitted(record, latest, open);
  if (committed === undefined) return OUTCOME_UNKNOWN;
  return committed ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
}

/** The producer epoch of the transaction that a marker ends. A marker with the number 0 carries the raised epoch, which is one higher. */
function epochOfTransaction({ producerEpoch, number }: pb.MarkersRecord): number {
  return number === 0 ? producerEpoch - 1 : producerEpoch;
}

function isSameEpoch(one: Omit<NumberedTransaction, "number">, other: pb.OpenTransaction): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch;
}

/**
 * Whether a log's `lastEnded` is exactly the number of the producer's previous transaction, because leaders write that transaction's marker
 * before the first batch of the next one. A transaction that began below metadata.version 5 has no `formerState`. Its `lastEnded` can be
 * too low merely because the partition took no part in some transactions.
 */
function areNumbersInLogs(record: pb.TransactionRecord | undefined): boolean {
  return record?.formerState !== NO_TRANSACTION;
}

/** @returns undefined if the record proves neither outcome */
function wasCommitted(record: pb.TransactionRecord, latest: NumberedTransaction, open: pb.OpenTransaction): boolean | undefined {
  const ended = endedTransactions(record, latest).filter((each) => isSameEpoch(each, open));
  if (open.lastEnded !== UNKNOWN_TRANSACTION_NUMBER) return ended.find(({ number }) => number === open.lastEnded + 1)?.committed;
  // Without a number, the log's open transaction can be any ended transaction of its epoch. It is not the ongoing transaction, or the
  // caller would have found the partition among that transaction's partitions. So an outcome is proven only if the outcomes of all ended
  // transactions of that epoch are known and equal. For an earlier epoch, the record can show that only if the epoch had a single
  // transaction.
  const endedInLatestEpoch = record.state === ONGOING ? latest.number - 1 : latest.number;
  const candidates = isSameEpoch(latest, open) ? endedInLatestEpoch : 1;
  const committed = ended[0]?.committed;
  return ended.length === candidates && ended.every((each) => each.committed === committed) ? committed : undefined;
}
