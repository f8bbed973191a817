// A gap's markers are right for a log that has the batches before the gap and none of those in it. A follower or a remote log that ends
// among the given-up offsets has some of them, and so other open transactions.
import { type Log, LogDamagedError } from "@ottla/log";
import { type pb, readBatchHeader, readEndMarker } from "@ottla/protocol";

/** The transaction number of the markers that `ottla recover` writes into a gap. */
export const GAP_MARKER_NUMBER = -1;

/** Whether these bytes begin with a marker that was written into a gap. */
export function beginsWithGapMarker(bytes: Uint8Array): boolean {
  const header = readBatchHeader(bytes);
  return header.isControl && readEndMarker(header, bytes.subarray(0, header.sizeBytes))?.number === GAP_MARKER_NUMBER;
}

interface GivenUp extends pb.OffsetRange {
  /** Those that were written at these offsets. */
  readonly markers: readonly Uint8Array[];
}

/** The given-up offsets that include both `offset` and the one before it; null if there are none. */
export async function givenUpAround(log: Log, offset: number): Promise<GivenUp | null> {
  let [from, until] = [offset, offset];
  const markers: Uint8Array[] = [];
  for (let next; (next = await givenUpAt(log, until)) !== null; until = next.until) markers.push(...next.markers);
  if (until === offset) return null;
  for (let previous; (previous = await givenUpAt(log, from - 1)) !== null; from = previous.from) markers.unshift(...previous.markers);
  return from === offset ? null : { from, until, markers };
}

async function givenUpAt(log: Log, offset: number): Promise<GivenUp | null> {
  if (offset < log.startOffset || offset >= log.endOffset) return null;
  const gap = log.gapAt(offset);
  if (gap !== null) return gap.accepted ? { from: log.damageAt(offset)?.from ?? offset, until: gap.until, markers: [] } : null;
  try {
    const [bytes] = (await log.read({ from: offset, until: offset + 1, maxBytes: 1 })).parts;
    return bytes !== undefined && beginsWithGapMarker(bytes) ? { from: offset, until: offset + 1, markers: [bytes] } : null;
  } catch (error) {
    if (error instanceof LogDamagedError) return null;
    throw error;
  }
}
