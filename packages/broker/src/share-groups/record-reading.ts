import type { Codecs } from "@ottla/host";
import { batches, type BatchHeader } from "@ottla/protocol";
import type { Partition } from "../partition/partition.ts";
import { readRecords } from "../partition/reading/read-records.ts";
import type { Isolation } from "../partition/reading/readable.ts";
import type { FoundRecord, AcquiredRecord } from "./deliveries.ts";
import { DecompressedBatch } from "./opened-batch.ts";

/** How many bytes of the log one scan reads. */
const LOOK_AHEAD_BYTES = 256 * 1024;
/** Limits on the cache of opened (decompressed and indexed) batches, which all groups share. */
const CACHE_BYTES = 32 * 1024 * 1024;
const CACHE_BATCHES = 256;

/** Reads records for the share groups of a broker. Recently opened batches are cached, because the records of one batch go to several members. */
export class ShareRecordReader {
  readonly #codecs: Codecs;
  /** The cache, with the most recently used batch last. */
  #opened: DecompressedBatch[] = [];
  #bytes = 0;

  constructor(codecs: Codecs) {
    this.#codecs = codecs;
  }

  /** Scans the records of a partition from offset `from`, at most up to `until` (exclusive). Control batches and aborted records are skipped.
   * @returns `records`: the offset and key hash of each record, and the earliest time at which it may be delivered.
   * `until`: the first offset that was not scanned */
  async find(
    partition: Partition,
    isolation: Isolation,
    from: number,
    until: number,
  ): Promise<{ readonly records: FoundRecord[]; readonly until: number }> {
    const { parts, nextOffset } = await readRecords(partition, from, until, LOOK_AHEAD_BYTES);
    const records: FoundRecord[] = [];
    for (const part of parts)
      for (const { header, bytes } of batches(part)) {
        if (isHidden(partition, isolation, header)) continue;
        const opened = this.#cached(partition, header.baseOffset) ?? (await this.#open(partition, bytes));
        for (const record of opened.recordInfos) if (record.offset >= from && record.offset < until) records.push(record);
      }
    return { records, until: Math.max(from, Math.min(until, nextOffset)) };
  }

  /** Reads the given records, as batches that contain no other records. Stops at `maxBytes`, but returns the first batch even if it is larger.
   * @param acquired the records that a member has acquired, in ascending order of offsets
   * @returns `parts`: the batches. `gone`: the offsets that cannot be read, because compaction or retention has removed them.
   * `count`: how many records from the start of `acquired` were handled, that is, read or found to be gone */
  async readAcquired(
    partition: Partition,
    acquired: readonly AcquiredRecord[],
    maxBytes: number,
  ): Promise<{ readonly parts: Uint8Array[]; readonly bytes: number; readonly count: number; readonly gone: ReadonlySet<number> }> {
    const parts: Uint8Array[] = [];
    const gone = new Set<number>();
    let [bytes, at] = [0, 0];
    while (at < acquired.length && (bytes === 0 || bytes < maxBytes)) {
      const from = acquired[at]?.offset ?? 0;
      if (from < partition.log.startOffset) {
        gone.add(from);
        at++;
        continue;
      }
      const batch = this.#cached(partition, from) ?? (await this.#readAt(partition, from));
      // No batch with records covers this offset any more: compaction has removed the record.
      if (batch === null || batch.header.baseOffset > from) {
        gone.add(from);
        at++;
        continue;
      }
      const offsets: number[] = [];
      for (; (acquired[at]?.offset ?? Infinity) <= batch.header.lastOffset; at++) offsets.push(acquired[at]?.offset ?? 0);
      const part = batch.select(offsets);
      if (bytes > 0 && bytes + part.length > maxBytes) return { parts, bytes, count: at - offsets.length, gone };
      parts.push(part);
      bytes += part.length;
    }
    return { parts, bytes, count: at, gone };
  }

  #cached(partition: Partition, offset: number): DecompressedBatch | null {
    const at = this.#opened.findLastIndex((batch) => batch.has(partition, offset));
    const found = this.#opened[at];
    if (found === undefined) return null;
    if (at < this.#opened.length - 1) {
      this.#opened.splice(at, 1);
      this.#opened.push(found);
    }
    return found;
  }

  /** Reads and opens the first batch at or after `offset`. A read with a limit of 1 byte still returns one whole batch. */
  async #readAt(partition: Partition, offset: number): Promise<DecompressedBatch | null> {
    const { parts } = await readRecords(partition, offset, partition.log.endOffset, 1);
    for (const part of parts) for (const { bytes } of batches(part)) return this.#open(partition, bytes);
    return null;
  }

  async #open(partition: Partition, bytes: Uint8Array): Promise<DecompressedBatch> {
    // Copied, because the log may reuse the memory of `bytes`.
    const opened = await DecompressedBatch.open(partition, bytes.slice(), this.#codecs);
    this.#opened.push(opened);
    this.#bytes += opened.bytes;
    while ((this.#bytes > CACHE_BYTES || this.#opened.length > CACHE_BATCHES) && this.#opened.length > 1)
      this.#bytes -= this.#opened.shift()?.bytes ?? 0;
    return opened;
  }
}

/** Whether the batch is never delivered: it is a control batch, or it was aborted and the group reads committed records only. */
function isHidden(partition: Partition, isolation: Isolation, header: BatchHeader): boolean {
  return header.isControl || (isolation === "read_committed" && header.isTransactional && partition.producers.isAborted(header));
}
