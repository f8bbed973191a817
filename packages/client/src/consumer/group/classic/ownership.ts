import { uuidFromBytes, uuidToBytes, type pb, type Uuid } from "@ottla/protocol";
import type { TopicPartition } from "../../../records.ts";
import { partitionKey } from "./assignor.ts";
import { toNamed } from "./group-leader.ts";
import type { TopicSnapshot } from "../subscribed-topics.ts";

type PartitionsByKey = ReadonlyMap<string, TopicPartition>;

/**
 * The partitions of a classic member. It owns those that the group has assigned, even before the consumer has started them, and those that
 * the consumer has not released yet. The group names topics by name, the consumer by id.
 */
export class Ownership {
  #assigned: PartitionsByKey = new Map();
  #held: PartitionsByKey = new Map();
  /** What the last JoinGroup request listed as owned. */
  #claimed: readonly TopicPartition[] = [];
  #heldIds: ReadonlySet<Uuid> = new Set();
  /** The topics of `#assigned` and `#held`. */
  #names = new Map<Uuid, string>();

  get isEmpty(): boolean {
    return this.#assigned.size === 0 && this.#held.size === 0;
  }

  get hasAssignment(): boolean {
    return this.#assigned.size > 0;
  }

  get isRevoking(): boolean {
    return [...this.#held.keys()].some((key) => !this.#assigned.has(key));
  }

  /** Whether the member has finished revoking partitions that the group still withholds from their next owners. */
  get hasReleased(): boolean {
    return !this.isRevoking && this.#claimed.some((partition) => !this.#assigned.has(partitionKey(partition)));
  }

  /** Returns the owned partitions for a JoinGroup request. */
  claim(): readonly TopicPartition[] {
    this.#claimed = [...new Map([...this.#held, ...this.#assigned]).values()];
    return this.#claimed;
  }

  /** Takes a new assignment, without the topics that `topics` lacks.
   * @returns the assignment by topic id */
  assign(partitions: readonly TopicPartition[], topics: TopicSnapshot): pb.TopicPartitions[] {
    const known = partitions.filter(({ topic }) => topics.has(topic));
    this.#assigned = new Map(known.map((partition) => [partitionKey(partition), partition]));
    this.#names = new Map([...this.#names].filter(([id]) => this.#heldIds.has(id)));
    return toNamed(this.#assigned.values()).flatMap(({ name, partitions }) => {
      const id = topics.get(name)?.id;
      if (id === undefined) return [];
      this.#names.set(id, name);
      return { topicId: uuidToBytes(id), partitions: [...partitions] };
    });
  }

  setHeld(topics: readonly pb.TopicPartitions[]): void {
    this.#heldIds = new Set(topics.map(({ topicId }) => uuidFromBytes(topicId)));
    const held = topics.flatMap(({ topicId, partitions }) => {
      const topic = this.#names.get(uuidFromBytes(topicId));
      return topic === undefined ? [] : partitions.map((partition) => ({ topic, partition }));
    });
    this.#held = new Map(held.map((partition) => [partitionKey(partition), partition]));
  }
}
