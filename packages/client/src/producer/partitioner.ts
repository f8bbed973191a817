import { messageOf } from "@ottla/runtime";
import { encodeField, murmur2 } from "@ottla/protocol";
import type { TopicInfo } from "../connection/topics.ts";
import { ProduceError } from "../errors.ts";
import type { Partitioner } from "./api.ts";
import { type SerializedRecord, MAX_TEXT_KEY_LENGTH } from "./outgoing.ts";

/** A scratch buffer for hashing short string keys, which is faster than allocating a Buffer for each key. */
const shortKey = new Uint8Array(MAX_TEXT_KEY_LENGTH);

/**
 * Chooses the partition of each record of one topic: the record's explicit partition, else the result of the caller's partitioner, else
 * Kafka's hash of the key. Records without a key go to one partition until its batch is sealed, then to the next (the sticky partitioner of
 * KIP-480, but round-robin).
 */
export class TopicPartitioner {
  readonly #partitioner: Partitioner | null;
  /** The current partition for records without a key, modulo the partition count. */
  #sticky: number;

  constructor(partitioner: Partitioner | null, firstSticky: number) {
    this.#partitioner = partitioner;
    this.#sticky = firstSticky;
  }

  /** @throws ProduceError for a partition that the topic does not have, or when the caller's function fails */
  choose(topic: TopicInfo, outgoing: SerializedRecord): number {
    const { key, partition } = outgoing;
    const count = topic.partitions.length;
    const chosen = partition ?? this.#callPartitioner(topic, outgoing);
    if (chosen === null) return key === null ? this.#stickyPartition(topic) : (keyHash(key) & 0x7fff_ffff) % count;
    if (Number.isInteger(chosen) && chosen >= 0 && chosen < count) return chosen;
    const why = partition === null ? `the partitioner chose partition ${chosen}` : `there is no partition ${chosen}`;
    throw new ProduceError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      topic.name,
      null,
      "not-appended",
      `Cannot send to "${topic.name}": ${why}; the topic has partitions 0 to ${count - 1}`,
    );
  }

  /** Called when a batch is sealed (closed to further records). If its partition is the sticky one, the next partition becomes sticky. */
  onBatchSealed(partition: number): void {
    if (partition === this.#sticky) this.#sticky++;
  }

  #callPartitioner(topic: TopicInfo, { key, value }: SerializedRecord): number | null {
    if (this.#partitioner === null) return null;
    try {
      return this.#partitioner({
        topic: topic.name,
        key: encodeField(key),
        value: encodeField(value),
        partitions: topic.partitions.length,
      });
    } catch (cause) {
      const why = `Cannot send to "${topic.name}": the partitioner failed: ${messageOf(cause)}`;
      throw new ProduceError("INVALID_RECORD", topic.name, null, "not-appended", why, cause);
    }
  }

  /** Skips partitions without a leader, unless no partition has one. */
  #stickyPartition(topic: TopicInfo): number {
    const count = topic.partitions.length;
    for (let step = 0; step < count; step++) {
      const candidate = (this.#sticky + step) % count;
      if (topic.partitions[candidate]?.leader !== -1) {
        this.#sticky = candidate;
        return candidate;
      }
    }
    return this.#sticky % count;
  }
}

/**
 * Kafka's murmur2 hash of a key. A string key has at most `MAX_TEXT_KEY_LENGTH` characters; if it is ASCII, it is hashed without an
 * allocation.
 */
function keyHash(key: Uint8Array | string): number {
  if (typeof key !== "string") return murmur2(key);
  const { length } = key;
  for (let i = 0; i < length; i++) {
    const code = key.charCodeAt(i);
    if (code > 127) return murmur2(Buffer.from(key));
    shortKey[i] = code;
  }
  return murmur2(shortKey, length);
}
