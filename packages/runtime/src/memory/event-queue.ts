export interface Event {
  readonly atMs: number;
  readonly sequence: number;
  run: () => void;
  cancelled: boolean;
}

/**
 * The timers of the simulated clock, ordered by time in a heap. Cancelling only marks an event, because most timers are cancelled; `next`
 * drops it when it reaches the top.
 */
export class EventQueue {
  readonly #heap: Event[] = [];
  #sequence = 0;

  add(atMs: number, run: () => void): Event {
    const event: Event = { atMs, sequence: this.#sequence, run, cancelled: false };
    this.#sequence += 1;
    const heap = this.#heap;
    let at = heap.length;
    while (at > 0) {
      const parentIndex = (at - 1) >>> 1;
      const parent = heap[parentIndex];
      if (parent === undefined || isBefore(parent, event)) break;
      heap[at] = parent;
      at = parentIndex;
    }
    heap[at] = event;
    return event;
  }

  /**
   * Removes and returns the next event; events of the same time come in the order in which they were added. Null when none is due by
   * `untilMs`.
   */
  next(untilMs: number): Event | null {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || (first.atMs > untilMs && !first.cancelled)) return null;
      this.#removeFirst();
      if (!first.cancelled) return first;
    }
  }

  get idle(): boolean {
    return this.#heap.every((event) => event.cancelled);
  }

  #removeFirst(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let at = 0;
    for (;;) {
      let childIndex = 2 * at + 1;
      let child = heap[childIndex];
      if (child === undefined) break;
      const other = heap[childIndex + 1];
      if (other !== undefined && isBefore(other, child)) {
        childIndex += 1;
        child = other;
      }
      if (isBefore(last, child)) break;
      heap[at] = child;
      at = childIndex;
    }
    heap[at] = last;
  }
}

function isBefore(one: Event, other: Event): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.sequence < other.sequence);
}
