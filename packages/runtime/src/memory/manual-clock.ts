import assert from "node:assert";
import type { Clock, Timer } from "../clock.ts";
import { pollEachTurn } from "../node/poll-each-turn.ts";
import { type Event, EventQueue } from "./event-queue.ts";

/** The wall-clock time at which virtual time starts: 1 January 2026. */
const START_MS = 1_767_225_600_000;

function doNothing(): void {}

/** The virtual time that all machines of a simulation share. */
export class Timeline {
  nowMs = 0;
  wallOffsetMs = START_MS;
  readonly #events = new EventQueue();
  #running = false;

  schedule(atMs: number, run: () => void): Event {
    return this.#events.add(atMs, run);
  }

  /** Runs the scheduled events in order, until `done` returns true or the next event is later than `untilMs`.
   * @returns whether `done` returned true */
  async play(untilMs: number, done: () => boolean): Promise<boolean> {
    assert(!this.#running, "virtual time is already being advanced; await that first");
    this.#running = true;
    try {
      return await pollEachTurn(() => {
        if (done()) return true;
        const event = this.#events.next(untilMs);
        if (event === null) return false;
        this.nowMs = Math.max(this.nowMs, event.atMs);
        event.run();
        return undefined;
      });
    } finally {
      this.#running = false;
    }
  }

  get idle(): boolean {
    return this.#events.idle;
  }
}

/** A clock that a test advances. Events run one after the other, and all pending promises settle between two of them. */
export class ManualClock implements Clock {
  readonly #timeline: Timeline;
  #stopped = false;

  constructor(timeline: Timeline = new Timeline()) {
    this.#timeline = timeline;
  }

  get timeline(): Timeline {
    return this.#timeline;
  }

  monotonicMs(): number {
    return this.#timeline.nowMs;
  }

  wallMs(): number {
    return Math.floor(this.#timeline.nowMs + this.#timeline.wallOffsetMs);
  }

  after(delayMs: number, run: () => void): Timer {
    if (this.#stopped) return { cancel: () => {} };
    const event = this.#timeline.schedule(this.#timeline.nowMs + Math.max(0, delayMs), () => {
      if (!this.#stopped) run();
    });
    return {
      cancel() {
        event.cancelled = true;
        // The event stays queued until its time, and must not keep what the callback refers to.
        event.run = doNothing;
      },
    };
  }

  /** `Clock.between` may run the callback at any time from `fromMs` to `untilMs` from now. This clock always chooses the latest. */
  between(_fromMs: number, untilMs: number, run: () => void): Timer {
    return this.after(untilMs, run);
  }

  soon(run: () => void): Timer {
    return this.after(0, run);
  }

  /** Advances the time by `ms` and runs all events that are due by then. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.#timeline.nowMs + ms;
    await this.#timeline.play(untilMs, () => false);
    this.#timeline.nowMs = untilMs;
  }

  /** Advances the time until `predicate` holds.
   * @throws Error after `limitMs` of virtual time, or when no event is left */
  async runUntil(predicate: () => boolean, limitMs = 600_000): Promise<void> {
    const startMs = this.#timeline.nowMs;
    if (await this.#timeline.play(startMs + limitMs, predicate)) return;
    const spent = this.#timeline.nowMs - startMs;
    throw new Error(
      this.#timeline.idle
        ? `The awaited condition did not hold: no event is left after ${spent} ms of virtual time`
        : `The awaited condition did not hold within ${limitMs} ms of virtual time`,
    );
  }

  /** Advances the time until the promise settles, and returns its result. */
  async run<T>(promise: Promise<T>, limitMs?: number): Promise<T> {
    let settled = false;
    const settle = (): void => {
      settled = true;
    };
    promise.then(settle, settle);
    await this.runUntil(() => settled, limitMs);
    return promise;
  }

  /** Sets the wall clock forward or back, while the monotonic time stays as it is. */
  shiftWall(ms: number): void {
    this.#timeline.wallOffsetMs += ms;
  }

  /** Disables the clock: no present or future timer of it runs. */
  stop(): void {
    this.#stopped = true;
  }
}
