// Chooses what an operator must do next about damaged records. docs/reference/damaged-records.md gives the reasons for the steps.
import type { DamagedPartition, ReplicaLog } from "./damaged-partitions.ts";

/** Two reassignments that remove a damaged replica and add it again, so that it copies the partition from a repaired replica. */
export interface Recopy {
  readonly sourceId: number;
  readonly nodeId: number;
  readonly withoutNode: readonly number[];
  readonly withNode: readonly number[];
}

export type Step =
  /** These nodes are down. They may still have the records, or were stopped for `ottla recover`. */
  | { readonly kind: "start"; readonly nodeIds: readonly number[] }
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
export const stepOrder: readonly Step["kind"][] = ["start", "wait", "copy", "decide", "repeat", "resolve"];

export function nextStep(partition: DamagedPartition): Step {
  const { replicas, logs, leader } = partition;
  const damaged = logs.filter((log) => log.damaged.length > 0);
  const [firstDamaged] = damaged;
  if (firstDamaged === undefined) {
    const [oldest] = logs.flatMap(({ inDoubt = [] }) => inDoubt);
    return oldest === undefined ? { kind: "wait" } : { kind: "resolve", firstOffset: oldest.firstOffset, lastOffset: oldest.lastOffset };
  }
  const down = replicas.filter((nodeId) => !logs.some((log) => log.nodeId === nodeId));
  if (down.length > 0) return { kind: "start", nodeIds: down };
  if (isRepairing(partition)) return { kind: "wait" };
  const repaired = logs.filter((log) => log.damaged.length === 0);
  const source = repaired.find(({ nodeId }) => nodeId === leader) ?? repaired[0];
  if (source === undefined) return { kind: "decide", nodeId: bestPlaceToDecide(firstDamaged, damaged).nodeId };
  // A damaged leader goes first, because an added replica copies from the leader.
  const target = damaged.find(({ nodeId }) => nodeId === leader) ?? firstDamaged;
  return { kind: hasAllRecordsOf(source, target) ? "copy" : "repeat", ...recopy(partition, source.nodeId, target.nodeId) };
}

function isRepairing({ replicas, inSyncReplicas, leader, adding, removing, logs }: DamagedPartition): boolean {
  if (leader < 0 || inSyncReplicas.length < replicas.length || adding.length + removing.length > 0) return true;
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

function recopy({ replicas, logs }: DamagedPartition, sourceId: number, nodeId: number): Recopy {
  // The first replica of a list becomes the leader. While the node copies, that must not be a replica which is still damaged.
  const withoutNode = [sourceId, ...replicas.filter((id) => id !== sourceId && id !== nodeId)];
  const staysDamaged = logs.some((log) => log.nodeId === replicas[0] && log.nodeId !== nodeId && log.damaged.length > 0);
  return { sourceId, nodeId, withoutNode, withNode: staysDamaged ? [...withoutNode, nodeId] : replicas };
}
