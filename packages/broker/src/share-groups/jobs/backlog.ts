import type { ShareRun } from "@ottla/protocol";

/** If the broker cannot open a batch (see `UnopenedBatch`), members are offered at most this many of its records at a time. */
export const UNOPENED_WINDOW = 1000;
/**
 * The most offsets in a backlog. The header of a batch may claim billions of offsets, so without a limit the controllers would have to
 * store millions of blocks for that batch.
 */
const OFFSETS_MAX = 10_000_000;

interface Range {
  from: number;
  until: number;
}

/**
 * The records of large batches that the broker cannot open, beyond the first {@link UNOPENED_WINDOW} of each batch. The members may be
 * unable to read such a batch too, and then never finish its records. If each of those records had its own state, they would use up the
 * partition's limit of unfinished records, and the group would get no later records. So the backlog keeps only ranges of offsets.
 */
export class Backlog {
  /** In ascending order of offsets. No range is empty. */
  #ranges: Range[] = [];

  /** The first offset; Infinity if there is none. */
  get start(): number {
    return this.#ranges[0]?.from ?? Infinity;
  }

  hasRoomFor(count: number): boolean {
    return this.#ranges.reduce((sum, { from, until }) => sum + until - from, count) <= OFFSETS_MAX;
  }

  /** @param from not below any offset that was added before */
  add(from: number, until: number): void {
    const last = this.#ranges.at(-1);
    if (last?.until === from) last.until = until;
    else this.#ranges.push({ from, until });
  }

  /** Whether {@link takeDue} would return offsets. */
  hasDue(unfinished: ReadonlyMap<number, unknown>): boolean {
    return this.#firstDue(unfinished) !== undefined;
  }

  /**
   * Removes and returns the next offsets of the first range that is due. A range is due once the record just before it is finished, because
   * that shows that the group is making progress in that batch.
   */
  takeDue(unfinished: ReadonlyMap<number, unknown>): number[] {
    const range = this.#firstDue(unfinished);
    if (range === undefined) return [];
    const offsets = Array.from({ length: Math.min(UNOPENED_WINDOW, range.until - range.from) }, () => range.from++);
    this.#ranges = this.#ranges.filter(({ from, until }) => from < until);
    return offsets;
  }

  /** @returns how many offsets were removed */
  removeBelow(start: number): number {
    const count = this.#ranges.reduce((sum, { from, until }) => sum + Math.max(0, Math.min(until, start) - from), 0);
    this.#ranges = this.#ranges.flatMap(({ from, until }) => (until <= start ? [] : { from: Math.max(from, start), until }));
    return count;
  }

  /** The part of the backlog between two offsets, as the controllers store it. */
  runsIn(from: number, until: number): ShareRun[] {
    return this.#ranges.flatMap((range) => {
      const offset = Math.max(from, range.from);
      const length = Math.min(until, range.until) - offset;
      return length > 0 ? { offset, length, state: "backlog", deliveries: 0, notBeforeMs: 0, pausedUntilMs: 0, pauseMs: 0 } : [];
    });
  }

  #firstDue(unfinished: ReadonlyMap<number, unknown>): Range | undefined {
    return this.#ranges.find(({ from }) => !unfinished.has(from - 1));
  }
}
