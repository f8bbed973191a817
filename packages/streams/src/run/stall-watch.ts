import type { TopicPartition } from "@ottla/client";
import type { Clock, Timer } from "@ottla/host";
import type { Telemetry } from "@ottla/client/internal";
import { partitionName } from "../task/input.ts";
import type { PendingInput } from "./pending-inputs.ts";

const STALLED_MS = 30_000;
const CHECK_MS = 2_000;

/** An input partition with unprocessed records, whose task has made no progress for 30 s or more. */
export interface StalledPartition extends TopicPartition {
  readonly stalledMs: number;
  /** What the task waits for, as a sentence for people. */
  readonly reason: string;
}

interface Watched extends PendingInput {
  readonly sinceMs: number;
  readonly isReported: boolean;
}

export interface StallWatchOptions {
  readonly clock: Clock;
  /** The id of the program. */
  readonly id: string;
  readonly telemetry: Telemetry | null;
  /** @returns why the program is between two sessions, or else the inputs with unprocessed records */
  pending(): readonly PendingInput[] | { readonly reason: string };
  /** Called once for each stall, with the partitions that have stalled for one reason. */
  onStalled(text: string): void;
}

/** Finds the tasks that have records to process and make no progress. It outlives sessions, because failing again and again is a stall. */
export class StallWatch implements Disposable {
  readonly #options: StallWatchOptions;
  #watched = new Map<string, Watched>();
  #timer: Timer;
  readonly #endMetrics: (() => void) | undefined;

  constructor(options: StallWatchOptions) {
    this.#options = options;
    this.#timer = this.#schedule();
    this.#endMetrics = options.telemetry?.stalled.add({
      group: options.id,
      measure: () => Promise.resolve(this.stalled.map((stall) => ({ ...stall, value: stall.stalledMs / 1_000 }))),
    });
  }

  get stalled(): StalledPartition[] {
    const nowMs = this.#options.clock.monotonicMs();
    return [...this.#watched.values()]
      .filter(({ isReported }) => isReported)
      .map(({ topic, partition, sinceMs, reason }) => ({ topic, partition, stalledMs: Math.round(nowMs - sinceMs), reason }));
  }

  check(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const found = this.#options.pending();
    const pending = "reason" in found ? Array.from(this.#watched.values(), (input) => ({ ...input, ...found, isReceiving: false })) : found;
    const previous = this.#watched;
    const newlyStalled = new Map<string, string[]>();
    this.#watched = new Map();
    for (const input of pending) {
      const name = partitionName(input);
      const before = previous.get(name);
      const progress = input.progress ?? before?.progress ?? null;
      // The time in which records are on their way does not count, or the first check after their arrival would report it.
      const isUnderWay = input.isReceiving === true && before?.isReported !== true;
      const sinceMs = before?.progress === progress && !isUnderWay ? before.sinceMs : nowMs;
      const isReported = nowMs - sinceMs >= STALLED_MS;
      this.#watched.set(name, { ...input, progress, sinceMs, isReported });
      if (isReported && before?.isReported === false) newlyStalled.set(input.reason, [...(newlyStalled.get(input.reason) ?? []), name]);
    }
    for (const [reason, names] of newlyStalled)
      this.#options.onStalled(`no progress in ${names.join(", ")} for ${STALLED_MS / 1_000} s: ${reason}`);
  }

  [Symbol.dispose](): void {
    this.#timer.cancel();
    this.#watched.clear();
    this.#endMetrics?.();
  }

  #schedule(): Timer {
    return this.#options.clock.after(CHECK_MS, () => {
      this.#timer = this.#schedule();
      this.check();
    });
  }
}
