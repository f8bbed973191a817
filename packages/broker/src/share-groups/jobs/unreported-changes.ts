/**
 * If the end offset advances by more blocks than this, only the blocks with unfinished records are reported, not every block in between. A
 * mirror topic may skip enough offsets to fill millions of blocks.
 */
const MAX_VISITED_BLOCKS = 1_000;

/**
 * Tracks which blocks of a share partition's state have changed and must be written to the controllers. A block is a fixed range of
 * offsets, and lists the records in that range that the group has not finished.
 */
export class UnreportedChanges {
  /** The offsets of the records whose state has changed. */
  #offsets: number[] = [];
  /** An offset of each block that is to be written again. */
  #blockOffsets: number[] = [];
  readonly #ranges: [from: number, until: number][] = [];
  #mustWriteStart = false;
  /** The end offset of the stored progress: records below it count as finished unless their block lists them. */
  #end: number;

  constructor(end: number) {
    this.#end = end;
  }

  get hasAny(): boolean {
    return this.#offsets.length > 0 || this.#blockOffsets.length > 0 || this.#mustWriteStart;
  }

  /** Notes that the group's start offset has to be written. */
  addStartOffset(): void {
    this.#mustWriteStart = true;
  }

  /** Notes that the state of a record has changed. */
  add(offset: number): void {
    this.#offsets.push(offset);
  }

  /** Notes that the state of all records from `from` to `until` (exclusive) has changed. */
  addRange(from: number, until: number): void {
    this.#ranges.push([from, until]);
    this.add(until - 1);
  }

  /** Notes that the block of an offset is to be written again. The end offset does not move, even if the block is beyond it. */
  addBlockOf(offset: number): void {
    this.#blockOffsets.push(offset);
  }

  /**
   * Moves the end without marking the blocks in between as changed, which may be millions. The caller adds the unfinished records that are
   * in them.
   */
  skipTo(end: number): void {
    this.#end = Math.max(this.#end, end);
    this.addBlockOf(end - 1);
  }

  /** Returns the new end offset and the numbers of the changed blocks, and counts both as reported.
   * @returns null if nothing has changed */
  take(
    blockSize: number,
    unfinishedIn: (from: number, until: number) => Iterable<{ offset: number; length: number }>,
  ): { readonly end: number; readonly blocks: ReadonlySet<number> } | null {
    if (!this.hasAny) return null;
    const before = this.#end;
    for (const offset of this.#offsets) this.#end = Math.max(this.#end, offset + 1);
    const blocks = new Set([...this.#offsets, ...this.#blockOffsets].map((offset) => Math.floor(offset / blockSize)));
    // Unfinished records between the previous end and the new one must be reported too, or they would count as finished.
    const length = this.#end - before;
    const whole = length > 0 ? [{ offset: before, length }] : [];
    for (const run of length > MAX_VISITED_BLOCKS * blockSize ? unfinishedIn(before, this.#end) : whole)
      for (let block = Math.floor(run.offset / blockSize); block * blockSize < run.offset + run.length; block++) blocks.add(block);
    if (this.#end > before) blocks.add(Math.floor((this.#end - 1) / blockSize));
    for (const [from, until] of this.#ranges.splice(0))
      for (let at = from; at < until; at += blockSize) blocks.add(Math.floor(at / blockSize));
    this.#offsets = [];
    this.#blockOffsets = [];
    this.#mustWriteStart = false;
    return { end: this.#end, blocks };
  }
}
