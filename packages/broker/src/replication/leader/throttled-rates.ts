import { type Clock, getOrCreate } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { brokerSettings, type BrokerSettings } from "@ottla/settings";
import type { Leader } from "../../partition/leader/leader.ts";

/**
 * Limits a rate in bytes per second. Bytes are charged after they were sent, so that even a batch that exceeds one second's allowance can
 * be sent.
 */
export class Throttle {
  readonly #clock: Clock;
  /** The bytes that, as of `#sinceMs`, were sent ahead of the rate. They are paid off as time passes. */
  #debtBytes = 0;
  #sinceMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sinceMs = clock.monotonicMs();
  }

  /** @returns how long to wait before more may be sent, in whole milliseconds; 0 if it may be sent now */
  waitMs(bytesPerSecond: number): number {
    const nowMs = this.#clock.monotonicMs();
    this.#debtBytes = Math.max(0, this.#debtBytes - ((nowMs - this.#sinceMs) * bytesPerSecond) / 1000);
    this.#sinceMs = nowMs;
    return Math.floor((this.#debtBytes * 1000) / bytesPerSecond);
  }

  charge(bytes: number): void {
    this.#debtBytes += bytes;
  }
}

const FOLLOWER_THROTTLED_REPLICAS = "follower.replication.throttled.replicas";

export interface ThrottledRatesOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly image: ClusterImage;
}

/** Kafka's replication throttles, which limit replicas that are not in sync: a rate for each leader, and one for each follower. */
export class ThrottledRates {
  /** Limits what this broker sends as a leader, to all its followers together. */
  readonly leaderThrottle: Throttle;
  readonly #options: ThrottledRatesOptions;
  /** The index (version) of the metadata image for which the maps below are valid. */
  #index = -1;
  readonly #settings = new Map<number, BrokerSettings>();
  /** A cache of the number of leaders that share each follower's rate. */
  readonly #leaderCounts = new Map<number, number>();

  constructor(options: ThrottledRatesOptions) {
    this.#options = options;
    this.leaderThrottle = new Throttle(options.clock);
  }

  /** Bytes per second that this broker may send for a partition that it leads, null for no limit. */
  leaderRateFor({ record, replica }: Leader): number | null {
    const { nodeId } = this.#options;
    const { leaderReplicationThrottledRate: rate } = this.#settingsOf(nodeId);
    return isLimit(rate) && listsReplica(replica.settings.leaderReplicationThrottledReplicas, record.partition, nodeId) ? rate : null;
  }

  /** Bytes per second that the follower may get from this broker for the partition, null for no limit. */
  followerRateFor({ record, replica }: Leader, follower: number): number | null {
    const { followerReplicationThrottledRate: rate } = this.#settingsOf(follower);
    if (!isLimit(rate) || !listsReplica(replica.settings.followerReplicationThrottledReplicas, record.partition, follower)) return null;
    return Math.max(1, rate / this.#leaderCountOf(follower));
  }

  #settingsOf(nodeId: number): BrokerSettings {
    const { image } = this.#options;
    if (this.#index !== image.index) {
      this.#index = image.index;
      this.#settings.clear();
      this.#leaderCounts.clear();
    }
    return getOrCreate(this.#settings, nodeId, () => brokerSettings(new Map([...image.brokerDefaults(), ...image.brokerConfigs(nodeId)])));
  }

  /**
   * The number of brokers that share a follower's rate: this one, and every broker that leads a partition in which the follower is
   * throttled and out of sync. Leaders push records to followers, so the leaders enforce the follower's rate, each with an equal share.
   */
  #leaderCountOf(follower: number): number {
    const cached = this.#leaderCounts.get(follower);
    if (cached !== undefined) return cached;
    const { nodeId, image } = this.#options;
    const leaders = new Set([nodeId]);
    const clusterDefault = image.brokerDefaults().get(FOLLOWER_THROTTLED_REPLICAS);
    for (const { configs, partitions } of image.topics()) {
      const listed = (configs.get(FOLLOWER_THROTTLED_REPLICAS) ?? clusterDefault)?.split(",").map((each) => each.trim());
      if (listed === undefined) continue;
      for (const { partition, leader, replicas, isr } of partitions)
        if (leader >= 0 && replicas.includes(follower) && !isr.includes(follower) && listsReplica(listed, partition, follower))
          leaders.add(leader);
    }
    this.#leaderCounts.set(follower, leaders.size);
    return leaders.size;
  }
}

/** False for the default of the rate settings, a huge number that stands for "unlimited". */
function isLimit(rate: number): boolean {
  return rate < Number.MAX_SAFE_INTEGER;
}

/** Whether a list of throttled replicas contains the replica of `partition` on `nodeId`. */
function listsReplica(replicas: readonly string[], partition: number, nodeId: number): boolean {
  return replicas.length > 0 && (replicas[0] === "*" || replicas.includes(`${partition}:${nodeId}`));
}
