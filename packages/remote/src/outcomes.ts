import { type pb, uuidFromBytes } from "@ottla/protocol";

/**
 * A restore point holds each partition up to a certain offset, the end of its "cut", and a transaction may still be open at that offset.
 * This function returns true if the controllers had already decided to commit that transaction when the restore point began. Every other
 * open transaction counts as aborted.
 */
export type IsCommitted = (cut: Pick<pb.PartitionCut, "topicId" | "partition">, open: pb.OpenTransaction) => boolean;

/** The outcomes of the transactions that were decided at a restore point, but whose markers were not yet written to all partitions. */
export function outcomesAt({ facts }: pb.RestorePoint): IsCommitted {
  const owed = new Map(facts.flatMap(({ record }) => (record.case === "markers" ? [[record.value.producerId, record.value]] : [])));
  return ({ topicId, partition }, open) => {
    const markers = owed.get(open.producerId);
    if (markers?.committed !== true) return false;
    const id = uuidFromBytes(topicId);
    if (!markers.partitions.some((each) => uuidFromBytes(each.topicId) === id && each.partitions.includes(partition))) return false;
    // The log may already have this marker. In that case the open transaction is the producer's next one, which is not committed.
    return open.producerEpoch < markers.producerEpoch || (open.producerEpoch === markers.producerEpoch && open.lastEnded < markers.number);
  };
}
