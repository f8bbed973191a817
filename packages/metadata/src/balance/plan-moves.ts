import { pb } from "@ottla/protocol";
import type { Topic } from "../facts/topics.ts";
import { replicationFactor } from "../min-in-sync.ts";
import type { DiskSpace } from "./disk-space.ts";
import { type Move, planBalance } from "./plan.ts";
import { sitesOf } from "./sites.ts";

export type PlannedMove = Move<{ readonly record: pb.PartitionRecord }>;

export interface BalancePlan {
  readonly moves: PlannedMove[];
  /** The brokers that were denied a replica, because it does not fit on their disks or has vacated them. */
  readonly shortOfSpace: ReadonlySet<number>;
}

/**
 * Plans the moves that would balance the cluster once the reassignments in progress are complete. The generator pauses as that of
 * {@link planBalance} does, and does not see later changes of the cluster.
 * @param space the moves claim their space in it
 */
export function* planMoves(
  brokers: Iterable<pb.BrokerRecord>,
  topics: Iterable<Pick<Topic, "partitions">>,
  space: DiskSpace,
  { automatic }: Pick<pb.Balance, "automatic">,
): Generator<void, BalancePlan> {
  const placed = [...topics].map(({ partitions }) =>
    partitions.map((record) => ({
      record,
      replicas: record.replicas.filter((nodeId) => !record.removing.includes(nodeId)),
      isFixed: record.placedBy === pb.PlacedBy.OPERATOR || (automatic && movesOnlyOnCommand(record)),
    })),
  );
  const sizes = new Map<pb.PartitionRecord, number>();
  const sizeOf = (record: pb.PartitionRecord): number => sizes.getOrInsertComputed(record, () => space.sizeOf(record));
  const shortOfSpace = new Set<number>();
  const moves = yield* planBalance(sitesOf(brokers), placed, {
    accepts({ record }, nodeId) {
      if (!record.vacated.includes(nodeId) && space.hasRoom(nodeId, sizeOf(record))) return true;
      shortOfSpace.add(nodeId);
      return false;
    },
    onPlanned: ({ record }, nodeId) => space.claim(nodeId, sizeOf(record)),
  });
  return { moves, shortOfSpace };
}

/**
 * Whether a balance that has started by itself leaves the partition alone. An assignment of unknown origin may be an operator's. And the
 * only copy of a partition must not go to a new broker unasked, because whoever sets up a node may well wipe it and start again.
 */
export function movesOnlyOnCommand(record: pb.PartitionRecord): boolean {
  return record.placedBy === pb.PlacedBy.UNKNOWN_PLACER || replicationFactor(record) === 1;
}
