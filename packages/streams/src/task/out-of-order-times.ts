const MAX_ENTRIES = 100_000;

/**
 * The records of a partition that are behind a record with a later time. Several tasks write a repartition topic, so the time of its next
 * record does not tell whether an earlier one is still to come.
 */
export class OutOfOrderTimes {
  /** The offset up to which records were added. */
  endOffset = 0;
  /** Both fields rise from each entry to the next. */
  #entries: { readonly offset: number; readonly ms: number }[] = [];
  /** The index of the first entry that has not been processed. */
  #first = 0;
  #latestMs = 0;
  readonly #maxEntries: number;

  constructor(maxEntries = MAX_ENTRIES) {
    this.#maxEntries = maxEntries;
  }

  /** Called for each record, in the order of their offsets. */
  add(offset: number, ms: number): void {
    if (ms >= this.#latestMs) {
      this.#latestMs = ms;
      return;
    }
    while (this.#entries.length > this.#first && (this.#entries.at(-1)?.ms ?? 0) >= ms) this.#entries.pop();
    this.#entries.push({ offset, ms });
    if (this.#entries.length > this.#maxEntries) this.#shrink();
  }

  /** The earliest time among the out-of-order records from this offset on, or a time before that; Infinity if there are none.
   * @param offset must not fall from one call to the next */
  earliestMsFrom(offset: number): number {
    while ((this.#entries[this.#first]?.offset ?? Infinity) < offset) this.#first++;
    return this.#entries[this.#first]?.ms ?? Infinity;
  }

  /** Merges neighbors if dropping the processed entries is not enough. A record may then be processed too early, but never too late. */
  #shrink(): void {
    const left = this.#entries.slice(this.#first);
    this.#first = 0;
    this.#entries =
      left.length <= this.#maxEntries / 2
        ? left
        : left.flatMap(({ offset, ms }, at) => (at % 2 === 0 ? { offset: left[at + 1]?.offset ?? offset, ms } : []));
  }
}
