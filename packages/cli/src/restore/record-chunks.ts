import type { Codecs } from "@ottla/host";
import { type BatchHeader, type Header, openBatch, view } from "@ottla/protocol";
import type { StoredBatch } from "@ottla/remote";

/** A chunk has fewer bytes than a producer's batch, unless it is a single record. */
const CHUNK_BYTES = 900_000;
/** At least what a record or a header adds to a batch, and about what it takes in memory. */
const OVERHEAD_BYTES = 64;

export interface SourceRecord {
  readonly partition: number;
  readonly sourceOffset: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly Header[];
  readonly timestamp: number;
}

export interface Chunk {
  readonly records: SourceRecord[];
  bytes: number;
  /** When the last of its delayed jobs is due; 0 if it has none. */
  dueMs: number;
  /** That of the batch with its last record. */
  codec: BatchHeader["codec"];
}

/** Decodes the records from the offset `from` on, one batch at a time, and groups them so that each group fits into one new batch. */
export async function* recordChunks(
  extents: AsyncIterable<Iterable<StoredBatch>>,
  { partition, from, codecs }: { readonly partition: number; readonly from: number; readonly codecs: Codecs },
): AsyncGenerator<Chunk, void, undefined> {
  let chunk: Chunk = { records: [], bytes: 0, dueMs: 0, codec: "none" };
  for await (const batches of extents) {
    for (const batch of batches) {
      const cursor = await openBatch(batch.bytes, 0, codecs);
      while (cursor.next()) {
        if (cursor.offset < from) continue;
        const { bytes, offset, timestamp, keyFrom, keyUntil, valueFrom, valueUntil, headers } = cursor;
        const size = cursor.until - cursor.from + OVERHEAD_BYTES * (1 + headers.length);
        if (chunk.bytes + size > CHUNK_BYTES && chunk.records.length > 0) {
          yield chunk;
          chunk = { records: [], bytes: 0, dueMs: 0, codec: "none" };
        }
        const key = keyFrom < 0 ? null : view(bytes, keyFrom, keyUntil);
        const value = valueFrom < 0 ? null : view(bytes, valueFrom, valueUntil);
        chunk.dueMs = Math.max(chunk.dueMs, cursor.deliverAtMs);
        chunk.records.push({ partition, sourceOffset: offset, key, value, headers, timestamp });
        chunk.bytes += size;
        chunk.codec = batch.header.codec;
      }
    }
  }
  if (chunk.records.length > 0) yield chunk;
}
