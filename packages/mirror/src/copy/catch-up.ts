import type { PartitionCopy } from "./partition-copy.ts";

/**
 * Finds the time up to which a copy is complete. A busy source is always a little ahead, so this remembers the source's offsets at one
 * moment, and waits until the copy has reached them.
 */
export class CatchUp {
  /** The latest wall time whose offsets the copy has reached. */
  reachedMs = 0;
  /** The source's offsets that the copy has to reach next, and the time at which they were read. */
  #goal: { readonly timeMs: number; readonly offsets: readonly number[] } | null = null;

  /** @param timeMs the wall time just before the offsets were requested */
  onOffsets(timeMs: number, offsets: readonly number[], partitions: readonly PartitionCopy[]): void {
    this.#reachGoal(partitions);
    this.#goal ??= { timeMs, offsets };
    this.#reachGoal(partitions);
  }

  #reachGoal(partitions: readonly PartitionCopy[]): void {
    if (this.#goal?.offsets.every((offset, at) => partitions[at]?.hasReached(offset) === true) !== true) return;
    this.reachedMs = Math.max(this.reachedMs, this.#goal.timeMs);
    this.#goal = null;
  }
}
