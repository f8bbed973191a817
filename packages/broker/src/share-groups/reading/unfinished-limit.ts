/** The smallest reserve of a share partition (see {@link UnfinishedLimit}), however many share partitions there are. */
const LEAST_RESERVE = 100;
/** The part of the limit that the reserves of all share partitions add up to. */
const RESERVED_PART = 1 / 4;

/**
 * Limits the unfinished records of all share groups on this broker. A record that is not read stays in the log, so nothing is lost at the
 * limit. Even at the limit, each share partition may hold a certain number of unfinished records, its *reserve*, so that one group's
 * delayed records do not stop the other groups.
 */
export class UnfinishedLimit {
  readonly max: number;
  #count = 0;
  #partitions = 0;

  constructor(max: number) {
    this.max = max;
  }

  /** Records that were finished since the last {@link recount} are still included. */
  get count(): number {
    return this.#count;
  }

  get reserve(): number {
    return Math.max(LEAST_RESERVE, Math.floor((this.max * RESERVED_PART) / Math.max(1, this.#partitions)));
  }

  /** How many more records a share partition may read, if it has `size` unfinished ones. */
  roomFor(size: number): number {
    return Math.max(0, this.max - this.#count, this.reserve - size);
  }

  add(count: number): void {
    this.#count += count;
  }

  /** @returns whether share partitions that had no room may have some now */
  recount(partitions: Iterable<{ readonly size: number }>): boolean {
    const wasFull = this.#count >= this.max;
    this.#count = 0;
    this.#partitions = 0;
    for (const { size } of partitions) {
      this.#count += size;
      this.#partitions++;
    }
    return wasFull && this.#count < this.max;
  }
}
