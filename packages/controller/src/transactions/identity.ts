import type { pb } from "@ottla/protocol";
import { unusedProducerId } from "../cluster/clock-counters.ts";
import type { PendingEntry } from "../state/pending-entry.ts";

/**
 * The highest epoch that a producer gets. Epochs are int16, and the transaction marker that fences the producer needs the epoch above it.
 */
const MAX_EPOCH = 32_766;

/** The id and epoch with which a transactional producer writes. */
type Identity = Pick<pb.TransactionRecord, "producerId" | "producerEpoch">;

/**
 * Whether the request has the id and epoch that the producer had before its epoch was last raised, be it by the producer's own request, a
 * timeout or an operator's abort.
 */
export function isFormerIdentity(record: pb.TransactionRecord, { producerId, producerEpoch }: pb.TransactionalProducer): boolean {
  const isCurrent = record.producerId === producerId && record.producerEpoch === producerEpoch;
  return !isCurrent && record.formerProducerId === producerId && record.formerProducerEpoch === producerEpoch;
}

export function identityOf({ producerId, producerEpoch }: pb.TransactionRecord): Identity {
  return { producerId, producerEpoch };
}

/**
 * The next epoch, or a new producer id with epoch 0 once the epochs are used up. The allocation of a new id is written to the pending
 * entry.
 */
export function nextProducerEpoch(entry: PendingEntry, { producerId, producerEpoch }: pb.TransactionRecord): Identity {
  if (producerEpoch < MAX_EPOCH) return { producerId, producerEpoch: producerEpoch + 1 };
  return { producerId: newProducerId(entry), producerEpoch: 0 };
}

/** Allocates a producer id, and writes the raised counter to `entry`. */
export function newProducerId(entry: PendingEntry): number {
  const producerId = unusedProducerId(entry.state.nextProducerId, entry.decidedAtMs);
  entry.write({ case: "producerIds", value: { nextId: producerId + 1 } });
  return producerId;
}
