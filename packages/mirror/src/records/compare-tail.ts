import type { Route } from "../route.ts";
import { isCompacted, type Topic } from "../side.ts";
import { compareKeys } from "./compare-keys.ts";
import { compareRange } from "./compare.ts";
import { DivergedError } from "./plan-import.ts";
import type { Range } from "./read.ts";

const FIRST_TAIL_OFFSETS = 32;
const TAIL_GROWTH = 16;
const LOST = "the source has lost records that were copied";

/**
 * Notices a source that was truncated and has grown again. A truncation replaces all that follows it, so the logs are compared back to the
 * last record that both have.
 * @returns the source's leader epoch at the range's last offset, if it is known
 * @throws DivergedError
 */
export async function requireSameTail(route: Route, topic: Topic, range: Range): Promise<number | undefined> {
  for (let offsets = FIRST_TAIL_OFFSETS; ; offsets *= TAIL_GROWTH) {
    const tail = { ...range, from: Math.max(range.from, range.until - offsets) };
    let records = 0;
    const compared = await compareRange(route, tail, isCompacted(topic), (count) => (records += count));
    if (compared.difference !== null) throw new DivergedError(`${LOST}: ${compared.difference}`);
    if (compared.equalRecords === 0 && tail.from > range.from) continue;
    // Compaction explains a record that only one side has, unless it is the latest of its key.
    const difference = compared.endsUnmatched ? await compareKeys(route, tail, records) : null;
    if (difference !== null) throw new DivergedError(`${LOST}, or has removed a tombstone before it was copied: ${difference}`);
    return compared.lastEpoch;
  }
}

/**
 * For a finished topic. The target deletes and compacts by itself since the finish, so only records that both sides have are compared.
 * @throws DivergedError
 */
export async function requireSameEnd(route: Route, range: Range): Promise<void> {
  const { difference } = await compareRange(route, { ...range, from: Math.max(range.from, range.until - FIRST_TAIL_OFFSETS) }, true);
  if (difference !== null) throw new DivergedError(`${LOST}: ${difference}`);
}
