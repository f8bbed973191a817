import type { pb } from "@ottla/protocol";
import { describeExtent, type ExtentRange, type NewExtent } from "./describe-extent.ts";

/** The part of a leader's `Log` that an upload needs. The members are documented in `Log`. */
export interface SourceLog {
  readonly startOffset: number;
  readonly endOffset: number;
  readonly tombstonesRemovedTo: number;
  readonly deletionsRemovedTo: number;
  epochAt(offset: number): number | null;
  read(range: {
    from: number;
    until: number;
    maxBytes: number;
  }): Promise<{ parts: readonly Uint8Array[]; bytes: number; nextOffset: number }>;
}

/**
 * Whether the log has the uploaded records, judged by the leader epoch of the last uploaded offset. If the log has already deleted that
 * offset, or the epoch is unknown, the answer is yes. The answer is no only after committed records were lost, as in an unclean election.
 */
export function continuesLog(uploaded: Pick<pb.RemoteUpload, "endOffset" | "lastEpoch"> | undefined, log: SourceLog): boolean {
  if (uploaded === undefined) return true;
  const { endOffset, lastEpoch } = uploaded;
  if (endOffset > log.endOffset) return false;
  return endOffset <= log.startOffset || lastEpoch < 0 || log.epochAt(endOffset - 1) === lastEpoch;
}

/**
 * Reads about `maxBytes` from the start of a range. If the range begins below the log's start, the extent covers those offsets too, but has
 * no batches for them.
 * @returns null if no batch ends within the range
 * @throws the errors of the log
 */
export async function readExtent(log: SourceLog, range: ExtentRange, maxBytes: number, nowMs: number): Promise<NewExtent | null> {
  const parts: Uint8Array[] = [];
  let at = Math.min(range.until, Math.max(range.from, log.startOffset));
  // A read stops at the end of a segment. If we have at least half of `maxBytes`, we read no more, because joining the parts copies them.
  for (let bytes = 0; at < range.until && bytes < maxBytes / 2;) {
    const read = await log.read({ from: at, until: range.until, maxBytes: maxBytes - bytes });
    if (read.nextOffset === at) break;
    parts.push(...read.parts);
    bytes += read.bytes;
    // A read skips offsets that were given up, so its next offset may be beyond `until`.
    at = Math.min(read.nextOffset, range.until);
  }
  if (at === range.from) return null;
  const [only] = parts;
  const bytes = only !== undefined && parts.length === 1 ? only : Buffer.concat(parts);
  return describeExtent(bytes, { ...range, until: at }, log.epochAt(at - 1) ?? -1, nowMs);
}
