import type { Clock } from "@ottla/host";
import type { RunningTask } from "../task/running-task.ts";
import type { HeldResults } from "../task/task-time.ts";

/** A task counts as quiet once it has had nothing to do for this long. */
const QUIET_MS = 1_000;
/** The warning is for results that have been overdue in a quiet task for this long. */
const WARN_AFTER_MS = 5_000;

/** Results that a step holds in a partition without new records. */
export interface WaitingResult extends HeldResults {
  readonly partition: number;
}

/** A period in which a task has neither processed a record nor advanced its time. */
interface QuietPeriod {
  readonly recordCount: number;
  readonly advanceCount: number;
  readonly sinceMs: number;
  /** null until the period has lasted for {@link QUIET_MS}. */
  results: readonly WaitingResult[] | null;
}

/** Finds the results that wait in quiet tasks, for the status of a program, and reports those that are overdue. */
export class WaitingResults {
  readonly #clock: Clock;
  readonly #periods = new WeakMap<RunningTask, QuietPeriod>();
  #onOverdue: ((result: WaitingResult) => void) | null;
  /** The monotonic time at which {@link update} has something to do. */
  #nextUpdateMs = Infinity;

  /** @param onOverdue called once, for the first result that the clock or another partition has long passed */
  constructor(clock: Clock, onOverdue: ((result: WaitingResult) => void) | null) {
    this.#clock = clock;
    this.#onOverdue = onOverdue;
  }

  /** How long a process without records may sleep. */
  get sleepMs(): number {
    return this.#nextUpdateMs - this.#clock.monotonicMs();
  }

  of(tasks: readonly RunningTask[]): readonly WaitingResult[] {
    return tasks.flatMap((task) => this.#periods.get(task)?.results ?? []);
  }

  /** Called between transactions.
   * @param isRunning whether this process still has a task. The stores of one that it has lost may be closed */
  async update(tasks: readonly RunningTask[], isRunning: (task: RunningTask) => boolean): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.#nextUpdateMs = Infinity;
    for (const running of tasks) {
      const { stage, time, partition } = running.task;
      if (!stage.steps.some((step) => step.time === "holds results")) continue;
      const period = this.#updatePeriod(running, nowMs);
      if (nowMs >= period.sinceMs + QUIET_MS && isRunning(running))
        try {
          period.results ??= (await time.heldResults()).map((held) => ({ ...held, partition }));
        } catch (error) {
          if (isRunning(running)) throw error;
        }
      if (period.results === null) this.#updateAt(period.sinceMs + QUIET_MS);
      else for (const result of period.results) this.#reportIfOverdue(result, period, tasks);
    }
  }

  #updatePeriod(running: RunningTask, nowMs: number): QuietPeriod {
    const { advanceCount } = running.task.time;
    const previous = this.#periods.get(running);
    if (previous?.advanceCount === advanceCount && running.isIdleSince(previous)) return previous;
    const period = { recordCount: running.recordCount, advanceCount, sinceMs: nowMs, results: null };
    this.#periods.set(running, period);
    return period;
  }

  #reportIfOverdue(result: WaitingResult, { sinceMs }: QuietPeriod, tasks: readonly RunningTask[]): void {
    if (this.#onOverdue === null) return;
    const nowMs = this.#clock.monotonicMs();
    const isPassed = tasks.some(({ task }) => task.time.streamMsOf(result.step) >= result.until);
    const overdueSinceMs = isPassed ? sinceMs : Math.max(sinceMs, nowMs + result.until - this.#clock.wallMs());
    if (nowMs < overdueSinceMs + WARN_AFTER_MS) return this.#updateAt(Math.min(overdueSinceMs, nowMs) + WARN_AFTER_MS);
    this.#onOverdue(result);
    this.#onOverdue = null;
  }

  #updateAt(atMs: number): void {
    this.#nextUpdateMs = Math.min(this.#nextUpdateMs, atMs);
  }
}
