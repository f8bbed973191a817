/**
 * When a request gets no response, kafkajs takes its sequence numbers back, and may give them to the next records instead of sending the
 * request again. If the first batch was stored, Kafka takes the second for a duplicate and acknowledges records that it does not have. If
 * the two differ in their number of records, it rejects everything that the producer sends from then on.
 */
import { type BatchHeader, ProtocolError, readBatchHeader, tryReadBatchHeader } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import type { ProducedBatch } from "../../partition/producers/producers.ts";
import type { Components } from "../components.ts";

/**
 * The first epoch of a producer without transactions, which Kafka always makes 0.
 *
 * Sarama's Produce requests can be the same as those of kafkajs, byte for byte. The two differ in InitProducerId, where Sarama sends 0 as
 * the transaction timeout. Starting Sarama in epoch 1 puts that difference into each of its batches, so no leader has to remember it.
 */
export function firstIdempotentEpoch(softwareName: string, transactionTimeoutMs: number): number {
  const mayBeSarama = transactionTimeoutMs === 0 && (softwareName === "" || softwareName === "sarama");
  return mayBeSarama ? 1 : 0;
}

/**
 * Finds out whether a batch has new records, although it begins with the sequence number of a recent batch of its producer.
 * @returns null if there is nothing to compare. Otherwise a promise of that batch if the records are new, or of null if the sequence
 * numbers alone decide. The promise rejects if the batch must not be appended
 */
export function findReusedSequence(
  components: Components<"batchPreparation">,
  partition: Partition,
  batch: Uint8Array,
  timeoutMs: number,
): Promise<ProducedBatch | null> | null {
  const header = tryReadBatchHeader(batch);
  if (header === null || !mayBeFromKafkajs(header)) return null;
  const last = partition.producers.lastWithSameSequence(header);
  if (last === null) return null;
  return hasNewRecords(components, partition, { batch, header, last }, timeoutMs).then((isNew) => (isNew ? last : null));
}

/**
 * Tells kafkajs from other clients by the batch's header. Their batches are not compared, because they never reuse a sequence number, and a
 * retry whose records an interceptor has changed would be stored twice.
 */
export function mayBeFromKafkajs({ leaderEpoch, maxTimestamp, isTransactional, producerEpoch }: BatchHeader): boolean {
  // Java's client and aiokafka write -1 as the leader epoch, and older versions of Sarama write -1 as the largest timestamp.
  if (leaderEpoch !== 0 || maxTimestamp === -1) return false;
  // Without transactions, kafkajs stays in the epoch that it got from `firstIdempotentEpoch`.
  return isTransactional || producerEpoch === 0;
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
export async function inspectStoredBatch<T>(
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
