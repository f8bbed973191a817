import type { Clock } from "@ottla/host";
import type { RunningTask } from "../task/running-task.ts";

/** Without records, stream time advances in increments of this fraction of `idleMs`, because each increment costs a transaction. */
const INCREMENT_FRACTION = 0.25;

/** Tracks the idle period of a task. */
interface Idle {
  /** How many records the task had processed when it became idle. */
  readonly recordCount: number;
  /** The monotonic clock time up to which the idle period has been added to the task's stream time. */
  readonly atMs: number;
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

  /** The time until {@link advance} will next advance the stream time of one of the tasks. */
  waitMs(tasks: readonly RunningTask[]): number {
    if (this.#idleMs === Infinity) return Infinity;
    const nowMs = this.#clock.monotonicMs();
    return Math.min(...tasks.map((task) => this.#idleSince(task).atMs + (1 + INCREMENT_FRACTION) * this.#idleMs - nowMs));
  }

  /** @returns the tasks whose stream time it has advanced */
  advance(tasks: readonly RunningTask[]): ReadonlySet<RunningTask> {
    const moved = new Set<RunningTask>();
    for (const task of tasks) {
      if (this.waitMs([task]) > 0) continue;
      const { recordCount, atMs } = this.#idleSince(task);
      const byMs = Math.floor(this.#clock.monotonicMs() - atMs - this.#idleMs);
      task.task.time.advanceIdleTime(byMs, this.#idleMs);
      this.#idle.set(task, { recordCount, atMs: atMs + byMs });
      moved.add(task);
    }
    return moved;
  }

  /**
   * Returns the idle period of a task. The period restarts now if the task has processed records since the last call, or has records to
   * process.
   */
  #idleSince(task: RunningTask): Idle {
    const { recordCount, isBehind, nextMs } = task;
    const previous = this.#idle.get(task);
    // `isBehind`: an input still has records to fetch, or expects some. `nextMs`: the time of the next record that is ready, or Infinity.
    if (previous?.recordCount === recordCount && !isBehind && nextMs === Infinity) return previous;
    const idle = { recordCount, atMs: this.#clock.monotonicMs() };
    this.#idle.set(task, idle);
    task.task.time.startIdlePeriod();
    return idle;
  }
}
