import { messageOf, withLastError } from "@ottla/runtime";
import { LATE_RETRY_EPOCH, ProtocolError, setLeaderEpoch } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { Batch } from "./batch.ts";
import { encodeForSending } from "./encode.ts";
import { RecordAccumulator } from "./record-accumulator.ts";
import { ProducerIds } from "./producer-ids.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import { PendingRecords } from "./pending-records.ts";
import { ResponseHandler } from "./response-handler.ts";
import { RetryBackoff } from "./retry-backoff.ts";
import { Sender } from "./sender.ts";
import type { ProducerSettings } from "./settings.ts";
import type { TransactionalId } from "./transactions/transactional-id.ts";

/** An Ottla broker may drop the state of a producer five minutes after its last batch. This leaves time for the retry to arrive. */
const RECOGNIZED_FOR_MS = 290_000;

export interface PipelineOptions {
  readonly cluster: Cluster;
  readonly settings: ProducerSettings;
  /** null for a producer without transactions. */
  readonly transactionalId: TransactionalId | null;
  /** Called when the buffer has room again. */
  readonly onBufferFreed: () => void;
}

/**
 * Sends the records of a producer: collects them into batches, sends these to the leaders and retries until each is acknowledged or has
 * failed.
 */
export class Pipeline {
  readonly accumulator: RecordAccumulator;
  readonly producerIds: ProducerIds;
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  readonly #options: PipelineOptions;
  readonly #senders = new Map<number, Sender>();
  readonly #backoff: RetryBackoff;
  readonly #responses: ResponseHandler;
  #closed = false;

