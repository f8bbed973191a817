import { isRewritten } from "../compaction/compaction-state.ts";
import { inspectSegment, type SegmentInspection, type InspectOptions } from "../segment/inspect.ts";
import { Segment } from "../segment/segment.ts";
import { SegmentIndex } from "../segment/segment-index.ts";
import { headerCrcOf } from "../segment/verify.ts";

/**
 * The inherited {@link InspectOptions} name the file to scan, the batch to start at (`from`), and the log's leader epoch cache (`epochs`),
 * which is complete below the offset `epochsKnownUntil`.
 */
export interface ScanOptions extends Omit<InspectOptions, "onBatch"> {
  /** The base offset of the segment. */
  readonly base: number;
  readonly indexIntervalBytes: number;
  /** The largest timestamp of the batches before the first one to scan. */
  readonly maxTimestamp: number;
  readonly createdMs: number;
  readonly nowMs: number;
}

export interface ScannedSegment {
  readonly segment: Segment;
  readonly inspection: SegmentInspection;
  /**
   * The checksum ({@link headerCrcOf}) of the last batch's header, stored with the position up to which the log is synced; null if no batch
   * was scanned.
   */
  readonly headerCrc: number | null;
  /** How many batches were scanned. */
  readonly batchCount: number;
  /** The leader epoch of the last batch. */
  readonly lastEpoch: number;
  /** Whether batches had leader epochs that `epochs` lacked. */
  readonly foundNewEpochs: boolean;
  /** The end of the last batch from which compaction has removed records; 0 if there is none. */
  readonly sparseTo: number;
}

/**
 * Rebuilds a segment from its file after a crash: verifies the batches from the recovery point on, indexes them, and adds their leader
 * epochs to `epochs`.
 */
export async function scanSegment(options: ScanOptions): Promise<ScannedSegment> {
  const { base, from, epochs, epochsKnownUntil, indexIntervalBytes } = options;
  const segment = new Segment(base);
  const index = new SegmentIndex(from.position, indexIntervalBytes);
  segment.maxTimestamp = from.position > 0 ? options.maxTimestamp : -1;
  let headerCrc: number | null = null;
  let batches = 0;
  let { lastEpoch } = from;
  let foundEpochs = false;
  let sparseTo = 0;
  const inspection = await inspectSegment({
    ...options,
    onBatch: (header, batch, position) => {
      const { baseOffset, lastOffset, maxTimestamp, leaderEpoch } = header;
      if (isRewritten(header, batch)) sparseTo = lastOffset + 1;
      index.add(baseOffset - base, position, segment.maxTimestamp);
      segment.maxTimestamp = Math.max(segment.maxTimestamp, maxTimestamp);
      headerCrc = headerCrcOf(batch);
      batches++;
      lastEpoch = leaderEpoch;
      if (baseOffset >= epochsKnownUntil && epochs.addIfUnknown(leaderEpoch, baseOffset)) foundEpochs = true;
    },
  });
  segment.index = index;
  segment.endOffset = inspection.endOffset;
  segment.sizeBytes = segment.writtenBytes = inspection.endPosition;
  segment.writtenMaxTimestamp = segment.maxTimestamp;
  segment.createdMs = options.createdMs;
  // The write time of the scanned batches is unknown. Using the current time keeps retention from deleting them too early.
  segment.modifiedMs = batches > 0 ? options.nowMs : options.createdMs;
  segment.onDisk = segment.sizeChecked = true;
  return { segment, inspection, headerCrc, batchCount: batches, lastEpoch, foundNewEpochs: foundEpochs, sparseTo };
}
