import { pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { PartitionSet } from "../partitions/partition-set.ts";

/** Records which partitions have written a transaction's commit or abort marker. The last confirmation completes the transaction. */
export function confirmMarkers(context: Context, { markers }: pb.ConfirmMarkersCommand): pb.ConfirmMarkersReply {
  const { entry, endingTransactions } = context;
  const confirmed = new Map<pb.MarkersRecord, PartitionSet>();
  for (const { producerId, producerEpoch, number, topicId, partition } of markers) {
    // The markers record exists while the producer has a transaction that is decided but not complete. It lists the partitions whose
    // confirmation is awaited.
    const record = entry.state.markers.get(producerId);
    // A confirmation that belongs to another transaction than the record's is ignored.
    if (record?.producerEpoch !== producerEpoch || record.number !== number) continue;
    const partitions = confirmed.get(record) ?? new PartitionSet();
    confirmed.set(record, partitions.add(uuidFromBytes(topicId), partition));
  }
  for (const [record, partitions] of confirmed) {
    const confirmedSoFar = endingTransactions.addConfirmations(record, partitions);
    const unconfirmed = PartitionSet.of(record.partitions).filter((topic, partition) => !confirmedSoFar.has(topic, partition));
    // Brokers repeat their confirmations to the next active controller after an election, so partial progress need not be written.
    if (unconfirmed.size === 0) writeProgress(context, record, unconfirmed);
  }
  return {};
}

/** Stops waiting for the partitions of a deleted topic to confirm transaction markers. */
export function forgetMarkersOf(context: Context, topicId: Uuid): void {
  for (const record of [...context.entry.state.markers.values()])
    if (record.partitions.some((each) => uuidFromBytes(each.topicId) === topicId))
      writeProgress(
        context,
        record,
        PartitionSet.of(record.partitions).filter((topic) => topic !== topicId),
      );
}

/** Writes which partitions have not confirmed yet, or completes the transaction when there are none. */
function writeProgress({ entry, endingTransactions }: Context, record: pb.MarkersRecord, unconfirmed: PartitionSet): void {
  if (unconfirmed.size > 0) return entry.write({ case: "markers", value: { ...record, partitions: unconfirmed.toTopics() } });
  entry.write({ case: "removeMarkers", value: { producerId: record.producerId } });
  endingTransactions.notifyEnded(record.producerId);
  const transaction = entry.state.transactions.get(record.transactionalId);
  // The state is changed only if it still describes the transaction of these markers. Otherwise the producer has got a new producer id in
  // the meantime, and the state may describe its next transaction.
  if (transaction?.state !== (record.committed ? pb.TransactionState.COMMITTING : pb.TransactionState.ABORTING)) return;
  const state = record.committed ? pb.TransactionState.COMMITTED : pb.TransactionState.ABORTED;
  entry.write({ case: "transaction", value: { ...transaction, state, changedMs: entry.decidedAtMs, partitions: [] } });
}
