import { abortable, backoffMs, delay, withLastError } from "@ottla/runtime";
import { uuidFromBytes, type pb, ProtocolError, uuidToText, type Uuid } from "@ottla/protocol";
import { type CallLimits, type Cluster, untilSilentFor } from "../../connection/cluster.ts";
import type { Isolation } from "../../connection/list-offsets.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import { offsetsAt } from "../partitions/locate.ts";
import type { Partition } from "../partitions/partition.ts";
import type { GroupSettings } from "./settings.ts";

const RETRY = { firstMs: 50, maxMs: 1_000 };

/**
 * Resolves the topic ids in a group's assignment, and keeps the metadata of those topics up to date while the consumer reads them. Also
 * finds the partitions that are new to the group, which are read from their beginning even with `offsetReset: "latest"`.
 */
export class GroupTopics {
  readonly #cluster: Cluster;
  readonly #watched = new Map<Uuid, () => void>();
  /** How many partitions each topic had before the consumer joined; null until {@link recordStateBeforeJoin}. */
  #partitionCountsAtJoin: ReadonlyMap<Uuid, number> | null = null;
  /** When the group last committed before the consumer joined; 0 if it never did. */
  #lastCommitMs = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Records which partitions exist before the consumer joins: partitions that are added later hold only new records. */
  async recordStateBeforeJoin({ group, names, pattern }: GroupSettings, signal: AbortSignal): Promise<void> {
    if (this.#partitionCountsAtJoin !== null) return;
    const value = { group, partitions: [] };
    const { offsets } = await this.#cluster.call("fetchOffsets", { case: "fetchOffsets", value }, { signal });
    this.#lastCommitMs = offsets.reduce((last, { commitTimeMs }) => Math.max(last, commitTimeMs), 0);
    const topics = await this.#request({ names: [...names], allTopics: pattern !== "" }, { signal });
    this.#partitionCountsAtJoin = new Map(topics.map(({ topicId, partitions }) => [uuidFromBytes(topicId), partitions.length]));
  }

  /**
   * Finds the partitions without a committed offset whose records are all new to the group: those that were added after the consumer
   * joined, and those whose first record came after the last commit, while no member ran.
   * @throws ConsumeError
   */
  async findNewPartitions(partitions: readonly Partition[], isolation: Isolation, signal: AbortSignal): Promise<ReadonlySet<Partition>> {
    const isAddedLater = ({ topic, partition }: Partition): boolean => partition >= (this.#partitionCountsAtJoin?.get(topic.id) ?? 0);
    const found = new Set(partitions.filter(isAddedLater));
    if (this.#lastCommitMs === 0) return found;
    const requests = partitions.filter((each) => !found.has(each)).map((partition) => ({ partition, timestamp: this.#lastCommitMs }));
    // Offset 0 means that even the partition's first record is not older than the last commit.
    for (const [partition, offset] of await offsetsAt(this.#cluster, requests, isolation, signal)) if (offset === 0) found.add(partition);
    return found;
  }

  /** Returns the metadata of a topic. Retries until a broker knows it, because a new topic may be known only to the controllers.
   * @throws ProtocolError when no broker answers in time; the signal's reason */
  async find(topicId: Uint8Array, withinMs: number, signal: AbortSignal): Promise<TopicInfo> {
    const { metadata, host } = this.#cluster;
    const id = uuidFromBytes(topicId);
    // An attempt that has begun takes as long as the link needs.
    const retryUntilMs = host.clock.monotonicMs() + withinMs;
    for (let attempt = 1; ; attempt++) {
      const known = metadata.topicById(id);
      if (known !== undefined) {
        if (!this.#watched.has(id)) this.#watched.set(id, metadata.watch(known.name));
        return known;
      }
      const [named] = await this.#request({ topicIds: [topicId] }, { ...untilSilentFor(withinMs), signal });
      if (named !== undefined) {
        this.#watched.get(id)?.();
        this.#watched.set(id, metadata.watch(named.name));
        await abortable(metadata.refresh(), signal);
        if (metadata.topicById(id) !== undefined) continue;
      }
      const pauseMs = backoffMs(host.random, attempt, RETRY);
      if (host.clock.monotonicMs() + pauseMs >= retryUntilMs)
        throw new ProtocolError(
          "UNKNOWN_TOPIC_ID",
          withLastError(`Cannot find the assigned topic with id ${uuidToText(id)} within ${withinMs} ms`, metadata.lastError(named?.name)),
        );
      await delay(host.clock, pauseMs, signal);
    }
  }

  /** Stops watching all topics except those in `ids`. */
  unwatchAllExcept(ids: ReadonlySet<Uuid>): void {
    for (const [id, unwatch] of this.#watched) {
      if (ids.has(id)) continue;
      unwatch();
      this.#watched.delete(id);
    }
  }

  async #request(call: Partial<pb.MetadataCall>, limits: CallLimits): Promise<pb.TopicMetadata[]> {
    const value = { names: [], topicIds: [], allTopics: false, allowAutoCreation: false, ...call };
    const { topics } = await this.#cluster.call("metadata", { case: "metadata", value }, limits);
    return topics.filter(({ errorCode }) => errorCode === 0);
  }
}
