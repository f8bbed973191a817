// Plans the relief of a disk that is running out: its largest replicas move to disks with room, until it has room itself.
// A partition never returns to a broker that it has vacated, so it moves a limited number of times, however the free space changes.
import { pb } from "@ottla/protocol";
import { replicationFactor } from "../min-in-sync.ts";
import type { DiskSpace } from "./disk-space.ts";
import type { PlannedMove } from "./plan-moves.ts";
import { crowding, leastOf, type Site } from "./sites.ts";

/** The lowest metadata.version that stores which brokers a partition has vacated. */
export const LEVEL_WITH_RELIEF = 18;

export interface ReliefInputs {
  /** The brokers that are not being drained. A partition with a replica on any other broker is left to the drain. */
  readonly sites: readonly Site[];
  /** The moves of the plan claim their space in it. */
  readonly space: DiskSpace;
  /** False if an operator has asked for a balance. */
  readonly automatic: boolean;
  readonly maxMoves: number;
  partitionsOn(nodeId: number): ReadonlySet<pb.PartitionRecord>;
  /** Whether the broker is fit to get replicas now, apart from its disk. */
  isReady(nodeId: number): boolean;
  /** The replica that a move deletes may be the only one with a damaged file, or with records that an operator has restored. */
  hasDamage(nodeId: number): boolean;
}

/** Returns no moves unless the disk of `from` is running out. */
export function planRelief(from: Site, inputs: ReliefInputs): PlannedMove[] {
  const { sites, space, automatic, maxMoves } = inputs;
  const targets = sites
    .filter(({ nodeId }) => inputs.isReady(nodeId) && space.canRelieve({ from: from.nodeId, to: nodeId }, 0))
    .map((site) => {
      const hosted = inputs.partitionsOn(site.nodeId);
      // Somebody who is still setting up a new node may wipe its disk. So the only copy of a partition must not move there unasked.
      const takesOnlyCopies = !automatic || hosted.values().some((record) => replicationFactor(record) === 1);
      return { ...site, replicaCount: hosted.size, takesOnlyCopies };
    });
  if (targets.length === 0) return [];
  const movable = [...inputs.partitionsOn(from.nodeId)]
    .filter((record) => isMovable(record, inputs))
    .map((record) => ({ record, heldBytes: space.sizeOf(record, from.nodeId), bytes: space.sizeOf(record) }))
    .sort((a, b) => b.bytes - a.bytes);
  const moves: PlannedMove[] = [];
  let freedBytes = 0;
  // The targets may share a disk, so each must have room for all that this plan copies.
  const copiedBytes = new Map(targets.map(({ nodeId }) => [nodeId, 0]));
  let totalBytes = 0;
  for (const { record, heldBytes, bytes } of movable) {
    // A full disk reports no spare bytes, however far it is below the limit. Its next report shows whether this plan was enough.
    if (moves.length === maxMoves || space.hasRoom(from.nodeId, -freedBytes)) break;
    const others = sites.filter(({ nodeId }) => nodeId !== from.nodeId && record.replicas.includes(nodeId));
    const candidates = targets.filter(
      (to) =>
        !record.replicas.includes(to.nodeId) &&
        !record.vacated.includes(to.nodeId) &&
        (others.length > 0 || to.takesOnlyCopies) &&
        // A replica on a full disk is worth less than a second one in the same rack.
        (space.isFull(from.nodeId) || crowding(to, others) <= crowding(from, others)) &&
        space.canRelieve({ from: from.nodeId, to: to.nodeId }, bytes + totalBytes - (copiedBytes.get(to.nodeId) ?? 0)),
    );
    const best = leastOf(candidates, (to) => [crowding(to, others), -space.spareBytes(to.nodeId) / (to.replicaCount + 1)]);
    if (!best) continue;
    const to = record.replicas.map((nodeId) => (nodeId === from.nodeId ? best.nodeId : nodeId));
    moves.push({ partition: { record }, from: record.replicas, to });
    space.claim(best.nodeId, bytes);
    copiedBytes.set(best.nodeId, (copiedBytes.get(best.nodeId) ?? 0) + bytes);
    best.replicaCount++;
    totalBytes += bytes;
    freedBytes += heldBytes;
  }
  return moves;
}

/** The replicas need not be in sync: one on a full disk cannot be, and the old replica stays until the new one is. */
function isMovable(record: pb.PartitionRecord, inputs: ReliefInputs): boolean {
  const { placedBy, replicas, adding, removing, leader, guarded, isUnconfirmed } = record;
  if (placedBy === pb.PlacedBy.OPERATOR || (inputs.automatic && placedBy === pb.PlacedBy.UNKNOWN_PLACER)) return false;
  if (adding.length > 0 || removing.length > 0 || leader === -1 || guarded.length > 0 || isUnconfirmed) return false;
  return replicas.every((nodeId) => inputs.sites.some((site) => site.nodeId === nodeId) && !inputs.hasDamage(nodeId));
}
