import { type Clock, delay, type SeededRandom } from "@ottla/host";
import type { Cluster } from "./cluster/cluster.ts";
import { damageAllCopies, drawDamagedRange, type DamagedRange } from "./faults/damage-all-copies.ts";
import type { Operator } from "./faults/operator.ts";
import type { Health } from "./health.ts";
import type { Invariants } from "./invariants/invariants.ts";
import type { RecoveryTime } from "./measurements/liveness.ts";
import type { Supervisor } from "./supervisor.ts";
import type { Trace } from "./trace.ts";

/**
 * The virtual time in which all replicas must be in sync after all faults have ended (the liveness targets L11 and L9 of
 * docs/internals/invariants.md).
 */
export const HEALED_WITHIN_MS = 30_000;
/**
 * A partition can stay without a leader if only a permanently lost node has its latest records. This long after the faults have ended, the
 * simulated operator forces an unclean election. That is later than the 10 s for which the controllers wait for a more complete replica.
 */
const UNCLEAN_ELECTION_AFTER_MS = 12_000;

export interface HealingContext {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly trace: Trace;
  readonly health: Health;
  /** The invariant checks. They also track the committed metadata and each partition's committed records (`committedLogs`). */
  readonly invariants: Invariants;
  /** Restarts nodes that have exited by themselves. */
  readonly supervisor: Supervisor;
  readonly operator: Operator;
  /**
   * Whether brokers acknowledge records before these are synced. After a power failure, a permanently lost node may then be the only one
   * that had them.
   */
  readonly acknowledgesUnsynced: boolean;
}

/** Ends all faults and checks that the cluster recovers in time. */
export class Healing {
  /** The measured recovery times. */
  readonly timings: RecoveryTime[] = [];
  /** Batches that were damaged in every replica. */
  readonly damagedRanges: DamagedRange[] = [];
  /**
   * When the last fault ended, or the operator then forced an unclean election. Any later unavailability is caused by the cluster itself.
   */
  healedMs = Number.POSITIVE_INFINITY;
  readonly #context: HealingContext;
  /**
   * For each log that {@link awaitReaders} still waits for, the offset that a reader has to reach. A log is named `<topic id>-<partition>`.
   */
  readonly #unread = new Map<string, number>();
  /** The highest offset of each of those logs that a reader has received meanwhile. */
  readonly #readTo = new Map<string, number>();

  constructor(context: HealingContext) {
    this.#context = context;
  }

  /** Ends all faults and waits for the cluster to recover.
   * @throws Violation when that takes too long */
  async heal(): Promise<void> {
    const { cluster, clock, trace, health, invariants, supervisor, operator, acknowledgesUnsynced } = this.#context;
    const isNodeLost = cluster.survivingMachines.length < cluster.machines.length;
    const outcome = isNodeLost ? "a majority is healed" : "all is healed";
    trace.note(outcome);
    this.healedMs = clock.monotonicMs();
    supervisor.faultsEnded = true;
    cluster.heal();
    for (const { nodeId } of cluster.machines) await cluster.start(nodeId);
    // The spare machine is not one of `machines`. It is started only if it has joined the cluster during the run.
    const { spare } = cluster;
    if (invariants.metadata.brokers.has(spare.nodeId)) await cluster.start(spare.nodeId);
    const electUnclean = (): void => {
      // The lost node can have been the only one with some acknowledged records only if brokers acknowledge unsynced records. The
      // controllers also wait for it while the other replicas are empty, or are all torn or damaged (P21).
      const waitsForLostNode = [...invariants.metadata.partitions.values()].some(
        ({ record: { leader, reports, replicas } }) =>
          leader < 0 && reports.length > 0 && (reports.length === replicas.length - 1 || reports.every(({ endOffset }) => endOffset === 0)),
      );
      if (!acknowledgesUnsynced && !waitsForLostNode) return;
      this.healedMs = clock.monotonicMs();
      void operator.electUnclean();
    };
    const election = isNodeLost ? clock.after(UNCLEAN_ELECTION_AFTER_MS, electUnclean) : null;
    const choice = clock.after(UNCLEAN_ELECTION_AFTER_MS, () => {
      if ([...invariants.metadata.partitions.values()].some(({ record }) => record.guarded.length > 0)) void operator.keepLeadersLogs();
    });
    // "L11" and "healing" are for the message of a violation: the missed target, and the event that the wait follows.
    const ms = await health.until("L11", HEALED_WITHIN_MS, "healing", () => health.recovered);
    election?.cancel();
    choice.cancel();
    trace.note(`all replicas are in sync ${Math.round(ms)} ms after healing`);
    this.timings.push({ target: `L11 all replicas in sync once ${outcome}`, limitMs: HEALED_WITHIN_MS, ms });
    // A balance waits for a lost node until an operator drains it.
    if (!isNodeLost) await operator.awaitBalance();
    // In other runs no marker is lost, so a transaction in doubt breaks T3.
    if (acknowledgesUnsynced) await this.#resolveInDoubt();
  }

