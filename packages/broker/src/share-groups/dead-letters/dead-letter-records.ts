import { type Header, limits, ProtocolError, type RecordCursor, type RecordToEncode } from "@ottla/protocol";
import { type BatchHost, walkRecords, withOpenedBatch } from "../../partition/reading/walk-batch.ts";
import type { SharePartition } from "../share-partition.ts";
import type { DeadRecord } from "../jobs/deliveries.ts";
import type { DeadReason } from "../jobs/job.ts";
import type { ShareRecordReader } from "../reading/record-reading.ts";

/** Limit on the bytes read from the log for one batch of dead letters. */
const READ_BYTES = 1024 * 1024;

/** The texts for the header that says why a record was dead-lettered. The first two are the same as in Kafka. */
const MESSAGES: Readonly<Record<DeadReason, string>> = {
  rejected: "Offset rejected by client.",
  "failed too often": "Offset delivery count exceeded the threshold.",
  corrupt: "The record batch is corrupt.",
};

/**
 * If the original has more headers than this, none of them is copied. A dead letter adds six headers of its own, and must stay within the
 * limit on the headers of a record.
 */
const COPIED_HEADERS_MAX = limits.recordHeaders - 6;

/** The content of a dead record, which may be copied into its dead letter. */
interface Original {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly Header[];
}

const NO_CONTENT: Original = { key: null, value: null, headers: [] };

/**
 * Reads dead records from the log, to copy them into dead letters. Records that cannot be read, or that compaction or retention has removed
 * meanwhile, are missing from `originals`. `count` is how many of `dead` fit into one read.
 */
export async function readOriginals(
  reader: ShareRecordReader,
  host: BatchHost,
  { partition }: SharePartition,
  dead: readonly DeadRecord[],
): Promise<{ readonly originals: ReadonlyMap<number, Original>; readonly count: number }> {
  const { parts: batches, count } = await reader.readAcquired(partition, dead, { maxBytes: READ_BYTES, maxSentBytes: Infinity });
  const originals = new Map<number, Original>();
  const wanted = new Set(dead.slice(0, count).map(({ offset }) => offset));
  for (const batch of batches) {
    try {
      await withOpenedBatch(host, batch, (cursor) =>
        walkRecords(host.clock, cursor, () => {
          if (wanted.has(cursor.offset)) originals.set(cursor.offset, originalAt(cursor));
          return false;
        }),
      );
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
    }
  }
  return { originals, count };
}

function originalAt(cursor: RecordCursor): Original {
  const { bytes, headerCount, keyFrom, keyUntil, valueFrom, valueUntil } = cursor;
  return {
    key: keyFrom < 0 ? null : bytes.subarray(keyFrom, keyUntil),
    value: valueFrom < 0 ? null : bytes.subarray(valueFrom, valueUntil),
    headers: headerCount > COPIED_HEADERS_MAX ? [] : cursor.headers,
  };
}

/** Builds the record for a dead-letter topic, with Kafka's headers that say where it comes from.
 * @param original key, value and headers of the failed record, if the group copies them */
export function buildDeadLetter(
  { group, partition }: SharePartition,
  { offset, deliveries, reason }: DeadRecord,
  wallMs: number,
  { key, value, headers }: Original = NO_CONTENT,
): RecordToEncode {
  const origin = {
    "__dlq.errors.topic": partition.topicName,
    "__dlq.errors.partition": String(partition.index),
    "__dlq.errors.offset": String(offset),
    "__dlq.errors.group": group,
    "__dlq.errors.delivery.count": String(deliveries),
    "__dlq.errors.message": MESSAGES[reason],
  };
  const originHeaders = Object.entries(origin).map(([name, text]) => ({ key: name, value: Buffer.from(text) }));
  return { key, value, timestamp: wallMs, headers: [...headers.filter((each) => !(each.key in origin)), ...originHeaders] };
}
