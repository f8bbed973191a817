import { type Clock, delay } from "@ottla/host";
import type { Cluster } from "./cluster/cluster.ts";
import type { Invariants } from "./invariants/invariants.ts";
import { Violation } from "./invariants/violation.ts";

const NO_NODE = -1;
/** On slow links every wait gets this many round trips in addition, for its elections, registrations, connections and retries. */
const ROUND_TRIPS_PER_WAIT = 50;

/** Tells whether the cluster has recovered from faults, and whether a node may lose its data without a loss of acknowledged records. */
export class Health {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  readonly #invariants: Invariants;
  /** The node that may have lost data since all replicas were last in sync. */
  #nodeLosingData: number | null = null;

  constructor(cluster: Cluster, clock: Clock, invariants: Invariants) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#invariants = invariants;
  }

  /** Whether all nodes serve and all replicas are in sync. */
  get healthy(): boolean {
    return this.#cluster.machines.every(({ gone }) => !gone) && this.recovered;
  }

  /** Whether all nodes that are not permanently lost serve and are not demoted, and the in-sync replicas are exactly those on these nodes. */
  get recovered(): boolean {
    const { partitions } = this.#invariants.metadata;
    return (
      this.#cluster.survivingMachines.every(({ serving }) => serving) &&
      this.#probationMs === 0 &&
      partitions.size > 0 &&
      [...partitions.values()].every(
        ({ record }) =>
          record.leader >= 0 && record.replicas.every((node) => record.isr.includes(node) !== this.#cluster.machine(node).gone),
      )
    );
  }

  /** Whether the cluster has recovered, and no logs are left of deleted topics or of replicas that were moved away. */
  get recoveredAndCleanedUp(): boolean {
    return this.recovered && this.#leftoverLogs().length === 0;
  }

  /**
   * Whether the node may lose its data now. Only one node at a time may, because otherwise acknowledged records could be lost. So after a
   * result of true, all other nodes are refused until the cluster is healthy again.
   */
  mayLoseData(nodeId: number): boolean {
    if (this.healthy) this.#nodeLosingData = null;
    if (this.#cluster.machines.length === 1 || !this.#cluster.machine(nodeId).serving) return false;
    // After one node was permanently lost, the cluster needs the data of all others.
    if (this.#cluster.machines.some(({ gone }) => gone)) return false;
    if (this.#nodeLosingData !== null && this.#nodeLosingData !== nodeId) return false;
    // While another node is not a voter, because it was removed or is being replaced, the quorum cannot do without this one.
    if (!this.#allAreVotersExcept(nodeId)) return false;
    // A node with damaged files counts as one that has lost data, even if the damage was not noticed yet.
    if (this.#cluster.machines.some((machine) => machine.damaged && machine.nodeId !== nodeId)) return false;
    this.#nodeLosingData = nodeId;
    return true;
  }

  /** Whether the cluster can tolerate the permanent loss of the node, because all other nodes are in sync and vote. */
  canTolerateLossOf(nodeId: number): boolean {
    const allControllersRun = this.#cluster.machines.every(({ controller }) => (controller?.inspect() ?? null) !== null);
    return allControllersRun && this.healthy && this.#allAreVotersExcept(NO_NODE) && this.mayLoseData(nodeId);
  }

  /** Waits until `reached` returns true.
   * @param invariant the id of the invariant that sets the limit, such as L11 (docs/internals/invariants.md)
   * @param fastLimitMs the limit on fast links
   * @param after the event that the wait follows, for the error message
   * @param missing what has not happened, for the error message
   * @returns how long the wait took, apart from the probation of a demoted broker
   * @throws Violation after the limit */
  async until(
    invariant: string,
    fastLimitMs: number,
    after: string,
    reached: () => boolean,
    missing: string | (() => string) = "the cluster has not recovered",
  ): Promise<number> {
    const beganMs = this.#clock.monotonicMs();
    let probationMs = 0;
    while (!reached()) {
      // A demoted broker is in sync again only after its probation, on purpose.
      if (invariant === "L9" || invariant === "L11") probationMs = Math.max(probationMs, this.#probationMs);
      const limitMs = fastLimitMs + probationMs + ROUND_TRIPS_PER_WAIT * this.#cluster.roundTripMs;
      if (this.#clock.monotonicMs() - beganMs > limitMs)
        throw new Violation(
          invariant,
          `${limitMs} ms after ${after} ${typeof missing === "string" ? missing : missing()}: ${this.#describeState()}`,
        );
      await delay(this.#clock, 20);
    }
    return Math.max(0, this.#clock.monotonicMs() - beganMs - probationMs);
  }

  /** Like {@link until} after healing, but the limit starts again whenever `progress` has risen. */
  async untilCaughtUp(
    invariant: string,
    limitMs: number,
    { isReached, progress, missing }: { isReached: () => boolean; progress: () => number; missing: () => string },
  ): Promise<void> {
    for (let since = "healing"; !isReached(); since = "the last progress") {
      const before = progress();
      await this.until(invariant, limitMs, since, () => isReached() || progress() > before, missing);
    }
  }

  /**
   * Whether each running controller's voter set has one voter per machine, and lists every running controller but `except` with its current
   * directory id. The id matters because a machine whose disk was replaced has a new one, and votes again only after the voter set was
   * changed.
   */
  #allAreVotersExcept(except: number): boolean {
    const { machines } = this.#cluster;
    // A controller that is closed or rebuilding its state does not vote.
    if (machines.some(({ nodeId, controller }) => nodeId !== except && controller?.inspect() === null)) return false;
    const running = machines.flatMap(({ nodeId, controller }) => {
      const quorum = controller?.inspect() ?? null;
      return quorum === null ? [] : [{ nodeId, quorum }];
    });
    return running.every(
      ({ quorum: { voters } }) =>
        voters.length === machines.length &&
        running.every(
          ({ nodeId, quorum: { directoryId } }) =>
            nodeId === except || voters.some((voter) => voter.nodeId === nodeId && voter.directoryId === directoryId),
        ),
    );
  }

  /** How long the demoted broker must be well before it returns; 0 if no broker is demoted, or it is permanently lost. */
  get #probationMs(): number {
    const { brokers } = this.#invariants.metadata;
    return (
      [...brokers.values()].find(({ nodeId, demotion }) => demotion && !this.#cluster.machine(nodeId).gone)?.demotion?.probationMs ?? 0
    );
  }

  /** Logs of deleted topics, and of replicas that were moved to other nodes. */
  #leftoverLogs(): string[] {
    const { partitions } = this.#invariants.metadata;
    // A log is left over if a serving node has it without being one of its replicas. The exception is a deleted topic (not in `partitions`)
    // on a node that is never told to remove the log.
    return this.#cluster.allMachines.flatMap(({ nodeId, logs, serving, keepsDeletedLogs, gone }) =>
      [...logs.logs.keys()]
        .filter(
          (log) =>
            serving &&
            !gone &&
            partitions.get(log)?.record.replicas.includes(nodeId) !== true &&
            (!keepsDeletedLogs || partitions.has(log)),
        )
        .map((log) => `${this.#invariants.nameOf(log)} at node ${nodeId}`),
    );
  }

  #describeState(): string {
    const { partitions } = this.#invariants.metadata;
    const nodes = this.#cluster.machines.map(
      ({ nodeId, running, serving, broker, gone }) =>
        `node ${nodeId} ${gone ? "is gone" : serving ? "serves" : running ? "is starting" : "is down"}${broker === null ? "" : ` (${broker.health.reasons.join("; ")})`}`,
    );
    const behind = [...partitions]
      .filter(([, { record }]) => record.leader < 0 || record.isr.length < record.replicas.length)
      .map(
        ([log, { record }]) =>
          `${this.#invariants.nameOf(log)}: leader ${record.leader}, in sync ${record.isr.join(",")} of ${record.replicas.join(",")}`,
      );
    const left = this.#leftoverLogs().map((log) => `${log} is still there`);
    return [...nodes, ...behind, ...left].join("; ");
  }
}
