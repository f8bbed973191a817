import type { DiskFile, Random } from "@ottla/host";
import { journalMark } from "../directory/mark.ts";
import type { MarkFile } from "../directory/mark-file.ts";
import { assert } from "./assert.ts";
import { FRAME_HEADER_BYTES, frameHeader, JOURNAL_HEADER_BYTES, journalHeader } from "./frames.ts";

export const JOURNAL_FILE_NAMES = ["writes-0.journal", "writes-1.journal"] as const;

/**
 * Small frames extend the file by this many zeros, which the next frames overwrite. The sync of an overwrite changes no metadata, so it
 * neither commits the file system's own journal nor waits for a commit that the sync of a segment has begun.
 */
const PADDING_BYTES = 256 << 10;
/** Larger frames would use up the zeros too soon to pay for them. */
const FRAMES_PER_PADDING = 16;
/** A disk that discards freed blocks at once holds up the syncs of the other file meanwhile, so a file is emptied in steps. */
const EMPTYING_STEP_BYTES = 2 << 20;
let zeros: Uint8Array | undefined;

/** A log whose writes are in the journal. */
export interface JournaledLog {
  readonly name: string;
  /** Syncs the segments as far as the journal holds copies of their writes. Rejects if the log has failed. */
  syncJournaled(): Promise<void>;
}

/** One of the two files of the write journal. Its synced length is in the mark file, under its name. */
export class JournalFile {
  /** The logs that have entries in this file and may not have synced them in their segments, by name. */
  readonly logs = new Map<string, JournaledLog>();
  /** Whether the file takes no more frames until it is emptied. */
  isSealed = false;
  readonly #name: string;
  readonly #file: DiskFile;
  /** Linux reports a failed write once to each descriptor. Two syncs through one descriptor could leave the error to the wrong one. */
  readonly #descriptors: DiskFile[];
  #lastSync: Promise<void> = Promise.resolve();
  #hasFailedSync = false;
  readonly #marks: MarkFile;
  readonly #random: Random;
  readonly #maxBytes: number;
  #salt = 0;
  /** The end of the last frame. */
  #end = 0;
  /** The size of the file, with its padding. */
  #size = 0;
  #isWriting = false;

  /** @param descriptors of an empty file, one for each frame that may wait for its sync */
  constructor(name: string, descriptors: [DiskFile, DiskFile], { marks, random }: { marks: MarkFile; random: Random }, maxBytes: number) {
    this.#name = name;
    this.#file = descriptors[0];
    this.#descriptors = descriptors;
    this.#marks = marks;
    this.#random = random;
    this.#maxBytes = maxBytes;
  }

  get sizeBytes(): number {
    return this.#size;
  }

  /** The share of the file that is used, from 0 to 1. */
  get fill(): number {
    return this.#end / this.#maxBytes;
  }

  hasRoomFor(payloadBytes: number): boolean {
    return !this.isSealed && Math.max(this.#end, JOURNAL_HEADER_BYTES) + FRAME_HEADER_BYTES + payloadBytes <= this.#maxBytes;
  }

  /** Appends a frame. After a failure the file is sealed, so that its trim frees the space. */
  async write(payload: Uint8Array): Promise<void> {
    const from = this.#end;
    assert(!this.#isWriting, () => `S4: two frames are written to position ${from} of ${this.#name}`);
    // A reader takes an empty frame for damage.
    assert(
      payload.length > 0 && this.hasRoomFor(payload.length),
      () =>
        `S4: a frame of ${payload.length} bytes is written to ${this.#name}, at ${from} of ${this.#maxBytes} bytes (sealed: ${this.isSealed})`,
    );
    const frameAt = Math.max(from, JOURNAL_HEADER_BYTES);
    const end = frameAt + FRAME_HEADER_BYTES + payload.length;
    if (from === 0) this.#salt = this.#random.below(2 ** 32);
    const parts = [frameHeader(frameAt, payload, this.#salt), payload];
    if (from === 0) parts.unshift(journalHeader(this.#salt));
    if (end > this.#size) {
      const padding = payload.length * FRAMES_PER_PADDING > PADDING_BYTES ? 0 : Math.min(PADDING_BYTES, this.#maxBytes - end);
      if (padding > 0) parts.push((zeros ??= new Uint8Array(PADDING_BYTES)).subarray(0, padding));
      this.#size = end + padding;
    }
    this.#isWriting = true;
    try {
      await this.#file.write(parts, from);
    } catch (error) {
      this.isSealed = true;
      throw error;
    } finally {
      this.#isWriting = false;
    }
    this.#end = end;
  }

  /** Syncs the frames written so far. Calls end in order, and fail if an earlier one has (S1). */
  sync(): Promise<void> {
    assert(!this.#isWriting, () => `S4: ${this.#name} is synced while its frame at position ${this.#end} is still being written`);
    const mark = journalMark(this.#end);
    const [file = this.#file] = this.#descriptors.reverse();
    const synced = file.sync();
    synced.catch(() => (this.#hasFailedSync = true));
    // A later sync that has failed first may have dropped this frame too, and bytes below the mark would then count as damaged.
    this.#lastSync = Promise.all([this.#lastSync, synced]).then(() =>
      this.#hasFailedSync ? undefined : this.#marks.set(this.#name, mark),
    );
    return this.#lastSync;
  }

  async empty(): Promise<void> {
    await this.#lastSync;
    assert(
      this.logs.size === 0 && !this.#isWriting,
      () => `S4: ${this.#name} is emptied at ${this.#end} bytes, but ${this.logs.size} logs need it (a write runs: ${this.#isWriting})`,
    );
    // After a failed write the file may be shorter than `#size`, and truncating from there would extend it.
    if (this.#size > 0) await emptyJournalFile(this.#name, this.#file, this.#marks, this.#end);
    this.#end = this.#size = 0;
    this.isSealed = false;
  }

  /** A failed close loses nothing: what matters is synced. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#descriptors.map((file) => file.close()));
  }
}

/** Empties a file of the journal durably. The mark falls first, because a file that is shorter than its mark counts as damaged. */
export async function emptyJournalFile(name: string, file: DiskFile, marks: MarkFile, sizeInUse = 0): Promise<void> {
  await marks.lower(name, journalMark(0));
  for (let size = sizeInUse - EMPTYING_STEP_BYTES; size > 0; size -= EMPTYING_STEP_BYTES) await file.truncate(size);
  await file.truncate(0);
  await file.sync();
}
