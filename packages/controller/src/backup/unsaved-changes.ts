import type { Clock } from "@ottla/host";
import type { Change } from "@ottla/metadata";
import { needsNewPoint } from "./point-facts.ts";

/** Tracks the time of the oldest change that no restore point has. */
export class UnsavedChanges {
  readonly #clock: Clock;
  #oldestMs: number | null;
  /** The time of the oldest change after the newest barrier. That change is still unsaved when the barrier's restore point is complete. */
  #afterBarrierMs: number | null = null;
  #barrier = 0;
  #completedBarrier = 0;

  /** @param oldestMs the time since which there may be changes that this controller has not heard of */
  constructor(clock: Clock, oldestMs: number) {
    this.#clock = clock;
    this.#oldestMs = oldestMs;
  }

  /** By the wall clock; null if everything is backed up. */
  get oldestMs(): number | null {
    return this.#oldestMs;
  }

  onCommitted(changes: readonly Change[]): void {
    if (this.#afterBarrierMs === null && changes.some(needsNewPoint)) this.onChangeAfter(this.#barrier);
  }

  onChangeAfter(barrier: number): void {
    if (barrier < this.#completedBarrier) return;
    const nowMs = this.#clock.wallMs();
    this.#oldestMs ??= nowMs;
    if (barrier === this.#barrier) this.#afterBarrierMs ??= nowMs;
  }

  onBarrier(barrier: number): void {
    this.#barrier = barrier;
    this.#afterBarrierMs = null;
  }

  onBarrierCompleted(): void {
    this.#completedBarrier = this.#barrier;
    this.#oldestMs = this.#afterBarrierMs;
  }

  /** Called when the object store turns out to have none of the cluster's data. */
  onBackupLost(): void {
    this.#oldestMs ??= this.#clock.wallMs();
  }
}
