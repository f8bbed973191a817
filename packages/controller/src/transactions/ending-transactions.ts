import type { pb } from "@ottla/protocol";
import { PartitionSet } from "../partitions/partition-set.ts";

interface Confirmed {
  readonly producerEpoch: number;
  /** Counts the producer's transactions within one epoch. */
  readonly number: number;
  readonly partitions: PartitionSet;
}

/**
 * Tracks the transactions whose outcome is decided, but whose markers are still being written. For each producer, it collects the
 * partitions that have confirmed their marker. These confirmations are kept only in the active controller's memory: after an election,
 * brokers confirm again. Once all partitions have confirmed, one log entry completes the transaction. The broker whose client is waiting is
 * notified before that entry commits, which is safe because the outcome itself was committed earlier.
 */
export class EndingTransactions {
  readonly #confirmed = new Map<number, Confirmed>();
  /** By producer id, the broker whose client waits for the transaction to complete. */
  readonly #waiting = new Map<number, number>();
  readonly #notify: (nodeId: number, producerId: number) => void;

  constructor(notify: (nodeId: number, producerId: number) => void) {
    this.#notify = notify;
  }

  /** Records that a client of this broker waits until all partitions have confirmed the end of the producer's transaction. */
  addWaitingBroker(producerId: number, nodeId: number): void {
    this.#waiting.set(producerId, nodeId);
  }

  /** Records partitions that have confirmed the end of the transaction.
   * @returns all partitions that have confirmed so far */
  addConfirmations({ producerId, producerEpoch, number }: pb.MarkersRecord, partitions: PartitionSet): PartitionSet {
    let confirmed = this.#confirmed.get(producerId);
    if (confirmed?.producerEpoch !== producerEpoch || confirmed.number !== number) {
      confirmed = { producerEpoch, number, partitions: new PartitionSet() };
      this.#confirmed.set(producerId, confirmed);
    }
    return confirmed.partitions.addAll(partitions);
  }

  /** Notifies the waiting broker, if any, that all partitions have confirmed the marker of the producer's transaction. */
  notifyEnded(producerId: number): void {
    const nodeId = this.#waiting.get(producerId);
    this.#waiting.delete(producerId);
    if (nodeId !== undefined) this.#notify(nodeId, producerId);
  }

  /**
   * Forgets a transaction's confirmations once the log entry that completes the transaction is committed. They are kept until then, because
   * an uncommitted entry may be undone.
   */
  onCommitted(records: readonly pb.MetadataRecord[]): void {
    for (const { record } of records) if (record.case === "removeMarkers") this.#confirmed.delete(record.value.producerId);
  }

  clear(): void {
    this.#confirmed.clear();
    this.#waiting.clear();
  }
}
