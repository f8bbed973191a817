import { assert, pb, uuidFromBytes, type Uuid } from "@ottla/protocol";
import type { ClusterTables } from "../cluster-tables.ts";
import { configKey } from "./configs.ts";
import { type FactChange, type FactKey, type FactHandlers, setOrDelete, sortableNumber } from "./facts.ts";

export interface Topic {
  readonly id: Uuid;
  /** `id` as bytes. All facts about the topic share this one array. (A fact is a metadata record that the state keeps under a key.) */
  readonly idBytes: Uint8Array;
  readonly name: string;
  /** Indexed by partition number, without gaps. The records are immutable: a change replaces them. */
  readonly partitions: readonly pb.PartitionRecord[];
  /** The settings of this topic, without the defaults. */
  readonly configs: ReadonlyMap<string, string>;
}

interface MutableTopic extends Topic {
  readonly partitions: pb.PartitionRecord[];
  readonly configs: Map<string, string>;
}

/** Topics with their partitions and settings. */
export class Topics {
  readonly #byId = new Map<Uuid, MutableTopic>();
  /**
   * Topics by the object identity of {@link Topic.idBytes}, so that a lookup for a record that shares that array need not convert the id to
   * text.
   */
  readonly #byIdBytes = new Map<Uint8Array, MutableTopic>();
  readonly #byName = new Map<string, MutableTopic>();
  /**
   * Topics by their name with '_' for every '.', as metrics spell it: two topics whose names collide in this form would share their
   * metrics.
   */
  readonly #byMetricName = new Map<string, MutableTopic>();
  #partitionCount = 0;
  #changes = 0;
  #leaderChanges = 0;
  #lastMatch: { readonly pattern: string; readonly changes: number; readonly ids: readonly Uuid[] } | null = null;

  get(id: Uuid): Topic | undefined {
    return this.#byId.get(id);
  }

  byName(name: string): Topic | undefined {
    return this.#byName.get(name);
  }

  /** The topic whose name equals `name` if '.' and '_' are treated as the same character. */
  byMetricName(name: string): Topic | undefined {
    return this.#byMetricName.get(metricName(name));
  }

  all(): Iterable<Topic> {
    return this.#byId.values();
  }

  get count(): number {
    return this.#byId.size;
  }

  get partitionCount(): number {
    return this.#partitionCount;
  }

  /** A counter that rises whenever a topic or a partition is added or removed. */
  get revision(): number {
    return this.#changes;
  }

  /** A counter that rises whenever the leader epoch of a partition changes. */
  get leaderRevision(): number {
    return this.#leaderChanges;
  }

