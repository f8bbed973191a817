/** Finds the nodes that have not reached an entry of the controllers' log which was committed some time ago. */
export class MetadataLag {
  /** By node id: the last index of the metadata log that the node has reported as applied. */
  readonly #applied = new Map<number, number>();
  /** The committed index at each recent tick, oldest first. */
  readonly #history: { readonly atMs: number; readonly index: number }[] = [];
  readonly #lagging = new Set<number>();
  readonly #maxLagMs: number;

  constructor(maxLagMs: number) {
    this.#maxLagMs = maxLagMs;
  }

  get lagging(): ReadonlySet<number> {
    return this.#lagging;
  }

  /** Called when a node reports that it has applied the metadata log up to `index`. */
  onApplied(nodeId: number, index: number): void {
    this.#applied.set(nodeId, Math.max(index, this.#applied.get(nodeId) ?? 0));
  }

  /** Called when the node may have less than it has reported, such as a new incarnation of a broker. */
  forget(nodeId: number): void {
    this.#applied.delete(nodeId);
    this.#lagging.delete(nodeId);
  }

  tick(nowMs: number, committedIndex: number): void {
    this.#history.push({ atMs: nowMs, index: committedIndex });
    // Every node should have applied `due`: the index that was committed at the last tick at or before `dueMs`.
    const dueMs = nowMs - this.#maxLagMs;
    while ((this.#history[1]?.atMs ?? Infinity) <= dueMs) this.#history.shift();
    const [oldest] = this.#history;
    const due = oldest && oldest.atMs <= dueMs ? oldest.index : 0;
    for (const [nodeId, index] of this.#applied) {
      if (index < due) this.#lagging.add(nodeId);
      else this.#lagging.delete(nodeId);
    }
  }

  clear(): void {
    this.#applied.clear();
    this.#lagging.clear();
    this.#history.length = 0;
  }
}
