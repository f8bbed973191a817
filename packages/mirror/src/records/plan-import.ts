// Turns the batches that the source has sent into an "import": batches that the target appends at the same offsets (ADR 0027). An import
// must cover every offset, so empty batches stand in for aborted batches, transaction markers and compacted offsets.
import { emptyBatch, limits } from "@ottla/protocol";
import { MirrorError } from "../errors.ts";
import type { ReadBatch } from "./read.ts";

/**
 * An import takes no further source batch once it has this many batches. The margin below the limit is for the empty batches that may still
 * be added before and after the last source batch.
 */
const MAX_BATCHES = limits.importedBatches - 32;

export interface Import {
  readonly bytes: Uint8Array;
  readonly endOffset: number;
  /** The source's leader epoch just before `endOffset`. */
  readonly lastEpoch: number | undefined;
  /** Whether compaction had removed records before the mirror read them. */
  readonly missesRecords: boolean;
}

/** The copy of a topic can never again be the same as its source. */
export class DivergedError extends MirrorError {
  override readonly name = "DivergedError";

  constructor(message: string) {
    super("DIVERGED", message);
  }
}

/**
 * Takes as many of the source's batches as one import may have, and covers the offsets between them with empty batches.
 * @param from the target's end offset
 * @param emptyUntil where the import ends if `batches` is empty. The caller knows that the source has no batch between `from` and this
 *   offset
 * @throws DivergedError
 */
export function planImport(batches: Iterable<ReadBatch>, from: number, emptyUntil: number): Import {
  const maxOffset = from + limits.importedOffsets;
  const parts: Uint8Array[] = [];
  let coveredTo = from;
  /** The largest timestamp of the batches that were left out since `coveredTo`. */
  let maxTimestamp = -1;
  const coverUntil = (until: number): void => {
    for (let baseOffset = coveredTo; baseOffset < until; baseOffset += limits.batchOffsets)
      parts.push(
        emptyBatch({ baseOffset, lastOffset: Math.min(until, baseOffset + limits.batchOffsets) - 1, leaderEpoch: -1, maxTimestamp }),
      );
    maxTimestamp = -1;
  };
  let endOffset = Math.min(emptyUntil, maxOffset);
  let lastEpoch: number | undefined;
  let missesRecords = false;
  for (const { header, bytes, hasRecords, followsCompaction } of batches) {
    if (parts.length >= MAX_BATCHES) break;
    missesRecords ||= followsCompaction;
    if (header.lastOffset >= maxOffset) {
      endOffset = Math.min(header.baseOffset, maxOffset);
      lastEpoch = undefined;
      break;
    }
    if (hasRecords) {
      if (header.baseOffset < coveredTo) throw new DivergedError(`the copy ends at offset ${coveredTo}, within a batch of the source`);
      coverUntil(header.baseOffset);
      parts.push(bytes);
      coveredTo = header.lastOffset + 1;
    } else maxTimestamp = Math.min(Math.max(maxTimestamp, header.maxTimestamp), Number.MAX_SAFE_INTEGER);
    endOffset = header.lastOffset + 1;
    lastEpoch = header.leaderEpoch;
  }
  coverUntil(endOffset);
  return { bytes: joined(parts), endOffset, lastEpoch, missesRecords };
}

/**
 * Concatenates the batches. If no empty batch was put between them, they usually still lie side by side in the fetch response, and are
 * returned without copying.
 */
function joined(parts: readonly Uint8Array[]): Uint8Array {
  const [first] = parts;
  if (first === undefined) return new Uint8Array();
  let end = first.byteOffset;
  for (const { buffer, byteOffset, length } of parts) {
    if (buffer !== first.buffer || byteOffset !== end) return Buffer.concat(parts);
    end += length;
  }
  return new Uint8Array(first.buffer, first.byteOffset, end - first.byteOffset);
}
