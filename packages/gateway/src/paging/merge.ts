// Chooses the records of a page. Each partition is passed strictly in the order of its offsets, and timestamps only decide which partition
// is next. So a place between two pages is one offset for each partition, and no timestamp can make a record appear twice or not at all.

export type Direction = "newer" | "older";

/** The offsets of a partition from `start` up to, but without, `end`. */
export interface OffsetRange {
  readonly partition: number;
  readonly start: number;
  readonly end: number;
}

/** A record that the filter accepts. */
export interface Match {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly sizeBytes: number;
}

/** Consecutive records of a partition: the timestamps of the first and the last, and those that match. */
export interface ScannedPart {
  readonly partition: number;
  readonly firstTimestamp: number;
  readonly lastTimestamp: number;
  readonly matches: readonly Match[];
}

/** Where a page begins or ends in a partition. */
export interface Boundary {
  readonly partition: number;
  readonly offset: number;
}

/** A place in the order of timestamps, and of partitions among equal timestamps. */
type Moment = Pick<Match, "timestamp" | "partition">;

export interface PageLimits {
  readonly records: number;
  /** The page ends with the record that reaches this size. */
  readonly bytes: number;
}

/** Gaps and filters hide how many offsets a page takes, so a partition is scanned in windows that grow by this factor. */
const WIDENING = 8;
const FIRST_WINDOW = { min: 4, max: 16 };
/** Matches are reported between scans, so a scan covers about this many offsets at most. */
const OFFSETS_PER_SCAN = 200_000;
/** With many partitions, smaller windows would mostly fetch records outside of them. */
const MIN_FULL_WINDOW = 2000;

interface Lane {
  readonly partition: number;
  /** The offsets that are not scanned yet. */
  start: number;
  end: number;
  /** Scanned, but not on the page yet; the next one first. */
  matches: Match[];
  /** The timestamp at which scanning has stopped, which stands in for that of the next match. Null before the first record. */
  reachedTimestamp: number | null;
  windowSize: number;
}

/** Call {@link take}, and {@link scan} if that leaves the page incomplete, until it is complete. */
export class PageMerge {
  readonly #lanes: Lane[];
  readonly #isNewer: boolean;
  readonly #room: { records: number; bytes: number };

  /** @param ranges what lies in that direction, in the order of partitions */
  constructor(ranges: readonly OffsetRange[], direction: Direction, limits: PageLimits) {
    this.#isNewer = direction === "newer";
    this.#room = { ...limits };
    const windowSize = Math.min(FIRST_WINDOW.max, Math.max(FIRST_WINDOW.min, Math.ceil((2 * limits.records) / ranges.length)));
    this.#lanes = ranges.map((range) => ({ ...range, matches: [], reachedTimestamp: null, windowSize }));
  }

  get isComplete(): boolean {
    return this.#isFull || !this.#lanes.some(hasMore);
  }

  /** Where the next page begins, which is spared the offsets that are known not to match. Null if nothing is left. */
  get next(): Boundary[] | null {
    if (!this.#lanes.some(hasMore)) return null;
    return this.#lanes.map(({ partition, start, end, matches: [match] }) => {
      if (match === undefined) return { partition, offset: this.#isNewer ? start : end };
      return { partition, offset: this.#isNewer ? match.offset : match.offset + 1 };
    });
  }

  /** The next records of the page, as far as the scans so far decide them. */
  take(): Match[] {
    const taken: Match[] = [];
    while (!this.#isFull) {
      const match = this.#nextLane()?.matches.shift();
      if (match === undefined) break;
      this.#room.records--;
      this.#room.bytes -= match.sizeBytes;
      taken.push(match);
    }
    return taken;
  }

  /** Scans the next window of each partition that has no match waiting.
   * @param read yields the records in the windows, those of each partition in the order of their offsets */
  async scan(read: (windows: readonly OffsetRange[]) => AsyncIterable<ScannedPart>): Promise<void> {
    const lanes = this.#lanes.filter((lane) => lane.matches.length === 0 && hasMore(lane));
    const maxSize = Math.max(MIN_FULL_WINDOW, Math.ceil(OFFSETS_PER_SCAN / lanes.length));
    const scans = new Map(lanes.map((lane) => [lane.partition, { lane, window: this.#openWindow(lane, maxSize), isFirstPart: true }]));
    const room = this.#room.records;
    for await (const { partition, firstTimestamp, lastTimestamp, matches } of read(Array.from(scans.values(), ({ window }) => window))) {
      const scan = scans.get(partition);
      if (scan === undefined) continue;
      const { lane } = scan;
      if (this.#isNewer || scan.isFirstPart) lane.reachedTimestamp = this.#isNewer ? lastTimestamp : firstTimestamp;
      scan.isFirstPart = false;
      // Matches that cannot fit on the page are dropped, and count as not scanned.
      const found = [...lane.matches, ...matches];
      lane.matches = this.#isNewer ? found.slice(0, room) : found.slice(-room);
      const dropped = found[this.#isNewer ? room : found.length - room - 1];
      if (dropped === undefined) continue;
      if (this.#isNewer) lane.start = Math.min(lane.start, dropped.offset);
      else lane.end = dropped.offset + 1;
    }
    if (!this.#isNewer) for (const lane of lanes) lane.matches.reverse();
  }

  get #isFull(): boolean {
    return this.#room.records <= 0 || this.#room.bytes <= 0;
  }

  #openWindow(lane: Lane, maxSize: number): OffsetRange {
    const { partition, start, end } = lane;
    const size = Math.min(lane.windowSize, maxSize, end - start);
    lane.windowSize = size * WIDENING;
    if (this.#isNewer) lane.start += size;
    else lane.end -= size;
    return this.#isNewer ? { partition, start, end: lane.start } : { partition, start: lane.end, end };
  }

  #nextLane(): Lane | undefined {
    let best: (Moment & { lane: Lane }) | undefined;
    for (const lane of this.#lanes) {
      if (!hasMore(lane)) continue;
      const timestamp = lane.matches[0]?.timestamp ?? lane.reachedTimestamp;
      if (timestamp === null) return lane;
      const candidate = { timestamp, partition: lane.partition, lane };
      if (best === undefined || this.#precedes(candidate, best)) best = candidate;
    }
    return best?.lane;
  }

  #precedes(one: Moment, other: Moment): boolean {
    const order = one.timestamp - other.timestamp || one.partition - other.partition;
    return this.#isNewer ? order < 0 : order > 0;
  }
}

function hasMore({ matches, start, end }: Lane): boolean {
  return matches.length > 0 || start < end;
}
