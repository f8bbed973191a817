import type { pb } from "@ottla/protocol";
import type { Replica } from "../replica.ts";

/**
 * Keeps a replica that a reassignment adds out of the ISR until its copy is synced (invariant P26 in docs/internals/invariants.md). The old
 * replica is deleted as soon as the new one is in sync. A flush policy other than `commit` may cost the latest records in a power failure,
 * but in a new copy the oldest records are unsynced too.
 */
export class NewCopy {
  readonly #replica: Replica;
  /**
   * The end of the log when it had caught up with the leader; null while it is catching up. It does not rise with later records, or the
   * copy of a busy partition would never count as synced.
   */
  #caughtUpAt: number | null = null;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** Whether the replica is being added, and the leader must therefore count only its synced records. */
  awaitsSync(record: pb.PartitionRecord): boolean {
    return this.#isBeingAdded(record) && !this.#isSynced;
  }

  /** Call this with each high watermark that the leader sends. Syncs the copy once it has caught up. */
  onHighWatermark(record: pb.PartitionRecord, highWatermark: number): void {
    if (!this.#isBeingAdded(record)) return;
    const { log } = this.#replica;
    if (log.endOffset < highWatermark) {
      if (this.#isSynced) this.reset();
    } else if (this.#caughtUpAt === null) {
      this.#caughtUpAt = log.endOffset;
      // If the sync fails, so does the log, which the follower notices.
      if (log.durableOffset < log.endOffset) log.flush().catch(() => undefined);
    }
  }

  /** Call this when the follower attaches to its leader, which may be far ahead by then. */
  reset(): void {
    this.#caughtUpAt = null;
  }

  get #isSynced(): boolean {
    return this.#caughtUpAt !== null && this.#replica.log.durableOffset >= this.#caughtUpAt;
  }

  #isBeingAdded({ adding, isr }: pb.PartitionRecord): boolean {
    const { environment, settings } = this.#replica;
    return adding.includes(environment.nodeId) && !isr.includes(environment.nodeId) && settings.flushPolicy.kind !== "commit";
  }
}
