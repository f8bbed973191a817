import { pb } from "@ottla/protocol";
import type { Topic } from "../facts/topics.ts";
import { replicationFactor } from "../min-in-sync.ts";
import { type Move, planBalance } from "./plan.ts";
import { siteOf } from "./sites.ts";

export type PlannedMove = Move<{ readonly record: pb.PartitionRecord }>;

/**
 * Plans the moves that would balance the cluster once the reassignments in progress are complete. The generator pauses as that of
 * {@link planBalance} does, and does not see later changes of the cluster.
 */
export function planMoves(
  brokers: Iterable<pb.BrokerRecord>,
  topics: Iterable<Topic>,
  { automatic }: Pick<pb.Balance, "automatic">,
): Generator<void, PlannedMove[]> {
  const sites = [...brokers].filter(({ draining }) => !draining).map(siteOf);
  sites.sort((a, b) => a.nodeId - b.nodeId);
  const placed = [...topics].map(({ partitions }) =>
    partitions.map((record) => ({
      record,
      replicas: record.replicas.filter((nodeId) => !record.removing.includes(nodeId)),
      isFixed: record.placedBy === pb.PlacedBy.OPERATOR || (automatic && movesOnlyOnCommand(record)),
    })),
  );
  return planBalance(sites, placed);
}

/**
 * Whether a balance that has started by itself leaves the partition alone. An assignment of unknown origin may be an operator's. And the
 * only copy of a partition must not go to a new broker unasked, because whoever sets up a node may well wipe it and start again.
 */
export function movesOnlyOnCommand(record: pb.PartitionRecord): boolean {
  return record.placedBy === pb.PlacedBy.UNKNOWN_PLACER || replicationFactor(record) === 1;
}
