import { type Clock, delay } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import { limitOnLinksMs } from "../cluster/link-scenario.ts";
import type { Fault } from "../faults/fault.ts";
import type { CommittedMetadata } from "../invariants/decisions.ts";
import { Violation } from "../invariants/violation.ts";
import { targetsOf, type RecoveryTarget } from "./targets.ts";

/** A measured duration in virtual time, and its limit. */
export interface RecoveryTime {
  readonly target: string;
  readonly limitMs: number;
  readonly ms: number;
}

/**
 * A run fails only when a target is exceeded by this factor, because two faults may follow each other closely, and a disk may be slow for a
 * while.
 */
const TOLERANCE = 2;
const POLL_EVERY_MS = 10;
/** A measurement is abandoned after this time. */
const MEASURED_FOR_MS = 30_000;

/** What is measured after the beginning of one fault. */
interface Measurement {
  readonly fault: Fault;
  readonly beganMs: number;
  /** The term of the controllers when the fault began. */
  readonly term: number;
  /** The partitions that the affected node led when the fault began. */
  readonly led: ReadonlySet<string>;
  /**
   * The partitions whose sends are timed: those of `led` to which clients send. If the node led none, all partitions to which clients send.
   */
  readonly timed: ReadonlySet<string>;
  readonly unreached: Set<RecoveryTarget>;
  /** By partition, the longest duration of an acknowledged send that began after the fault did. */
  readonly longestSendMs: Map<string, number>;
  /** How long the controllers have had no leader since the fault began. */
  leaderlessMs: number;
}

/**
 * Measures how soon the cluster works again after a fault of one node, as long as no other fault interferes (L1 to L7 of
 * docs/internals/invariants.md). A {@link RecoveryTarget} is a limit on one recovery time. A partition is identified by a string made of
 * its topic id and its number.
 */
export class Liveness {
  /** The results of all measurements so far. */
  readonly timings: RecoveryTime[] = [];
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  /** The metadata that the controllers have committed: the `term` of the newest entry, and each partition's `record` with its leader. */
  readonly #decisions: CommittedMetadata;
  /** How many times a fault has begun or ended. Each of these ends the measurement of the fault before. */
  #faultChanges = 0;
  #activeFaults = 0;
  /** The partitions to which clients have sent. */
  readonly #sentTo = new Set<string>();
  /** The sends in flight, oldest first. */
  readonly #sends = new Set<{ readonly partition: string; readonly invokedMs: number }>();
  /** The measurement in progress. */
  #measurement: Measurement | null = null;

