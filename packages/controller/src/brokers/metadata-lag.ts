/** A broker lags when it has not applied an entry that was committed this long ago. */
const MAX_LAG_MS = 1000;

/** Finds brokers whose metadata lags too far behind for them to lead partitions: they would give clients stale answers. */
export class MetadataLag {
  /** By node id: the last index of the metadata log that the broker has reported as applied. */
  readonly #applied = new Map<number, number>();
  /** The committed index at each recent tick, oldest first. */
  readonly #history: { readonly atMs: number; readonly index: number }[] = [];
  readonly #lagging = new Set<number>();
  readonly #heartbeatMs: number;

  /** @param heartbeatMs interval at which brokers report what they have applied; a report may be that old */
  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs;
  }

  get lagging(): ReadonlySet<number> {
    return this.#lagging;
  }

  /** Called when a broker reports that it has applied the metadata log up to `index`. */
  onApplied(nodeId: number, index: number): void {
    this.#applied.set(nodeId, Math.max(index, this.#applied.get(nodeId) ?? 0));
  }

  /** Called when a new incarnation of the broker registers, which has applied nothing. */
  forget(nodeId: number): void {
    this.#applied.delete(nodeId);
    this.#lagging.delete(nodeId);
  }

  tick(nowMs: number, committedIndex: number): void {
    this.#history.push({ atMs: nowMs, index: committedIndex });
    // Every broker should have applied `due`: the index that was committed at the last tick at or before `dueMs`.
    const dueMs = nowMs - MAX_LAG_MS - this.#heartbeatMs;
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
