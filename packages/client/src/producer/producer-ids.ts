import type { ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { PartitionQueue, ProducerId } from "./partition-queue.ts";

export interface ProducerIdsOptions {
  readonly cluster: Cluster;
  /** Called when an id for the queue has arrived. */
  readonly onIdReady: (queue: PartitionQueue) => void;
  /** Called when the request for an id has failed. */
  readonly onIdFailed: (queue: PartitionQueue, error: unknown) => void;
}

/**
 * Requests ids for an idempotent producer. All partitions share the newest id; a partition that can no longer use its id gets a new one.
 */
export class ProducerIds {
  readonly #options: ProducerIdsOptions;
  #newest: ProducerId | null = null;
  #request: Promise<void> | null = null;
  /** The last error that was retried since an id last arrived. */
  lastError: ProtocolError | null = null;
  /** Called with each new id, before a batch is sent with it. */
  onNewId: (producerId: number) => void = () => {};

  constructor(options: ProducerIdsOptions) {
    this.#options = options;
  }

  /** Gives the queue an id that it has not used before.
   * @returns false if an id has to be requested first; `options.onIdReady` or `options.onIdFailed` is called later */
  assign(queue: PartitionQueue): boolean {
    if (this.#newest !== null && this.#newest !== queue.producerId) {
      queue.useProducerId(this.#newest);
      return true;
    }
    if (queue.awaitsProducerId) return false;
    queue.awaitsProducerId = true;
    this.#request ??= this.#fetch().finally(() => {
      this.#request = null;
    });
    this.#request.then(
      () => {
        queue.awaitsProducerId = false;
        this.#options.onIdReady(queue);
      },
      (error: unknown) => {
        queue.awaitsProducerId = false;
        this.#options.onIdFailed(queue, error);
      },
    );
    return false;
  }

  async #fetch(): Promise<void> {
    const { cluster } = this.#options;
    const onRetry = (error: ProtocolError): void => void (this.lastError = error);
    const limits = { onRetry, signal: cluster.closing, attemptMs: cluster.traits.producerIdAttemptMs };
    const answer = await cluster.call(
      "initProducerId",
      { case: "initProducerId", value: { transactionalId: "", transactionTimeoutMs: 0 } },
      limits,
    );
    this.lastError = null;
    this.onNewId(answer.producerId);
    this.#newest = { producerId: answer.producerId, epoch: answer.producerEpoch, isTransactional: false };
  }
}