  constructor(cluster: Cluster, clock: Clock, decisions: CommittedMetadata) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#decisions = decisions;
  }

  /** Whether a fault is active. */
  get hasFault(): boolean {
    return this.#activeFaults > 0;
  }

  /** Called when a send begins.
   * @returns a function to call when the send has succeeded or failed */
  onSendStarted(partition: string): () => void {
    const send = { partition, invokedMs: this.#clock.monotonicMs() };
    this.#sentTo.add(partition);
    this.#sends.add(send);
    return () => this.#sends.delete(send);
  }

  /** Called when a send was acknowledged. */
  onSendAcknowledged(partition: string, invokedMs: number): void {
    const current = this.#measurement;
    if (current === null || invokedMs < current.beganMs) return;
    current.longestSendMs.set(partition, Math.max(current.longestSendMs.get(partition) ?? 0, this.#clock.monotonicMs() - invokedMs));
  }

  /** Called when a fault begins. If the cluster was healthy before, measures how soon it recovers.
   * @throws Violation when that takes too long */
  async onFaultStarted(fault: Fault, wasHealthy: boolean): Promise<void> {
    this.#countFaultChange(1);
    const led = this.#ledBy(fault.node);
    const timed = new Set([...this.#sentTo].filter((partition) => led.size === 0 || led.has(partition)));
    const isKafka = this.#cluster.access.protocol === "kafka";
    const fastTargets =
      wasHealthy && this.#activeFaults === 1 ? targetsOf(fault, { led: led.size > 0, quorum: this.#quorumRole(fault.node), isKafka }) : [];
    const targets = fastTargets.map((target) => ({ ...target, limitMs: limitOnLinksMs(target.limitMs, this.#cluster.roundTripMs) }));
    // Sends are not measured if there is no partition to time, or if the oldest send has already waited longer than the limit: its client
    // is then still backing off from the previous fault.
    const waitedMs = this.#clock.monotonicMs() - ([...this.#sends][0]?.invokedMs ?? Infinity);
    // Nor while a send could wait on a connection that the previous fault has silenced.
    const canTimeSends = timed.size > 0 && !this.#cluster.links.hasHalfOpenSessions;
    const measurable = targets.filter(({ what, limitMs }) => what !== "longest send" || (canTimeSends && waitedMs <= limitMs));
    if (measurable.length === 0) return;
    const faultChanges = this.#faultChanges;
    const current: Measurement = {
      fault,
      led,
      timed,
      beganMs: this.#clock.monotonicMs(),
      term: this.#decisions.term,
      unreached: new Set(measurable),
      longestSendMs: new Map(),
      leaderlessMs: 0,
    };
    this.#measurement = current;
    while (current.unreached.size > 0 && this.#clock.monotonicMs() - current.beganMs < MEASURED_FOR_MS) {
      await delay(this.#clock, POLL_EVERY_MS);
      if (this.#faultChanges !== faultChanges) return;
      this.#measure(current);
    }
    this.#measurement = null;
  }

  /** Called when a node is permanently lost, which is a fault that never ends. */
  onNodeLost(): void {
    this.#countFaultChange(1);
  }

  faultEnds(): void {
    this.#countFaultChange(-1);
  }

  #countFaultChange(by: 1 | -1): void {
    this.#activeFaults += by;
    this.#faultChanges += 1;
    this.#measurement = null;
  }

  #measure(current: Measurement): void {
    const elapsedMs = this.#clock.monotonicMs() - current.beganMs;
    const controllers = this.#cluster.machines.map((machine) => (machine.serving ? machine.controller?.inspect()?.role : null));
    if (!controllers.includes("leader")) current.leaderlessMs += POLL_EVERY_MS;
    for (const target of current.unreached) {
      const ms = this.#resultOf(target, current, elapsedMs);
      const soFarMs = ms ?? this.#soFar(target, current, elapsedMs);
      // The name of a target begins with the two characters of its invariant, such as L4.
      if (soFarMs > TOLERANCE * target.limitMs)
        throw new Violation(
          target.name.slice(0, 2),
          `${Math.round(soFarMs)} ms for ${target.name} (${current.fault.kind} of node ${current.fault.node}), but the limit is ${target.limitMs} ms`,
        );
      if (ms === null) continue;
      this.timings.push({ target: target.name, limitMs: target.limitMs, ms });
      current.unreached.delete(target);
    }
  }

  /** The measured time; null while the target is not reached. */
  #resultOf({ what }: RecoveryTarget, current: Measurement, elapsedMs: number): number | null {
    const { node } = current.fault;
    switch (what) {
      // The time until the controllers commit in a new term.
      case "next commit":
        return this.#decisions.term > current.term ? elapsedMs : null;
      // The time until the affected node leads no partition any more.
      case "led elsewhere":
        return this.#ledBy(node).size === 0 ? elapsedMs : null;
      // The time that the controllers had no leader. It is final once they commit in a new term.
      case "without leader":
        return this.#decisions.term > current.term ? current.leaderlessMs : null;
      // The longest time that a client waited for an acknowledgement.
      case "longest send": {
        const timed = [...current.timed];
        // If the node led partitions, wait until other nodes lead all of them.
        if (this.#ledBy(node).size > 0 && current.led.size > 0) return null;
        // Wait until each partition has acknowledged a send that began after the fault. It answers in order, so earlier sends were answered
        // too.
        const allAcknowledged = timed.every((partition) => current.longestSendMs.has(partition));
        return allAcknowledged ? Math.max(...timed.map((partition) => current.longestSendMs.get(partition) ?? 0)) : null;
      }
    }
  }

  /** The time that has passed without reaching the target. */
  #soFar({ what }: RecoveryTarget, current: Measurement, elapsedMs: number): number {
    if (what === "without leader") return current.leaderlessMs;
    if (what !== "longest send") return elapsedMs;
    let longest = 0;
    for (const { partition, invokedMs } of this.#sends)
      if (invokedMs >= current.beganMs && current.timed.has(partition))
        longest = Math.max(longest, current.beganMs + elapsedMs - invokedMs);
    return longest;
  }

  #ledBy(nodeId: number): Set<string> {
    return new Set([...this.#decisions.partitions].filter(([, { record }]) => record.leader === nodeId).map(([key]) => key));
  }

  /**
   * The node's role among the controllers. Null, which means that nothing is measured, if the node runs no controller or fewer than three
   * voters can vote: the quorum may then need this node for a majority. A voter cannot vote once it has a new directory id, as after the
   * loss of its disk.
   */
  #quorumRole(nodeId: number): "leader" | "voter" | null {
    const quorum = this.#cluster.machine(nodeId).controller?.inspect() ?? null;
    const voting = quorum?.voters.filter(
      (voter) => this.#cluster.machine(voter.nodeId).controller?.inspect()?.directoryId === voter.directoryId,
    );
    if (quorum === null || voting === undefined || voting.length < 3) return null;
    return quorum.role === "leader" ? "leader" : "voter";
  }
}
