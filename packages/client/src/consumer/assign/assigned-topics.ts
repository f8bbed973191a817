import type { Uuid } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import type { ConsumeError } from "../../errors.ts";
import { deletedTopicError } from "./assignment.ts";
import { Partition } from "../partitions/partition.ts";
import type { Assignment } from "../settings.ts";

/** Watches the topics in a consumer's option `assign`: notices when they are deleted or get more partitions. */
export class AssignedTopics {
  readonly #cluster: Cluster;
  readonly #assignments: readonly Assignment[];
  readonly #ids = new Map<string, Uuid>();
  readonly #unsubscribers: (() => void)[] = [];

  constructor(cluster: Cluster, assignments: readonly Assignment[]) {
    this.#cluster = cluster;
    this.#assignments = assignments;
  }

  /** Makes the client keep the metadata of the topics up to date. */
  watch(): void {
    for (const name of new Set(this.#assignments.map((each) => each.name))) this.watchAlso(name);
  }

  watchAlso(name: string): void {
    this.#unsubscribers.push(this.#cluster.metadata.watch(name));
  }

  /** Remembers the topic ids, to detect a topic that is deleted and created again.
   * @param topics the topics as they are at the start
   * @param onChange called after each change of the metadata from now on */
  start(topics: readonly TopicInfo[], onChange: () => void): void {
    for (const { name, id } of topics) this.#ids.set(name, id);
    this.#unsubscribers.push(this.#cluster.metadata.onChange(onChange));
  }

  /** The error if one of the topics was deleted; else null. */
  deletedError(): ConsumeError | null {
    for (const [name, id] of this.#ids) {
      const error = deletedTopicError(this.#cluster, name, id);
      if (error !== null) return error;
    }
    return null;
  }

  /** Returns new partitions, in one list for each topic that is assigned as a whole, which an assignment with `partition: null` does.
   * @param consumed the partitions that are consumed already */
  *newPartitions(consumed: readonly Partition[]): Generator<Partition[]> {
    for (const name of this.#ids.keys()) {
      const info = this.#cluster.metadata.topic(name);
      const whole = this.#assignments.find((each) => each.name === name && each.partition === null);
      if (info === undefined || whole === undefined) continue;
      const consumedCount = consumed.filter(({ topic }) => topic.name === name).length;
      const added = info.partitions.slice(consumedCount).map(({ partition }) => new Partition(info, partition, whole.codecs));
      if (added.length > 0) yield added;
    }
  }

  unwatch(): void {
    for (const unsubscribe of this.#unsubscribers.splice(0)) unsubscribe();
  }
}
