import { type Clock, messageOf } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import type { PartitionQueue } from "../../partition-queue.ts";
import type { OnAdded, TransactionPartitions } from "../coordinator.ts";

type AddPartitions = (queues: readonly PartitionQueue[], signal: AbortSignal) => Promise<void>;

/** The partitions of one transaction. One request at a time adds all those that have come up since the last. */
export class AddedPartitions implements TransactionPartitions {
  readonly #clock: Clock;
  readonly #addPartitions: AddPartitions;
  readonly #closing = new AbortController();
  readonly #added = new Set<PartitionQueue>();
  /** The partitions of the request in flight, and of the next one. */
  readonly #waiting = new Map<PartitionQueue, OnAdded>();

  constructor(clock: Clock, addPartitions: AddPartitions) {
    this.#clock = clock;
    this.#addPartitions = addPartitions;
  }

  has(queue: PartitionQueue): boolean {
    return this.#added.has(queue);
  }

  add(queue: PartitionQueue, onAdded: OnAdded): void {
    if (this.#waiting.size === 0) this.#clock.soon(() => void this.#addWaiting());
    this.#waiting.set(queue, onAdded);
  }

  /** Called when the transaction ends. The partitions that still wait are forgotten. */
  close(): void {
    this.#closing.abort();
  }

  async #addWaiting(): Promise<void> {
    const { signal } = this.#closing;
    if (signal.aborted) return;
    const requested = [...this.#waiting];
    const queues = requested.map(([queue]) => queue);
    const error = await this.#addPartitions(queues, signal).then(() => null, toProtocolError);
    if (signal.aborted) return;
    for (const queue of queues) {
      this.#waiting.delete(queue);
      if (error === null) this.#added.add(queue);
    }
    if (this.#waiting.size > 0) this.#clock.soon(() => void this.#addWaiting());
    for (const [, onAdded] of requested) onAdded(error);
  }
}

function toProtocolError(cause: unknown): ProtocolError {
  return cause instanceof ProtocolError ? cause : new ProtocolError("OPERATION_NOT_ATTEMPTED", messageOf(cause), { cause });
}
