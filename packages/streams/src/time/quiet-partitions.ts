import type { RunningTask } from "../task/running-task.ts";
import { type Progress, progressIn } from "./task-notes.ts";
import { isAtEnd } from "./time-limits.ts";

/**
 * A partition follows a time of the others only after it has stayed without records for this long. Producers write to partitions moments
 * apart, and a record that is merely under way should not be late.
 */
const FOLLOW_DELAY_MS = 500;

/** A time of the other partitions, and where the task stood when they had reached it. */
interface Offer {
  readonly followedMs: number;
  readonly own: Progress;
  /** The monotonic time from which it may be followed. */
  readonly dueMs: number;
}

/**
 * Lets tasks that have read their external partitions to the end follow the time of the other partitions, so that they emit the results for
 * which downstream tasks wait.
 */
export class QuietPartitions {
  /** The offers of each task, the oldest first. */
  readonly #offers = new WeakMap<RunningTask, Offer[]>();

  /** @param own the task's progress, which was at the end of its partitions after the others had reached `followedMs` */
  offer(task: RunningTask, own: Progress, followedMs: number, nowMs: number): void {
    const offers = this.#offers.get(task) ?? [];
    this.#offers.set(task, [...offers, { followedMs, own, dueMs: nowMs + FOLLOW_DELAY_MS }]);
  }

  /** Removes the offers that are due.
   * @returns the latest of their times that the task may follow, because it has got no records since; 0 if there is none */
  takeFollowedMs(running: RunningTask, nowMs: number): number {
    const offers = this.#offers.get(running) ?? [];
    let followedMs = 0;
    for (let [next] = offers; next !== undefined && next.dueMs <= nowMs; [next] = offers) {
      offers.shift();
      const { ends } = progressIn(running, running.task.stage.timing.sources);
      if (ends !== null && isAtEnd(next.own, { endOffsets: new Map(Object.entries(ends)) }))
        followedMs = Math.max(followedMs, next.followedMs);
    }
    return followedMs;
  }
}
