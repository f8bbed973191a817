import type { Clock } from "@ottla/host";
import { isBalanceMove } from "@ottla/metadata";
import type { Leader } from "../../partition/leader/leader.ts";
import { Throttle, type ThrottledRates } from "./throttled-rates.ts";

interface Limit {
  readonly throttle: Throttle;
  readonly bytesPerSecond: number;
}

/**
 * Limits, on the leader's side, how fast one follower catches up: by the rate of its reassignment, and by the replication throttles of both
 * brokers. In the methods, `leader` is this broker's leader role for one partition.
 */
export class CatchUpLimits {
  readonly #nodeId: number;
  readonly #rates: ThrottledRates;
  readonly #reassignmentThrottle: Throttle;
  readonly #followerThrottle: Throttle;
  /** For each partition that a balance moves: the size of its log when bytes were last sent, and its growth that has yet to be sent. */
  readonly #growth = new WeakMap<Leader, { readonly sizeBytes: number; readonly unsentBytes: number }>();

  /** @param nodeId the follower's node id */
  constructor(nodeId: number, clock: Clock, rates: ThrottledRates) {
    this.#nodeId = nodeId;
    this.#rates = rates;
    this.#reassignmentThrottle = new Throttle(clock);
    this.#followerThrottle = new Throttle(clock);
  }

  /** @returns how long to wait before more of the partition may be sent, in whole milliseconds; 0 if it may be sent now */
  waitMs(leader: Leader): number {
    let waitMs = 0;
    for (const { throttle, bytesPerSecond } of this.#limitsOf(leader)) waitMs = Math.max(waitMs, throttle.waitMs(bytesPerSecond));
    return waitMs;
  }

  /** Counts bytes that were sent to the follower against each limit that applies. */
  charge(leader: Leader, bytes: number): void {
    for (const { throttle } of this.#limitsOf(leader))
      throttle.charge(throttle === this.#reassignmentThrottle && isBalanceMove(leader.record) ? this.#lessGrowth(leader, bytes) : bytes);
  }

  /**
   * The rate of a balance comes on top of what producers write to the partition. Nobody has chosen that rate for this cluster, and a
   * partition that grows faster would never finish its move.
   */
  #lessGrowth(leader: Leader, sentBytes: number): number {
    const { sizeBytes } = leader.replica.log;
    const last = this.#growth.get(leader) ?? { sizeBytes, unsentBytes: 0 };
    const unsentBytes = last.unsentBytes + Math.max(0, sizeBytes - last.sizeBytes);
    this.#growth.set(leader, { sizeBytes, unsentBytes: Math.max(0, unsentBytes - sentBytes) });
    return Math.max(0, sentBytes - unsentBytes);
  }

  /** The limits that apply to this partition. */
  #limitsOf(leader: Leader): readonly Limit[] {
    const { adding, addingRate } = leader.record;
    // Producers wait for in-sync replicas, so these are never throttled. `maximal` includes the replicas whose entry into the ISR is only
    // proposed.
    if (leader.inSync.maximal.includes(this.#nodeId)) return noLimits;
    const limits: Limit[] = [];
    const add = (throttle: Throttle, bytesPerSecond: number | null): void => {
      if (bytesPerSecond !== null) limits.push({ throttle, bytesPerSecond });
    };
    add(this.#reassignmentThrottle, addingRate > 0 && adding.includes(this.#nodeId) ? addingRate : null);
    add(this.#rates.leaderThrottle, this.#rates.leaderRateFor(leader));
    add(this.#followerThrottle, this.#rates.followerRateFor(leader, this.#nodeId));
    return limits;
  }
}

const noLimits: readonly Limit[] = [];
