import { pushTo } from "@ottla/host";

/** Times are rounded up to a multiple of this, so that items with neighbouring times share an entry. */
const RESOLUTION_MS = 100;

/** Holds items until the time that was given for each has come. */
export class Schedule<Item> {
  readonly #byTime = new Map<number, Item[]>();
  /** Items that are still in `#byTime`. Finding one there visits all items, so they are removed together, before the next use. */
  readonly #deleted = new Set<Item>();
  /** A lower bound of the times in `#byTime`. */
  #earliestMs = Infinity;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(item: Item, atMs: number): void {
    if (this.#deleted.has(item)) this.#removeDeleted();
    const time = Math.ceil(atMs / RESOLUTION_MS) * RESOLUTION_MS;
    pushTo(this.#byTime, time, item);
    this.#earliestMs = Math.min(this.#earliestMs, time);
    this.#size++;
  }

  /** @param item must be in the schedule */
  delete(item: Item): void {
    this.#deleted.add(item);
    this.#size--;
  }

  /** Removes and returns the items whose time has come. */
  takeDue(nowMs: number): Item[] {
    this.#removeDeleted();
    const due: Item[] = [];
    // Normally the loop steps through time by RESOLUTION_MS. After a jump of the clock it is cheaper to visit only the times that have
    // items.
    const hasJumped = (nowMs - this.#earliestMs) / RESOLUTION_MS > this.#byTime.size;
    const sortedTimes = hasJumped ? [...this.#byTime.keys()].sort((one, other) => one - other) : null;
    for (
      let at = 0;
      this.#size > 0 && this.#earliestMs <= nowMs;
      this.#earliestMs = sortedTimes?.[at++] ?? this.#earliestMs + RESOLUTION_MS
    ) {
      const items = this.#byTime.get(this.#earliestMs);
      if (!items) continue;
      this.#byTime.delete(this.#earliestMs);
      this.#size -= items.length;
      for (const item of items) due.push(item);
    }
    if (this.#size === 0) this.#earliestMs = Infinity;
    return due;
  }

  #removeDeleted(): void {
    if (this.#deleted.size === 0) return;
    for (const [time, items] of this.#byTime) {
      const kept = items.filter((item) => !this.#deleted.has(item));
      if (kept.length === 0) this.#byTime.delete(time);
      else this.#byTime.set(time, kept);
    }
    this.#deleted.clear();
  }
}
