import type { pb } from "@ottla/protocol";
import type { Environment } from "../commands/context.ts";
import { canMoveLeaders, moveLeadersAway } from "../partitions/elections.ts";
import { writeEvent } from "../cluster/events.ts";
import type { Proposer } from "../commands/proposer.ts";
import type { State } from "../state/state.ts";

/**
 * A broker counts as low on space for this long after its last such report, so that free space near the limit does not move leaders back
 * and forth.
 */
const LOW_SPACE_HOLD_MS = 5000;
/** How often to look for replicas that can take over leadership, and to retry decisions whose records could not be appended. */
const RETRY_MS = 1000;

interface LowDisk {
  /** The broker counts as low on space until this time. */
  readonly untilMs: number;
  readonly report: pb.LowSpace;
  /** Whether the cluster event about the low space has been written. */
  reported: boolean;
}

/**
 * Moves leadership away from brokers whose disk is nearly full, because they refuse records from clients. They stay in sync as followers
 * for as long as they have room, and may lead again once there is space.
 */
export class LowSpaceWatch {
  readonly #state: State;
  readonly #proposer: Proposer;
  readonly #environment: () => Environment;
  readonly #low = new Map<number, LowDisk>();
  #nextCheckMs = 0;

  constructor(o: { state: State; proposer: Proposer; environment(): Environment }) {
    this.#state = o.state;
    this.#proposer = o.proposer;
    this.#environment = o.environment;
  }

  isLowOnSpace(nodeId: number): boolean {
    return this.#low.has(nodeId);
  }

  /** Called with every message of a live broker.
   * @param report undefined when the broker's disk has enough space */
  onHeartbeat(nodeId: number, report: pb.LowSpace | undefined, nowMs: number): void {
    if (report === undefined) return;
    const previous = this.#low.get(nodeId);
    this.#low.set(nodeId, { report, untilMs: nowMs + LOW_SPACE_HOLD_MS, reported: previous?.reported ?? false });
    if (!previous) this.#moveLeadersAway(nodeId);
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + RETRY_MS;
    for (const [nodeId, { untilMs, reported }] of [...this.#low]) {
      if (nowMs < untilMs) {
        // `canMoveLeaders`: another replica can take over a partition that this broker still leads.
        if (!reported || canMoveLeaders(this.#state, this.#environment(), nodeId)) this.#moveLeadersAway(nodeId);
        continue;
      }
      this.#low.delete(nodeId);
      if (this.#state.brokers.get(nodeId)?.fenced === false)
        this.#proposer.decide((entry) =>
          writeEvent(entry, "space", { nodeId }, `The disk of broker ${nodeId} has space again: the broker can lead partitions as before`),
        );
    }
  }

  clear(): void {
    this.#low.clear();
  }

  /** `decide` queues the function, which later writes its records to the pending entry. */
  #moveLeadersAway(nodeId: number): void {
    this.#proposer.decide((entry) => {
      const low = this.#low.get(nodeId);
      if (!low) return;
      const { freeBytes, limitBytes } = low.report;
      const why = `the disk of broker ${nodeId} has ${freeBytes} bytes free, and log.min.free.bytes is ${limitBytes}`;
      if (!low.reported) writeEvent(entry, "space", { nodeId }, `Broker ${nodeId} refuses records from clients: ${why}`);
      low.reported = true;
      moveLeadersAway(entry, this.#environment(), nodeId, why);
    });
  }
}
