// What a running mirror knows of a topic. A restart finds all of it in the two clusters again.
import { DivergedError } from "../records/plan-import.ts";
import { tombstoneRetentionMs } from "../side.ts";
import { type MirroredPair, syncedMs } from "../topics/pairs.ts";
import type { PartitionCopy } from "./partition-copy.ts";

const MAX_CLOCK_SKEW_MS = 60_000;

export class TopicCopy {
  pair: MirroredPair;
  readonly partitions: PartitionCopy[] = [];
  /** Why it has stopped for good. */
  divergence: string | null = null;
  /** Set when the topic is finished, deleted or stopped by somebody else. */
  isDropped = false;
  /** The wall time up to which the copy has all that the source had committed. */
  syncedMs = 0;
  /** The source's stable offsets at a later time, until the copy has reached them. */
  #goal: { readonly timeMs: number; readonly offsets: readonly number[] } | null = null;

  constructor(pair: MirroredPair) {
    this.pair = pair;
  }

  /** Another mirror may have done the work meanwhile. */
  update(pair: MirroredPair, nowMs: number): void {
    this.pair = pair;
    // A time from a clock that was ahead would turn off the check of tombstones.
    this.syncedMs = Math.max(0, ...[this.syncedMs, syncedMs(pair.target)].filter((ms) => ms <= nowMs + MAX_CLOCK_SKEW_MS));
  }

  get isActive(): boolean {
    return !this.isDropped && this.divergence === null;
  }

  /** Where the partitions end; null unless each is located, and has reached the source's start. */
  get endOffsets(): number[] | null {
    const ends = this.partitions.flatMap(({ state }) =>
      state.kind === "located" && state.offset === state.endOffset ? state.endOffset : [],
    );
    return ends.length === this.partitions.length ? ends : null;
  }

  /** @param timeMs from before the offsets were requested */
  onStableOffsets(timeMs: number, offsets: readonly number[]): void {
    this.#reachGoal();
    this.#goal ??= { timeMs, offsets };
    this.#reachGoal();
  }

  /**
   * Called when compaction has removed records before they were copied.
   * The source keeps a tombstone for delete.retention.ms after compaction first meets it. For the keys that the copy has, that was after
   * `syncedMs` (M2).
   * @throws DivergedError
   */
  requireTombstones(nowMs: number): void {
    const lagMs = Math.round(nowMs - this.syncedMs);
    const retentionMs = tombstoneRetentionMs(this.pair.source);
    if (lagMs > retentionMs)
      throw new DivergedError(
        `the copy lags by ${lagMs} ms on the mirror's clock, more than the source's delete.retention.ms=${retentionMs}, and may keep keys whose tombstones are gone; raise that setting`,
      );
  }

  #reachGoal(): void {
    if (this.#goal?.offsets.every((offset, at) => this.partitions[at]?.hasReached(offset) === true) !== true) return;
    this.syncedMs = Math.max(this.syncedMs, this.#goal.timeMs);
    this.#goal = null;
  }
}
