/** Above what there was before, growth that may be chance. */
const CHANCE_BYTES = 32 * 2 ** 20;

/** What a node's memory did while cases were run, to tell a level from growth. */
export class MemoryRecord {
  mostRssBytes = 0;
  readonly #liveBytes: number[] = [];

  add(rssBytes: number, liveBytes: number): void {
    this.mostRssBytes = Math.max(this.mostRssBytes, rssBytes);
    this.#liveBytes.push(liveBytes);
  }

  /** The least live memory in each tenth of the run, which leaves out a large request in progress. Empty after a short run. */
  tenths(): number[] {
    const { length } = this.#liveBytes;
    if (length < 10) return [];
    return Array.from({ length: 10 }, (_, at) => Math.min(...this.#liveBytes.slice((at * length) / 10, ((at + 1) * length) / 10)));
  }

  /** Whether the end needed more than the first half did. */
  get grows(): boolean {
    const tenths = this.tenths();
    return tenths.length > 0 && Math.min(...tenths.slice(8)) > Math.max(...tenths.slice(0, 5)) + CHANCE_BYTES;
  }
}
