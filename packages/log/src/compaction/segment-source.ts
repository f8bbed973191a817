import { type Disk, type DiskFile, isMissing } from "@ottla/host";
import { type BatchHeader, emptyBatch, readBatchHeader, tryReadBatchHeader } from "@ottla/protocol";
import type { DamageRange } from "../log/damage.ts";
import type { EpochCache } from "../log/epoch-cache.ts";
import { claimedSize, verifyBatch } from "../segment/verify.ts";
import { withWrongBytesForErrors } from "../segment/unreadable.ts";
import { FileWindow } from "../segment/file-window.ts";
import { batchAt } from "../segment/read-batch.ts";

/** The most offsets that one batch can span, because the delta of its last offset is a signed 32-bit number. */
export const MAX_OFFSETS_OF_BATCH = 2 ** 31;

/** Thrown when a segment file is missing or contains an invalid batch. */
export class UnreadableSegmentError extends Error {}

export interface SourceBatch {
  readonly header: BatchHeader;
  /** Valid until the next call of {@link SegmentSource.next}. */
  readonly bytes: Uint8Array;
}

/**
 * Reads the batches of a closed segment in order for compaction, and verifies each. It opens its own file handle, so that a long compaction
 * does not tie up one of the handles that readers share.
 */
export class SegmentSource {
  readonly #file: DiskFile;
  /** The read buffer. */
  readonly #window: FileWindow;
  readonly #sizeBytes: number;
  /** The log's leader epochs, each with its first offset. */
  readonly #epochs: EpochCache;
  /** The damaged ranges whose loss an operator has accepted. */
  readonly #acceptedLosses: readonly DamageRange[];
  #offset: number;
  #position = 0;

  private constructor(file: DiskFile, from: { base: number; sizeBytes: number }, epochs: EpochCache, accepted: readonly DamageRange[]) {
    this.#file = file;
    const isAccepted = (start: number, end: number): boolean =>
      accepted.some((each) => each.startPosition < end && start < each.endPosition);
    this.#window = new FileWindow(withWrongBytesForErrors(file, isAccepted), from.sizeBytes);
    this.#sizeBytes = from.sizeBytes;
    this.#epochs = epochs;
    this.#acceptedLosses = accepted;
    this.#offset = from.base;
  }

  /** @throws UnreadableSegmentError when the file is missing */
  static async open(
    disk: Disk,
    path: string,
    from: { base: number; sizeBytes: number },
    epochs: EpochCache,
    accepted: readonly DamageRange[],
  ): Promise<SegmentSource> {
    const file = await disk.open(path, "read", { background: true }).catch((error: unknown) => {
      if (isMissing(error)) throw new UnreadableSegmentError(`${path} is missing`, { cause: error });
      throw error;
    });
    return new SegmentSource(file, from, epochs, accepted);
  }

  /** The offset of the next batch. */
  get offset(): number {
    return this.#offset;
  }

  /** The byte position of the next batch in the file. */
  get position(): number {
    return this.#position;
  }

  /** The next batch; null at the end. Returns synchronously if the batch is already in the read buffer.
   * @throws UnreadableSegmentError */
  next(): SourceBatch | null | Promise<SourceBatch | null> {
    // Has reading reached an accepted loss? The offset may be in the middle of one, because a loss can take several empty batches.
    const lost = this.#acceptedLosses.find(
      ({ from, until, startPosition }) => from <= this.#offset && this.#offset < until && startPosition === this.#position,
    );
    if (lost !== undefined) return this.#emptyBatchFor(lost);
    if (this.#position >= this.#sizeBytes) return null;
    // The first 12 bytes of a batch are its base offset and its length.
    const head = this.#window.peek(this.#position, 12);
    const size = head === null ? null : claimedSize(head);
    const bytes = size === null ? null : this.#window.peek(this.#position, size);
    return bytes === null ? this.#read() : this.#verified(bytes);
  }

  /**
   * Skips the batches that end before `offset`, reading only their headers. Stops early at a header that is invalid or has an unexpected
   * base offset.
   */
  async skipTo(offset: number): Promise<void> {
    for (;;) {
      // The header of a batch has 61 bytes.
      const head = await this.#window.readAt(this.#position, 61);
      if (head === null) return;
      const header = tryReadBatchHeader(head);
      if (header === null || header.baseOffset !== this.#offset || header.lastOffset >= offset) return;
      this.#offset = header.lastOffset + 1;
      this.#position += header.sizeBytes;
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  /**
   * Returns an empty batch that stands for lost records. A batch has one leader epoch and a limited span, so a loss may take several calls.
   * The byte position stays at the start of the loss until the last of these calls.
   */
  #emptyBatchFor({ until, endPosition }: DamageRange): SourceBatch {
    const baseOffset = this.#offset;
    const nextEpoch = this.#epochs.entries.find(({ startOffset }) => startOffset > baseOffset)?.startOffset ?? Infinity;
    this.#offset = Math.min(until, nextEpoch, baseOffset + MAX_OFFSETS_OF_BATCH);
    if (this.#offset === until) this.#position = endPosition;
    const bytes = emptyBatch({ baseOffset, lastOffset: this.#offset - 1, leaderEpoch: this.#epochs.at(baseOffset) ?? 0 });
    return { header: readBatchHeader(bytes), bytes };
  }

  async #read(): Promise<SourceBatch> {
    const bytes = await batchAt(this.#window, this.#position);
    if (typeof bytes === "string") throw this.#unreadable(bytes);
    return this.#verified(bytes);
  }

  #verified(bytes: Uint8Array): SourceBatch {
    // The epoch cache covers the whole segment, so the batch must have exactly the cached epoch. The previous batch's epoch is thus not
    // needed (-1: unknown).
    const header = verifyBatch(bytes, { offset: this.#offset, epochs: this.#epochs, epochsKnownUntil: Infinity, lastEpoch: -1 });
    if (typeof header === "string") throw this.#unreadable(header);
    this.#offset = header.lastOffset + 1;
    this.#position += header.sizeBytes;
    return { header, bytes };
  }

  #unreadable(why: string): UnreadableSegmentError {
    return new UnreadableSegmentError(`Byte ${this.#position} of ${this.#file.path}, offset ${this.#offset}: ${why}`);
  }
}
