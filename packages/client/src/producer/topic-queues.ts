import { ProtocolError, type Uuid, uuidToText } from "@ottla/protocol";
import type { ClientContext } from "../client-context.ts";
import type { Cluster } from "../connection/cluster.ts";
import type { TopicCodecs } from "../topic/topic-codecs.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import { allSettled } from "./pending-records.ts";
import { checkedName } from "../topic/topic.ts";
import { TopicPartitioner } from "./partitioner.ts";
import type { Pipeline } from "./pipeline.ts";
import { missingPartitionError, unusableTopicError } from "./unsent-errors.ts";
import type { ProducerSettings } from "./settings.ts";
import { TopicQueue } from "./topic-queue.ts";

/** The facts about a topic that decide to which partition a key goes. */
export interface TopicLayout {
  readonly id: Uuid;
  readonly partitionCount: number;
}

/** The queues of all topics that a producer has sent to. Their metadata is kept up to date until {@link TopicQueues.close}. */
export class TopicQueues {
  readonly #cluster: Cluster;
  readonly #topicCodecs: TopicCodecs;
  readonly #settings: ProducerSettings;
  readonly #pipeline: Pipeline;
  readonly #topicQueues = new Map<string, TopicQueue>();
  /** By name, the id of the only topic to which records may go. */
  readonly pinnedIds: Map<string, string> = new Map();
  /** By name, the last difference from the cached metadata that has caused a refresh. */
  readonly #differences = new Map<string, string>();
  readonly #unsubscribers: (() => void)[] = [];

  constructor({ cluster, topicCodecs }: ClientContext, settings: ProducerSettings, pipeline: Pipeline) {
    this.#cluster = cluster;
    this.#topicCodecs = topicCodecs;
    this.#settings = settings;
    this.#pipeline = pipeline;
    this.#unsubscribers.push(cluster.metadata.onChange(() => this.#metadataChanged()));
  }

  [Symbol.iterator](): Iterator<TopicQueue> {
    return this.#topicQueues.values();
  }

  *partitionQueues(): Generator<PartitionQueue> {
    for (const topicQueue of this.#topicQueues.values()) yield* topicQueue.queues;
  }

  /** @throws OptionError for an empty name */
  getOrCreate(name: string): TopicQueue {
    const existing = this.#topicQueues.get(name);
    if (existing !== undefined) return existing;
    checkedName(name);
    const { partitioner, idempotent } = this.#settings;
    const { accumulator } = this.#pipeline;
    const { metadata } = this.#cluster;
    const firstStickyPartition = this.#cluster.host.random.below(1 << 16); // taken modulo the partition count
    const topicQueue = new TopicQueue(name, {
      partitioner: new TopicPartitioner(partitioner, firstStickyPartition),
      idempotent,
      topicCodecs: this.#topicCodecs,
      traits: () => this.#cluster.traits,
      hasRoom: (bytes) => accumulator.hasRoom(bytes),
      append: (queue, outgoing, call) => accumulator.append(queue, outgoing, call),
      refresh: () =>
        metadata.resolve(name, this.#cluster.closing).then(
          () => {},
          () => {}, // a non-retriable error is handled in #metadataChanged
        ),
    });
    this.#topicQueues.set(name, topicQueue);
    // A refresh may auto-create the topic if this producer has never had its metadata, or has records to send. An idle producer must not
    // re-create a deleted topic.
    const shouldCreate = (): boolean => !this.pinnedIds.has(name) && (topicQueue.info === null || !topicQueue.idle);
    this.#unsubscribers.push(metadata.watch(name, shouldCreate));
    const info = metadata.topic(name);
    // Cached metadata may be older than the pinned id, so only a refresh can tell that the topic was replaced.
    if (info !== undefined && this.#replacedError(name) === null) topicQueue.update(info);
    return topicQueue;
  }

  /** @param current null if the topic does not exist */
  refreshIfChanged(name: string, current: TopicLayout | null): void {
    const { metadata, closing } = this.#cluster;
    const cached = metadata.topic(name);
    if (cached === undefined || (cached.id === current?.id && cached.partitions.length >= current.partitionCount)) return;
    // One refresh for each difference is enough, and it may be the caller whose knowledge is outdated.
    const difference = JSON.stringify([cached.id, cached.partitions.length, current]);
    if (this.#differences.get(name) === difference) return;
    this.#differences.set(name, difference);
    // While a deleted topic may yet be created again, the cache keeps its old partitions.
    const isSettled = (): true | undefined => metadata.lastError(name) === null || metadata.topicError(name) !== null || undefined;
    const queue = this.getOrCreate(name);
    queue.holdUntil(
      metadata.refreshUntil(isSettled, closing, name).then(
        () => {},
        () => {}, // the client is closing, which fails the waiting calls
      ),
    );
  }

  /** Adds the records of waiting `send` calls to the producer's buffer. Called when the buffer has room again. */
  admitWaitingCalls(): void {
    for (const topicQueue of this.#topicQueues.values()) if (topicQueue.waitingSends.length > 0) topicQueue.admitWaitingCalls();
  }

  /** Resolves once all waiting calls have been admitted to the buffer, and then all batches are acknowledged or have failed. */
  async waitUntilDrained(onlyTopic?: string): Promise<void> {
    const only = onlyTopic === undefined ? null : this.#topicQueues.get(onlyTopic);
    if (only === undefined) return;
    const calls = (only === null ? [...this.#topicQueues.values()] : [only]).flatMap((topicQueue) => [...topicQueue.waitingSends]);
    // Wraps each call's callback, to wait until all of its records are buffered or rejected.
    const admissions = calls.map((call) => {
      const { onWaitEnded } = call;
      return new Promise<void>((resolve) => {
        call.onWaitEnded = () => {
          onWaitEnded?.();
          resolve();
        };
      });
    });
    await Promise.all(admissions);
    await allSettled(only?.queues ?? this.partitionQueues());
  }

  close(): void {
    for (const unsubscribe of this.#unsubscribers) unsubscribe();
  }

  #replacedError(name: string): ProtocolError | null {
    const pinnedId = this.pinnedIds.get(name);
    const info = this.#cluster.metadata.topic(name);
    if (pinnedId === undefined || info === undefined || uuidToText(info.id) === pinnedId) return null;
    return new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `topic "${name}" was deleted and created again`, { notAppended: true });
  }

  #metadataChanged(): void {
    const { metadata } = this.#cluster;
    for (const topicQueue of this.#topicQueues.values()) {
      const error = metadata.topicError(topicQueue.name) ?? this.#replacedError(topicQueue.name);
      const info = metadata.topic(topicQueue.name);
      if (error !== null) {
        // The first argument is a time: calls made until then are rejected, so Infinity rejects all.
        topicQueue.rejectWaitingCalls(Number.POSITIVE_INFINITY, () => unusableTopicError(topicQueue.name, error));
        for (const queue of topicQueue.queues) this.#pipeline.fail(queue, error);
      } else if (info !== undefined) {
        topicQueue.update(info);
        for (const queue of topicQueue.queues) {
          if (queue.partition < info.partitions.length) this.#pipeline.leaderMayHaveMoved(queue);
          else this.#pipeline.fail(queue, missingPartitionError(info));
        }
      }
    }
  }
}
