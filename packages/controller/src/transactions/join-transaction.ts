import { assert, pb, ProtocolError } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { PartitionSet } from "../partitions/partition-set.ts";
import { findPartition } from "../topics/find-topic.ts";
import { currentNumber, throwStillEnding, isEnding, isStaleNumber, transactionOf } from "./find-transaction.ts";

/**
 * Adds partitions and a group to a producer's transaction (Kafka's AddPartitionsToTxn and AddOffsetsToTxn). The first addition begins the
 * transaction.
 * @throws RetryLaterError while the previous transaction waits for its markers; ProtocolError INVALID_TXN_STATE,
 *   UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, and the errors of {@link transactionOf}
 */
export function joinTransaction(context: Context, command: pb.JoinTransactionCommand): pb.JoinTransactionReply {
  const { entry, requester } = context;
  const { producer, group, onlyCheck } = command;
  if (!producer) throw new ProtocolError("INVALID_REQUEST", "Cannot add to a transaction: the request names no producer");
  // The stored state of the transactional id, with its current or last transaction.
  const record = transactionOf(context, producer);
  const number = currentNumber(record);
  if (isStaleNumber(record, command.expectedNumber)) return { number, isStale: true };
  if (isEnding(record)) throwStillEnding(context, record);
  const isOpen = record.state === pb.TransactionState.ONGOING;
  const joined = PartitionSet.of(isOpen ? record.partitions : []);
  const { size: sizeBefore } = joined;
  for (const { topicId, partitions } of command.partitions)
    for (const partition of partitions) findPartition(entry.state, topicId, partition);
  joined.addAll(PartitionSet.of(command.partitions));
  const groups = isOpen ? record.groups : [];
  const addsSomething = joined.size > sizeBefore || (group !== "" && !groups.includes(group));
  if (isOpen && !addsSomething) return { number, isStale: false };
  // With `onlyCheck` the broker only verifies that the partitions and the group were added earlier.
  if (onlyCheck)
    throw new ProtocolError(
      "INVALID_TXN_STATE",
      `The ${group === "" ? "partition" : "group"} is not part of an open transaction of "${record.transactionalId}": it was not added, or the transaction has ended since`,
    );
  assert(entry.state.markers.get(record.producerId) === undefined, `producer ${record.producerId} joins while a marker is pending (T1)`);
  // `formerState` keeps how the previous transaction ended, for a partition leader that has lost its marker and asks (findOutcomes).
  entry.write({
    case: "transaction",
    value: {
      ...record,
      state: pb.TransactionState.ONGOING,
      number,
      changedMs: entry.decidedAtMs,
      startedMs: isOpen ? record.startedMs : entry.decidedAtMs,
      formerState: isOpen ? record.formerState : record.state,
      partitions: joined.toTopics(),
      groups: group === "" || groups.includes(group) ? groups : [...groups, group],
      clientId: requester?.clientId ?? record.clientId,
      clientHost: requester?.host ?? record.clientHost,
    },
  });
  return { number, isStale: false };
}
