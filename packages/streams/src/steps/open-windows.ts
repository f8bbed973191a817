import { windowKeyPrefix } from "../program/codecs.ts";
import type { StreamRecord, Windowed } from "../record.ts";
import type { StepContext } from "../program/step.ts";
import type { WindowedTable } from "../program/table-internals.ts";
import type { StepTime } from "../state/step-time.ts";
import type { Store } from "../state/store.ts";

/**
 * The store keys of a step's two progress markers, whose values are times. Windows that start before `EMITTED_UNTIL` have been emitted, and
 * windows that start before `DELETED_UNTIL` have been deleted. The two strings are stored, so they must not change.
 */
export const [EMITTED_UNTIL, DELETED_UNTIL] = ["told", "forgotten"];

/** The stream time of a joined table may lag behind this step's by the retention time, or by this much if that is longer. */
const MIN_ALLOWED_LAG_MS = 60_000;

/** Defines when the windows of one kind begin, close and are deleted. */
export interface WindowTimes {
  /** The end of the window that begins at a time. */
  endOf(start: number): number;
  /** Whether the end of a window is inclusive. */
  readonly includesEnd: boolean;
  /** The earliest start that a window containing the time `ms` can have. It is not rounded up to a multiple of `everyMs`. */
  earliestStartContaining(ms: number): number;
  /** Windows begin at multiples of this time. */
  readonly everyMs: number;
  /** How long after its end a window still accepts records. */
  readonly graceMs: number;
  readonly retentionMs: number;
  /** Whether each result is emitted once, when its window closes, instead of at every change. */
  readonly onClose: boolean;
}

/**
 * Manages the windows of one task and their results. As stream time advances, windows close, and after the retention time they are deleted.
 */
export class OpenWindows<A, K> {
  /**
   * The stream time of this step (processor). Its store also holds the progress markers: `doneUntil` reads one, and `setDone` writes it.
   */
  readonly time: StepTime;
  readonly #times: WindowTimes;
  readonly #context: StepContext;
  readonly #results: Store<A, Windowed<K>>;
  /** Identifies the stream times of the joined tables that look up these results. */
  readonly #neededBy: WindowedTable["neededBy"];
  /**
   * Earlier runs have emitted or deleted the windows that start before this time. Those windows stay closed even if the grace has become
   * longer since, or they would lose records without a report or begin again from nothing.
   */
  readonly #closedUntil: number;

  constructor(
    times: WindowTimes,
    context: StepContext,
    results: Store<A, Windowed<K>>,
    time: StepTime,
    neededBy: WindowedTable["neededBy"],
  ) {
    this.#times = times;
    this.#context = context;
    this.#results = results;
    this.time = time;
    this.#neededBy = neededBy;
    this.#closedUntil = Math.max(time.doneUntil(EMITTED_UNTIL), time.doneUntil(DELETED_UNTIL));
  }

  /** The grace of the windows that start before this time is over. */
  get openFrom(): number {
    return this.#times.earliestStartContaining(this.time.streamMs - this.#times.graceMs);
  }

  /** Windows that start at or after the returned time accept a record with this arrival time. */
  openFromAt(arrivalMs: number): number {
    return Math.max(this.#closedUntil, this.#times.earliestStartContaining(arrivalMs - this.#times.graceMs));
  }

  /**
   * The earliest timestamp that a result still to be emitted can have: the last millisecond of the earliest open window. Infinity without
   * `onClose`, because every change is then emitted at once.
   */
  get pendingMs(): number {
    const { everyMs, includesEnd, onClose } = this.#times;
    return onClose ? this.#times.endOf(Math.ceil(this.openFrom / everyMs) * everyMs) - (includesEnd ? 0 : 1) : Infinity;
  }

  /** The stream time at which the first window closes whose result is still to be emitted; Infinity if there is none. */
  async nextDueMs(): Promise<number> {
    const { graceMs, includesEnd, onClose } = this.#times;
    if (onClose)
      for await (const [{ end }] of this.#results.scan(windowKeyPrefix(this.time.doneUntil(EMITTED_UNTIL))))
        return end + graceMs + (includesEnd ? 1 : 0);
    return Infinity;
  }

  has(key: K, start: number): boolean {
    return this.#results.get({ key, start, end: this.#times.endOf(start) }) !== null;
  }

  /** Updates the result of a window with a record. */
  change(record: StreamRecord, key: K, start: number, next: (before: A | null) => A | null): void {
    const window = { key, start, end: this.#times.endOf(start) };
    const value = this.#results.change(window, next);
    if (!this.#times.onClose) this.#context.forward({ key: window, value, timestamp: record.timestamp, headers: record.headers });
  }

  /** With `onClose`, emits the results of windows that have closed. Deletes windows after their retention time.
   * @returns the range of start times whose windows were deleted */
  async closeDueWindows(): Promise<readonly [fromMs: number, untilMs: number]> {
    if (this.#times.onClose) await this.#visitNew(EMITTED_UNTIL, this.openFrom, (windows) => this.#emitInOrder(windows));
    return await this.#visitNew(DELETED_UNTIL, this.#keepFrom(), async (windows) => {
      for await (const [key] of windows) this.#results.set(key, null);
    });
  }

  /** A scan does not sort uncommitted windows, and the order of results must not depend on where transactions end. */
  async #emitInOrder(windows: AsyncIterable<[Windowed<K>, A]>): Promise<void> {
    const closed: [Windowed<K>, A][] = [];
    for await (const window of windows) closed.push(window);
    for (const [key, after] of closed.sort(([one], [other]) => one.start - other.start)) {
      const record = { key, value: { before: null, after }, timestamp: this.#times.includesEnd ? key.end : key.end - 1, headers: [] };
      this.#context.attempt(() => this.#context.forward(record));
    }
  }

  /**
   * The start of the earliest window to keep. A closed window is kept for the retention time. It is also kept until each joined table has
   * emitted the same window, because that table looks up the result here when it emits.
   */
  #keepFrom(): number {
    const { retentionMs } = this.#times;
    const joinedTimes = this.#context.otherTimes(this.#neededBy);
    // A joined table that gets no records would keep windows here forever. So limit its lag: `observe` advances its stream time as a record
    // would.
    for (const joined of joinedTimes) joined.observe(this.time.streamMs - Math.max(retentionMs, MIN_ALLOWED_LAG_MS));
    return Math.min(this.openFrom - retentionMs, ...joinedTimes.map((joined) => joined.doneUntil(EMITTED_UNTIL)));
  }

  /**
   * Calls `visit` with the windows that begin before `until` and that no earlier call has visited. The progress is stored under the key
   * `marker`.
   */
  async #visitNew(
    marker: string,
    until: number,
    visit: (windows: AsyncIterable<[Windowed<K>, A]>) => Promise<void>,
  ): Promise<readonly [number, number]> {
    const { everyMs } = this.#times;
    const from = this.time.doneUntil(marker);
    const end = Math.ceil(until / everyMs) * everyMs;
    if (end <= from) return [from, from];
    // The keys in the store begin with the start of their window.
    await visit(this.#results.scan(windowKeyPrefix(from), windowKeyPrefix(end)));
    this.time.setDone(marker, end);
    return [from, end];
  }
}
