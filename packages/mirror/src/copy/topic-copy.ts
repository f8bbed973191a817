// What a running mirror knows about a topic. None of it is saved locally: after a restart, the mirror reads it from the two clusters.
import { offsetIn, type Offsets } from "../side.ts";
import { type MirroredPair, syncedMs } from "../topics/pairs.ts";
import { tombstoneRisk, trusted } from "../topics/synced.ts";
import { CatchUp } from "./catch-up.ts";
import type { PartitionCopy } from "./partition-copy.ts";

export class TopicCopy {
  pair: MirroredPair;
  readonly partitions: PartitionCopy[] = [];
  /** Why the copy has stopped for good; null while it can continue. */
  divergence: string | null = null;
  /** Set when the topic is finished, deleted or stopped by somebody else. */
  isDropped = false;
  /** Whether the source has deleted records before the first copy (see `firstCopySettings`) reached them. */
  wasOvertaken = false;
  readonly #toStable = new CatchUp();
  readonly #toEnd = new CatchUp();

  constructor(pair: MirroredPair, nowMs: number) {
    this.pair = pair;
    this.update(pair, nowMs);
    this.#toEnd.reachedMs = this.syncedMs;
  }

  /** Takes over the synced time from the target's settings if it is later, because another mirror may have copied records meanwhile. */
  update(pair: MirroredPair, nowMs: number): void {
    this.pair = pair;
    this.#toStable.reachedMs = Math.max(trusted(this.syncedMs, nowMs), trusted(syncedMs(pair.target), nowMs));
    this.#toEnd.reachedMs = Math.min(this.completeMs, this.syncedMs);
  }

  /** The "synced time": the copy has all records that a read_committed consumer could read in the source at this wall time. */
  get syncedMs(): number {
    return this.#toStable.reachedMs;
  }

  /** Like `syncedMs`, but the copy must also have the records that wait behind an open transaction. */
  get completeMs(): number {
    return this.#toEnd.reachedMs;
  }

  get isActive(): boolean {
    return !this.isDropped && this.divergence === null;
  }

  /** The end offsets of the copy's partitions. Null unless every partition is located and has reached the source's log start offset. */
  get endOffsets(): number[] | null {
    const ends = this.partitions.flatMap(({ state }) =>
      state.kind === "located" && state.offset === state.endOffset ? state.endOffset : [],
    );
    return ends.length === this.partitions.length ? ends : null;
  }

  /** @param timeMs the wall time just before the offsets were requested */
  onSourceOffsets(timeMs: number, { stable, ends }: Readonly<Record<"stable" | "ends", Offsets>>): void {
    const { partitions } = this;
    const own = (offsets: Offsets): number[] => partitions.map((each) => offsetIn(offsets, each));
    this.#toStable.onOffsets(timeMs, own(stable), partitions);
    this.#toEnd.onOffsets(timeMs, own(ends), partitions);
  }

  /**
   * Call this when compaction has removed records before they were copied.
   * @throws DivergedError if those records may include a tombstone that the copy needs
   */
  requireTombstones(nowMs: number): void {
    const risk = tombstoneRisk(this.pair.source, nowMs - this.syncedMs);
    if (risk !== null) throw risk;
  }
}
