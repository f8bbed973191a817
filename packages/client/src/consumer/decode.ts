import type { Codecs } from "@ottla/host";
import { openBatch, type RecordCursor, view } from "@ottla/protocol";
import { RecordDecodeError } from "../errors.ts";
import type { Codec } from "../topic/codec.ts";
import type { ReceivedRecord } from "./api.ts";
import type { Cursor, FetchedBatch, Partition, RawRecord } from "./partition.ts";
import { bufferView, headerBuffers, DeliveredRecord } from "./record.ts";
import { corruptBatchError, UnreadBatch } from "./unread-batch.ts";

/** Small batches are decoded together until there are this many records. */
const MIN_RECORDS = 500;

/** Removes at least one fetched batch from the partition's buffer and decodes its records.
 * @param compression decompresses batches. In contrast, `partition.codecs` decode keys and values
 * @param isLazy if true, the cursor's `records` are {@link UnreadBatch}es: one for each batch, which decodes its records on demand
 * @returns a cursor from which the consumer delivers the records, and how many bytes were taken from the buffer
 * @throws ConsumeError if the first batch cannot be decoded */
export async function decodeNext(partition: Partition, compression: Codecs, isLazy: boolean): Promise<{ cursor: Cursor; bytes: number }> {
  const { generation } = partition;
  const records: RawRecord[] = [];
  let [recordCount, bytes] = [0, 0];
  let nextOffset = partition.position;
  do {
    const batch = partition.batches[0];
    if (batch === undefined) break;
    let decoded: RawRecord[];
    try {
      decoded = await decodeBatch(partition, batch, compression, isLazy);
    } catch (error) {
      // If this call has already removed earlier batches from the buffer, return their records. The next call then fails at this batch.
      if (bytes > 0) break;
      throw error;
    }
    if (partition.generation !== generation) break; // a seek has discarded the buffer meanwhile
    partition.batches.shift();
    partition.bufferedBytes -= batch.bytes.length;
    bytes += batch.bytes.length;
    nextOffset = batch.header.lastOffset + 1;
    for (const record of decoded) records.push(record);
    recordCount += batch.header.recordCount;
  } while (recordCount < MIN_RECORDS);
  return { cursor: { partition, generation, records, index: 0, nextOffset, highWatermark: partition.recordsEndOffset }, bytes };
}

/** Decodes the key and value of a record with the codecs of its topic.
 * @throws RecordDecodeError */
export function decodeRecord({ codecs }: Pick<Partition, "codecs">, record: RawRecord): ReceivedRecord<unknown, unknown> {
  if (codecs === null) return record;
  const { topic, partition, offset } = record;
  const read = (what: "key" | "value", codec: Codec<unknown>, bytes: Uint8Array | null): unknown => {
    try {
      return bytes === null ? null : codec.decode(bytes);
    } catch (cause) {
      throw new RecordDecodeError(topic, partition, offset, what, codec.name, cause);
    }
  };
  const [key, value] = [read("key", codecs.key, record.key), read("value", codecs.value, record.value)];
  return new DeliveredRecord({ ...record, key, value });
}

/** Decodes records, and stops before the first one that the codecs cannot decode.
 * @throws RecordDecodeError if the very first record cannot be decoded */
export function decodeRecords(partition: Partition, records: readonly RawRecord[]): ReceivedRecord<unknown, unknown>[] {
  const decoded: ReceivedRecord<unknown, unknown>[] = [];
  for (const record of records) {
    try {
      decoded.push(decodeRecord(partition, record));
    } catch (error) {
      if (decoded.length === 0) throw error;
      break;
    }
  }
  return decoded;
}

async function decodeBatch(
  partition: Partition,
  { header, bytes }: FetchedBatch,
  compression: Codecs,
  isLazy: boolean,
): Promise<RawRecord[]> {
  try {
    const opened = openBatch(bytes, 0, compression);
    const recordCursor = opened instanceof Promise ? await opened : opened;
    // The whole batch is delivered in place of one record. The cast is safe: the consumer reads only `offset`, which an UnreadBatch has too.
    if (isLazy) return [new UnreadBatch(partition, header, recordCursor) as unknown as RawRecord];
    return toRecords(partition, header.leaderEpoch, recordCursor);
  } catch (cause) {
    throw corruptBatchError(partition, header, cause);
  }
}

/** Creates the records of a batch that are to be delivered: the batch may begin before the partition's position, and extend beyond its end offset. */
function toRecords(
  { topic, partition, codecs, position, endOffset }: Partition,
  leaderEpoch: number,
  recordCursor: RecordCursor,
): RawRecord[] {
  const records: RawRecord[] = [];
  // Without codecs, keys and values are Buffers. Codecs get a plain Uint8Array (`view`), because its `slice` makes a copy and that of a Buffer does not.
  const makeView = codecs === null ? bufferView : view;
  const { bytes } = recordCursor;
  while (recordCursor.next()) {
    const { offset, timestamp, keyFrom, keyUntil, valueFrom, valueUntil } = recordCursor;
    if (offset < position || (endOffset !== null && offset >= endOffset)) continue;
    const key = keyFrom < 0 ? null : makeView(bytes, keyFrom, keyUntil);
    const value = valueFrom < 0 ? null : makeView(bytes, valueFrom, valueUntil);
    const headers = headerBuffers(recordCursor.headers);
    records.push(new DeliveredRecord({ topic: topic.name, partition, offset, timestamp, key, value, headers, leaderEpoch }));
  }
  return records;
}
