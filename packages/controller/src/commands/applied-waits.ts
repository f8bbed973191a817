/** An answer that waits until these nodes have applied the entry `index`. */
interface Wait {
  readonly index: number;
  readonly nodes: Set<number>;
  readonly deadlineMs: number;
  readonly done: () => void;
}

/** Delays the answer to a command until the given brokers have applied its log entry, or until a deadline. */
export class AppliedWaits {
  /** By node id: the last index that the broker has applied. */
  readonly #applied = new Map<number, number>();
  #waits: Wait[] = [];

  /** Called when a broker reports that it has applied the log up to `index`. Releases the answers that wait for no other broker. */
  onApplied(nodeId: number, index: number): void {
    if (index <= (this.#applied.get(nodeId) ?? 0)) return;
    this.#applied.set(nodeId, index);
    for (const wait of this.#waits) if (wait.index <= index) wait.nodes.delete(nodeId);
    this.#finish((wait) => wait.nodes.size === 0);
  }

  /** Called when a new incarnation of the broker registers, which has applied nothing. */
  forget(nodeId: number): void {
    this.#applied.delete(nodeId);
  }

  /** Calls `done` once all nodes have applied the entry at `index`, or at the deadline. */
  wait(index: number, nodes: Iterable<number>, deadlineMs: number, done: () => void): void {
    const missing = new Set([...nodes].filter((nodeId) => (this.#applied.get(nodeId) ?? 0) < index));
    if (missing.size === 0) done();
    else this.#waits.push({ index, nodes: missing, deadlineMs, done });
  }

  /** Called periodically. Releases the answers whose deadline has passed. */
  expire(nowMs: number): void {
    this.#finish((wait) => wait.deadlineMs <= nowMs);
  }

  /** Drops all waits without calling `done`. Called when this controller stops leading. */
  clear(): void {
    this.#waits = [];
  }

  #finish(ended: (wait: Wait) => boolean): void {
    const done = this.#waits.filter(ended);
    if (done.length === 0) return;
    this.#waits = this.#waits.filter((wait) => !done.includes(wait));
    for (const wait of done) wait.done();
  }
}
