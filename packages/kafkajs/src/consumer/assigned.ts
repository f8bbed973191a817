import type { Consumer, TopicPartition } from "@ottla/client";
import type { Partition } from "@ottla/client/internal";
import { assert } from "@ottla/protocol";
import type { Controls } from "./controls.ts";

const SPECIAL_OFFSETS = new Map<number, "beginning" | "end">([
  [-2, "beginning"],
  [-1, "end"],
]);

/** An assigned partition. The client's `processed` is what kafkajs calls the resolved offset. */
export interface Owned extends TopicPartition {
  readonly state: Partition;
  /** Whether the program has resolved an offset in it, or sought. */
  hasMoved: boolean;
  /** Whether the program has committed an offset of its own choice since then. */
  isOverridden: boolean;
  /** How often the program has sought in it. */
  seekCount: number;
}

/** The partitions that a member has begun to read. Applies the program's pauses and seeks to them. */
export class Assigned {
  readonly #partitions: Consumer<unknown>["parts"]["partitions"];
  readonly #controls: Controls;
  readonly #owned = new WeakMap<Partition, Owned>();

  constructor(consumer: Consumer<unknown>, controls: Controls) {
    this.#partitions = consumer.parts.partitions;
    this.#controls = controls;
    controls.onPausesChanged = () => this.#applyPauses();
  }

  get all(): Owned[] {
    return this.#partitions.all.flatMap((state) => this.#owned.get(state) ?? []);
  }

  /** Whether messages are being processed, or wait for that. */
  get isBusy(): boolean {
    const { all, lostInProgress } = this.#partitions;
    return lostInProgress.length > 0 || all.some(({ processing, ready }) => processing.isActive || ready);
  }

  get(name: TopicPartition): Owned {
    const owned = this.#owned.get(this.#partitions.find(name));
    assert(owned !== undefined, "records are delivered after onAssigned");
    return owned;
  }

  onAssigned(names: readonly TopicPartition[]): void {
    const labels = new Set(names.map(({ topic, partition }) => `${topic}-${partition}`));
    const untouched = { hasMoved: false, isOverridden: false, seekCount: 0 };
    for (const state of this.#partitions.all)
      if (labels.has(state.label)) this.#owned.set(state, { topic: state.topic.name, partition: state.partition, state, ...untouched });
    this.#applyPauses();
  }

  #applyPauses(): void {
    const changed = this.all.filter((owned) => owned.state.paused !== this.#controls.isPaused(owned));
    for (const { topic, partition, state } of changed) this.#partitions.pause([{ topic, partition }], !state.paused);
  }

  /** @param willCommit whether a seek outlasts a rebalance because it is committed */
  async applySeeks({ willCommit }: { readonly willCommit: boolean }): Promise<void> {
    const { seeks } = this.#controls;
    const moves = this.all.flatMap((owned) => {
      const { label, revokedSignal } = owned.state;
      const offset = seeks.get(label);
      if (offset === undefined) return [];
      if (!revokedSignal.aborted || (willCommit && offset >= 0)) seeks.delete(label);
      owned.seekCount++;
      return this.moveTo(owned, offset);
    });
    await Promise.all(moves);
  }

  /** Never rejects: an error ends the run. */
  async moveTo(owned: Owned, offset: number): Promise<void> {
    const { state: partition, seekCount } = owned;
    const seeking = this.#partitions.seek([{ partition, target: SPECIAL_OFFSETS.get(offset) ?? offset }]);
    // No commit may store the old offset from now on.
    setResolved(owned, offset);
    await seeking.catch((error: unknown) => {
      if (owned.seekCount !== seekCount) return;
      // The restart tries the seek again.
      this.#controls.seeks.set(partition.label, offset);
      this.#partitions.failPartition(partition, "OFFSET_OUT_OF_RANGE", error);
    });
  }

  fetchAgain({ state }: Owned, offset: number): void {
    this.#partitions.rewind(state, offset);
  }
}

export function setResolved(owned: Owned, nextOffset: number): void {
  const { state } = owned;
  if (nextOffset > Math.max(state.processed, 0)) state.onProcessed(nextOffset);
  else state.apply({ kind: "resolved", offset: nextOffset });
  owned.hasMoved = true;
  owned.isOverridden = false;
}
