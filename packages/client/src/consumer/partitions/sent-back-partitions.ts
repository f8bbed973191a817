import type { Cluster } from "../../connection/cluster.ts";
import { type SentBackTopic, SentBackTopics } from "../sent-back-topics.ts";

/**
 * Decides which partitions of sent-back dead letters a consumer reads. It reads each together with the original partition of the same
 * number. So the copies need no rebalance, cannot unbalance the group, and reach the consumer that has the other records of their key.
 */
export class SentBackPartitions {
  readonly #cluster: Cluster;
  readonly #topics: SentBackTopics;
  readonly #signal: AbortSignal;
  #firstLook: Promise<void> | null = null;

  /** @param signal ends the search for topics */
  constructor(cluster: Cluster, group: string, signal: AbortSignal) {
    this.#cluster = cluster;
    this.#topics = new SentBackTopics(cluster, group);
    this.#signal = signal;
  }

  get topics(): readonly SentBackTopic[] {
    return this.#topics.all;
  }

  /** Begins to search, unless that is done already.
   * @param originals returns the topics that the consumer reads
   * @param onChange called when {@link beside} may have other results
   * @returns resolves after the first look; never rejects */
  start(originals: () => readonly string[], onChange: () => void | Promise<void>): Promise<void> {
    return (this.#firstLook ??= (async () => {
      await this.#topics.look(originals(), this.#signal).catch(() => {}); // the watch tries again
      if (this.topics.length > 0 && !this.#signal.aborted) await onChange();
      void this.#topics.watch(originals, () => void onChange(), this.#signal);
    })());
  }

  /** The partitions to read beside the given ones.
   * @param partitionsOf returns the partitions that the consumer reads in the topic with this id */
  beside(partitionsOf: (topicId: string) => readonly number[]): { topic: SentBackTopic; partitions: number[] }[] {
    return this.topics.flatMap((topic) => {
      const original = this.#cluster.metadata.topic(topic.original);
      if (original === undefined) return [];
      const own = new Set(partitionsOf(original.id));
      // The original topic may have been created again with fewer partitions.
      const partitions = [...Array(topic.partitionCount).keys()].filter((partition) => own.has(partition % original.partitions.length));
      return partitions.length === 0 ? [] : { topic, partitions };
    });
  }
}
