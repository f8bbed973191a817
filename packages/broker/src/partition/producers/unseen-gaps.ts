import type { Log } from "@ottla/log";

/**
 * Damaged offsets that the producers' state has skipped, and that nobody has given up yet. They may hold end markers, so what the state
 * says about the transactions that were open there may be wrong.
 */
export interface UnseenGap {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  /** The first offset of the oldest transaction that was open at `from`; `from` if none was. */
  readonly openFrom: number;
}

/** Whether some of the gap's offsets were repaired, restored or given up. A state that has skipped them must be read again. */
export function hasChanged({ from, until }: UnseenGap, log: Log): boolean {
  for (let offset = Math.max(from, log.startOffset); offset < until;) {
    const gap = log.gapAt(offset);
    if (gap === null || gap.accepted) return true;
    offset = gap.until;
  }
  return false;
}
