import { backoffMs, messageOf } from "@ottla/runtime";
import { errorName, errors, uuidFromBytes, type pb } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { type ConsumeError } from "../../errors.ts";
import { bufferBatches, reactionToFetchError } from "./fetched-partition.ts";
import type { LogChange } from "./log-identity.ts";
import type { MissedTombstones } from "./missed-tombstones.ts";
import type { Partition } from "../partitions/partition.ts";
import type { ConsumerSettings } from "../settings.ts";

const RETRY = { firstMs: 20, maxMs: 1_000 };

/**
 * A partition of a fetch request. `token` identifies that fetch: if the partition's `fetchState` has another token by now, the fetch was
 * abandoned and its answer is ignored.
 */
export interface SentPartition {
  readonly partition: Partition;
  readonly token: number;
}

export interface FetchResponseHandlerOptions {
  readonly cluster: Cluster;
  readonly settings: Pick<ConsumerSettings, "isolation">;
  readonly missedTombstones: MissedTombstones;
  /** Called when the partition has records to deliver, or has reached its end. */
  readonly onPartitionReady: (partition: Partition) => void;
  readonly onOutOfRange: (partition: Partition) => void;
  /** Called when the log was truncated at `offset`, and has lost records that this consumer had read (KIP-320). */
  readonly onDiverged: (partition: Partition, offset: number) => void;
  /** Called when a topic without an id has other records at offsets that this consumer had read. */
  readonly onLogChanged: (partition: Partition, change: LogChange, logStartOffset: number) => void;
  readonly onFailed: (partition: Partition, error: ConsumeError) => void;
  /** Called with the number of bytes that were added to the buffer. */
  readonly onBuffered: (bytes: number) => void;
}

/** Handles the result of every fetch: buffers records, and retries or fails partitions with errors. */
export class FetchResponseHandler {
  readonly #options: FetchResponseHandlerOptions;

  constructor(options: FetchResponseHandlerOptions) {
    this.#options = options;
  }

  /** @returns the partitions that have records for which the response had no room */
  onResponse(sent: readonly SentPartition[], response: pb.FetchResponse): Set<Partition> {
    const leftOut = new Set<Partition>();
    if (response.errorCode !== 0) {
      this.onError(sent, new Error(`${errorName(response.errorCode)}: ${response.errorMessage}`));
      return leftOut;
    }
    const sentByKey = new Map(sent.map((each) => [`${each.partition.topic.id}-${each.partition.partition}`, each]));
    const isEmpty = response.partitions.every(({ records }) => records.length === 0);
    for (const answer of response.partitions) {
      const { partition, token } = sentByKey.get(`${uuidFromBytes(answer.topicId)}-${answer.partition}`) ?? {};
      if (partition === undefined || partition.fetchState.token !== token) continue;
      partition.fetchState.node = null;
      partition.fetchState.wasLastResponseEmpty = isEmpty;
      const { fetchOffset } = partition;
      if (answer.errorCode === 0) this.#onPartitionData(partition, answer);
      else this.#onPartitionError(partition, answer);
      // Stable records that an empty response lacks are still being downloaded from tiered storage. If such partitions went first again,
      // they would take every fetch from those whose records have arrived.
      const isDownloading = isEmpty && answer.errorCode === 0 && answer.lastStableOffset > fetchOffset;
      if (partition.fetchOffset === fetchOffset && partition.highWatermark > fetchOffset && !isDownloading) leftOut.add(partition);
    }
    // Partitions that are missing from the response are marked as not in flight too, so that they are fetched again.
    for (const { partition, token } of sent) if (partition.fetchState.token === token) partition.fetchState.node = null;
    return leftOut;
  }

  onError(sent: readonly SentPartition[], error: unknown): void {
    const { cluster } = this.#options;
    cluster.logger.warn({ error: messageOf(error) }, "a fetch failed; trying again");
    cluster.metadata.requestRefresh();
    for (const { partition, token } of sent) {
      const { fetchState } = partition;
      if (fetchState.token !== token) continue;
      fetchState.drop();
      // If the fetch went to a preferred read replica, ask the leader next, without a delay. If it went to the leader, back off.
      if (!fetchState.readReplica.fallBackToLeader(cluster.host.clock.monotonicMs())) this.backOff(partition, messageOf(error));
    }
  }

