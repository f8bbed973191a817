// Chooses what an operator must do next about damaged records.
// docs/internals/mechanisms/damaged-records.md gives the reasons for the steps.
import type { DamagedPartition, ReplicaLog } from "./damaged-partitions.ts";

/** The damaged replica on `nodeId` is removed and added again, so that it copies the repaired replica on `sourceId`. */
export interface Recopy {
  readonly sourceId: number;
  readonly nodeId: number;
  /** The replica list without `nodeId`. `sourceId` is first so that it becomes the leader, because a new replica copies the leader. */
  readonly withoutNode: readonly number[];
}

export type Step =
  /**
   * The operator must start these nodes. They may have intact copies of the records, or the operator has stopped them for `ottla recover`.
   */
  | { readonly kind: "start"; readonly nodeIds: readonly number[] }
  /**
   * The operator must cancel the drain of this node. The drain would delete the node's replica, and the repair cannot add a replica to a
   * node that is being drained.
   */
  | { readonly kind: "cancel-drain"; readonly nodeId: number }
  /** The brokers are still looking for the damaged records on other replicas, electing a leader, or copying a replica. */
  | { readonly kind: "wait" }
  /**
   * The replica on `sourceId` is repaired, and has every record that the damaged replica on `nodeId` has. So the damaged replica can safely
   * be replaced with a copy, which includes the outcomes of the transactions.
   */
  | ({ readonly kind: "copy" } & Recopy)
  /**
   * Every replica is damaged. On this node, the operator must restore the damaged file from a copy, or give up the damaged offsets, which
   * means accepting that their records are lost.
   */
  | { readonly kind: "decide"; readonly nodeId: number }
  /**
   * The replica on `sourceId` counts as repaired, but the operator may have given up offsets there whose records are still intact in the
   * damaged replica on `nodeId`. Replacing the damaged replica with a copy would delete those records. So the operator must either accept
   * that loss, or repeat `ottla recover` on `nodeId`.
   */
  | ({ readonly kind: "repeat" } & Recopy)
  /** No records are damaged, but the broker does not know whether this transaction was committed. The operator must give the outcome. */
  | { readonly kind: "resolve"; readonly firstOffset: number; readonly lastOffset: number };

/**
 * When partitions need different steps, `ottla cluster status` shows the step that comes first in this list. "decide" and "repeat" can make
 * the operator stop a node, so they come after the steps in which another partition may need that node for its repair.
 */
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
  // If the leader is damaged, we replace its replica first. A new replica copies from the leader, and would otherwise copy the damage.
  const target = damaged.find(({ nodeId }) => nodeId === leader) ?? firstDamaged;
  const withoutNode = [source.nodeId, ...replicas.filter((nodeId) => nodeId !== source.nodeId && nodeId !== target.nodeId)];
  return { kind: hasAllRecordsOf(source, target) ? "copy" : "repeat", sourceId: source.nodeId, nodeId: target.nodeId, withoutNode };
}

function isCopying({ replicas, inSyncReplicas, leader, adding, removing }: DamagedPartition): boolean {
  return leader < 0 || inSyncReplicas.length < replicas.length || adding.length + removing.length > 0;
}

function isComparingDamage({ replicas, logs }: DamagedPartition): boolean {
  // A gap changes from "damaged" to "lost" once the broker has asked the other replicas for the records in vain. If the partition has only
  // one replica, that change never happens, so we must not wait for it.
  return replicas.length > 1 && logs.some(({ gaps = [] }) => gaps.some(({ state }) => state === "damaged"));
}

/**
 * Chooses the replica on which the operator should run `ottla recover`: the replica with the fewest damaged offsets or, in a tie, with the
 * most damaged files still on its disk. A replica without those files has truncated its log during the automatic repair, so it has no file
 * to restore, and has lost the snapshots that tell how transactions ended. The choice does not depend on the leader, so it stays the same
 * when the operator stops and starts the node.
 */
function bestPlaceToDecide(first: ReplicaLog, logs: readonly ReplicaLog[]): ReplicaLog {
  const lacking = ({ damaged }: ReplicaLog): number => damaged.reduce((sum, { from, until }) => sum + until - from, 0);
  const files = ({ gaps = [] }: ReplicaLog): number => gaps.filter(({ state, file }) => state !== "given-up" && file !== null).length;
  return logs.reduce((best, log) => ((lacking(log) - lacking(best) || files(best) - files(log)) < 0 ? log : best), first);
}

/** Whether every offset that `source` lacks is missing in `target` too, so that replacing `target` loses no record. */
function hasAllRecordsOf(source: ReplicaLog, { gaps: targetGaps = [] }: ReplicaLog): boolean {
  const isGapInTarget = ({ from, until }: { from: number; until: number }): boolean =>
    targetGaps.reduce((next, gap) => (gap.from <= next && next < gap.until ? gap.until : next), from) >= until;
  return source.gaps?.every(isGapInTarget) ?? false;
}