  /**
   * Ids of the topics whose names match a pattern. The last result is cached, because the members of a group usually subscribe with the
   * same pattern.
   */
  matching(pattern: string, compile: (pattern: string) => { matches(name: string): boolean }): readonly Uuid[] {
    if (this.#lastMatch?.pattern !== pattern || this.#lastMatch.changes !== this.#changes) {
      const expression = compile(pattern);
      const ids = [...this.#byId.values()].filter(({ name }) => expression.matches(name)).map(({ id }) => id);
      this.#lastMatch = { pattern, changes: this.#changes, ids };
    }
    return this.#lastMatch.ids;
  }

  /** The topic that the partition belongs to. */
  of({ topicId }: pb.PartitionRecord): Topic {
    return this.#mutable(topicId);
  }

  /** The copy of a topic's id that all facts about the topic share; undefined if there is no such topic. */
  sharedIdBytes(id: Uint8Array): Uint8Array | undefined {
    return id.length === 0 ? undefined : this.#byId.get(uuidFromBytes(id))?.idBytes;
  }

  add({ topicId, name }: pb.TopicRecord): void {
    this.#changes++;
    const topic = { id: uuidFromBytes(topicId), idBytes: topicId, name, partitions: [], configs: new Map<string, string>() };
    assert(!this.#byName.has(name), `two topics are named ${name}`);
    this.#byId.set(topic.id, topic);
    this.#byIdBytes.set(topic.idBytes, topic);
    this.#byName.set(name, topic);
    this.#byMetricName.set(metricName(name), topic);
  }

  delete({ topicId }: pb.TopicRecord): void {
    this.#changes++;
    const { id, idBytes, name, partitions, configs } = this.#find(uuidFromBytes(topicId));
    assert(
      partitions.length === 0 && configs.size === 0,
      `topic ${name} is removed while ${partitions.length} of its partitions and ${configs.size} settings are left`,
    );
    this.#byId.delete(id);
    this.#byIdBytes.delete(idBytes);
    this.#byName.delete(name);
    this.#byMetricName.delete(metricName(name));
  }

  /** Adds a partition (`before` is null), replaces it, or removes it (`after` is null). */
  changePartition({ value, before, after }: FactChange<pb.PartitionRecord>): void {
    const { partitions, name } = this.#mutable(value.topicId);
    if (after) {
      assert(
        after.partition <= partitions.length,
        `partition ${after.partition} is added to topic ${name}, which has ${partitions.length}`,
      );
      partitions[after.partition] = after;
    } else {
      assert(
        value.partition === partitions.length - 1,
        `partition ${value.partition} of topic ${name} is removed, but only the last one, ${partitions.length - 1}, can be`,
      );
      partitions.pop();
    }
    if (!before || !after) this.#changes++;
    else if (before.leaderEpoch !== after.leaderEpoch) this.#leaderChanges++;
    this.#partitionCount += (after ? 1 : 0) - (before ? 1 : 0);
  }

  setConfig(id: Uuid, name: string, value: string | undefined): void {
    const { configs } = this.#find(id);
    if (value === undefined) configs.delete(name);
    else configs.set(name, value);
  }

  #mutable(topicId: Uint8Array): MutableTopic {
    return this.#byIdBytes.get(topicId) ?? this.#find(uuidFromBytes(topicId));
  }

  #find(id: Uuid): MutableTopic {
    const topic = this.#byId.get(id);
    assert(topic !== undefined, `there is no topic ${id}`);
    return topic;
  }
}

function metricName(name: string): string {
  return name.replaceAll(".", "_");
}

// The first character of a key sorts the facts, so that a topic comes before its partitions (see FactKey).
const topicKey = (id: Uuid): FactKey => `3/topic/${id}`;
const partitionKey = (id: Uuid, partition: number): FactKey => `4/partition/${id}/${sortableNumber(partition)}`;
const deletedTopicKey = (topicId: Uint8Array): FactKey => `6/deleted-topic/${uuidFromBytes(topicId)}`;

/**
 * How the records of topics and partitions are keyed and applied to the tables. `removeTopic` and `forgetDeletedTopic` return the keys to
 * delete.
 */
export const topicFacts: FactHandlers<ClusterTables, "topic" | "partition" | "removeTopic" | "deletedTopic" | "forgetDeletedTopic"> = {
  topic: {
    key: ({ topicId }) => topicKey(uuidFromBytes(topicId)),
    updateTables({ before, after }, { topics }) {
      assert(before === null || after === null, `topic ${before?.name} became ${after?.name}: a topic is never renamed`);
      if (after) topics.add(after);
      else if (before) topics.delete(before);
    },
  },
  partition: {
    key: ({ topicId, partition }) => partitionKey(uuidFromBytes(topicId), partition),
    updateTables: (change, { topics }) => topics.changePartition(change),
  },
  *removeTopic({ topicId }, { topics, remoteLogs }) {
    const id = uuidFromBytes(topicId);
    const topic = topics.get(id);
    assert(topic !== undefined, `cannot remove topic ${id}, which does not exist`);
    yield* remoteLogs.keysOf(id);
    // The order matters: only the last partition of a topic can be removed, and the topic only once it has no settings and partitions.
    for (const name of topic.configs.keys()) yield configKey(pb.ResourceType.RESOURCE_TOPIC, id, name);
    for (let partition = topic.partitions.length - 1; partition >= 0; partition--) yield partitionKey(id, partition);
    yield topicKey(id);
  },
  // A deleted topic is remembered as long as brokers may still have its logs.
  deletedTopic: {
    key: ({ topicId }) => deletedTopicKey(topicId),
    updateTables: ({ value: { topicId }, after }, { deletedTopics }) => setOrDelete(deletedTopics, uuidFromBytes(topicId), after),
  },
  forgetDeletedTopic: ({ topicId }) => [deletedTopicKey(topicId)],
};
