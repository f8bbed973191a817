import type { Clock } from "@ottla/host";
import type { Input } from "../task/input.ts";
import type { RunningTask } from "../task/running-task.ts";

/** Records older than this are not live: they were loaded from a file, or were written while the program was stopped. */
const OLD_MS = 10_000;
/** How long the other inputs wait for one that has run out of old records. */
const MAX_WAIT_MS = 200;

/** A pause in processing, which gives the input partitions that have just run out of records time to get more. */
interface Wait {
  readonly sinceMs: number;
  /** The inputs that were being fetched when the wait began, so that any records written to them meanwhile would have arrived. */
  readonly fetched: readonly Input[];
}

/**
 * While the program processes old records, makes the other inputs wait briefly for an input that has run empty. When a file is loaded into
 * a topic, the partitions are filled milliseconds apart, but the timestamps may advance by days in that time. Without the wait, the fastest
 * partition would advance stream time by days, and records of the other partitions would be dropped as late. A program without windows waits
 * too, because the order of its output decides what is late for the programs that read it.
 *
 * A wait during which no partition has grown shows that nothing is being loaded. It then counts for all inputs that were being fetched,
 * until a partition grows. Otherwise a backlog would be held up once for each of its partitions.
 */
export class BacklogWait {
  readonly #clock: Clock;
  /** The pause that each empty input has caused. An input causes no second pause until it has had records again. */
  readonly #waits = new WeakMap<Input, Wait>();
  /** The end offset of each input at the last update. */
  readonly #endOffsets = new WeakMap<Input, number>();
  /** The pauses that are still running, and during which no partition has got new records. */
  readonly #quietWaits = new Set<Wait>();
  /** The inputs that were fetched throughout a pause in which no partition grew. They cause no pause when they run empty. */
  #settled = new WeakSet<Input>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sets {@link Input.isAwaited} of all inputs. */
  update(tasks: readonly RunningTask[]): void {
    const nowMs = this.#clock.monotonicMs();
    const areOld = Math.min(...tasks.map(({ earliestBufferedMs }) => earliestBufferedMs)) < this.#clock.wallMs() - OLD_MS;
    // Timestamp order does not matter for tables that are read first. Waiting for an internal topic is futile: the program produces its
    // records from the inputs that would be paused.
    const inputs = tasks.flatMap((task) => task.inputs.filter((each) => !each.isReadFirst && !each.isInternal).map(({ input }) => input));
    this.#updateSettled(inputs, nowMs);
    let newWait: Wait | undefined;
    for (const input of inputs) {
      if (!input.isEmpty) this.#waits.delete(input);
      else if (areOld && !this.#waits.has(input) && !this.#settled.has(input)) {
        newWait ??= { sinceMs: nowMs, fetched: inputs.filter(({ hasRoom }) => hasRoom) };
        this.#waits.set(input, newWait);
        this.#quietWaits.add(newWait);
      }
      const wait = this.#waits.get(input);
      input.isAwaited = areOld && (wait === undefined ? !this.#settled.has(input) : nowMs - wait.sinceMs < MAX_WAIT_MS);
    }
  }

  #updateSettled(inputs: readonly Input[], nowMs: number): void {
    const grown = inputs.filter((input) => this.#endOffsets.get(input) !== input.endOffset);
    for (const input of grown) this.#endOffsets.set(input, input.endOffset);
    if (grown.length > 0) {
      this.#quietWaits.clear();
      this.#settled = new WeakSet();
    }
    for (const wait of this.#quietWaits) {
      // If the awaited records have come, the program has gone on, and may have been too busy to notice that a partition has grown.
      if (!inputs.some((input) => input.isEmpty && this.#waits.get(input) === wait)) this.#quietWaits.delete(wait);
      else if (nowMs - wait.sinceMs >= MAX_WAIT_MS) {
        this.#quietWaits.delete(wait);
        for (const input of wait.fetched) this.#settled.add(input);
      }
    }
  }
}
