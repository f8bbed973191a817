import { pb, uuidFromBytes } from "@ottla/protocol";
import { partitionName } from "../cluster/events.ts";
import type { Environment } from "../commands/context.ts";
import { sameList } from "../partitions/partition-change.ts";
import { cancelMoves, startReassignment, targetReplicas, writeMoveEvents } from "../partitions/reassign-partitions.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { siteOf } from "../topics/placement.ts";
import { planBalance } from "./plan.ts";
import { endBalance, movesInProgress, runningBalance, updateBalance } from "./progress.ts";

/** The moves start in rounds of at most this many. */
const MOVES_PER_ROUND = 50;
/** An automatic balance starts moves only once every broker has been live for this long, so that brokers that join together share a plan. */
const SETTLED_AFTER_MS = 10_000;

interface PlannedMove {
  readonly record: pb.PartitionRecord;
  readonly from: readonly number[];
  readonly to: readonly number[];
}

/** The moves that would balance the cluster, once the reassignments in progress are complete. */
export function plannedMoves(state: State, { automatic }: Pick<pb.Balance, "automatic">): PlannedMove[] {
  const topics = [...state.topics.all()].map(({ partitions }) =>
    partitions.map((record) => ({
      record,
      replicas: targetReplicas(record),
      // An assignment of unknown origin may be an operator's, so only an operator's command moves it.
      isFixed: record.placedBy === pb.PlacedBy.OPERATOR || (automatic && record.placedBy === pb.PlacedBy.UNKNOWN_PLACER),
    })),
  );
  const sites = state.brokers.notDraining().map(siteOf);
  sites.sort((a, b) => a.nodeId - b.nodeId);
  return planBalance(sites, topics).map(({ partition: { record }, from, to }) => ({ record, from, to }));
}

/** Carries out the running balance on the active controller. */
export class Balancer {
  readonly #environment: Environment;
  readonly #liveSinceMs: (nodeId: number) => number | null;
  /** What the brokers have reported since replicas were last copied. An older report would promise space that is taken. */
  readonly #disks = new Map<number, pb.DiskUse>();
  /** The moves that have yet to start. A plan reads every partition, so it is kept for as long as `basis` describes the cluster. */
  #plan: { readonly basis: string; readonly moves: PlannedMove[] } | null = null;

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
    const moving = movesInProgress(state);
    const completed = balance.movesInProgress - moving.length;
    const waiting = this.#whyBrokersAreNotReady(state, balance, nowMs);
    if (moving.length > 0) this.#cancelMovesToFullDisks(entry);
    updateBalance(entry, {
      movesDone: balance.movesDone + Math.max(0, completed),
      movesLeft: Math.max(0, balance.movesLeft - completed),
      movesInProgress: movesInProgress(state).length,
      // Otherwise the reason may be one that only the next round can take back.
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

  /** A disk that had room when the round began can still fill, because producers keep writing. */
  #cancelMovesToFullDisks(entry: PendingEntry): void {
    for (const [nodeId, disk] of this.#disks) {
      if (disk.spareBytes >= reserveBytes(disk, 0) / 2) continue;
      const arriving = movesInProgress(entry.state).filter(({ adding }) => adding.includes(nodeId));
      cancelMoves(entry, this.#environment, arriving, `broker ${nodeId} is short of space`);
      if (arriving.length > 0) this.#plan = null;
    }
  }

  #remainingMoves(state: State, balance: pb.Balance): PlannedMove[] {
    const basis = JSON.stringify([balance.automatic, state.topics.revision, state.brokers.notDraining().map(siteOf)]);
    const [next] = this.#plan?.basis === basis ? this.#plan.moves : [];
    if (!this.#plan || !next || !stillApplies(currentRecord(state, next), next))
      this.#plan = { basis, moves: plannedMoves(state, balance) };
    return this.#plan.moves;
  }

  /** Starts the next moves of the plan. It skips none, because a later move may be an improvement only after the earlier ones. */
  #startRound(entry: PendingEntry): void {
    const { state } = entry;
    const balance = runningBalance(state);
    if (!balance) return;
    const plan = this.#remainingMoves(state, balance);
    if (plan.length === 0) return endBalance(entry, pb.Balance_Phase.FINISHED, finishedText(state, balance));
    const targets = new Map<pb.PartitionRecord, readonly number[]>();
    const incomingBytes = new Map<number, number>();
    let obstacle = "";
    for (const move of plan.slice(0, MOVES_PER_ROUND)) {
      const record = currentRecord(state, move);
      // The second move of a partition does not apply yet, and so is left to the next round.
      if (!stillApplies(record, move)) break;
      obstacle = whyNotMovable(entry, record) || this.#claimSpace(entry, { ...move, record }, incomingBytes);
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

  /** Adds the size of the partition to the bytes that its new broker gets in this round.
   * @returns why that broker cannot take them; "" if it can */
  #claimSpace(entry: PendingEntry, { record, from, to }: PlannedMove, incomingBytes: Map<number, number>): string {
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

function currentRecord({ topics }: State, { record }: PlannedMove): pb.PartitionRecord {
  return topics.of(record).partitions[record.partition] ?? record;
}

function stillApplies(record: pb.PartitionRecord, { from }: PlannedMove): boolean {
  return record.placedBy !== pb.PlacedBy.OPERATOR && sameList(targetReplicas(record), from);
}

/** The space above log.min.free.bytes that a broker keeps for its logs to grow. A disk that has only logs is filled to 80 % at most. */
function reserveBytes({ limitBytes, logBytes }: pb.DiskUse, incomingBytes: number): number {
  return limitBytes + (logBytes + incomingBytes) / 4;
}

/** @returns "" if the partition can move */
function whyNotMovable(entry: PendingEntry, record: pb.PartitionRecord): string {
  const name = partitionName(entry, record);
  if (entry.state.partitions.reassigning.has(record)) return `${name} is being reassigned`;
  return record.isr.length < record.replicas.length ? `${name} has a replica that is not in sync` : "";
}

function finishedText({ topics }: State, { automatic, movesDone }: pb.Balance): string {
  const text = `The balance has finished after ${movesDone} ${movesDone === 1 ? "move" : "moves"}`;
  const hasUnknown = [...topics.all()].some(({ partitions }) => partitions.some(({ placedBy }) => placedBy === pb.PlacedBy.UNKNOWN_PLACER));
  return automatic && hasUnknown
    ? `${text}. Partitions from before metadata.version 17 have stayed, because an operator may have placed them; "ottla cluster balance" moves them too`
    : text;
}
