/**
 * How long a new leader waits for a member that does not reclaim its locks. The member may have crashed, or may not have noticed the leader
 * change because it does not fetch from the partition.
 */
const WAIT_MS = 5_000;

/**
 * The time after a leader change in which the members of a share group reclaim the locks that earlier leaders gave them. The new leader
 * cannot know which records were locked, so it withholds all records from before its election until every member has reported its locks, or
 * the wait has timed out.
 */
export class LockHandover {
  /** The log end at the start of this leader's epoch. No earlier leader can have delivered a record at or beyond it. */
  readonly endOffset: number;
  readonly #awaited: Set<string>;
  readonly #latestEndMs: number;
  #endMs: number;

  /** @param lockMs how long a lock lasts; after that, all locks of earlier leaders have expired */
  constructor(endOffset: number, members: readonly string[], nowMs: number, lockMs: number) {
    this.endOffset = endOffset;
    this.#awaited = new Set(members);
    this.#latestEndMs = nowMs + lockMs;
    this.#endMs = Math.min(nowMs + WAIT_MS, this.#latestEndMs);
  }

  /** Call this when a member has reclaimed its locks, has none to reclaim, or has left. */
  onReported(member: string): void {
    this.#awaited.delete(member);
  }

  /**
   * Restarts the wait. Call this with each request to reclaim locks: the request fails while the leader cannot read the locked records yet,
   * and no other member may get those records before the retry arrives.
   */
  prolong(nowMs: number): void {
    this.#endMs = Math.min(nowMs + WAIT_MS, this.#latestEndMs);
  }

  isOver(nowMs: number): boolean {
    return this.#awaited.size === 0 || nowMs >= this.#endMs;
  }
}
