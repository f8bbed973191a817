import type { Codecs } from "@ottla/host";
import { type Header, openBatch, type RecordToEncode } from "@ottla/protocol";
import type { SharePartition } from "./share-partition.ts";
import type { DeadRecord } from "./deliveries.ts";
import type { ShareRecordReader } from "./record-reading.ts";

/** Limit on the bytes read from the log for one batch of dead letters. */
const READ_BYTES = 1024 * 1024;

/** Kafka's texts for the header that says why a record was given up. */
const REJECTED = "Offset rejected by client.";
const FAILED_TOO_OFTEN = "Offset delivery count exceeded the threshold.";

/** The content of a record that a share group has given up, because it was rejected or reached the delivery limit. */
interface Original {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly Header[];
}

const NO_CONTENT: Original = { key: null, value: null, headers: [] };

/** Reads the records that a group has given up, to copy them into dead letters. Records that compaction or retention has removed meanwhile are missing from
 * `originals`. `count` is how many of `dead` fit into one read. */
export async function readOriginals(
  reader: ShareRecordReader,
  codecs: Codecs,
  { partition }: SharePartition,
  dead: readonly DeadRecord[],
): Promise<{ readonly originals: ReadonlyMap<number, Original>; readonly count: number }> {
  const { parts: batches, count } = await reader.readAcquired(partition, dead, READ_BYTES);
  const originals = new Map<number, Original>();
  for (const batch of batches) {
    const cursor = await openBatch(batch, 0, codecs);
    while (cursor.next()) {
      const { bytes, offset, headers, keyFrom, keyUntil, valueFrom, valueUntil } = cursor;
      // `…From` and `…Until` are positions in `bytes`. A negative `…From` means a null key or value.
      const key = keyFrom < 0 ? null : bytes.subarray(keyFrom, keyUntil);
      originals.set(offset, { key, value: valueFrom < 0 ? null : bytes.subarray(valueFrom, valueUntil), headers });
    }
  }
  return { originals, count };
}

/** Builds the record for a dead-letter topic, with Kafka's headers that say where it comes from.
 * @param original key, value and headers of the failed record, if the group copies them */
export function buildDeadLetter(
  { group, partition }: SharePartition,
  { offset, deliveries, isRejected }: DeadRecord,
  wallMs: number,
  { key, value, headers }: Original = NO_CONTENT,
): RecordToEncode {
  const origin = {
    "__dlq.errors.topic": partition.topicName,
    "__dlq.errors.partition": String(partition.index),
    "__dlq.errors.offset": String(offset),
    "__dlq.errors.group": group,
    "__dlq.errors.delivery.count": String(deliveries),
    "__dlq.errors.message": isRejected ? REJECTED : FAILED_TOO_OFTEN,
  };
  const originHeaders = Object.entries(origin).map(([name, text]) => ({ key: name, value: Buffer.from(text) }));
  return { key, value, timestamp: wallMs, headers: [...headers.filter((each) => !(each.key in origin)), ...originHeaders] };
}
