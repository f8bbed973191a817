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
  /** Those of them that are not known to be gone. */
  readonly #unknown: Set<number>;
  readonly #retries: (() => void)[] = [];
  readonly #fenceAll: () => void;

  /** @param fenceAll queues the decision that fences the brokers; that decision calls {@link end} */
  constructor(live: readonly { readonly nodeId: number }[], fenceAll: () => void) {
    // A single broker stays eligible anyway.
    this.#brokers = new Set(live.length > 1 ? live.map(({ nodeId }) => nodeId) : []);
    this.#unknown = new Set(this.#brokers);
    this.#fenceAll = fenceAll;
  }

  /** Notes that a broker's process is gone, and has all brokers fenced if it was the last.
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

  end(): void {
    this.#brokers.clear();
    for (const retry of this.#retries.splice(0)) retry();
  }
}
