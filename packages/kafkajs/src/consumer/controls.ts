import type { TopicPartition } from "../api/client.ts";

interface PausedTopic {
  isPaused: boolean;
  /** The partitions for which the opposite holds. */
  readonly exceptions: Set<number>;
}

/** The program's pauses and seeks. They may name partitions that are not assigned, and outlast rebalances and restarts. */
export class Controls {
  /** The seeks that have not been applied, by the label of the partition. */
  readonly seeks = new Map<string, number>();
  /** Set by the current member. */
  onPausesChanged: () => void = () => {};
  readonly #topics = new Map<string, PausedTopic>();

  /** @param partitions undefined for the whole topic */
  setPaused(name: string, partitions: readonly number[] | undefined, isPaused: boolean): void {
    const topic = this.#topics.get(name) ?? { isPaused: false, exceptions: new Set() };
    this.#topics.set(name, partitions === undefined ? { isPaused, exceptions: new Set() } : topic);
    for (const partition of partitions ?? [])
      if (isPaused === topic.isPaused) topic.exceptions.delete(partition);
      else topic.exceptions.add(partition);
    this.onPausesChanged();
  }

  isPaused({ topic: name, partition }: TopicPartition): boolean {
    const topic = this.#topics.get(name);
    return topic !== undefined && topic.isPaused !== topic.exceptions.has(partition);
  }
}
