/**
 * The first active controller after a start does not know whether all brokers went down with it, as in a power failure. If they did, they
 * must leave the in-sync replicas in one step, which keeps them all eligible as leaders. If they left one by one, the first would stop being
 * eligible although it has every committed record, and a partition could wait for a machine that never returns.
 *
 * So fencings and registrations wait here until one broker is heard from, or all are known to be gone. Each broker has a deadline for its
 * first heartbeat, which bounds the wait.
 */
export class PossibleOutage {
  /** The node ids of the brokers that were live at the election. Empty once the wait is over. */
  readonly #brokers: Set<number>;
  /** The brokers that may still be running. */
  readonly #unknown: Set<number>;
  readonly #retries: (() => void)[] = [];
  readonly #fenceAll: () => void;

  /** @param fenceAll called when all the brokers are known to be gone. It must fence them, and call {@link end} afterwards */
  constructor(live: readonly { readonly nodeId: number }[], fenceAll: () => void) {
    // A cluster with one live broker need not wait: the last replica to leave the in-sync replicas always stays eligible as leader.
    this.#brokers = new Set(live.length > 1 ? live.map(({ nodeId }) => nodeId) : []);
    this.#unknown = new Set(this.#brokers);
    this.#fenceAll = fenceAll;
  }

  /** Records that a broker's process is gone. If no other broker can still be running, calls `fenceAll`.
   * @returns true if the broker may not leave the in-sync replicas on its own yet; `retry` is then called when the wait is over */
  postpone(nodeId: number, retry: () => void): boolean {
    if (!this.#brokers.has(nodeId)) return false;
    this.#retries.push(retry);
    if (this.#unknown.delete(nodeId) && this.#unknown.size === 0) this.#fenceAll();
    return true;
  }

  onHeartbeat(nodeId: number): void {
    if (this.#brokers.has(nodeId)) this.end();
  }

  /** Ends the wait, and retries the fencings and registrations that were postponed. */
  end(): void {
    this.#brokers.clear();
    for (const retry of this.#retries.splice(0)) retry();
  }
}
