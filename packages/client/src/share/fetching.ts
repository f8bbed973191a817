import { AdaptiveWindow, delay, getOrCreate, messageOf, type Timer } from "@ottla/runtime";
import { errorName, errors, MAX_LOST_FETCHES, type pb, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { type Cluster, untilSilentFor } from "../connection/cluster.ts";
import type { TopicInfo } from "../connection/topics.ts";
import type { HeldRecord, NamedPartition } from "./held-record.ts";
import type { ShareSettings } from "./options.ts";
import type { Acknowledger } from "./outcomes.ts";
import { decodeAcquiredRecords } from "./read-records.ts";

/** How long a broker waits for a record before it answers. */
const WAIT_MS = 10_000;
const RESPONSE_TIMEOUT_MS = 5_000;
const MAX_BYTES = 4 * 1024 * 1024;
/** The backoff after a fetch that failed or was refused. */
const RETRY_MS = 200;
/** How long the other brokers are not fetched from while one broker has its turn and does not respond. */
const TURN_MS = 500;
const LOG_EVERY_MS = 10_000;

export interface FetchingOptions {
  readonly cluster: Cluster;
  readonly settings: ShareSettings;
  readonly memberId: string;
  readonly deliveryLimit: number;
  /** Sends acknowledgements (the outcomes of processing records) to the brokers, and tells them when this member leaves. */
  readonly acknowledger: Acknowledger;
  /** The brokers that may hold record locks for this member. The fetcher adds each one that it fetches from. */
  readonly nodes: Set<number>;
  /** How many more records the consumer can accept now. */
  readonly freeCapacity: () => number;
  /** Called before each fetch. Returns the epoch of the fetch, see `StartedRecords`. */
  readonly onFetch: () => number;
  /**
   * Receives the records of each response, which may have none. The broker has locked them for this member for `lockMs`. Returns how many
   * of them the consumer has kept.
   */
  readonly onRecords: (records: readonly HeldRecord[], lockMs: number, epoch: number) => number;
}

/**
 * Fetches records of a share group from the brokers that lead its partitions. While the consumer has room for records, each broker has one
 * fetch in flight. A broker gets a second fetch only for a partition that it has begun to lead meanwhile, or for a newly assigned topic.
 * Other changes of the assignment wait for the next fetch. In a large group every member that joins changes the assignments of the others,
 * so extra fetches would overload the brokers.
 *
 * The first response may use up all the room, so the fastest broker would be the only one served for as long as it has a backlog. Therefore
 * a broker whose records found no room gets a turn: the next fetch goes to that broker alone.
 */
export class ShareFetcher {
  readonly #options: FetchingOptions;
  /**
   * By node id, the brokers with a fetch in flight. The value is the metadata of the assigned topics at the time of that broker's newest
   * fetch.
   */
  readonly #inFlight = new Map<number, ReadonlyMap<Uuid, TopicInfo>>();
  readonly #fetches = new Set<Promise<void>>();
  /**
   * By node id, how large a response may be. The broker locks records before it sends them, and heartbeats and renewals of locks wait behind
   * the response, so it must cross the link in a small part of a lock's duration.
   */
  readonly #windows = new Map<number, AdaptiveWindow>();
  /** The brokers whose last records all found no room, in the order of their turns. */
  readonly #passedOver = new Set<number>();
  /**
   * By node id, the fetches that have failed since the broker last responded. The broker may have locked records for them, so the next
   * fetch reports them.
   */
  readonly #lostFetchIds = new Map<number, number[]>();
  #lastFetchId = 0;
  /** Ends the current turn; null if no broker has one. */
  #turn: Timer | null = null;
  #assigned: readonly pb.TopicPartitions[] = [];
  #ended = false;
  #logsAgainMs = 0;

  constructor(options: FetchingOptions) {
    this.#options = options;
  }

  /** Sets the partitions that the cluster has assigned to this member. */
  assign(topics: readonly pb.TopicPartitions[]): void {
    this.#assigned = topics;
    this.fetchIfNeeded();
  }

  /** Sends a fetch to every leader that needs one. Call this when there is room, or when the metadata have changed. */
  fetchIfNeeded(): void {
    if (this.#ended || this.#turn !== null || this.#options.freeCapacity() <= 0) return;
    const { metadata } = this.#options.cluster;
    const topics = new Map<Uuid, TopicInfo>();
    const byLeader = new Map<number, NamedPartition[]>();
    for (const { topicId: idBytes, partitions } of this.#assigned) {
      const topicId = uuidFromBytes(idBytes);
      const topic = metadata.topicById(topicId);
      if (topic !== undefined) topics.set(topicId, topic);
      for (const partition of partitions) {
        const leader = topic?.partitions[partition]?.leader;
        // The topic or the partition is newer than the metadata.
        if (leader === undefined) metadata.requestRefresh();
        if (topic === undefined || leader === undefined || leader < 0) continue;
        const led = byLeader.get(leader) ?? [];
        led.push({ topicId, topic: topic.name, partition });
        byLeader.set(leader, led);
      }
    }
    for (const node of this.#passedOver) {
      this.#passedOver.delete(node);
      const partitions = byLeader.get(node);
      if (partitions !== undefined && !this.#inFlight.has(node)) return this.#giveTurn(node, partitions, topics);
    }
    for (const [node, partitions] of byLeader) {
      const topicsAtLastFetch = this.#inFlight.get(node);
      // Skip a broker that has a fetch in flight, if the metadata of that fetch already shows it as the leader of all these partitions.
      if (partitions.every(({ topicId, partition }) => topicsAtLastFetch?.get(topicId)?.partitions[partition]?.leader === node)) continue;
      this.#track(node, topics, this.#fetch(node, partitions, WAIT_MS));
    }
  }

  /** Fetches from this broker alone. The fetch does not wait for records, because other members may have taken them meanwhile. */
  #giveTurn(node: number, partitions: readonly NamedPartition[], topics: ReadonlyMap<Uuid, TopicInfo>): void {
    const { cluster } = this.#options;
    const turn = cluster.host.clock.after(cluster.withRoundTrips(TURN_MS), () => {
      this.#turn = null;
      this.fetchIfNeeded();
    });
    this.#turn = turn;
    const fetch = this.#fetch(node, partitions, 0).finally(() => {
      turn.cancel();
      if (this.#turn === turn) this.#turn = null;
    });
    this.#track(node, topics, fetch);
  }

  /** Counts a fetch as in flight until it has ended, and then sends the next ones. */
  #track(node: number, topics: ReadonlyMap<Uuid, TopicInfo>, fetch: Promise<void>): void {
    const tracked = fetch.finally(() => {
      this.#fetches.delete(tracked);
      // Keep the entry if it belongs to a newer fetch from the same broker.
      if (this.#inFlight.get(node) === topics) this.#inFlight.delete(node);
      this.fetchIfNeeded();
    });
    this.#fetches.add(tracked);
    this.#inFlight.set(node, topics);
  }

  /** Stops fetching and tells the brokers that this member leaves. Resolves when the fetches in flight have returned. */
  async end(): Promise<void> {
    this.#ended = true;
    this.#turn?.cancel();
    await Promise.all([this.#options.acknowledger.leave(this.#options.nodes), ...this.#fetches]);
  }

  async #fetch(node: number, partitions: readonly NamedPartition[], maxWaitMs: number): Promise<void> {
    const { cluster, settings, memberId, freeCapacity, onFetch, onRecords } = this.#options;
    const requested = partitions.map(({ topicId, partition }) => ({ topicId: uuidToBytes(topicId), partition }));
    const window = getOrCreate(this.#windows, node, () => new AdaptiveWindow({ maxBytes: MAX_BYTES }));
    const value = {
      group: settings.group,
      memberId,
      maxWaitMs,
      maxRecords: Math.max(1, freeCapacity()),
      maxBytes: window.limitBytes,
      partitions: requested,
      deliveryLimit: this.#options.deliveryLimit,
      fetchId: ++this.#lastFetchId,
      lostFetchIds: this.#lostFetchIds.get(node) ?? [],
    };
    this.#lostFetchIds.delete(node);
    this.#options.nodes.add(node);
    const epoch = onFetch();
    try {
      const silenceMs = WAIT_MS + RESPONSE_TIMEOUT_MS;
      // A single attempt on this broker. The broker may stay silent for the whole long poll without being suspected to be down.
      const limits = { ...untilSilentFor(silenceMs), node, attemptMs: silenceMs, suspectAfterMs: silenceMs, once: true };
      const sentMs = cluster.host.clock.monotonicMs();
      const answer = await cluster.call("shareFetch", { case: "shareFetch", value }, limits).catch((error: unknown) => {
        // The first failures matter most: the later fetches of an outage do not reach the broker.
        const lost = [...value.lostFetchIds, value.fetchId, ...(this.#lostFetchIds.get(node) ?? [])];
        this.#lostFetchIds.set(node, lost.slice(0, MAX_LOST_FETCHES));
        throw error;
      });
      const answeredMs = cluster.host.clock.monotonicMs();
      const { records, isRefused } = await this.#decode(node, partitions, answer);
      const bytes = limitedBytes(answer, records);
      // A response with much room left may have waited for its records, so its duration says nothing about the link.
      if (bytes >= value.maxBytes / 4) window.complete(window.begin(bytes, sentMs), answeredMs);
      const keptCount = onRecords(records, answer.lockMs, epoch);
      if (records.length > 0 && keptCount === 0) this.#passedOver.add(node);
      if (isRefused) await delay(cluster.host.clock, RETRY_MS);
    } catch (error) {
      if (cluster.closing.aborted || this.#ended) return;
      cluster.logger.info(
        { node, group: settings.group, error: messageOf(error) },
        "cannot fetch records of a share group from a broker; trying again",
      );
      cluster.metadata.requestRefresh();
      await delay(cluster.host.clock, RETRY_MS);
    }
  }

  /** @returns the fetched records, and whether the broker returned an error for a partition */
  async #decode(
    node: number,
    requested: readonly NamedPartition[],
    { partitions, deliveryLimit }: pb.ShareFetchAnswer,
  ): Promise<{ records: HeldRecord[]; isRefused: boolean }> {
    const { cluster } = this.#options;
    let isRefused = false;
    const records: HeldRecord[] = [];
    for (const fetched of partitions) {
      const topicId = uuidFromBytes(fetched.topicId);
      if (fetched.errorCode !== 0) {
        isRefused = true;
        cluster.metadata.applyLeaderHint(topicId, fetched.partition, fetched.leader);
        this.#logRefusal(cluster.metadata.topicById(topicId)?.name ?? topicId, fetched);
        continue;
      }
      const source = requested.find((each) => each.topicId === topicId && each.partition === fetched.partition);
      if (source) records.push(...(await decodeAcquiredRecords(this.#options, { at: source, node }, fetched, deliveryLimit)));
    }
    return { records, isRefused };
  }

  /** A storage error counts as retriable, but lasts until an operator acts if the records are lost. */
  #logRefusal(topic: string, { partition, errorCode, errorMessage }: pb.SharedPartition): void {
    const { cluster, settings } = this.#options;
    const error = errorName(errorCode);
    const nowMs = cluster.host.clock.monotonicMs();
    if ((errors[error].retriable && error !== "KAFKA_STORAGE_ERROR") || nowMs < this.#logsAgainMs) return;
    this.#logsAgainMs = nowMs + LOG_EVERY_MS;
    cluster.logger.error(
      { group: settings.group, topic, partition, error: errorMessage },
      `cannot fetch records for a share group: ${errorMessage}`,
    );
  }
}

/** About how much of its `maxBytes` a response has used. The broker applies that limit to the records after decompression. */
function limitedBytes({ partitions }: pb.ShareFetchAnswer, held: readonly HeldRecord[]): number {
  const sentBytes = partitions.reduce((sum, { records }) => sum + records.length, 0);
  const decompressedBytes = held.reduce((sum, { record: { key, value } }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0);
  return Math.max(sentBytes, decompressedBytes);
}
