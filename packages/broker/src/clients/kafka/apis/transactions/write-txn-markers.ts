import { requiredRights } from "@ottla/metadata";
import { type ErrorName, kafka, type pb, uuidToBytes } from "@ottla/protocol";
import { clusterAuthorizationError } from "../../../../access/checks.ts";
import type { RequestContext } from "../../../../operations/context.ts";
import { findPartition } from "../../../../operations/find-partition.ts";
import { defineApi, type KafkaComponents } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { topicIdOf } from "../topic-names.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { transactionContext, transactionError } from "./transaction-error.ts";

/** Timeout for replicating an abort marker to the in-sync replicas. */
const MARKER_TIMEOUT_MS = 10_000;
/** From this `transaction.version` on, a marker has the epoch after that of the transaction that it ends (KIP-890, KIP-1228). */
const FIRST_WITH_BUMPED_EPOCH = 2;

/**
 * Aborts the transactions that `kafka-transactions abort` names by producer and partition. Kafka's brokers use this API among themselves;
 * Ottla's brokers get the markers through the metadata instead.
 */
export const writeTxnMarkers = defineApi({
  api: kafka.apis.writeTxnMarkers,
  versions: [1, 2],
  async handle(broker, { version, context: clientContext, body: { markers } }) {
    checkItemCount("WriteTxnMarkers", markers, ({ topics }) => topics.flatMap(({ partitionIndexes }) => partitionIndexes));
    const context = transactionContext(broker.components, clientContext);
    const refusal = clusterAuthorizationError(broker.components, context, requiredRights.abortTransaction);
    const answers = [];
    for (const { producerId, producerEpoch: markerEpoch, transactionVersion, transactionResult, coordinatorEpoch, topics } of markers) {
      const producerEpoch = transactionVersion >= FIRST_WITH_BUMPED_EPOCH ? markerEpoch - 1 : markerEpoch;
      const results = [];
      for (const { name, partitionIndexes } of topics) {
        const partitions = [];
        for (const partitionIndex of partitionIndexes) {
          // Only aborts are accepted: `transactionResult` is true for a commit. `coordinatorEpoch` is not an epoch here. Ottla numbers each
          // producer's transactions. DescribeProducers returns the number of the last ended transaction in that field (-1 if there is
          // none), and the tool sends it back.
          const error =
            refusal?.error ??
            (transactionResult
              ? "INVALID_REQUEST"
              : await abort(broker, context, name, partitionIndex, { producerId, producerEpoch, number: Math.max(0, coordinatorEpoch) }));
          partitions.push({ partitionIndex, errorCode: countErrorAndGetCode(broker.metrics, "WriteTxnMarkers", version, error) });
        }
        results.push({ name, partitions });
      }
      answers.push({ producerId, topics: results });
    }
    return { markers: answers };
  },
});

/** Aborts a producer's open transaction in one partition, and returns the error code for the response.
 * @param producer its `number` is that of the producer's last ended transaction; the open transaction has the next number */
async function abort(
  { operations, components }: KafkaComponents,
  context: RequestContext,
  topic: string,
  index: number,
  producer: Pick<pb.MarkersRecord, "producerId" | "producerEpoch" | "number">,
): Promise<ErrorName> {
  try {
    const topicId = topicIdOf(components, topic);
    const partition = findPartition(components, topicId, index);
    const leader = partition.requireLeader();
    if (partition.producers.openSince(producer.producerId) < 0) return "NONE";
    const partitions = [{ topicId: uuidToBytes(topicId), partitions: [index] }];
    const marker = { ...producer, number: producer.number + 1, committed: false, transactionalId: "", partitions };
    // The operator has named a transaction that has ended since, so the open one is another.
    if (partition.producers.endedAtOffset(marker) >= 0) {
      const isSameEpoch = partition.producers.get(producer.producerId)?.epoch === producer.producerEpoch;
      return isSameEpoch ? "TRANSACTION_COORDINATOR_FENCED" : "INVALID_PRODUCER_EPOCH";
    }
    // If the transaction here is in doubt, an open one that the controllers know is a later one.
    const inDoubt = leader.inheritedTransactions.inDoubtOf(producer.producerId);
    if (inDoubt === undefined && (await operations.call("abortTransactionOf", context, producer))) return "NONE";
    // The controllers do not know this transaction, so only this partition needs an end marker.
    const nowMs = components.clock.wallMs();
    const error = await (inDoubt === undefined
      ? leader.endTransaction(marker, MARKER_TIMEOUT_MS, nowMs)
      : leader.resolveTransaction(inDoubt.firstOffset, false, MARKER_TIMEOUT_MS, nowMs));
    return error === null ? "NONE" : error.error;
  } catch (cause) {
    return transactionError(cause);
  }
}