  /** Delays the next fetch of the partition.
   * @returns the monotonic time of the next attempt */
  backOff(partition: Partition, why: string): number {
    const { clock, random } = this.#options.cluster.host;
    const { fetchState, topic, partition: number } = partition;
    fetchState.lastError = why;
    // The leader and its epoch are remembered, because a new leader is tried without the delay.
    fetchState.leadershipAtFailure = this.#options.cluster.metadata.leadership(topic.id, number);
    fetchState.retryAtMs = clock.monotonicMs() + backoffMs(random, ++fetchState.failures, RETRY);
    return fetchState.retryAtMs;
  }

  #onPartitionData(partition: Partition, answer: pb.FetchedPartition): void {
    const { metadata, host } = this.#options.cluster;
    // The leader sends no records, but names the replica to fetch from instead (KIP-392).
    if (answer.preferredReplica !== undefined)
      return partition.fetchState.readReplica.use(answer.preferredReplica, host.clock.monotonicMs());
    const cached = metadata.partition(partition.topic.id, partition.partition);
    // Discard an answer from an older leader epoch than the consumer knows (-1 means unknown). The broker has missed a change of leader, so
    // the answer may contain records that the new leader does not have.
    if (cached !== undefined && answer.leaderEpoch >= 0 && answer.leaderEpoch < cached.leaderEpoch) {
      this.backOff(partition, `the broker has leader epoch ${answer.leaderEpoch}, and the metadata ${cached.leaderEpoch}`);
      return metadata.requestRefresh();
    }
    if (answer.divergesAt !== undefined) {
      // A divergence that is not below the fetch offset means that the log lacks the whole epoch, as after two unclean elections.
      const lostFrom =
        answer.divergesAt < partition.fetchOffset ? answer.divergesAt : Math.max(partition.lastEpochStart, answer.logStartOffset);
      // Kafka's followers report a divergence also when they only lag.
      if (!partition.fetchState.readReplica.fallBackToLeader(host.clock.monotonicMs())) this.#options.onDiverged(partition, lostFrom);
      return;
    }
    const change = partition.logIdentity?.onFetched(answer.records, host.clock.monotonicMs()) ?? null;
    if (change !== null) return this.#options.onLogChanged(partition, change, answer.logStartOffset);
    // The broker has checked only the earlier offset at which this fetch began.
    if (partition.logIdentity?.isComparing === true && answer.highWatermark < partition.fetchOffset)
      return this.#onPartitionError(partition, { ...answer, errorCode: errors.OFFSET_OUT_OF_RANGE.code });
    partition.acceptedInEpoch = answer.leaderEpoch;
    // The consumer started beyond the offset at which it is to stop. This fetch only checked the log for truncation, so nothing is
    // buffered.
    if (partition.startsBeyondEnd) {
      partition.startsBeyondEnd = false;
      return this.#options.onPartitionReady(partition);
    }
    const missed = this.#options.missedTombstones.onFetched(partition, answer);
    if (missed !== null) return this.#options.onFailed(partition, missed);
    const { bytes, error } = bufferBatches(partition, answer, this.#options.settings.isolation, host.clock.monotonicMs());
    this.#options.onBuffered(bytes);
    if (error !== null) this.#options.onFailed(partition, error);
    if (partition.ready || partition.isFullyFetched) this.#options.onPartitionReady(partition);
  }

  #onPartitionError(partition: Partition, answer: pb.FetchedPartition): void {
    const { cluster, onOutOfRange, onFailed } = this.#options;
    // If the error comes from a preferred read replica, ask the leader instead. Only the leader knows whether an offset is out of range, or
    // whether the partition cannot be read at all.
    if (partition.fetchState.readReplica.fallBackToLeader(cluster.host.clock.monotonicMs()))
      return cluster.metadata.applyLeaderHint(partition.topic.id, partition.partition, answer.leader);
    const reaction = reactionToFetchError(partition, answer, cluster.host.clock.monotonicMs(), cluster);
    if (reaction === "out-of-range") return onOutOfRange(partition);
    if (reaction !== "retry") return onFailed(partition, reaction);
    this.backOff(partition, answer.errorMessage || errorName(answer.errorCode));
    cluster.metadata.applyLeaderHint(partition.topic.id, partition.partition, answer.leader);
  }
}