  async #resolveInDoubt(): Promise<void> {
    const { cluster, clock, operator } = this.#context;
    const untilMs = clock.monotonicMs() + HEALED_WITHIN_MS;
    while (clock.monotonicMs() < untilMs) {
      const replicas = cluster.allMachines.flatMap(({ broker }) => broker?.inspect().replicas ?? []);
      const inherited = replicas.flatMap(({ leader }) => leader?.inheritedTransactions ?? []);
      if (inherited.some(({ hasInDoubt }) => hasInDoubt)) await operator.abortInDoubt();
      else if (!inherited.some(({ isAwaitingReply }) => isAwaitingReply)) return;
      await delay(clock, 100);
    }
  }

  /** Damages a few batches of one partition in every replica while all are in sync. These records are lost, but no others may be.
   * @param name the partition, as `<topic name>-<number>` */
  async damageAllReplicas(name: string, random: SeededRandom): Promise<void> {
    const { cluster, trace, health, invariants } = this.#context;
    const log = invariants.logOf(name);
    const committed = invariants.committedLogs.get(log);
    const replicas = invariants.metadata.partitions.get(log)?.record.replicas ?? [];
    if (!health.healthy || committed === undefined) return;
    // Each replica's batches of this partition, without those that a replay of the journal would repair.
    const copies = replicas.map((nodeId) =>
      (cluster.machine(nodeId).logs.logs.get(log)?.batches ?? []).filter(({ isOnlyInJournal }) => isOnlyInJournal !== true),
    );
    const drawn = drawDamagedRange(log, committed, copies, random);
    if (drawn === null) return;
    trace.note(`${name} loses offsets ${drawn.fromOffset} to ${drawn.untilOffset - 1} in every copy`);
    this.damagedRanges.push(drawn);
    committed.markDamaged(drawn.fromOffset, drawn.untilOffset);
    await damageAllCopies(drawn, replicas, this.#context, random);
    await this.heal();
  }

  /** Waits until, for each of these partitions, a reader has received a record at or after the current high watermark.
   * @param takeTurns whether readers wait for each other, so that the limit starts again whenever one gets further
   * @throws Violation when that takes too long */
  async awaitReaders(names: readonly string[], { takeTurns }: { readonly takeTurns: boolean }): Promise<void> {
    const { health, invariants } = this.#context;
    for (const name of names) {
      const log = invariants.logOf(name);
      this.#unread.set(log, invariants.committedLogs.get(log)?.highWatermark ?? 0);
    }
    await health.untilCaughtUp("L11", HEALED_WITHIN_MS, {
      isReached: () => this.#unread.size === 0,
      progress: () => (takeTurns ? [...this.#readTo.values()].reduce((sum, offset) => sum + offset, 0) : 0),
      missing: () => "the readers have not reached new records",
    });
  }

  /** Called when a reader has received a record. */
  onRecordRead(log: string, offset: number): void {
    if (this.#unread.has(log)) this.#readTo.set(log, Math.max(offset, this.#readTo.get(log) ?? 0));
    if (offset >= (this.#unread.get(log) ?? Infinity)) this.#unread.delete(log);
  }
}
