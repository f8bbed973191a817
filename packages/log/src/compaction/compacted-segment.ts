import type { Disk, DiskFile } from "@ottla/host";
import { type BatchHeader, emptyBatch, readBatchHeader } from "@ottla/protocol";
import { Segment } from "../segment/segment.ts";
import { MAX_OFFSETS_OF_BATCH } from "./segment-source.ts";

const BUFFER_BYTES = 1 << 20;

/**
 * Writes the file of a compacted segment. A run of removed batches becomes one empty batch, so that the offsets of the batches stay
 * contiguous.
 */
export class CompactedSegment {
  readonly segment: Segment;
  readonly #disk: Disk;
  readonly #path: string;
  readonly #file: DiskFile;
  /** Grows up to BUFFER_BYTES, because little is left of most segments. */
  #buffer = new Uint8Array(0);
  #filled = 0;
  #closed = false;
  /** The current run of removed batches, whose empty batch is not written yet. */
  #removed: { readonly baseOffset: number; lastOffset: number; readonly leaderEpoch: number; maxTimestamp: number } | null = null;

  private constructor(disk: Disk, path: string, file: DiskFile, base: number, indexIntervalBytes: number) {
    this.#disk = disk;
    this.#path = path;
    this.#file = file;
    this.segment = Segment.empty(base, indexIntervalBytes);
  }

  static async create(disk: Disk, path: string, base: number, indexIntervalBytes: number): Promise<CompactedSegment> {
    const file = await disk.open(path, "create", { background: true });
    await file.truncate(0);
    return new CompactedSegment(disk, path, file, base, indexIntervalBytes);
  }

  /** The size of the file once everything is written. */
  get sizeBytes(): number {
    return this.segment.sizeBytes;
  }

  /** Adds a batch. Its bytes are copied. */
  async add(batch: Uint8Array, header: Pick<BatchHeader, "lastOffset" | "maxTimestamp">): Promise<void> {
    if (this.#removed !== null) await this.#putEmptyBatch();
    await this.#put(batch, header);
  }

  /**
   * Leaves out a batch. The batch extends the current run of removed batches if one empty batch can cover them all: that needs the same
   * leader epoch, and no more offsets than a batch can span. Otherwise it starts a new run.
   */
  async omitBatch({ baseOffset, lastOffset, leaderEpoch, ...header }: BatchHeader): Promise<void> {
    // In a mirror, an empty batch has the time of a marker, which keeps the records before it from expiring.
    const maxTimestamp = header.recordCount === 0 ? header.maxTimestamp : -1;
    const removed = this.#removed;
    if (removed !== null && removed.leaderEpoch === leaderEpoch && lastOffset - removed.baseOffset < MAX_OFFSETS_OF_BATCH) {
      removed.lastOffset = lastOffset;
      removed.maxTimestamp = Math.max(removed.maxTimestamp, maxTimestamp);
      return;
    }
    if (removed !== null) await this.#putEmptyBatch();
    this.#removed = { baseOffset, lastOffset, leaderEpoch, maxTimestamp };
  }

  /** Writes the buffered batches and syncs the file. The caller must still sync the directory. */
  async finish(): Promise<Segment> {
    if (this.#removed !== null) await this.#putEmptyBatch();
    await this.#flush();
    await this.#file.sync();
    await this.#close();
    const { segment } = this;
    segment.writtenBytes = segment.sizeBytes;
    segment.writtenMaxTimestamp = segment.maxTimestamp;
    // `sizeChecked`: the file was just written, so its size need not be compared with `writtenBytes` later.
    segment.onDisk = segment.sizeChecked = true;
    return segment;
  }

  /** Removes the file, which is not needed. */
  async discard(): Promise<void> {
    await this.#close();
    await this.#disk.remove(this.#path);
  }

  async #close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#file.close();
  }

  /** Adds one empty batch that covers the offsets of the removed batches. */
  async #putEmptyBatch(): Promise<void> {
    const removed = this.#removed;
    this.#removed = null;
    if (removed === null) return;
    const batch = emptyBatch(removed);
    await this.#put(batch, readBatchHeader(batch));
  }

  async #put(batch: Uint8Array, { lastOffset, maxTimestamp }: Pick<BatchHeader, "lastOffset" | "maxTimestamp">): Promise<void> {
    if (this.#filled + batch.length > BUFFER_BYTES) await this.#flush();
    if (batch.length > BUFFER_BYTES) await this.#file.write([batch], this.segment.sizeBytes);
    else {
      this.#reserve(this.#filled + batch.length);
      this.#buffer.set(batch, this.#filled);
      this.#filled += batch.length;
    }
    this.segment.add(batch.length, lastOffset + 1, maxTimestamp);
  }

  #reserve(length: number): void {
    if (length <= this.#buffer.length) return;
    const grown = new Uint8Array(Math.min(4 * length, BUFFER_BYTES));
    grown.set(this.#buffer.subarray(0, this.#filled));
    this.#buffer = grown;
  }

  async #flush(): Promise<void> {
    if (this.#filled === 0) return;
    const bytes = this.#buffer.subarray(0, this.#filled);
    await this.#file.write([bytes], this.segment.sizeBytes - this.#filled);
    this.#filled = 0;
  }
}
