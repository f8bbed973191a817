import { uuidFromBytes } from "@ottla/protocol";
import type { Environment } from "../commands/context.ts";
import { Balancer } from "../balance/balancer.ts";
import { continueDrains, isDraining } from "../brokers/drain-broker.ts";
import { electPreferredLeaders } from "../partitions/elections.ts";
import { electAfterWait, canElectUnclean } from "../partitions/unclean-election.ts";
import type { Proposer } from "../commands/proposer.ts";
import type { State } from "../state/state.ts";

const EVERY_MS = 1000;
/** A broker that returned becomes preferred leader again after it has been live for this long. */
const SETTLED_AFTER_MS = 5000;
/** How many partitions return to their preferred leader in one decision. */
const MAX_PREFERRED_ELECTIONS = 500;
/**
 * Before a replica that may lack records is elected, replicas with more records have this long to return (P21 in
 * docs/internals/invariants.md).
 */
const RECOVERY_WAIT_MS = 10_000;

/**
 * The periodic work of the leading controller: it elects preferred leaders, continues drains and balances, and runs unclean elections for
 * partitions that have no live replica with all acknowledged records.
 *
 * `proposer.decide` queues a decision: a function that writes records to the pending entry.
 */
export class Housekeeping {
  readonly #balancer: Balancer;
  readonly #state: State;
  readonly #proposer: Proposer;
  readonly #environment: Environment;
  readonly #liveSinceMs: (nodeId: number) => number | null;
  /** For each leaderless partition that could have an unclean election, when it began to wait for a better candidate. */
  #waitingSinceMs = new Map<string, number>();
  #nextMs = 0;

  constructor(o: { state: State; proposer: Proposer; environment: Environment; liveSinceMs(nodeId: number): number | null }) {
    this.#state = o.state;
    this.#proposer = o.proposer;
    this.#environment = o.environment;
    this.#liveSinceMs = o.liveSinceMs;
    this.#balancer = new Balancer(o.environment, o.liveSinceMs);
  }

  tick(nowMs: number): void {
    this.#electUnclean(nowMs);
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + EVERY_MS;
    this.#electPreferredLeaders(nowMs);
    if (isDraining(this.#state.brokers.values())) this.#proposer.decide((entry) => continueDrains(entry, this.#environment));
    this.#environment.disks.dropStale(nowMs);
    if (this.#balancer.hasWork(this.#state)) this.#proposer.decide((entry) => this.#balancer.step(entry, nowMs));
    else this.#balancer.clear();
  }

  onLeadershipLost(): void {
    this.#waitingSinceMs.clear();
    this.#environment.disks.clear();
    this.#balancer.clear();
  }

  #electPreferredLeaders(nowMs: number): void {
    const isSettled = (nodeId: number): boolean => {
      const sinceMs = this.#liveSinceMs(nodeId);
      return sinceMs !== null && sinceMs + SETTLED_AFTER_MS <= nowMs;
    };
    // `imbalanced`: the partitions that are not led by their preferred leader. The loop only looks for one that can move; the decision
    // finds the others.
    for (const { isr, replicas } of this.#state.partitions.imbalanced) {
      const [preferred] = replicas;
      if (preferred === undefined || !isr.includes(preferred) || !isSettled(preferred)) continue;
      return this.#proposer.decide((entry) => void electPreferredLeaders(entry, this.#environment, isSettled, MAX_PREFERRED_ELECTIONS));
    }
  }

  /** Elects a leader that may lack records for each partition that has waited long enough for a better one. */
  #electUnclean(nowMs: number): void {
    const waiting = new Map<string, number>();
    let due = false;
    for (const partition of this.#state.partitions.leaderless) {
      if (!canElectUnclean(this.#state, this.#environment, partition)) continue;
      const key = `${uuidFromBytes(partition.topicId)}-${partition.partition}`;
      const sinceMs = this.#waitingSinceMs.get(key) ?? nowMs;
      waiting.set(key, sinceMs);
      if (sinceMs + RECOVERY_WAIT_MS <= nowMs) due = true;
    }
    this.#waitingSinceMs = waiting;
    if (!due) return;
    this.#proposer.decide((entry) => {
      for (const partition of [...entry.state.partitions.leaderless]) {
        const sinceMs = waiting.get(`${uuidFromBytes(partition.topicId)}-${partition.partition}`);
        if (sinceMs !== undefined && sinceMs + RECOVERY_WAIT_MS <= nowMs) electAfterWait(entry, this.#environment, partition);
      }
    });
  }
}
