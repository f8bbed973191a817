import { movesOnlyOnCommand, type PlannedMove, planMoves, siteOf } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { partitionName } from "../cluster/events.ts";
import type { Environment } from "../commands/context.ts";
import { sameList } from "../partitions/partition-change.ts";
import { cancelMoves, startReassignment, targetReplicas, writeMoveEvents } from "../partitions/reassign-partitions.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { endBalance, movesInProgress, runningBalance, updateBalance } from "./progress.ts";

/** The moves start in rounds of at most this many. */
const MOVES_PER_ROUND = 50;
/** An automatic balance starts moves only once every broker has been live for this long, so that brokers that join together share a plan. */
const SETTLED_AFTER_MS = 10_000;

/** Planning visits every partition, so it is spread over several calls of `step`. The finished plan is reused for many rounds of moves. */
type Plan = { readonly topicsRevision: number } & (
  | { readonly planning: Generator<void, PlannedMove[]> }
  | { readonly moves: PlannedMove[] }
);

/** Carries out the running balance on the active controller. */
export class Balancer {
  readonly #environment: Environment;
  readonly #liveSinceMs: (nodeId: number) => number | null;
  /** What the brokers have reported since replicas were last copied. An older report would promise space that is taken. */
  readonly #disks = new Map<number, pb.DiskUse>();
  #plan: Plan | null = null;
  /** What the plan was made for: whether the balance is automatic, and which brokers there are. */
  #basis = "";

  constructor(environment: Environment, liveSinceMs: (nodeId: number) => number | null) {
    this.#environment = environment;
    this.#liveSinceMs = liveSinceMs;
  }

  onDiskUse(nodeId: number, report: pb.DiskUse | undefined): void {
    if (report) this.#disks.set(nodeId, report);
  }

  clear(): void {
    this.#disks.clear();
    this.#plan = null;
  }

