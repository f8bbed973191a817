import { messageOf } from "@ottla/runtime";
import type { ErrorName, pb } from "@ottla/protocol";
import { BATCH_HEADER_BYTES, ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { BrokerConnection } from "../connection/broker-connection.ts";
import { type ConnectionError } from "../errors.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import type { PendingRecords } from "./pending-records.ts";
import type { SentBatch } from "./sender.ts";
import type { ProducerSettings } from "./settings.ts";
import { actionFor, isTooLarge, responseError } from "./produce-response.ts";

/** A batch above this size is suspected of exceeding a limit on gRPC messages that the client was not told, such as a proxy's. */
const LARGE_BATCH_BYTES = 1024 * 1024;

export interface ResponseHandlerOptions {
  readonly cluster: Cluster;
  readonly settings: ProducerSettings;
  readonly pendingRecords: PendingRecords;
  /** Delays the next attempt of the queue. */
  readonly pause: (queue: PartitionQueue) => void;
  /** Called with each error that is retried. */
  readonly onRetry: (queue: PartitionQueue, error: ProtocolError) => void;
  /** Called when the queue may have something to send. */
  readonly wake: (queue: PartitionQueue) => void;
}

/** Handles the result of every attempt to send a batch: acknowledges it, sends it again whole or split, or fails it. */
export class ResponseHandler {
  readonly #options: ResponseHandlerOptions;

  constructor(options: ResponseHandlerOptions) {
    this.#options = options;
  }

  onResponse({ queue, batch, attempt }: SentBatch, answer: pb.ProducedPartition, connection: BrokerConnection): void {
    // Ignore a late response: the batch is already acknowledged or failed (`settled`), or a newer attempt has replaced this one.
    if (batch.settled || batch.attempt !== attempt) return;
    batch.inFlight = false;
    const { traits } = this.#options.cluster;
    const action = actionFor(answer, batch, queue, traits);
    if (action === "acknowledged") {
      queue.lastAcknowledgement = answer;
      return this.#acknowledge(queue, batch, answer.baseOffset, answer.logAppendTimeMs);
    }
    // An earlier attempt is in the log. Its offset and append time are unknown (-1).
    if (action === "duplicate") return this.#acknowledge(queue, batch, -1, -1);
    const error = responseError(answer, connection.label);
    // Perhaps the topic has become compacted and a record has no key. Once the producer knows that from fresh metadata, it rejects such a
    // record by itself, so that the record no longer fails a whole batch.
    if (error.error === "INVALID_RECORD" && traits.metadataHasTopicSettings && !error.details?.invalidRecords)
      this.#options.cluster.metadata.requestRefresh();
    if (action === "fail") return this.fail(queue, batch, error.error, error.message, { maybeAppended: !answer.notAppended, cause: error });
    if (action === "split") {
      queue.replace(batch, batch.split());
      // The two halves carry the records from now on, so this batch is finished.
      batch.settled = true;
      // If the batch was too large for the topic, the max.message.bytes in the producer's metadata is outdated.
      if (isTooLarge(error.error) && traits.metadataHasTopicSettings) this.#options.cluster.metadata.requestRefresh();
      else if (isTooLarge(error.error)) queue.maxBatchBytes = Math.min(queue.maxBatchBytes, (BATCH_HEADER_BYTES + batch.bytes) >> 1);
    } else if (action === "out-of-order") {
      // The queue prepares the retry. It knows the cause if an earlier batch is still unacknowledged, or if it has already seen a gap in
      // the sequences.
      const isCauseKnown = queue.onOutOfOrder(batch, error);
      if (!isCauseKnown) {
        this.#options.cluster.logger.warn(
          { topic: queue.topic.name, partition: queue.partition, error: error.message },
          "earlier records of this producer are missing on the broker; continuing with a new producer id",
        );
        this.#options.pause(queue);
      }
    } else {
      queue.markForRetry(batch, error, !answer.notAppended);
      this.#options.onRetry(queue, error);
      this.#options.pause(queue);
      if (action === "find-leader") this.#options.cluster.metadata.applyLeaderHint(queue.topic.id, queue.partition, answer.leader);
    }
    this.#options.wake(queue);
  }

  onConnectionError({ queue, batch, attempt }: SentBatch, error: ConnectionError): void {
    if (batch.settled || batch.attempt !== attempt) return;
    // The broker closes the stream with RESOURCE_EXHAUSTED when a gRPC message is too large. If a large batch was sent on that stream, fail
    // the batch, because sending it again would have the same result.
    if (error.sent && error.reason === "RESOURCE_EXHAUSTED" && batch.bytes > LARGE_BATCH_BYTES) {
      const why = `${error.message}; lower batchBytes, or raise the broker's grpc.max.message.bytes`;
      return this.fail(queue, batch, "MESSAGE_TOO_LARGE", why, { maybeAppended: true, cause: error });
    }
    queue.markForRetry(batch, error, error.sent);
    this.#options.onRetry(queue, error);
    this.#options.wake(queue);
  }

  /** Fails a batch whose delivery timeout has passed.
   * @param obstacle what has held up the queue, for a batch without an error of its own */
  expire(queue: PartitionQueue, batch: Batch, obstacle: unknown): void {
    const last = batch.lastError ?? this.#options.cluster.metadata.failure;
    const named = last ?? obstacle;
    const why = `not acknowledged within ${this.#options.settings.deliveryTimeoutMs} ms (deliveryTimeoutMs)${named === null ? "" : `; last: ${messageOf(named)}`}`;
    this.fail(queue, batch, last instanceof ProtocolError ? last.error : "REQUEST_TIMED_OUT", why, {
      maybeAppended: batch.inFlight,
      cause: last,
    });
  }

  fail(
    queue: PartitionQueue,
    batch: Batch,
    error: ErrorName,
    why: string,
    { maybeAppended, cause }: { maybeAppended: boolean; cause: unknown },
  ): void {
    this.#options.pendingRecords.fail(queue, batch, error, why, maybeAppended, cause);
    this.#options.wake(queue);
  }

  #acknowledge(queue: PartitionQueue, batch: Batch, baseOffset: number, appendTimeMs: number): void {
    this.#options.pendingRecords.acknowledge(queue, batch, baseOffset, appendTimeMs);
    this.#options.wake(queue);
  }
}
