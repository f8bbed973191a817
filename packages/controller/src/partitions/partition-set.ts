import { type pb, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";

/** A set of partitions, which may belong to several topics. */
export class PartitionSet implements Iterable<[topic: Uuid, partition: number]> {
  readonly #byTopic = new Map<Uuid, Set<number>>();
  #size = 0;

  static of(topics: readonly pb.TopicPartitions[]): PartitionSet {
    const set = new PartitionSet();
    for (const { topicId, partitions } of topics) {
      const id = uuidFromBytes(topicId);
      for (const partition of partitions) set.add(id, partition);
    }
    return set;
  }

  get size(): number {
    return this.#size;
  }

  *[Symbol.iterator](): Iterator<[Uuid, number]> {
    for (const [topic, partitions] of this.#byTopic) for (const partition of partitions) yield [topic, partition];
  }

  has(topic: Uuid, partition: number): boolean {
    return this.#byTopic.get(topic)?.has(partition) === true;
  }

  add(topic: Uuid, partition: number): this {
    let partitions = this.#byTopic.get(topic);
    if (!partitions) this.#byTopic.set(topic, (partitions = new Set()));
    if (!partitions.has(partition)) this.#size++;
    partitions.add(partition);
    return this;
  }

  delete(topic: Uuid, partition: number): void {
    const partitions = this.#byTopic.get(topic);
    if (!partitions?.delete(partition)) return;
    this.#size--;
    if (partitions.size === 0) this.#byTopic.delete(topic);
  }

  addAll(other: PartitionSet): this {
    for (const [topic, partition] of other) this.add(topic, partition);
    return this;
  }

  /** The partitions that fulfil a condition. */
  filter(condition: (topic: Uuid, partition: number) => boolean): PartitionSet {
    const result = new PartitionSet();
    for (const [topic, partition] of this) if (condition(topic, partition)) result.add(topic, partition);
    return result;
  }

  intersects(other: PartitionSet): boolean {
    for (const [topic, partition] of this) if (other.has(topic, partition)) return true;
    return false;
  }

  equals(other: PartitionSet): boolean {
    return this.#size === other.#size && this.filter((topic, partition) => !other.has(topic, partition)).size === 0;
  }

  /** The partitions by topic, sorted, so that equal sets have the same encoded form. */
  toTopics(): pb.TopicPartitions[] {
    return [...this.#byTopic]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([topic, partitions]) => ({ topicId: uuidToBytes(topic), partitions: [...partitions].sort((a, b) => a - b) }));
  }
}
