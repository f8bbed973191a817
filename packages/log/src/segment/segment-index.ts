import { lowerBound } from "@ottla/host";

const MIN_ENTRIES = 8;
/** Shared by indexes without entries, as those of thousands of quiet partitions are. */
const NO_INTEGERS = new Uint32Array(0);
const NO_TIMESTAMPS = new Float64Array(0);

/**
 * A sparse in-memory index of the offsets and timestamps of one segment. Missing entries do no harm: a lookup then scans a little further.
 */
export class SegmentIndex {
  /** The entries cover the segment from this position on. Earlier ones are in the index files or can be rebuilt from the segment. */
  fromPosition: number;
  readonly #interval: number;
  #offsets = NO_INTEGERS;
  #positions = NO_INTEGERS;
  #timestamps = NO_TIMESTAMPS;
  #count = 0;
  /** The next entry is added for the first batch at or after this position. */
  #nextPosition: number;

  constructor(fromPosition: number, intervalBytes: number) {
    this.fromPosition = fromPosition;
    // The batch at position 0 needs no entry, because a lookup without one starts there.
    this.#nextPosition = fromPosition === 0 ? intervalBytes : fromPosition;
    this.#interval = intervalBytes;
  }

  /** Whether the entries cover the segment from its beginning. */
  get complete(): boolean {
    return this.fromPosition === 0;
  }

  get count(): number {
    return this.#count;
  }

  /** The memory that the index uses. */
  get bytes(): number {
    // An entry takes 4 bytes for the offset, 4 for the position and 8 for the timestamp.
    return Math.max(MIN_ENTRIES, this.#offsets.length) * 16;
  }

  /** Adds an entry for a batch, unless the last entry is too close.
   * @param timestampBefore the largest timestamp of the earlier batches in the segment, -1 if none */
  add(relativeOffset: number, position: number, timestampBefore: number): void {
    if (position < this.#nextPosition) return;
    this.#put(relativeOffset, position, timestampBefore);
    this.#nextPosition = position + this.#interval;
  }

  /** The last entry at or below the offset; null if the search must start at the beginning of the segment. */
  floor(relativeOffset: number): IndexEntry | null {
    return this.entry(lowerBound(this.#count, (at) => this.#offsetAt(at) <= relativeOffset) - 1);
  }

  /** The last entry before which all batches are older than `timestamp`; null if the search must start at the beginning of the segment. */
  floorByTimestamp(timestamp: number): IndexEntry | null {
    return this.entry(lowerBound(this.#count, (at) => (this.#timestamps[at] ?? 0) < timestamp) - 1);
  }

  entry(at: number): IndexEntry | null {
    const offset = this.#offsets[at];
    const position = this.#positions[at];
    const timestampBefore = this.#timestamps[at];
    if (at >= this.#count || offset === undefined || position === undefined || timestampBefore === undefined) return null;
    return { relativeOffset: offset, position, timestampBefore };
  }

  entriesBelow(position: number): IndexEntry[] {
    const entries: IndexEntry[] = [];
    for (let at = 0; ; at++) {
      const entry = this.entry(at);
      if (entry === null || entry.position >= position) return entries;
      entries.push(entry);
    }
  }

  /** Adds the entries for the earlier part of the segment, so that the index covers all of it. */
  completeWith(earlier: readonly IndexEntry[]): void {
    const own = this.entriesBelow(Infinity);
    const nextPosition = this.#nextPosition;
    const before = earlier.filter((entry) => entry.position < this.fromPosition);
    this.#count = 0;
    for (const entry of [...before, ...own]) this.#put(entry.relativeOffset, entry.position, entry.timestampBefore);
    this.#nextPosition = nextPosition;
    this.fromPosition = 0;
  }

  /** Removes the entries at or after `position`, where the segment was truncated. */
  truncateTo(position: number): void {
    while (this.#count > 0 && (this.#positions[this.#count - 1] ?? 0) >= position) this.#count--;
    this.fromPosition = Math.min(this.fromPosition, position);
    this.#nextPosition = position === 0 ? this.#interval : position;
  }

  #offsetAt(at: number): number {
    return this.#offsets[at] ?? 0;
  }

  #put(relativeOffset: number, position: number, timestampBefore: number): void {
    if (this.#count === this.#offsets.length) this.#grow();
    this.#offsets[this.#count] = relativeOffset;
    this.#positions[this.#count] = position;
    this.#timestamps[this.#count] = timestampBefore;
    this.#count++;
  }

  #grow(): void {
    const length = Math.max(MIN_ENTRIES, this.#offsets.length * 2);
    const offsets = new Uint32Array(length);
    offsets.set(this.#offsets);
    this.#offsets = offsets;
    const positions = new Uint32Array(length);
    positions.set(this.#positions);
    this.#positions = positions;
    const timestamps = new Float64Array(length);
    timestamps.set(this.#timestamps);
    this.#timestamps = timestamps;
  }
}

export interface IndexEntry {
  readonly relativeOffset: number;
  readonly position: number;
  /** The largest timestamp of the earlier batches in the segment, -1 if none. */
  readonly timestampBefore: number;
}
