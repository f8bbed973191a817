import type { PartitionDescription } from "@ottla/client";
import type { Cell, Column } from "./table.ts";

/** The table columns for the leader and the replicas of a partition. */
export const replicaColumns: readonly Column[] = [
  { title: "LEADER", align: "right" },
  { title: "EPOCH", align: "right" },
  { title: "REPLICAS" },
  { title: "IN SYNC" },
  { title: "ELIGIBLE" },
];

/** The cells of a partition for the {@link replicaColumns}. */
export function replicaCells({ leader, leaderEpoch, replicas, inSyncReplicas, eligibleReplicas }: PartitionDescription): Cell[] {
  return [
    leader < 0 ? "none" : leader,
    leaderEpoch,
    replicas.join(","),
    inSyncReplicas.join(","),
    eligibleReplicas.length === 0 ? null : eligibleReplicas.join(","),
  ];
}

/** Replaces {@link replicaCells} while the metadata is out of date. Only the controllers could confirm leaders and in-sync replicas. */
export function outdatedReplicaCells({ replicas }: PartitionDescription): Cell[] {
  return ["unknown", null, replicas.join(","), "unknown", null];
}
