import type { Log } from "@ottla/log";
import { describeExtent, type ExtentRange, type NewExtent } from "@ottla/remote";

/** Reads about `maxBytes` from the start of a range. Offsets below the log's start are left without batches.
 * @returns null if no batch ends within the range
 * @throws as `Log.read` */
export async function readExtent(log: Log, range: ExtentRange, maxBytes: number, nowMs: number): Promise<NewExtent | null> {
  const parts: Uint8Array[] = [];
  let at = Math.min(range.until, Math.max(range.from, log.startOffset));
  // A read ends with its segment. One that is nearly full is not topped up, which would mean copying it.
  for (let bytes = 0; at < range.until && bytes < maxBytes / 2;) {
    const read = await log.read({ from: at, until: range.until, maxBytes: maxBytes - bytes });
    if (read.nextOffset === at) break;
    parts.push(...read.parts);
    bytes += read.bytes;
    at = read.nextOffset;
  }
  if (at === range.from) return null;
  const [only] = parts;
  const bytes = only !== undefined && parts.length === 1 ? only : Buffer.concat(parts);
  return describeExtent(bytes, { ...range, until: at }, log.epochAt(at - 1) ?? -1, nowMs);
}
