import type { Clock } from "@ottla/host";
import type { RunningTask } from "../task/running-task.ts";

/** Without records, stream time advances in increments of this fraction of `idleMs`, because each increment costs a transaction. */
const INCREMENT_FRACTION = 0.25;

/** Tracks the idle period of a task. */
interface Idle {
  /** How many records the task had processed when it became idle. */
  readonly recordCount: number;
  /** The monotonic clock time up to which the idle period has been added to the task's stream time. */
  atMs: number;
}

/**
 * Implements the option `idleAfter`: advances the stream time of idle tasks at the pace of the clock, so that windows close and alarms
 * fire. Stream time stays `idleMs` behind the clock, because records may arrive with that much delay.
 */
export class IdleTimeAdvancer {
  readonly #clock: Clock;
  /** Infinity without the option: stream time then advances only with records. */
  readonly #idleMs: number;
  readonly #idle = new WeakMap<RunningTask, Idle>();

  constructor(clock: Clock, idleMs: number) {
    this.#clock = clock;
    this.#idleMs = idleMs;
  }

  /** Restarts the idle period of each task that has processed records since the last call, or has records to process. */
  update(tasks: readonly RunningTask[]): void {
    if (this.#idleMs === Infinity) return;
    for (const running of tasks) {
      const previous = this.#idle.get(running);
      if (previous !== undefined && running.isIdleSince(previous)) continue;
      this.#idle.set(running, { recordCount: running.recordCount, atMs: this.#clock.monotonicMs() });
      running.task.time.startIdlePeriod();
    }
  }

  /** The time until {@link advance} will next advance the stream time of one of the tasks, as of the last {@link update}. */
  waitMs(tasks: readonly RunningTask[], nowMs: number): number {
    const earliestMs = Math.min(...tasks.map((task) => this.#idle.get(task)?.atMs ?? Infinity));
    return earliestMs + (1 + INCREMENT_FRACTION) * this.#idleMs - nowMs;
  }

  /** @returns the tasks whose stream time it has advanced */
  advance(tasks: readonly RunningTask[]): ReadonlySet<RunningTask> {
    const nowMs = this.#clock.monotonicMs(); // before the update, so that a restarted period is never due
    this.update(tasks);
    const moved = new Set<RunningTask>();
    for (const running of tasks) {
      const idle = this.#idle.get(running);
      if (idle === undefined || this.waitMs([running], nowMs) > 0) continue;
      const byMs = Math.floor(this.#clock.monotonicMs() - idle.atMs - this.#idleMs);
      running.task.time.advanceIdleTime(byMs, this.#idleMs);
      idle.atMs += byMs;
      moved.add(running);
    }
    return moved;
  }
}
