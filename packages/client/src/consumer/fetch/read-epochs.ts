/**
 * The leader epochs of the records that a consumer has fetched of a partition. Each fetch names the epoch of the last record, so that the
 * leader notices if its log has lost that record (KIP-320).
 */
export class ReadEpochs {
  /** The first fetched offset (`from`) of each epoch. Both rise from entry to entry, except for epochs of -1, which are unknown. */
  #starts: { readonly epoch: number; readonly from: number }[] = [];
  /** Nothing below this offset was fetched. */
  #firstOffset = 0;

  /** Called when batches of an epoch were fetched, from this offset on.
   * @param neededFrom the lowest offset for which {@link before} may still be called */
  add(epoch: number, from: number, neededFrom: number): void {
    if (this.#starts.at(-1)?.epoch === epoch) return;
    // An entry ends where the next one begins. Entries that end before `neededFrom` are dropped.
    this.#starts = this.#starts.filter((_, at) => (this.#starts[at + 1]?.from ?? Infinity) >= neededFrom);
    this.#starts.push({ epoch, from });
  }

  /** The epoch of the record before an offset; -1 if it is unknown. */
  before(offset: number): number {
    return this.#starts.findLast(({ from }) => from < offset)?.epoch ?? -1;
  }

  /** The first fetched offset in the epoch of the record before `offset`; `offset` itself if none is known. */
  startBefore(offset: number): number {
    const start = this.#starts.findLast(({ from }) => from < offset);
    return start === undefined || start.epoch < 0 ? offset : Math.max(start.from, this.#firstOffset);
  }

  /** Called when the records from `offset` on will be fetched again. */
  truncate(offset: number): void {
    this.#starts = this.#starts.filter(({ from }) => from < offset);
    this.#firstOffset = Math.min(this.#firstOffset, offset);
  }

  /** Forgets all epochs and starts again at `offset`.
   * @param epoch the epoch of the record before it, -1 if unknown */
  reset(offset: number, epoch: number): void {
    this.#starts = [{ epoch, from: offset - 1 }];
    this.#firstOffset = offset;
  }
}
