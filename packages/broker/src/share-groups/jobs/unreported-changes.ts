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
  readonly blockSize: number;
  #blocks = new Set<number>();
  #mustWriteStart = false;
  /** The end offset of the last report: records below it count as finished unless their block lists them. */
  #reportedEnd: number;
  /** The end offset of the next report. */
  #end: number;

  constructor(end: number, blockSize: number) {
    this.#reportedEnd = this.#end = end;
    this.blockSize = blockSize;
  }

  get hasAny(): boolean {
    return this.#blocks.size > 0 || this.#mustWriteStart;
  }

  /** Notes that the group's start offset has to be written. */
  addStartOffset(): void {
    this.#mustWriteStart = true;
  }

  /** Notes that the state of a record has changed, or of `length` records in a row. */
  add(offset: number, length = 1): void {
    this.#addBlocksOf(offset, length);
    this.#end = Math.max(this.#end, offset + length);
  }

  /** Notes that the block of an offset is to be written again. The end offset does not move, even if the block is beyond it. */
  addBlockOf(offset: number): void {
    this.#addBlocksOf(offset, 1);
  }

  /**
   * Moves the end without marking the blocks in between as changed, which may be millions. The caller adds the unfinished records that are
   * in them.
   */
  skipTo(end: number): void {
    this.#reportedEnd = Math.max(this.#reportedEnd, end);
    this.add(end - 1);
  }

  /** Returns the new end offset and the numbers of the changed blocks, and counts both as reported.
   * @returns null if nothing has changed */
  take(
    unfinishedIn: (from: number, until: number) => Iterable<{ offset: number; length: number }>,
  ): { readonly end: number; readonly blocks: ReadonlySet<number> } | null {
    if (!this.hasAny) return null;
    const [from, end, blocks] = [this.#reportedEnd, this.#end, this.#blocks];
    // Unfinished records between the previous end and the new one must be reported too, or they would count as finished.
    if (end - from > MAX_VISITED_BLOCKS * this.blockSize)
      for (const run of unfinishedIn(from, end)) this.#addBlocksOf(run.offset, run.length);
    else if (end > from) this.#addBlocksOf(from, end - from);
    this.#reportedEnd = end;
    this.#blocks = new Set();
    this.#mustWriteStart = false;
    return { end, blocks };
  }

  #addBlocksOf(offset: number, length: number): void {
    for (let block = Math.floor(offset / this.blockSize); block * this.blockSize < offset + length; block++) this.#blocks.add(block);
  }
}
