import type { DropReason, Step } from "../program/step.ts";

interface StepCount {
  /** How many records the step has passed on or written. */
  records: number;
  readonly dropped: Partial<Record<DropReason, number>>;
}

/**
 * Counts the records that each step has emitted and dropped since this process started. Records that are processed again after an aborted
 * transaction are counted again.
 */
export class StepCounts {
  readonly #counts = new Map<Step, StepCount>();

  of(step: Step): StepCount {
    let count = this.#counts.get(step);
    if (count === undefined) this.#counts.set(step, (count = { records: 0, dropped: {} }));
    return count;
  }

  drop(step: Step, why: DropReason): void {
    const { dropped } = this.of(step);
    dropped[why] = (dropped[why] ?? 0) + 1;
  }
}
