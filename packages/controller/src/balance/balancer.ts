import { type BalancePlan, DiskSpace, isRunningOut, movesOnlyOnCommand, type PlannedMove, planMoves, siteOf } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { formatNodeIds, partitionName } from "../cluster/events.ts";
import type { Environment } from "../commands/context.ts";
import { sameList } from "../partitions/partition-change.ts";
import { cancelMoves, startReassignment, targetReplicas, writeMoveEvents } from "../partitions/reassign-partitions.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { endBalance, movesInProgress, runningBalance, updateBalance } from "./progress.ts";
import { Relief } from "./relief.ts";
import { withVacated } from "./vacated.ts";

/** The moves start in rounds of at most this many. */
const MOVES_PER_ROUND = 50;
/** An automatic balance starts moves only once every broker has been live for this long, so that brokers that join together share a plan. */
const SETTLED_AFTER_MS = 10_000;

const RELIEF_GOES_FIRST = "a disk is running out, and its replicas move first";

/** Planning visits every partition, so it is spread over several calls of `step`. The finished plan is reused for many rounds of moves. */
type Plan = { readonly topicsRevision: number } & ({ readonly planning: Generator<void, BalancePlan> } | BalancePlan);

/** Carries out the running balance on the active controller, and relieves disks that are running out. */
export class Balancer {
  readonly #environment: Environment;
  readonly #liveSinceMs: (nodeId: number) => number | null;
  readonly #relief: Relief;
  /** When the balance last copied replicas or waited. An older report of a disk may promise space that is taken. */
  #busyMs = -Infinity;
  #plan: Plan | null = null;
  /** What the plan was made for: whether the balance is automatic, and which brokers there are. */
  #basis = "";

  constructor(environment: Environment, liveSinceMs: (nodeId: number) => number | null) {
    this.#environment = environment;
    this.#liveSinceMs = liveSinceMs;
    this.#relief = new Relief(environment);
  }

