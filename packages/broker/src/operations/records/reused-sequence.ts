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
 * Finds out whether a batch has new records, although it begins with the sequence number of its producer's last batch.
 * @returns null if it has another sequence number. Otherwise a promise of that last batch if the records are new, or of null if they are
 * a retry. The promise rejects if the batch must not be appended
 */
export function findReusedSequence(
  components: Components<"batchPreparation">,
  partition: Partition,
  batch: Uint8Array,
  timeoutMs: number,
): Promise<ProducedBatch | null> | null {
  const header = tryReadBatchHeader(batch);
  const last = header && partition.producers.lastWithSameSequence(header);
  if (header === null || last === null) return null;
  return hasNewRecords(components, partition, { batch, header, last }, timeoutMs).then((isNew) => (isNew ? last : null));
}

async function hasNewRecords(
  { batchPreparation }: Components<"batchPreparation">,
  { leader, log, producers, index, topicName }: Partition,
  { batch, header, last }: { readonly batch: Uint8Array; readonly header: BatchHeader; readonly last: ProducedBatch },
  timeoutMs: number,
): Promise<boolean> {
  const { producerId } = header;
  const { baseOffset, lastOffset } = last;
  if (leader?.mayHaveEnded(producerId)) await leader.inheritedTransactions.whenAnswered(timeoutMs);
  // After an abort, an application often sends the same records again.
  if (producers.isAborted({ ...header, baseOffset, lastOffset })) return true;
  if (last.crc === (header.crc | 0) || baseOffset < log.startOffset) return false;
  // The checksum does not tell, because kafkajs gives the records of a retry new timestamps.
  const [stored] = (await log.read({ from: baseOffset, until: lastOffset + 1, maxBytes: 1 })).parts;
  const isWhole = stored !== undefined && readBatchHeader(stored).recordCount === lastOffset + 1 - baseOffset;
  if (!isWhole || (await batchPreparation.beginWithSameRecords(stored, batch))) return false;
  if (producers.openSince(producerId) === -1) return true;
  // kafkajs spreads records without a key anew for a retry, so the transaction may have these records in another partition.
  throw new ProtocolError(
    "OUT_OF_ORDER_SEQUENCE_NUMBER",
    `Cannot append to partition ${index} of topic ${topicName}: producer ${producerId} has already sent other records with sequence ${header.baseSequence} in this transaction; abort the transaction and repeat it`,
    { notAppended: true },
  );
}