  constructor(options: PipelineOptions) {
    this.#options = options;
    this.#cluster = options.cluster;
    this.#settings = options.settings;
    const { transactionalId: id } = options;
    const pendingRecords = new PendingRecords(options.onBufferFreed, id && ((queue, batch) => id.onAcknowledged(queue, batch)));
    const { clock, random } = options.cluster.host;
    this.#backoff = new RetryBackoff(clock, random, (queue) => this.wake(queue));
    this.producerIds = new ProducerIds({
      cluster: options.cluster,
      onIdReady: (queue) => this.wake(queue),
      onIdFailed: (queue, error) => this.#producerIdFailed(queue, error),
    });
    this.#responses = new ResponseHandler({
      ...options,
      pendingRecords,
      pause: (queue) => this.#startBackoff(queue),
      onRetry: (queue, error) => this.#noteRetry(queue, error),
      wake: (queue) => this.wake(queue),
    });
    this.accumulator = new RecordAccumulator({
      clock,
      settings: options.settings,
      pendingRecords,
      maxRequestBytes: () => options.cluster.maxRequestBytes,
      onBatchReady: (queue) => this.wake(queue),
    });
  }

  /** Hands the queue to the sender for its leader. If the queue lacks a producer id or a leader, that is requested first. */
  wake(queue: PartitionQueue): void {
    if (queue.idle || this.#closed) return;
    if (queue.needsProducerId && !this.#assignProducerId(queue)) return;
    const { metadata } = this.#cluster;
    const leader = metadata.partition(queue.topic.id, queue.partition)?.leader ?? -1;
    if (leader < 0 || this.#cluster.connection(leader) === undefined) return metadata.requestRefresh();
    this.#senderTo(leader).add(queue);
  }

  /** Called after each change of the metadata: the partition may have a new leader. */
  leaderMayHaveMoved(queue: PartitionQueue): void {
    const leader = this.#cluster.metadata.partition(queue.topic.id, queue.partition)?.leader ?? -1;
    // If the last batch went to another broker than the present leader, resend the batches in flight without waiting for the old leader's
    // answer. The old leader may have appended them, so this is safe only with idempotence, which lets the new leader recognize duplicates.
    if (queue.idempotent && leader >= 0 && queue.sentTo !== null && queue.sentTo !== leader) {
      queue.onLeaderMoved(
        new ProtocolError("NOT_LEADER_OR_FOLLOWER", `broker ${leader} leads the partition now instead of ${queue.sentTo}`),
      );
      queue.sentTo = null;
    }
    const leadership = this.#cluster.metadata.leadership(queue.topic.id, queue.partition);
    // If the leader or its epoch has changed since the last failure, retry without waiting for the backoff.
    if (leadership !== null && queue.leadershipAtFailure !== leadership) this.#backoff.cancel(queue);
    this.wake(queue);
  }

  /** Fails the batches that were started at or before the time `startedByMs`, because their delivery timeout has passed.
   * @returns whether a response is overdue: a batch that was sent at or before the time `sentByMs` is still in flight */
  expireBatches(queues: Iterable<PartitionQueue>, startedByMs: number, sentByMs: number): boolean {
    let overdue = false;
    for (const queue of queues) {
      for (const batch of [...queue.batches()]) {
        if (batch.startedMs <= startedByMs) this.#responses.expire(queue, batch, this.#obstacle(queue, batch.startedMs));
        else if (batch.inFlight && batch.sentMs <= sentByMs) overdue = true;
      }
      this.wake(queue);
    }
    return overdue;
  }

  /** Fails all remaining batches and stops sending. A batch in flight (`batch.inFlight`) is reported as possibly appended. */
  close(queues: Iterable<PartitionQueue>, why: string): void {
    this.#closed = true;
    for (const queue of queues) {
      for (const batch of [...queue.batches()]) {
        const explained = withLastError(why, batch.lastError ?? this.#obstacle(queue, batch.startedMs));
        this.#responses.fail(queue, batch, "REQUEST_TIMED_OUT", explained, { maybeAppended: batch.inFlight, cause: batch.lastError });
      }
    }
    this.accumulator.close();
    this.#backoff.close();
    for (const sender of this.#senders.values()) sender.close();
  }

  /** Fails the batches of the queue, by default all. A batch in flight is reported as possibly appended. */
  fail(queue: PartitionQueue, error: ProtocolError, startedByMs = Number.POSITIVE_INFINITY): void {
    for (const batch of [...queue.batches()].filter(({ startedMs }) => startedMs <= startedByMs))
      this.#responses.fail(queue, batch, error.error, error.message, { maybeAppended: batch.inFlight, cause: error });
  }

  /** Why the records that are in the buffer now have not been acknowledged; null if nothing has failed. */
  lastError(queues: Iterable<PartitionQueue>): unknown {
    for (const queue of queues) {
      const [oldest] = queue.batches();
      const error = oldest === undefined ? null : (oldest.lastError ?? this.#obstacle(queue, oldest.startedMs));
      if (error !== null) return error;
    }
    return null;
  }

  /** What has held up the queue since the monotonic time `sinceMs`; null if nothing has failed. */
  #obstacle(queue: PartitionQueue, sinceMs: number): unknown {
    const { lastRetry, topic, partition } = queue;
    const { metadata } = this.#cluster;
    if (lastRetry !== null && lastRetry.atMs >= sinceMs) return lastRetry.error;
    if (metadata.leadership(topic.id, partition) === null) return `${topic.name}-${partition} has no leader`;
    return this.#options.transactionalId?.lastError ?? (queue.awaitsProducerId ? this.producerIds.lastError : null) ?? metadata.lastError();
  }

  #noteRetry(queue: PartitionQueue, error: ProtocolError): void {
    queue.lastRetry = { error, atMs: this.#cluster.host.clock.monotonicMs() };
    this.#options.transactionalId?.onRetry(error);
  }

  /** @returns false if an id has to be requested first, or the records have failed */
  #assignProducerId(queue: PartitionQueue): boolean {
    const { transactionalId } = this.#options;
    if (transactionalId === null) return this.producerIds.assign(queue);
    if (queue.producerId === null) {
      queue.useProducerId(transactionalId.identity);
      return true;
    }
    // The queue has an id and still needs one. That means that a failed batch has left a gap in its sequence numbers, which only a new
    // producer id repairs. A transaction cannot change its producer id, so the remaining batches fail.
    const why = "records that were sent earlier in the transaction are missing in the log";
    this.fail(queue, new ProtocolError("OUT_OF_ORDER_SEQUENCE_NUMBER", why, { notAppended: true }));
    return false;
  }

  #senderTo(nodeId: number): Sender {
    const existing = this.#senders.get(nodeId);
    if (existing !== undefined) return existing;
    const sender = new Sender({
      clock: this.#cluster.host.clock,
      logger: this.#cluster.logger,
      nodeId,
      connection: () => this.#cluster.connection(nodeId),
      acks: this.#settings.acks,
      transactionalId: this.#settings.transactionalId ?? "",
      addsPartitions: () => this.#options.transactionalId?.partitions === null,
      timeoutMs: Math.min(this.#cluster.requestTimeoutMs, this.#settings.deliveryTimeoutMs),
      responseSlackMs: this.#cluster.traits.produceSlackMs,
      retriesEarly: this.#settings.idempotent && !this.#cluster.traits.hasPings,
      nextBatch: (queue, wantedBytes) => this.#nextBatch(queue, nodeId, wantedBytes),
      onRequestSent: () => this.accumulator.onRequestSent(),
      onRequestEnded: () => this.accumulator.onRequestEnded(),
      onResponse: (sent, answer, connection) => this.#responses.onResponse(sent, answer, connection),
      onConnectionError: (sent, error) => this.#responses.onConnectionError(sent, error),
      onUnreachable: (queues) => this.#onUnreachable(queues, nodeId),
    });
    this.#senders.set(nodeId, sender);
    return sender;
  }

  /** The next encoded batch of the queue for this broker; null if none may be sent to it now. */
  #nextBatch(queue: PartitionQueue, nodeId: number, wantedBytes: number): Batch | null {
    if (this.#cluster.metadata.partition(queue.topic.id, queue.partition)?.leader !== nodeId) {
      this.wake(queue);
      return null;
    }
    const partitions = this.#options.transactionalId?.partitions ?? null;
    if (partitions !== null && !partitions.has(queue)) {
      if (!queue.idle) partitions.add(queue, (error) => (error === null ? this.wake(queue) : this.fail(queue, error)));
      return null;
    }
    for (;;) {
      const batch = queue.take(this.#cluster.host.clock.monotonicMs(), wantedBytes);
      if (batch === null) return null;
      if (batch.encoded === null) this.#encode(queue, batch);
      // Without compression the batch is encoded by now. If it is still being compressed, or has failed (`settled`), try the next batch of
      // the queue.
      if (batch.encoded === null || batch.settled) continue;
      if (this.#mayBeForgotten(queue, batch)) setLeaderEpoch(batch.encoded, LATE_RETRY_EPOCH);
      return batch;
    }
  }

  /** Whether the batch may be in the log, and the broker may have dropped the producer's state. A broker never drops the state
   * of a producer with an open transaction. */
  #mayBeForgotten(queue: PartitionQueue, batch: Batch): boolean {
    const isLate = batch.maybeAppended && this.#cluster.host.clock.monotonicMs() - batch.unconfirmedSinceMs > RECOGNIZED_FOR_MS;
    return isLate && queue.producerId?.isTransactional === false && this.#cluster.isOttla;
  }

  #encode(queue: PartitionQueue, batch: Batch): void {
    const failed = (error: unknown): void => {
      const errorName = error instanceof ProtocolError ? error.error : "INVALID_RECORD";
      this.#responses.fail(queue, batch, errorName, messageOf(error), { maybeAppended: false, cause: error });
    };
    try {
      const { compression } = batch.overrides ?? this.#settings;
      encodeForSending(batch, queue.producerId, compression, this.#cluster.host.codecs)?.then(() => this.wake(queue), failed);
    } catch (error) {
      failed(error);
    }
  }

  #onUnreachable(queues: readonly PartitionQueue[], nodeId: number): void {
    const { metadata } = this.#cluster;
    metadata.requestRefresh();
    for (const queue of queues) {
      const leader = metadata.partition(queue.topic.id, queue.partition)?.leader ?? -1;
      // Another broker leads by now, so the batches go there at once.
      if (leader >= 0 && leader !== nodeId) {
        this.wake(queue);
        continue;
      }
      const failure = this.#cluster.connection(leader)?.failure ?? null;
      // The leader is up, but its listener does not serve this kind of client. Retrying does not help.
      if (failure?.error === "UNSUPPORTED_ENDPOINT_TYPE") {
        this.fail(queue, failure);
        continue;
      }
      for (const batch of queue.batches()) batch.lastError = failure ?? batch.lastError;
      if (failure !== null) this.#noteRetry(queue, failure);
      this.#startBackoff(queue);
    }
  }

  /**
   * Delays the queue's next attempt. The current leader and its epoch are remembered, so that a change of either can end the delay early.
   */
  #startBackoff(queue: PartitionQueue): void {
    queue.leadershipAtFailure = this.#cluster.metadata.leadership(queue.topic.id, queue.partition);
    if (!this.#closed) this.#backoff.start(queue);
  }

  #producerIdFailed(queue: PartitionQueue, error: unknown): void {
    if (this.#closed) return;
    if (error instanceof ProtocolError && !error.retriable) this.fail(queue, error);
    for (const batch of queue.batches()) batch.lastError = error instanceof ProtocolError ? error : batch.lastError;
    this.#startBackoff(queue);
  }
}
