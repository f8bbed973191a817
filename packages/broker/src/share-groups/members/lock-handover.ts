import type { pb } from "@ottla/protocol";

/**
 * How long a new leader waits for a member that is not connected to it. A live member may need a heartbeat interval to learn of the leader
 * change, and then several round trips to connect. If a member has crashed, the records from before the election are withheld for this
 * long.
 */
const WAIT_MS = 15_000;
/**
 * How long a new leader waits for a member that is connected to it. This wait is longer, because such a member is known to be alive, and on
 * a slow link the news of the leader change may be queued behind records.
 */
const CONNECTED_WAIT_MS = 30_000;

/**
 * The time after a leader change in which the members of a share group reclaim the locks that earlier leaders gave them. The new leader
 * cannot know which records were locked, so it withholds all records from before its election until every member has reported its locks, or
 * the wait has timed out.
 */
export class LockHandover {
  /** The log end at the start of this leader's epoch. No earlier leader can have delivered a record at or beyond it. */
  readonly endOffset: number;
  readonly #awaited: Set<string>;
  /** Members that are not listed never report, so the wait for them must time out. */
  readonly #hasUnlisted: boolean;
  readonly #latestEndMs: number;
  #sinceMs: number;

  /** @param lockMs how long a lock lasts; after that, all locks of earlier leaders have expired */
  constructor(endOffset: number, { ids, hasUnlisted }: pb.ShareMemberList, nowMs: number, lockMs: number) {
    this.endOffset = endOffset;
    this.#awaited = new Set(ids);
    this.#hasUnlisted = hasUnlisted;
    this.#latestEndMs = nowMs + lockMs;
    this.#sinceMs = nowMs;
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
    this.#sinceMs = nowMs;
  }

  isOver(nowMs: number, isConnected: (member: string) => boolean): boolean {
    if ((this.#awaited.size === 0 && !this.#hasUnlisted) || nowMs >= this.#latestEndMs) return true;
    const waitedMs = nowMs - this.#sinceMs;
    return waitedMs >= CONNECTED_WAIT_MS || (waitedMs >= WAIT_MS && ![...this.#awaited].some(isConnected));
  }
}
