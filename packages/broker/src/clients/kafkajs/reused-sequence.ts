/**
 * When a request gets no response, kafkajs takes its sequence numbers back, and may give them to the next records instead of sending the
 * request again. If the first batch was stored, Kafka takes the second for a duplicate and acknowledges records that it does not have. If
 * the two differ in their number of records, it rejects everything that the producer sends from then on.
 */
import { type BatchHeader, ProtocolError, readBatchHeader, tryReadBatchHeader } from "@ottla/protocol";
import type { Components } from "../../operations/components.ts";
import type { RequestContext } from "../../operations/context.ts";
import { asProtocolError } from "../../operations/find-partition.ts";
import {
  produceAuthorizer,
  type ProducedPartition,
  type ProducePartition,
  type ProduceRequest,
  type ProduceResults,
  TIMEOUT_MAX_MS,
} from "../../operations/records/produce.ts";
import type { Partition } from "../../partition/partition.ts";
import type { ProducedBatch } from "../../partition/producers/producers.ts";
import type { HandlerComponents } from "../client-protocol.ts";
import { mayReuseSequences } from "./recognize.ts";

/**
 * The produce operation for batches that may come from kafkajs. A batch with the sequence number of a recent batch of its producer is first
 * compared with that batch. Later batches may overtake it meanwhile: a retry is recognized after them too, and kafkajs sends nothing else
 * until it has the response.
 */
export function produceComparingSequences(
  { components, operations }: HandlerComponents,
  context: RequestContext,
  request: ProduceRequest,
): ProduceResults {
  const comparisons = request.partitions.map((batch) => compareWithLast(components, context, request, batch));
  if (comparisons.every((comparison) => comparison === null)) return operations.call("produce", context, request);
  const others = request.partitions.filter((_, at) => comparisons[at] === null);
  const othersResults = operations.call("produce", context, { ...request, partitions: others });
  const comparedResults = Promise.all(comparisons.filter((comparison) => comparison !== null)).then((partitions) =>
    // The first call has charged the quota for the whole request.
    operations.call("produce", context, { ...request, partitions, bytes: 0 }),
  );
  return Promise.all([othersResults, comparedResults]).then(([ofOthers, ofCompared]) => {
    const [other, compared] = [ofOthers.values(), ofCompared.values()];
    return comparisons.map((comparison) => (comparison === null ? other : compared).next().value as ProducedPartition);
  });
}

/** @returns null if there is nothing to compare. Otherwise the batch, marked if it has new records or must not be appended */
function compareWithLast(
  components: Components<"access" | "batchPreparation" | "image" | "partitions">,
  context: RequestContext,
  request: ProduceRequest,
  batch: ProducePartition,
): Promise<ProducePartition> | null {
  const partition = components.partitions.get(batch.topicId, batch.partition);
  const header = tryReadBatchHeader(batch.records);
  if (batch.refusal !== null || !partition?.leader || header === null || !mayReuseSequences(header)) return null;
  const last = partition.producers.lastWithSameSequence(header);
  // A client that may not write must not make the broker read the log.
  if (last === null || produceAuthorizer(components, context, { ...request, partitions: [batch] })?.(batch.topicId)) return null;
  return hasNewRecords(components, partition, { batch: batch.records, header, last }, Math.min(request.timeoutMs, TIMEOUT_MAX_MS)).then(
    (isNew) => (isNew ? { ...batch, reusesSequenceOf: last } : batch),
    (error: unknown) => ({ ...batch, refusal: asProtocolError(error) }),
  );
}

async function hasNewRecords(
  { batchPreparation }: Components<"batchPreparation">,
  partition: Partition,
  { batch, header, last }: { readonly batch: Uint8Array; readonly header: BatchHeader; readonly last: ProducedBatch },
  timeoutMs: number,
): Promise<boolean> {
  const { leader, producers, index, topicName } = partition;
  const { producerId } = header;
  if (leader?.mayHaveEnded(producerId)) await leader.inheritedTransactions.whenAnswered(timeoutMs);
  // After an abort, an application often sends the same records again.
  if (producers.isAborted({ ...header, baseOffset: last.baseOffset, lastOffset: last.lastOffset })) return true;
  // A batch with the same checksum as one of the producer's recent batches is a retry. All of them are checked, because a broker that
  // forwards batches may repeat one after later ones were stored.
  if (producers.get(producerId)?.batches.some(({ crc }) => crc === (header.crc | 0))) return false;
  // Another checksum proves nothing, because kafkajs gives the records of a retry new timestamps.
  const isSame = await batchPreparation.runInOrder(partition, (checker) =>
    inspectStoredBatch(partition, last, (stored) => checker.beginWithSameRecords(stored, batch)),
  );
  if (isSame !== false) return false;
  if (producers.openSince(producerId) === -1) return true;
  // kafkajs spreads records without a key anew for a retry, so the transaction may have these records in another partition.
  throw new ProtocolError(
    "OUT_OF_ORDER_SEQUENCE_NUMBER",
    `Cannot append to partition ${index} of topic ${topicName}: producer ${producerId} has already sent other records with sequence ${header.baseSequence} in this transaction; abort the transaction and repeat it`,
    { notAppended: true },
  );
}

/** Reads a batch of a producer from the log, and passes it to `inspect`.
 * @returns undefined if the log no longer has all its records, or if `inspect` cannot decompress a batch
 * @throws ProtocolError KAFKA_STORAGE_ERROR, after which the client retries, perhaps at a leader that can read the batch */
async function inspectStoredBatch<T>(
  { log }: Partition,
  { baseOffset, lastOffset }: ProducedBatch,
  inspect: (stored: Uint8Array) => Promise<T>,
): Promise<T | undefined> {
  try {
    const [stored] = (await log.read({ from: baseOffset, until: lastOffset + 1, maxBytes: 1 })).parts;
    const isWhole = stored !== undefined && readBatchHeader(stored).recordCount === lastOffset + 1 - baseOffset;
    return isWhole ? await inspect(stored) : undefined;
  } catch (error) {
    if (error instanceof ProtocolError && error.error !== "KAFKA_STORAGE_ERROR") return undefined;
    throw error;
  }
}