  /** Notes which moves are complete, and starts the next round once all are. */
  step(entry: PendingEntry, nowMs: number): void {
    const { state } = entry;
    const balance = runningBalance(state);
    if (!balance) return;
    const basis = JSON.stringify([balance.automatic, state.brokers.notDraining().map(siteOf)]);
    if (basis !== this.#basis) this.#plan = null;
    this.#basis = basis;
    const moving = movesInProgress(state);
    const completed = balance.movesInProgress - moving.length;
    const waiting = this.#whyBrokersAreNotReady(state, balance, nowMs);
    if (moving.length > 0) this.#cancelUnsafeMoves(entry);
    updateBalance(entry, {
      movesDone: balance.movesDone + Math.max(0, completed),
      movesLeft: Math.max(0, balance.movesLeft - completed),
      movesInProgress: movesInProgress(state).length,
      // Between rounds, a reason that `#startRound` has given stays until that method looks again.
      ...((waiting !== "" || moving.length > 0) && { waiting }),
    });
    if (waiting !== "" || moving.length > 0) return this.#disks.clear();
    if (state.brokers.notDraining().every(({ nodeId }) => this.#disks.has(nodeId))) this.#startRound(entry);
  }

  /** @returns "" if they are ready */
  #whyBrokersAreNotReady({ brokers, partitions }: State, { automatic }: pb.Balance, nowMs: number): string {
    for (const { nodeId, draining } of brokers.values())
      if (draining && partitions.onBroker(nodeId).size > 0) return `broker ${nodeId} is being drained`;
    for (const { nodeId } of brokers.notDraining()) {
      if (!brokers.isActive(nodeId)) return `broker ${nodeId} is down: start it, or drain it if it is gone`;
      if (this.#environment.lastResortLeaders.has(nodeId)) return `broker ${nodeId} is sick or short of space`;
      if (automatic && nowMs < (this.#liveSinceMs(nodeId) ?? nowMs) + SETTLED_AFTER_MS) return `broker ${nodeId} has only just connected`;
    }
    return "";
  }

  /** Cancels moves that have become unsafe since their round began. The next plan includes them again. */
  #cancelUnsafeMoves(entry: PendingEntry): void {
    const cancel = (nodeId: number, role: "adding" | "replicas", why: string): void => {
      const moves = movesInProgress(entry.state).filter((record) => record[role].includes(nodeId));
      cancelMoves(entry, this.#environment, moves, `broker ${nodeId} ${why}`);
      if (moves.length > 0) this.#plan = null;
    };
    for (const { nodeId, demotion } of entry.state.brokers.notDraining()) {
      const disk = this.#disks.get(nodeId);
      if (demotion) cancel(nodeId, "adding", "is demoted");
      if (disk && disk.spareBytes < reserveBytes(disk, 0) / 2) cancel(nodeId, "adding", "is short of space");
      if (disk?.hasDamage) cancel(nodeId, "replicas", "has damaged records");
    }
  }

  /** The moves that have yet to start; null while the plan is being made. */
  #remainingMoves(state: State, balance: pb.Balance): PlannedMove[] | null {
    const { brokers, topics } = state;
    // A plan that is being made is not dropped, or a cluster whose topics keep changing would never get one.
    if (this.#plan && "moves" in this.#plan) {
      const { moves, topicsRevision } = this.#plan;
      if (moves[0] && topicsRevision === topics.revision && recordBefore(state, moves[0])) return moves;
      this.#plan = null;
    }
    this.#plan ??= { topicsRevision: topics.revision, planning: planMoves(brokers.values(), topics.all(), balance) };
    const { done, value: moves } = this.#plan.planning.next();
    if (!done) return null;
    this.#plan = { topicsRevision: this.#plan.topicsRevision, moves };
    return moves;
  }

  /** Starts the next moves of the plan. It skips none, because a later move may be an improvement only after the earlier ones. */
  #startRound(entry: PendingEntry): void {
    const { state } = entry;
    const balance = runningBalance(state);
    if (!balance) return;
    const plan = this.#remainingMoves(state, balance);
    if (plan === null) return updateBalance(entry, { waiting: "" });
    if (plan.length === 0) return endBalance(entry, pb.Balance_Phase.FINISHED, finishedText(state, balance));
    const targets = new Map<pb.PartitionRecord, readonly number[]>();
    const incomingBytes = new Map<number, number>();
    let obstacle = "";
    for (const move of plan.slice(0, MOVES_PER_ROUND)) {
      const record = recordBefore(state, move);
      // The second move of a partition does not apply yet, and so is left to the next round.
      if (!record) break;
      obstacle = this.#whyNotMovable(entry, record) || this.#claimSpace(entry, record, move, incomingBytes);
      if (obstacle !== "") break;
      targets.set(record, move.to);
    }
    plan.splice(0, targets.size);
    this.#disks.clear();
    const changes = [...targets].flatMap(
      ([before, target]) => startReassignment(entry, this.#environment, before, target, balance.rate, pb.PlacedBy.BALANCE) ?? [],
    );
    writeMoveEvents(entry, changes, "the cluster is being balanced");
    // A move that only changes the preferred leader is complete at once.
    const copying = movesInProgress(state).length;
    updateBalance(entry, {
      movesDone: balance.movesDone + targets.size - copying,
      movesLeft: plan.length + copying,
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
    return record.isr.length < record.replicas.length ? `${name} has a replica that is not in sync` : "";
  }

  /** Adds the size of the partition to the bytes that its new broker gets in this round.
   * @returns why that broker cannot take them; "" if it can */
  #claimSpace(entry: PendingEntry, record: pb.PartitionRecord, { from, to }: PlannedMove, incomingBytes: Map<number, number>): string {
    const nodeId = to.find((each) => !from.includes(each));
    const disk = nodeId === undefined ? undefined : this.#disks.get(nodeId);
    if (nodeId === undefined || disk === undefined) return "";
    const logs = this.#disks.get(record.leader)?.largestLogs ?? [];
    const id = uuidFromBytes(record.topicId);
    const log = logs.find(({ topicId, partition }) => partition === record.partition && uuidFromBytes(topicId) === id) ?? logs.at(-1);
    const bytes = (incomingBytes.get(nodeId) ?? 0) + (log?.sizeBytes ?? 0);
    incomingBytes.set(nodeId, bytes);
    if (disk.spareBytes - bytes >= reserveBytes(disk, bytes)) return "";
    return `broker ${nodeId} has too little space for ${partitionName(entry, record)}: grow its disk, or cancel the balance`;
  }
}

/** The partition's present record; null if it was deleted, has other replicas than the move expects, or was assigned by hand. */
function recordBefore({ topics }: State, { partition: { record: planned }, from }: PlannedMove): pb.PartitionRecord | null {
  const record = topics.get(uuidFromBytes(planned.topicId))?.partitions[planned.partition];
  return record && record.placedBy !== pb.PlacedBy.OPERATOR && sameList(targetReplicas(record), from) ? record : null;
}

/** The space above log.min.free.bytes that a broker keeps for its logs to grow. A disk that has only logs is filled to 80 % at most. */
function reserveBytes({ limitBytes, logBytes }: pb.DiskUse, incomingBytes: number): number {
  return limitBytes + (logBytes + incomingBytes) / 4;
}

function finishedText({ topics }: State, { automatic, movesDone }: pb.Balance): string {
  const text = `The balance has finished after ${movesDone} ${movesDone === 1 ? "move" : "moves"}`;
  return automatic && [...topics.all()].some(({ partitions }) => partitions.some(movesOnlyOnCommand))
    ? `${text}. Partitions that have one replica, or are older than metadata.version 17, have stayed; "ottla cluster balance" moves them too`
    : text;
}
