// Turns the batches that the source has sent into a sequence of batches that covers every offset.
import { emptyBatch, limits } from "@ottla/protocol";
import { MirrorError } from "../errors.ts";
import type { ReadBatch } from "./read.ts";

/** Leaves room for the empty batches before and after the last batch. */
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
 * Takes as many batches as one import may have. All other offsets are covered by empty batches.
 * @param from the target's end offset
 * @param emptyUntil the source has no batch with an offset from `from` up to this one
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

/** Without transactions and compaction the parts still lie side by side in the response, and need no copy. */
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
