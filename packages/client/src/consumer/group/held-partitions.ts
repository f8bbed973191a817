import { uuidFromBytes, type pb, type Uuid } from "@ottla/protocol";
import type { Partition } from "../partitions/partition.ts";

/** A partition that the group has assigned to this consumer. */
export interface HeldPartition {
  /** Topic id and partition number, as a map key. */
  readonly key: string;
  /** The topic id as text. */
  readonly id: Uuid;
  /** The same id as bytes, for requests. */
  readonly topicId: Uint8Array;
  /** The partition's number in its topic. */
  readonly number: number;
  /** Whether the member reads it beside an assigned partition, without the group's coordinator knowing: see `SentBackPartitions`. */
  readonly isSentBack: boolean;
  /** null until its topic is found. */
  partition: Partition | null;
}

/** The partitions that a member of a group currently owns, and its target assignment (KIP-848). */
export class HeldPartitions {
  /** By key. A partition is here from before its first fetch until after its last commit, unless the group removes the member. */
  readonly #held = new Map<string, HeldPartition>();
  #target: ReadonlyMap<string, HeldPartition> = new Map();

  /** Called with each new target assignment. */
  setTarget(assigned: readonly pb.TopicPartitions[], sentBack: readonly pb.TopicPartitions[]): void {
    // A partition that is in both lists counts as assigned.
    const target = [...sentBack, ...assigned].flatMap(({ topicId, partitions }, at) => {
      const isSentBack = at < sentBack.length;
      const id = uuidFromBytes(topicId);
      return partitions.map((number): HeldPartition => ({ key: `${id}-${number}`, id, topicId, number, isSentBack, partition: null }));
    });
    this.#target = new Map(target.map((one) => [one.key, one]));
  }

  get all(): HeldPartition[] {
    return [...this.#held.values()];
  }

  /** The held partitions that are not in the target. */
  get toGiveUp(): HeldPartition[] {
    return this.all.filter(({ key }) => !this.#target.has(key));
  }

  /** Adds the partitions of the target that the member does not hold yet.
   * @returns whether there was any */
  addMissing(): boolean {
    const added = [...this.#target.values()].filter(({ key }) => !this.#held.has(key));
    for (const one of added) this.#held.set(one.key, one);
    return added.length > 0;
  }

  remove(removed: readonly HeldPartition[]): void {
    for (const { key } of removed) this.#held.delete(key);
  }

  /** The held partitions grouped by topic, as a heartbeat reports them. */
  toTopics(): pb.TopicPartitions[] {
    const topics = new Map<Uuid, pb.TopicPartitions>();
    for (const { id, topicId, number, isSentBack } of this.#held.values()) {
      if (isSentBack) continue;
      const topic = topics.get(id) ?? { topicId, partitions: [] };
      topic.partitions.push(number);
      topics.set(id, topic);
    }
    return [...topics.values()];
  }
}
