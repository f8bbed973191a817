// Chooses what an operator must do next about damaged records. docs/reference/damaged-records.md gives the reasons for the steps.
import type { DamagedPartition, ReplicaLog } from "./damaged-partitions.ts";

/** The damaged replica on `nodeId` is removed and added again, so that it copies the repaired replica on `sourceId`. */
export interface Recopy {
  readonly sourceId: number;
  readonly nodeId: number;
  /** The other replicas. The source is first, so that it becomes the leader, from which an added replica copies. */
  readonly withoutNode: readonly number[];
}

export type Step =
  /** These nodes are down. They may still have the records, or were stopped for `ottla recover`. */
  | { readonly kind: "start"; readonly nodeIds: readonly number[] }
  /** A drain would delete this node's replica, and does not let a replica be added to the node again. */
  | { readonly kind: "cancel-drain"; readonly nodeId: number }
  /** The replicas are still repairing each other. */
  | { readonly kind: "wait" }
  /** One replica is repaired, and another takes over its records and its transactions' outcomes. */
  | ({ readonly kind: "copy" } & Recopy)
  /** No replica has the records. The operator restores them or gives them up, on this node. */
  | { readonly kind: "decide"; readonly nodeId: number }
  /** One replica is repaired, but copying it might delete records that the operator has given up only there. */
  | ({ readonly kind: "repeat" } & Recopy)
  /** Nothing is damaged, but a transaction is in doubt. */
  | { readonly kind: "resolve"; readonly firstOffset: number; readonly lastOffset: number };

/** Across partitions, the steps come in this order, so that no node is stopped while a repair may need it. */
export const stepOrder: readonly Step["kind"][] = ["start", "cancel-drain", "wait", "copy", "decide", "repeat", "resolve"];

/** @param draining the brokers that are being drained */
export function nextStep(partition: DamagedPartition, draining: readonly number[]): Step {
  const { replicas, logs, leader } = partition;
  const damaged = logs.filter((log) => log.damaged.length > 0);
  const [firstDamaged] = damaged;
  if (firstDamaged === undefined) {
    const [oldest] = logs.flatMap(({ inDoubt = [] }) => inDoubt);
    return oldest === undefined ? { kind: "wait" } : { kind: "resolve", firstOffset: oldest.firstOffset, lastOffset: oldest.lastOffset };
  }
  const down = replicas.filter((nodeId) => !logs.some((log) => log.nodeId === nodeId));
  if (down.length > 0) return { kind: "start", nodeIds: down };
  if (isComparingDamage(partition)) return { kind: "wait" };
  const drained = replicas.find((nodeId) => draining.includes(nodeId));
  if (drained !== undefined) return { kind: "cancel-drain", nodeId: drained };
  if (isCopying(partition)) return { kind: "wait" };
  const repaired = logs.filter((log) => log.damaged.length === 0);
  const source = repaired.find(({ nodeId }) => nodeId === leader) ?? repaired[0];
  if (source === undefined) return { kind: "decide", nodeId: bestPlaceToDecide(firstDamaged, damaged).nodeId };
  // A damaged leader goes first, because an added replica copies from the leader.
  const target = damaged.find(({ nodeId }) => nodeId === leader) ?? firstDamaged;
  const withoutNode = [source.nodeId, ...replicas.filter((nodeId) => nodeId !== source.nodeId && nodeId !== target.nodeId)];
  return { kind: hasAllRecordsOf(source, target) ? "copy" : "repeat", sourceId: source.nodeId, nodeId: target.nodeId, withoutNode };
}

function isCopying({ replicas, inSyncReplicas, leader, adding, removing }: DamagedPartition): boolean {
  return leader < 0 || inSyncReplicas.length < replicas.length || adding.length + removing.length > 0;
}

function isComparingDamage({ replicas, logs }: DamagedPartition): boolean {
  // A single replica has nobody to ask for the records, so its damage never gets the state "lost".
  return replicas.length > 1 && logs.some(({ gaps = [] }) => gaps.some(({ state }) => state === "damaged"));
}

/**
 * The replica that lacks the fewest offsets, and among those the one that still has the damaged files. The other replicas have truncated
 * their logs during the repair, so they have no file to restore, and have lost the snapshots that tell how transactions ended. The choice
 * does not depend on the leader, so it stays the same when the node is stopped and started.
 */
function bestPlaceToDecide(first: ReplicaLog, logs: readonly ReplicaLog[]): ReplicaLog {
  const lacking = ({ damaged }: ReplicaLog): number => damaged.reduce((sum, { from, until }) => sum + until - from, 0);
  const files = ({ gaps = [] }: ReplicaLog): number => gaps.filter(({ state, file }) => state !== "given-up" && file !== null).length;
  return logs.reduce((best, log) => ((lacking(log) - lacking(best) || files(best) - files(log)) < 0 ? log : best), first);
}

/** Whether every gap of `source` is a gap of `target` too. An older broker does not list the offsets that were given up. */
function hasAllRecordsOf(source: ReplicaLog, target: ReplicaLog): boolean {
  const targetGaps = target.gaps ?? target.damaged;
  const isGapInTarget = ({ from, until }: { from: number; until: number }): boolean =>
    targetGaps.reduce((next, gap) => (gap.from <= next && next < gap.until ? gap.until : next), from) >= until;
  return source.gaps?.every(isGapInTarget) ?? false;
}
