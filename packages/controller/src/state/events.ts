/** Recent events, numbered from 1: either the events of the cluster, which `ottla cluster events` shows, or the events of one group. */
export class EventHistory<E extends { readonly number: number }> {
  readonly #byNumber = new Map<number, E>();
  #last = 0;

  /** The number of the newest event, 0 before the first. */
  get lastNumber(): number {
    return this.#last;
  }

  get size(): number {
    return this.#byNumber.size;
  }

  get(number: number): E | undefined {
    return this.#byNumber.get(number);
  }

  some(matches: (event: E) => boolean): boolean {
    for (const event of this.#byNumber.values()) if (matches(event)) return true;
    return false;
  }

  /** The events whose number is higher than `number`, oldest first. */
  *after(number: number): Iterable<E> {
    const oldest = this.#last - this.#byNumber.size;
    for (let at = Math.max(number, oldest) + 1; at <= this.#last; at++) {
      const event = this.#byNumber.get(at);
      if (event) yield event;
    }
  }

  /**
   * Replaces the event `before` by `after`; either may be null. Only a fixed number of events is kept, so a new event may replace the
   * oldest one. Also called with the two swapped, to undo a change that was not committed.
   */
  applyChange(before: E | null, after: E | null): void {
    if (before) this.#byNumber.delete(before.number);
    if (after) this.#byNumber.set(after.number, after);
    // Only the newest event is ever undone; `after` is then the older event that it had replaced.
    if (after && after.number > this.#last) this.#last = after.number;
    else if (before && before.number === this.#last) this.#last--;
  }
}
