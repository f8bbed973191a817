import type { Clock } from "@ottla/host";
import type { Input } from "../task/input.ts";
import type { RunningTask } from "../task/running-task.ts";

/** Records older than this are not live: they were loaded from a file, or were written while the program was stopped. */
const OLD_MS = 10_000;
/** How long the other inputs wait for one that has run out of old records. */
const MAX_WAIT_MS = 200;

/**
 * While the program processes old records, makes the other inputs wait briefly for an input that has run empty. When a file is loaded into
 * a topic, the partitions are filled milliseconds apart, but the timestamps may advance by days in that time. Without the wait, the fastest
 * partition would advance stream time by days, and records of the other partitions would be dropped as late.
 */
export class BacklogWait {
  readonly #clock: Clock;
  /**
   * When the other inputs began to wait for an empty input. The entry stays until that input has records again, so that they wait only
   * once.
   */
  readonly #awaitedSince = new WeakMap<Input, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sets {@link Input.isAwaited} of all inputs. */
  update(tasks: readonly RunningTask[]): void {
    const nowMs = this.#clock.monotonicMs();
    const areOld = Math.min(...tasks.map(({ earliestBufferedMs }) => earliestBufferedMs)) < this.#clock.wallMs() - OLD_MS;
    for (const { input, isReadFirst, isInternal } of tasks.flatMap(({ inputs }) => inputs)) {
      // Timestamp order does not matter for tables that are read first. Waiting for an internal topic is futile: the program produces its
      // records from the inputs that would be paused.
      if (isReadFirst || isInternal) continue;
      if (!input.isEmpty) this.#awaitedSince.delete(input);
      else if (areOld && !this.#awaitedSince.has(input)) this.#awaitedSince.set(input, nowMs);
      const sinceMs = this.#awaitedSince.get(input) ?? nowMs;
      input.isAwaited = areOld && nowMs - sinceMs < MAX_WAIT_MS;
    }
  }
}
