import { invariantBroken } from "@ottla/protocol";
import { SegmentIndex } from "./segment-index.ts";

/** A position in a log: the batch that starts with `offset` is at byte `position` of the segment with the base offset `segmentBase`. */
export interface LogPosition {
  readonly offset: number;
  readonly segmentBase: number;
  readonly position: number;
}

/** The properties of a segment that are saved with the state of its log. */
export interface SegmentSummary {
  readonly base: number;
  readonly endOffset: number;
  readonly sizeBytes: number;
  readonly maxTimestamp: number;
  /**
   * The wall-clock time of the first append. If no record has a timestamp, it is the time of the last write instead, which retention needs.
   */
  readonly createdMs: number;
}

/**
 * One segment of a log: the batches from the base offset up to the next segment. `endOffset` and `sizeBytes` include batches that are not
 * written yet.
 */
export class Segment {
  readonly base: number;
  endOffset: number;
  sizeBytes = 0;
  maxTimestamp = -1;
  /** The wall-clock time of the first append. */
  createdMs = 0;
  /** The wall-clock time of the last write, as far as known. Retention uses it if no record has a timestamp. */
  modifiedMs = 0;
  /** The number of bytes that are written to the operating system. */
  writtenBytes = 0;
  /** The largest timestamp within `writtenBytes`; -1 if there is none. */
  writtenMaxTimestamp = -1;
  /** Whether the segment has a file. */
  onDisk = false;
  /** Kept by `LogCore.filePath`, because each write finds its open file by it. */
  path: string | null = null;
  /** Whether the file still has the name under which compaction wrote it: {@link compactedName}. */
  hasTemporaryName = false;
  /** Whether the size of the file was compared with `writtenBytes`. */
  sizeChecked = false;
  /** The offset and time index; null while it is not in memory. It is loaded on demand and may be evicted. */
  index: SegmentIndex | null = null;
  /** The number of bytes of the segment that its index files cover; -1 if it is not known. */
  bytesCoveredByIndexFiles = -1;
  indexLoading: Promise<SegmentIndex> | null = null;

  constructor(base: number) {
    this.base = base;
    this.endOffset = base;
  }

  /** A segment without batches. Its index is complete from the start, so no index file has to be read. */
  static empty(base: number, indexIntervalBytes: number): Segment {
    const segment = new Segment(base);
    segment.index = new SegmentIndex(0, indexIntervalBytes);
    return segment;
  }

  static fromSummary(summary: SegmentSummary): Segment {
    const segment = new Segment(summary.base);
    segment.endOffset = summary.endOffset;
    segment.sizeBytes = segment.writtenBytes = summary.sizeBytes;
    segment.maxTimestamp = segment.writtenMaxTimestamp = summary.maxTimestamp;
    segment.createdMs = segment.modifiedMs = summary.createdMs;
    segment.onDisk = summary.sizeBytes > 0;
    return segment;
  }

  /** Adds a batch at the end of the segment; the caller writes its bytes. */
  add(sizeBytes: number, nextOffset: number, maxTimestamp: number): void {
    if (!(nextOffset > this.endOffset))
      invariantBroken(`segment ${this.base} ends at ${this.endOffset}, a batch would end it at ${nextOffset}`);
    // An index entry has the batch's relative offset, its position, and the largest timestamp before it. So it is added before these fields
    // advance.
    this.index?.add(this.endOffset - this.base, this.sizeBytes, this.maxTimestamp);
    this.sizeBytes += sizeBytes;
    this.endOffset = nextOffset;
    if (maxTimestamp > this.maxTimestamp) this.maxTimestamp = maxTimestamp;
  }

  /** Raises the largest timestamp after damaged batches were repaired. */
  raiseMaxTimestamp(maxTimestamp: number): void {
    this.maxTimestamp = Math.max(this.maxTimestamp, maxTimestamp);
    this.writtenMaxTimestamp = Math.max(this.writtenMaxTimestamp, maxTimestamp);
  }

  summary(): SegmentSummary {
    return {
      base: this.base,
      endOffset: this.endOffset,
      sizeBytes: this.sizeBytes,
      maxTimestamp: this.maxTimestamp,
      createdMs: this.maxTimestamp >= 0 ? this.createdMs : this.modifiedMs,
    };
  }
}

/** The maximum number of offsets in a segment, because an index stores relative offsets with 32 bits. */
export const MAX_OFFSETS_OF_SEGMENT = 2 ** 31 - 1;

const BASE_DIGITS = 20;
const COMPACTED_SUFFIX = ".cleaned";
const segmentFile = /^(\d{20})\.log$/;

export function segmentName(base: number): string {
  return `${String(base).padStart(BASE_DIGITS, "0")}.log`;
}

/** The temporary file name of a compacted segment, until it replaces the segments that it was made from. */
export function compactedName(base: number): string {
  return `${segmentName(base)}${COMPACTED_SUFFIX}`;
}

export function offsetIndexName(base: number): string {
  return `${String(base).padStart(BASE_DIGITS, "0")}.index`;
}

export function timeIndexName(base: number): string {
  return `${String(base).padStart(BASE_DIGITS, "0")}.timeindex`;
}

/** The base offset of a segment's file name; null for other files. */
export function segmentBaseOf(fileName: string): number | null {
  const base = Number(segmentFile.exec(fileName)?.[1] ?? Number.NaN);
  return Number.isSafeInteger(base) ? base : null;
}

/** The base offset of a compacted segment's temporary file name; null for other files. */
export function compactedBaseOf(fileName: string): number | null {
  return fileName.endsWith(COMPACTED_SUFFIX) ? segmentBaseOf(fileName.slice(0, -COMPACTED_SUFFIX.length)) : null;
}