  hasWork(state: State): boolean {
    if (runningBalance(state) || movesInProgress(state).length > 0) return true;
    return state.brokers.values().some(({ nodeId, reliefCancelled }) => reliefCancelled || isRunningOut(this.#disks.get(nodeId)));
  }

  clear(): void {
    this.#relief.clear();
    this.#plan = null;
  }

  /** Notes which moves are complete, relieves disks, and starts the next round of the balance once no move is in progress. */
  step(entry: PendingEntry, nowMs: number): void {
    const { state } = entry;
    const balance = runningBalance(state);
    const isSettled = (nodeId: number): boolean =>
      balance?.automatic === false || nowMs >= (this.#liveSinceMs(nodeId) ?? nowMs) + SETTLED_AFTER_MS;
    this.#redirectBlockedMoves(entry);
    const movingBefore = movesInProgress(state).length;
    if (movingBefore > 0) this.#cancelUnsafeMoves(entry);
    const movingOn = movesInProgress(state).length;
    const isReliefPending = this.#relief.step(entry, nowMs, isSettled);
    if (!balance) return void (this.#plan = null);
    const basis = JSON.stringify([balance.automatic, state.brokers.notDraining().map(siteOf)]);
    if (basis !== this.#basis) this.#plan = null;
    this.#basis = basis;
    const moving = movesInProgress(state).length;
    const completed = balance.movesInProgress - movingBefore;
    const waiting = this.#whyBrokersAreNotReady(state, isSettled) || (isReliefPending && moving === 0 ? RELIEF_GOES_FIRST : "");
    const isBusy = waiting !== "" || moving > 0;
    updateBalance(entry, {
      movesDone: balance.movesDone + Math.max(0, completed),
      movesLeft: Math.max(0, balance.movesLeft - completed) + moving - movingOn,
      movesInProgress: moving,
      // Between rounds, a reason that `#startRound` has given stays until that method looks again.
      ...(isBusy && { waiting }),
    });
    if (isBusy) this.#busyMs = nowMs;
    else if (state.brokers.notDraining().every(({ nodeId }) => this.#environment.disks.hasReportedAfter(nodeId, this.#busyMs)))
      this.#startRound(entry, nowMs);
  }

  get #disks(): ReadonlyMap<number, pb.DiskUse> {
    return this.#environment.disks.byBroker;
  }

  #isFull(nodeId: number): boolean {
    return this.#disks.get(nodeId)?.spareBytes === 0;
  }

  /** @returns "" if they are ready */
  #whyBrokersAreNotReady({ brokers, partitions }: State, isSettled: (nodeId: number) => boolean): string {
    for (const { nodeId, draining } of brokers.values())
      if (draining && partitions.onBroker(nodeId).size > 0) return `broker ${nodeId} is being drained`;
    for (const { nodeId, demotion } of brokers.notDraining()) {
      if (!brokers.isActive(nodeId)) return `broker ${nodeId} is down: start it, or drain it if it is gone`;
      // A broker with a full disk also counts as a last resort for leadership. The balance does not wait for it, because it may free that
      // disk.
      if (demotion || (this.#environment.lastResortLeaders.has(nodeId) && !isRunningOut(this.#disks.get(nodeId))))
        return `broker ${nodeId} is sick or was short of space`;
      if (!isSettled(nodeId)) return `broker ${nodeId} has only just connected`;
    }
    return "";
  }

  /**
   * A move cannot complete if a replica that stays is out of sync, and min.insync.replicas needs it. On a full disk that replica would
   * never catch up, so the new copy replaces it instead.
   */
  #redirectBlockedMoves(entry: PendingEntry): void {
    for (const record of movesInProgress(entry.state)) {
      const { adding, removing, isr, guarded, addingRate } = record;
      if (guarded.length > 0 || ![...adding, ...removing].every((nodeId) => isr.includes(nodeId))) continue;
      const full = record.replicas.find((nodeId) => !isr.includes(nodeId) && this.#isFull(nodeId));
      if (full === undefined) continue;
      const target = targetReplicas(record).flatMap((nodeId) => (nodeId === full ? removing : nodeId));
      const change = startReassignment(
        entry,
        this.#environment,
        withVacated(entry.state, record, full),
        target,
        addingRate,
        record.placedBy,
      );
      if (change) writeMoveEvents(entry, [change], `the disk of broker ${full} is full`);
    }
  }

  /** Cancels moves that have become unsafe since they began. The next plan includes their partitions again. */
  #cancelUnsafeMoves(entry: PendingEntry): void {
    const { state } = entry;
    const movesWith = (nodeId: number, role: "adding" | "replicas"): pb.PartitionRecord[] =>
      movesInProgress(state).filter((record) => record[role].includes(nodeId));
    const cancel = (moves: readonly pb.PartitionRecord[], why: string): void => {
      cancelMoves(entry, this.#environment, moves, why);
      if (moves.length > 0) this.#plan = null;
    };
    for (const { nodeId, demotion } of state.brokers.notDraining()) {
      const disk = this.#disks.get(nodeId);
      if (demotion) cancel(movesWith(nodeId, "adding"), `broker ${nodeId} is demoted`);
      // The cancellation frees the space, so the same move would seem to fit again if the partition did not remember the broker.
      if (isRunningOut(disk))
        cancel(
          movesWith(nodeId, "adding").map((record) => withVacated(state, record, nodeId)),
          `broker ${nodeId} is short of space`,
        );
      if (disk?.hasDamage) cancel(movesWith(nodeId, "replicas"), `broker ${nodeId} has damaged records`);
    }
  }

  /** The moves that have yet to start; null while the plan is being made. */
  #remainingMoves(state: State, balance: pb.Balance): BalancePlan | null {
    const { brokers, topics, partitions } = state;
    // A plan that is being made is not dropped, or a cluster whose topics keep changing would never get one.
    if (this.#plan && "moves" in this.#plan) {
      const { moves, topicsRevision } = this.#plan;
      if (moves[0] && topicsRevision === topics.revision && recordBefore(state, moves[0])) return this.#plan;
      this.#plan = null;
    }
    this.#plan ??= {
      topicsRevision: topics.revision,
      planning: planMoves(brokers.values(), topics.all(), new DiskSpace(new Map(this.#disks), partitions.reassigning), balance),
    };
    const { done, value: plan } = this.#plan.planning.next();
    if (!done) return null;
    this.#plan = { topicsRevision: this.#plan.topicsRevision, ...plan };
    return plan;
  }

  /** Starts the next moves of the plan. It skips none, because a later move may be an improvement only after the earlier ones. */
  #startRound(entry: PendingEntry, nowMs: number): void {
    const { state } = entry;
    const balance = runningBalance(state);
    if (!balance) return;
    const plan = this.#remainingMoves(state, balance);
    if (plan === null) return updateBalance(entry, { waiting: "" });
    const { moves } = plan;
    if (moves.length === 0) return endBalance(entry, pb.Balance_Phase.FINISHED, finishedText(state, balance, plan));
    const targets = new Map<pb.PartitionRecord, readonly number[]>();
    const space = new DiskSpace(this.#disks, state.partitions.reassigning);
    let obstacle = "";
    for (const move of moves.slice(0, MOVES_PER_ROUND)) {
      const record = recordBefore(state, move);
      // The second move of a partition does not apply yet, and so is left to the next round.
      if (!record) break;
      obstacle = this.#whyNotMovable(entry, record);
      if (obstacle !== "") break;
      if (!claimSpace(space, record, move)) {
        // The disks have changed since the plan was made.
        this.#plan = null;
        break;
      }
      targets.set(record, move.to);
    }
    moves.splice(0, targets.size);
    this.#busyMs = nowMs;
    const changes = [...targets].flatMap(
      ([before, target]) => startReassignment(entry, this.#environment, before, target, balance.rate, pb.PlacedBy.BALANCE) ?? [],
    );
    writeMoveEvents(entry, changes, "the cluster is being balanced");
    // A move that only changes the preferred leader is complete at once.
    const copying = movesInProgress(state).length;
    updateBalance(entry, {
      movesDone: balance.movesDone + targets.size - copying,
      movesLeft: moves.length + copying,
      movesInProgress: copying,
      waiting: targets.size === 0 ? obstacle : "",
    });
  }

  /** @returns "" if the partition can move */
  #whyNotMovable(entry: PendingEntry, record: pb.PartitionRecord): string {
    const name = partitionName(entry, record);
    if (entry.state.partitions.reassigning.has(record)) return `${name} is being reassigned`;
    // The replica that a move deletes may be the only one with the damaged file, or with records that an operator has restored.
    const damaged = record.replicas.find((nodeId) => this.#disks.get(nodeId)?.hasDamage);
    if (damaged !== undefined) return `broker ${damaged} has damaged records: "ottla cluster status" shows how to repair them`;
    // A replica on a full disk cannot catch up.
    const isLagging = record.replicas.some((nodeId) => !record.isr.includes(nodeId) && !this.#isFull(nodeId));
    return isLagging || record.guarded.length > 0 ? `${name} has a replica that is not in sync` : "";
  }
}

/** @returns false if the partition may not go to the broker that the move adds */
function claimSpace(space: DiskSpace, record: pb.PartitionRecord, { from, to }: PlannedMove): boolean {
  const nodeId = to.find((each) => !from.includes(each));
  if (nodeId === undefined) return true;
  space.claim(nodeId, space.sizeOf(record));
  return !record.vacated.includes(nodeId) && space.hasRoom(nodeId, 0);
}

/** The partition's present record; null if it was deleted, has other replicas than the move expects, or was assigned by hand. */
function recordBefore({ topics }: State, { partition: { record: planned }, from }: PlannedMove): pb.PartitionRecord | null {
  const record = topics.get(uuidFromBytes(planned.topicId))?.partitions[planned.partition];
  return record && record.placedBy !== pb.PlacedBy.OPERATOR && sameList(targetReplicas(record), from) ? record : null;
}

function finishedText({ topics }: State, { automatic, movesDone }: pb.Balance, { shortOfSpace }: BalancePlan): string {
  const sentences = [`The balance has finished after ${movesDone} ${movesDone === 1 ? "move" : "moves"}`];
  if (shortOfSpace.size > 0)
    sentences.push(
      `Brokers ${formatNodeIds([...shortOfSpace])} have less than their share for lack of space; run "ottla cluster balance" once their disks have room`,
    );
  if (automatic && [...topics.all()].some(({ partitions }) => partitions.some(movesOnlyOnCommand)))
    sentences.push(
      'Partitions that have one replica, or are older than metadata.version 17, have stayed; "ottla cluster balance" moves them too',
    );
  return sentences.join(". ");
}
