import { type pb, ProtocolError } from "@ottla/protocol";

// Validation of admin calls that does not depend on the state of the cluster. The controllers validate the rest.

/** @throws ProtocolError as {@link reassignmentError} returns it */
export function checkReassignments({ partitions }: pb.ReassignPartitionsCall): void {
  for (const reassignment of partitions) {
    const error = reassignmentError(reassignment);
    if (error !== null) throw error;
  }
}

/** @throws ProtocolError INVALID_REPLICATION_FACTOR */
export function checkReplicationFactor({ factor }: pb.AlterReplicationFactorCall): void {
  if (factor === 0) throw new ProtocolError("INVALID_REPLICATION_FACTOR", "A topic cannot have 0 replicas: the factor must be 1 or more");
}

/** @throws ProtocolError INVALID_REQUEST */
export function checkFeature({ name }: pb.UpdateFeaturesCall): void {
  if (name === "")
    throw new ProtocolError("INVALID_REQUEST", "The name of the feature to change is missing: ottla feature describe lists the features");
}

/** Why a reassignment is invalid whatever the state of the cluster; null if it may be valid. */
export function reassignmentError({ partition, replicas, cancel }: pb.Reassignment): ProtocolError | null {
  if (cancel && replicas.length > 0)
    return new ProtocolError(
      "INVALID_REQUEST",
      `To cancel the reassignment of partition ${partition} name no replicas: the partition returns to its previous replicas`,
    );
  if (!cancel && replicas.length === 0)
    return new ProtocolError(
      "INVALID_REPLICA_ASSIGNMENT",
      `The reassignment of partition ${partition} names no replicas: name at least one broker`,
    );
  const seen = new Set<number>();
  // The set does not grow when it already contains the id.
  const duplicate = replicas.find((nodeId) => seen.size === seen.add(nodeId).size);
  if (duplicate === undefined) return null;
  return new ProtocolError("INVALID_REPLICA_ASSIGNMENT", `The reassignment of partition ${partition} names broker ${duplicate} twice`);
}
