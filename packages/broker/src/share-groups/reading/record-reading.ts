import { messageOf } from "@ottla/host";
import { batches, type BatchHeader, provesCorruption } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import { isAborted, readRecords } from "../../partition/reading/read-records.ts";
import type { Isolation } from "../../partition/reading/readable.ts";
import { type BatchHost, withOpenedBatch } from "../../partition/reading/walk-batch.ts";
import { DownloadPendingError, RemoteReadError } from "../../partition/reading/download-errors.ts";
import type { PartitionRead } from "../../tiered/tiered-reader.ts";
import { BatchCache, type ShareBatch } from "./batch-cache.ts";
import type { FoundRecord, AcquiredRecord } from "../jobs/deliveries.ts";
import { DecompressedBatch } from "./opened-batch.ts";
import { UnopenedBatch } from "./unopened-batch.ts";

/** How many bytes of the log one scan reads. */
const LOOK_AHEAD_BYTES = 256 * 1024;
/** A scan stops early at this many records, or once its batches take this much memory when they are decompressed. */
const SCAN_RECORDS_MAX = 10_000;
const SCAN_EXPANDED_BYTES_MAX = 8 * 1024 * 1024;

interface ScanResult {
  /** The offset and key hash of each record, and the earliest time at which it may be delivered. */
  readonly records: FoundRecord[];
  /** The first offset that was not scanned. */
  readonly until: number;
  /** The scanned batches whose records this broker cannot read. */
  readonly unopened: readonly UnopenedBatch[];
}

interface ReadResult {
  /** The batches. They may contain records that were not asked for. */
  readonly parts: Uint8Array[];
  readonly bytes: number;
  /** The memory that the batches take once the member has decompressed them. */
  readonly expandedBytes: number;
  /** How many records from the start of the request were handled, that is, read or found to be gone. */
  readonly count: number;
  /** The offsets that cannot be delivered: compaction or retention has removed them, or they are `corrupt`. */
  readonly gone: ReadonlySet<number>;
  /** The offsets in batches that nobody can read. */
  readonly corrupt: ReadonlySet<number>;
}

/**
 * Reads records for the share groups of a broker. Recently opened batches are cached, because the records of one batch go to several
 * members.
 */
export class ShareRecordReader {
  readonly #host: BatchHost;
  readonly #cache: BatchCache;

  constructor(host: BatchHost, cacheBytes: number) {
    this.#cache = new BatchCache(cacheBytes);
    this.#host = host;
  }

  /**
   * Scans some records of a partition from offset `from`, at most up to `wantedUntil` (exclusive). Control batches, aborted records and
   * records that are addressed to another group are skipped.
   */
  async find(group: string, partition: Partition, isolation: Isolation, from: number, wantedUntil: number): Promise<ScanResult> {
    const until = isolation === "read_committed" ? partition.knownOutcomesEnd(from, wantedUntil) : wantedUntil;
    const read = await readRecords(partition, from, until, LOOK_AHEAD_BYTES);
    const visible = read.parts.flatMap((part) => [...batches(part)]).filter(({ header }) => !isHidden(partition, read, isolation, header));
    const records: FoundRecord[] = [];
    const unopened: UnopenedBatch[] = [];
    const resultUntil = (end: number): ScanResult => ({
      records: end > until ? records.filter(({ offset }) => offset < until) : records,
      until: Math.max(from, Math.min(until, end)),
      unopened,
    });
    let expandedBytes = 0;
    for (const { header, bytes } of visible) {
      const batch = this.#cache.get(partition, header.baseOffset) ?? (await this.#open(partition, header, bytes));
      if (batch instanceof UnopenedBatch) unopened.push(batch);
      const scannedUntil = await batch.scan(from, SCAN_RECORDS_MAX - records.length, records, { group, topic: partition.topicName });
      expandedBytes += batch.bytes;
      if (scannedUntil <= header.lastOffset || records.length >= SCAN_RECORDS_MAX || expandedBytes >= SCAN_EXPANDED_BYTES_MAX)
        return resultUntil(scannedUntil);
    }
    return resultUntil(read.nextOffset);
  }

