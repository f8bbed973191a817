import type { Route } from "../route.ts";
import { isCompacted, type Topic } from "../side.ts";
import { compareKeys } from "./compare-keys.ts";
import { compareRange, type Comparison } from "./compare.ts";
import { DivergedError } from "./plan-import.ts";
import type { Range } from "./read.ts";

const FIRST_TAIL_OFFSETS = 32;
/**
 * The two logs are compared in a "tail": the last offsets of the range, at first `FIRST_TAIL_OFFSETS` of them. If that first tail has more
 * bytes than this, the comparison starts over with only the last offset. Otherwise each check could take minutes on a slow link.
 */
const FIRST_TAIL_BYTES = 64 * 1024;
const TAIL_GROWTH = 16;
const LOST = "the source has lost records that were copied";

/**
 * Detects that the source's log was truncated and has grown again. All records from the point of truncation on are then new, so it is
 * enough to compare the end of the range. The comparison goes back until it finds a record that both logs have.
 * @returns the source's leader epoch at the range's last offset, if it is known
 * @throws DivergedError
 */
export async function requireSameTail(route: Route, topic: Topic, range: Range): Promise<number | undefined> {
  const { compared, tail, records } = await compareTail(route, range, isCompacted(topic), range.from);
  // If only one side has the last records, compaction may have removed them from the other side. That is harmless only if both sides still
  // have the same latest value for each key.
  const difference = compared.endsUnmatched ? await compareKeys(route, tail, records) : null;
  if (difference !== null) throw new DivergedError(`${LOST}, or has removed a tombstone before it was copied: ${difference}`);
  return compared.lastEpoch;
}

/**
 * Like `requireSameTail`, but for a finished topic. Since the finish, the target applies retention and compaction on its own, so only the
 * records that both sides have are compared.
 * @throws DivergedError
 */
export async function requireSameEnd(route: Route, range: Range): Promise<void> {
  await compareTail(route, range, true, Math.max(range.from, range.until - FIRST_TAIL_OFFSETS));
}

/** Compares ever longer tails of the range, until a tail has a record that both sides have, or begins at `lowestOffset`.
 * @returns the last comparison, its range, and how many records the source has in it
 * @throws DivergedError */
async function compareTail(
  route: Route,
  range: Range,
  mayLackRecords: boolean,
  lowestOffset: number,
): Promise<{ compared: Comparison; tail: Range; records: number }> {
  for (let offsets = FIRST_TAIL_OFFSETS, maxBytes = FIRST_TAIL_BYTES; ; maxBytes = Infinity) {
    const tail = { ...range, from: Math.max(lowestOffset, range.until - offsets) };
    let records = 0;
    const compared = await compareRange(route, tail, { isCompacted: mayLackRecords, maxBytes, onRead: (count) => (records += count) });
    if (compared.difference !== null) throw new DivergedError(`${LOST}: ${compared.difference}`);
    if (compared.isCutShort) offsets = 1;
    else if (compared.equalRecords > 0 || tail.from === lowestOffset) return { compared, tail, records };
    else offsets *= offsets < FIRST_TAIL_OFFSETS ? 2 : TAIL_GROWTH;
  }
}