  /** Reads the given records. Stops when their batches take `maxBytes` decompressed or `maxSentBytes` as they are sent, but returns the
   * first batch even if it is larger.
   * @param acquired the records that a member has acquired, in ascending order of offsets
   * @param readAt reads a batch that is not cached
   * @throws DownloadPendingError, RemoteReadError if the first record is tiered and cannot be read now */
  async readAcquired(
    partition: Partition,
    acquired: readonly AcquiredRecord[],
    { maxBytes, maxSentBytes }: { readonly maxBytes: number; readonly maxSentBytes: number },
    readAt = (offset: number): Promise<ShareBatch | null> => this.readAt(partition, offset),
  ): Promise<ReadResult> {
    const parts: Uint8Array[] = [];
    const [gone, corrupt] = [new Set<number>(), new Set<number>()];
    let [bytes, expandedBytes, headerCount, at] = [0, 0, 0, 0];
    while (at < acquired.length && (bytes === 0 || (expandedBytes < maxBytes && bytes < maxSentBytes))) {
      const from = acquired[at]?.offset ?? 0;
      const batch = from < partition.startOffset ? null : (this.#cache.get(partition, from) ?? (await readAt(from).catch(orRemoteError)));
      if (batch instanceof Error) {
        // Return the records that were read so far, instead of making them wait for the object store.
        if (at > 0) break;
        throw batch;
      }
      // No batch with records covers this offset any more: retention or compaction has removed the record.
      const isRemoved = batch === null || batch.header.baseOffset > from;
      if (isRemoved || (batch instanceof UnopenedBatch && batch.isCorrupt)) {
        if (!isRemoved) corrupt.add(from);
        gone.add(from);
        at++;
        continue;
      }
      const offsets: number[] = [];
      for (let next = at; (acquired[next]?.offset ?? Infinity) <= batch.header.lastOffset; next++)
        offsets.push(acquired[next]?.offset ?? 0);
      const selection = batch.select(offsets, headerCount);
      const fits = expandedBytes + selection.expandedBytes <= maxBytes && bytes + selection.batch.length <= maxSentBytes;
      if (selection.count === 0 || (bytes > 0 && !fits)) break;
      parts.push(selection.batch);
      bytes += selection.batch.length;
      expandedBytes += selection.expandedBytes;
      headerCount += selection.headerCount;
      at += selection.count;
      if (selection.count < offsets.length) break;
    }
    return { parts, bytes, expandedBytes, count: at, gone, corrupt };
  }

  /** Reads, opens and caches the first batch at or after `offset`. A read with a limit of 1 byte still returns one whole batch. */
  async readAt(partition: Partition, offset: number): Promise<ShareBatch | null> {
    const { parts } = await readRecords(partition, offset, partition.log.endOffset, 1);
    for (const part of parts) for (const { header, bytes } of batches(part)) return this.#open(partition, header, bytes);
    return null;
  }

  async #open(partition: Partition, header: BatchHeader, bytes: Uint8Array): Promise<ShareBatch> {
    const { leaderEpoch } = partition;
    // Copied, so that the cache does not keep all that was read with it in memory.
    const stored = bytes.slice();
    let batch: ShareBatch;
    try {
      batch = await withOpenedBatch(this.#host, stored, (cursor) => DecompressedBatch.index(this.#host.clock, header, stored, cursor));
    } catch (error) {
      // The log has verified the CRC, so the batch was not damaged on this broker's disk. If it is corrupt, it is corrupt on every replica.
      batch = new UnopenedBatch(header, stored, { isCorrupt: provesCorruption(error), reason: messageOf(error) });
    }
    this.#cache.add({ partition, leaderEpoch, batch });
    return batch;
  }
}

/** Whether the batch is never delivered: it is a control batch, or it was aborted and the group reads committed records only. */
function isHidden(partition: Partition, read: PartitionRead, isolation: Isolation, header: BatchHeader): boolean {
  return header.isControl || (isolation === "read_committed" && isAborted(partition, read, header));
}

function orRemoteError(error: unknown): Error {
  if (isRemoteError(error)) return error;
  throw error;
}

/** Whether a read has failed because its records are in the object store, and have not arrived from there. */
export function isRemoteError(error: unknown): error is DownloadPendingError | RemoteReadError {
  return error instanceof DownloadPendingError || error instanceof RemoteReadError;
}
