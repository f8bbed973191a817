import { abortable, createChildSignal, deadline, explainTimeout, messageOf, onAbort, type Timer, withLastError } from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import type { ClientContext } from "../client-context.ts";
import type { Cluster } from "../connection/cluster.ts";
import type { RecordMetadata } from "../records.ts";
import { ClosedError, OptionError } from "../errors.ts";
import { wholeNumberOption } from "../options.ts";
import type { SendSpan } from "../telemetry/send-span.ts";
import { topicName, type Topic, type TopicAccepting } from "../topic/topic.ts";
import type {
  OutgoingRecord,
  OutgoingRecordFor,
  ProducerOptions,
  SendOptions,
  Transaction,
  TransactionOptions,
  TransactionRunner,
} from "./api.ts";
import { Backlog, LATE_AFTER_MS } from "./backlog.ts";
import { checkSendArguments, type SerializedRecord, serializeRecord, serializeRecords, withHeaders } from "./outgoing.ts";
import { Pipeline } from "./pipeline.ts";
import { warnOfQueueOptions } from "./queue-options.ts";
import {
  backlogFull,
  codecBacklogFull,
  transactionAbortedError,
  outsideTransaction,
  producerClosed,
  unknownTopicReason,
  sendTimeout,
  tooManySends,
  unusableTopicError,
} from "./unsent-errors.ts";
import { SendAllCall, SingleSendCall, type SendCall, remainingBytes } from "./send-call.ts";
import { producerSettings, type ProducerSettings } from "./settings.ts";
import type { TopicQueue } from "./topic-queue.ts";
import { type TopicLayout, TopicQueues } from "./topic-queues.ts";
import type { RecordSender } from "./transactions/open-transaction.ts";
import { TransactionalId } from "./transactions/transactional-id.ts";
import { Transactions } from "./transactions/transactions.ts";

const MAX_WAITING_CALLS = 1_000_000;
const CLOSE_TIMEOUT_MS = 30_000;
/** `rejectWaitingCalls` rejects the calls that began before a given time. With this value it rejects all of them. */
const ALL_CALLS = Number.POSITIVE_INFINITY;
/** If an acknowledgement takes longer, the metadata is refreshed, because another broker may lead by now. */
const OVERDUE_MS = 1_000;

/** Sends records. Created by `Ottla.producer`. Share one producer: it batches the records of all its callers together.
 *
 * Retriable errors are retried until `deliveryTimeoutMs`. After that a promise rejects with a `ProduceError`, whose `outcome`
 * says whether the record is certainly not in the log. Records of one partition keep the order of the calls. */
export class Producer implements AsyncDisposable {
  readonly #client: ClientContext;
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  /** Buffers records in batches and sends these to the partition leaders. */
  readonly #pipeline: Pipeline;
  /** For each topic, passes the records of `send` and `sendAll` calls to its partitions in order, and holds the calls that have to wait. */
  readonly #topicQueues: TopicQueues;
  /** null without a transactional id. */
  readonly #transactions: Transactions | null;
  readonly #onClosed: () => void;
  readonly #backlog: Backlog;
  #timeoutCheck: Timer | null = null;
  #closing: Promise<void> | null = null;

  /** @internal */
  constructor(client: ClientContext, options: ProducerOptions, onClosed: (producer: Producer) => void) {
    const { cluster } = client;
    this.#client = client;
    this.#cluster = cluster;
    this.#settings = producerSettings(options);
    this.#backlog = new Backlog(this.#settings.maxBufferedBytes);
    this.#onClosed = () => onClosed(this);
    const { transactionalId: name, transactionTimeoutMs, deliveryTimeoutMs: timeoutMs } = this.#settings;
    const id = name === null ? null : new TransactionalId({ cluster, name, transactionTimeoutMs, timeoutMs });
    this.#transactions =
      id === null ? null : new Transactions({ cluster, callbacks: client.callbacks, id, timeoutMs, recordSender: this.#recordSender() });
    this.#pipeline = new Pipeline({
      cluster,
      settings: this.#settings,
      transactionalId: id,
      onBufferFreed: () => this.#backlog.calls > 0 && this.#topicQueues.admitWaitingCalls(),
    });
    this.#topicQueues = new TopicQueues(client, this.#settings, this.#pipeline);
  }

  /**
   * Resolves once the record is acknowledged by the replicas that `acks` requires. While the buffer is full the call waits. If ever more
   * calls wait because the cluster does not keep up, further ones reject at once with the error `THROTTLING_QUOTA_EXCEEDED`.
   * @throws ProduceError (as a rejection); OptionError for a record that cannot be sent; the reason of the signal
   */
  send<V, K, T extends boolean = boolean>(
    topic: TopicAccepting<V, K, T>,
    record: OutgoingRecordFor<V, K, T>,
    options?: SendOptions,
  ): Promise<RecordMetadata>;
  send(topic: string, record: OutgoingRecord, options?: SendOptions): Promise<RecordMetadata>;
  send(
    topic: string | Topic<unknown, unknown>,
    record: OutgoingRecord<unknown, unknown>,
    options: SendOptions = {},
  ): Promise<RecordMetadata> {
    const { transactionalId } = this.#settings;
    if (transactionalId !== null) return Promise.reject(outsideTransaction(topicName(topic), transactionalId));
    return this.#send(topic, record, options);
  }

  #send(topic: string | Topic<unknown, unknown>, record: OutgoingRecord<unknown, unknown>, options: SendOptions): Promise<RecordMetadata> {
    return new Promise((resolve, reject) => {
      const { clock } = this.#cluster.host;
      checkSendArguments(topic, record);
      warnOfQueueOptions(this.#cluster, record, options);
      const name = topicName(topic);
      const outgoing = serializeRecord(topic, record, clock.wallMs(), this.#client.topicCodecs.bindTopic(topic));
      const span = this.#client.telemetry?.startSend(name, [outgoing]);
      const call =
        span === undefined
          ? new SingleSendCall(outgoing, clock.monotonicMs(), resolve, reject)
          : new SingleSendCall(
              withTraceOf(span, outgoing),
              clock.monotonicMs(),
              span.onSent<RecordMetadata>(resolve),
              span.onFailed(reject),
            );
      this.#enqueueOrFail(name, call, options, span);
    });
  }

  /**
   * Sends many records with one promise, which settles once each record is acknowledged or has failed.
   * @throws SendAllError with the outcome of each record if any was not acknowledged; the reason of the signal if it aborts before any was
   *   buffered
   */
  sendAll<V, K, T extends boolean = boolean>(
    topic: TopicAccepting<V, K, T>,
    records: readonly OutgoingRecordFor<V, K, T>[],
    options?: SendOptions,
  ): Promise<RecordMetadata[]>;
  sendAll(topic: string, records: readonly OutgoingRecord[], options?: SendOptions): Promise<RecordMetadata[]>;
  sendAll(
    topic: string | Topic<unknown, unknown>,
    records: readonly OutgoingRecord<unknown, unknown>[],
    options: SendOptions = {},
  ): Promise<RecordMetadata[]> {
    const { transactionalId } = this.#settings;
    if (transactionalId !== null) return Promise.reject(outsideTransaction(topicName(topic), transactionalId));
    return this.#sendAll(topic, records, options);
  }

  #sendAll(
    topic: string | Topic<unknown, unknown>,
    records: readonly OutgoingRecord<unknown, unknown>[],
    options: SendOptions,
  ): Promise<RecordMetadata[]> {
    return new Promise((resolve, reject) => {
      const { clock } = this.#cluster.host;
      checkSendArguments(topic, records);
      for (const record of records) warnOfQueueOptions(this.#cluster, record, options);
      const outgoing = serializeRecords(topic, records, clock.wallMs(), this.#client.topicCodecs.bindTopic(topic));
      if (outgoing.length === 0) return resolve([]);
      const name = topicName(topic);
      const span = this.#client.telemetry?.startSend(name, outgoing);
      const call = new SendAllCall(
        name,
        span === undefined ? outgoing : outgoing.map((record) => withTraceOf(span, record)),
        options.ignoresMetadata === true,
        clock.monotonicMs(),
        span?.onSent<RecordMetadata[]>(resolve) ?? resolve,
        span?.onFailed(reject) ?? reject,
      );
      this.#enqueueOrFail(name, call, options, span);
    });
  }

  /**
   * Runs the callback in a transaction: consumers with `read_committed` get all records that it sends, in all partitions, or none. Commits
   * once the callback has returned and its records are acknowledged, and resolves with the callback's result. Aborts if the callback throws
   * or a record cannot be delivered, and rejects with that error.
   *
   * A producer has one transaction at a time, so a second call waits for the first one. The producer needs a `transactionalId`.
   *
   * ```ts
   * await producer.transaction(async (tx) => {
   *   await tx.send("payments", { key: "7", value: "12.50" });
   *   await tx.send("receipts", { key: "7", value: "sent" });
   * });
   * ```
   * @throws TransactionError when another instance with the same id has fenced this producer, which closes it permanently; when the
   * transaction timed out; or when the cluster did not confirm the commit in time
   */
  transaction<T>(callback: (transaction: Transaction) => T | Promise<T>, options: TransactionOptions = {}): Promise<T> {
    if (typeof callback !== "function") {
      const form = "transaction(async (tx) => …) commits when the callback returns, and aborts when it throws";
      return Promise.reject(new OptionError("callback", `Cannot begin a transaction without a callback: ${form}`));
    }
    if (this.#transactions !== null) return this.#transactions.run(callback, options.signal);
    const fix = 'set one: producer({ transactionalId: "payments-1" })';
    return Promise.reject(new OptionError("transactionalId", `Cannot begin a transaction: this producer has no transactionalId; ${fix}`));
  }

  /** Lets a consumer renew its offsets in transactions of this producer; null without a transactional id.
   * @internal */
  get transactionRunner(): TransactionRunner | null {
    return this.#transactions;
  }

  /** Makes sends to the topic fail once it is deleted, instead of creating it or going to a new topic of that name. Call it before the
   * first send.
   * @param id as `Admin.describeTopics` gives it
   * @internal */
  pinTopic(topic: string, id: string): void {
    this.#topicQueues.pinnedIds.set(topic, id);
  }

  /** For a caller that follows the cluster's metadata: if the cached topic differs, later sends wait for a refresh.
   * @param current null if the topic does not exist
   * @internal */
  refreshTopicIfChanged(topic: string, current: TopicLayout | null): void {
    this.#topicQueues.refreshIfChanged(topic, current);
  }

  /** Reports each producer id that this producer gets from now on, before it sends a batch with it.
   * @internal */
  watchProducerIds(listener: (producerId: number) => void): void {
    this.#pipeline.producerIds.onNewId = listener;
  }

  /** The leader's response to the last batch that the partition has stored.
   * @internal */
  lastAcknowledgement(topic: string, partition: number): pb.ProducedPartition | undefined {
    return this.#topicQueues.getOrCreate(topic).queues[partition]?.lastAcknowledgement;
  }

  /** Resolves once every record that was sent to the topic before is acknowledged or has failed.
   * @internal */
  waitUntilDrained(topic: string): Promise<void> {
    return this.#topicQueues.waitUntilDrained(topic);
  }

  /** Resolves once every record that was sent before is acknowledged or has failed. Batches do not linger meanwhile. */
  async flush(options: { signal?: AbortSignal } = {}): Promise<void> {
    this.#pipeline.accumulator.setFlushing(true);
    try {
      await abortable(this.#topicQueues.waitUntilDrained(), options.signal);
    } finally {
      this.#pipeline.accumulator.setFlushing(false);
    }
  }

  /**
   * Waits for an open transaction and flushes, for at most `timeoutMs`, then rejects the remaining records. By default it waits for 30 s,
   * or until no broker has responded for 20 s.
   */
  close(options: { timeoutMs?: number } = {}): Promise<void> {
    const timeoutMs = wholeNumberOption("timeoutMs", options.timeoutMs, CLOSE_TIMEOUT_MS, { min: 0, max: 86_400_000, unit: "ms" });
    this.#closing ??= this.#close(timeoutMs, { endsAtSilence: options.timeoutMs === undefined });
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(timeoutMs: number, { endsAtSilence }: { endsAtSilence: boolean }): Promise<void> {
    const silence = new AbortController();
    using _ = endsAtSilence ? this.#client.shutdown.limitSilence((reason) => silence.abort(reason)) : null;
    // A child signal, which aborts when the whole client is closed.
    using closing = createChildSignal(this.#cluster.closing);
    const limit = deadline(this.#cluster.host.clock, timeoutMs, "Flushing the producer", closing.signal);
    using _explaining = explainTimeout(limit.signal, () => this.lastBatchError() ?? this.#cluster.metadata.lastError());
    try {
      const signal = AbortSignal.any([limit.signal, silence.signal]);
      await this.#transactions?.close(signal);
      await this.flush({ signal });
    } catch (error) {
      this.#cluster.logger.warn({ error: messageOf(error) }, "the producer was closed before all records were acknowledged");
    } finally {
      limit.cancel();
      this.#timeoutCheck?.cancel();
      this.#client.shutdown.busyProducers.delete(this);
      const batchError = this.lastBatchError();
      for (const topicQueue of this.#topicQueues) {
        const lastError = topicQueue.runningSteps?.lastError ?? this.#cluster.metadata.lastError(topicQueue.name) ?? batchError;
        topicQueue.rejectWaitingCalls(ALL_CALLS, () => producerClosed(topicQueue.name, lastError));
      }
      const when = silence.signal.aborted ? `when ${messageOf(silence.signal.reason)}` : `after ${timeoutMs} ms of flushing`;
      this.#pipeline.close(this.#topicQueues.partitionQueues(), `the producer was closed ${when}`);
      this.#topicQueues.close();
      this.#onClosed();
    }
  }

  /** Why the buffered records have not been acknowledged yet; null if nothing has failed.
   * @internal */
  lastBatchError(): unknown {
    return this.#pipeline.lastError(this.#topicQueues.partitionQueues());
  }

  #enqueueOrFail(topic: string, call: SendCall, options: SendOptions, span: SendSpan | undefined): void {
    call.overrides = options.overrides;
    try {
      this.#enqueue(topic, call, options);
    } catch (error) {
      span?.fail(error);
      throw error;
    }
  }

  #enqueue(topic: string, call: SendCall, { signal, alwaysWaits }: SendOptions): void {
    // `close` waits for an open transaction, which may still send records.
    const isClosed = this.#closing !== null && this.#transactions?.isOpen !== true;
    if (isClosed || this.#cluster.closing.aborted) throw new ClosedError(`send to "${topic}"`, "this producer");
    signal?.throwIfAborted();
    if (this.#backlog.calls >= MAX_WAITING_CALLS) throw tooManySends(topic, this.#backlog.calls, this.#settings.maxBufferedBytes);
    const topicQueue = this.#topicQueues.getOrCreate(topic);
    this.#timeoutCheck ??= this.#scheduleTimeoutCheck();
    // A full buffer empties at the brokers' pace, but nothing drains the calls that wait for a registry that is down.
    const steps = topicQueue.runningSteps;
    const { maxBufferedBytes } = this.#settings;
    if (steps !== null && this.#client.topicCodecs.stalledSends.isStalled(steps))
      if (topicQueue.waitingBytes + remainingBytes(call) > maxBufferedBytes)
        throw codecBacklogFull(topic, maxBufferedBytes, steps.lastError);
    // A transaction has only one caller, and its timeout limits what it sends.
    const mayReject = this.#transactions === null && alwaysWaits !== true;
    if (mayReject && this.#backlog.isFull && topicQueue.waitingSends.length > 0)
      throw backlogFull(topic, this.#backlog.bytes, maxBufferedBytes);
    if (topicQueue.add(call)) return;
    call.copyRemaining();
    const bytes = remainingBytes(call);
    topicQueue.waitingBytes += bytes;
    this.#backlog.add(bytes);
    const abort = (): void => {
      topicQueue.remove(call);
      call.abort(signal?.reason);
      call.onWaitEnded?.();
    };
    const stopListening = signal === undefined ? null : onAbort(signal, abort);
    call.onWaitEnded = () => {
      call.onWaitEnded = null;
      topicQueue.waitingBytes -= bytes;
      this.#backlog.remove(bytes);
      stopListening?.();
    };
    // The topic may be new. If it is still unknown after the refresh, the waiting calls are rejected.
    if (topicQueue.info === null) this.#cluster.metadata.requestRefresh();
  }

  /** The methods through which transactions send their records with this producer. */
  #recordSender(): RecordSender {
    return {
      send: (topic, record, options) => this.#send(topic, record, options),
      sendAll: (topic, records, options) => this.#sendAll(topic, records, options),
      flush: () => this.flush(),
      discard: (reason) => {
        const error = transactionAbortedError(reason);
        for (const topicQueue of this.#topicQueues)
          topicQueue.rejectWaitingCalls(ALL_CALLS, () => unusableTopicError(topicQueue.name, error));
        for (const queue of this.#topicQueues.partitionQueues()) this.#pipeline.fail(queue, error);
      },
      resetSequences: () => {
        for (const queue of this.#topicQueues.partitionQueues()) queue.forgetProducerId();
      },
    };
  }

  /**
   * Schedules a check that fails the waiting calls and the batches that are older than `deliveryTimeoutMs`. It repeats while any record is
   * pending.
   */
  #scheduleTimeoutCheck(): Timer {
    const { clock } = this.#cluster.host;
    const { deliveryTimeoutMs } = this.#settings;
    this.#client.shutdown.busyProducers.add(this);
    const intervalMs = Math.min(1_000, Math.max(5, deliveryTimeoutMs / 20), Math.max(100, this.#cluster.outageTimeoutMs / 20));
    return clock.after(intervalMs, () => {
      this.#client.shutdown.busyProducers.delete(this);
      const nowMs = clock.monotonicMs();
      const timedOutBeforeMs = nowMs - deliveryTimeoutMs;
      const { metadata, expiredByOutage: expired } = this.#cluster;
      // Looked up at most once, because a million calls may time out together.
      let batchError: { readonly error: unknown } | undefined;
      for (const topicQueue of this.#topicQueues) {
        if (expired !== null) {
          topicQueue.rejectWaitingCalls(expired.startedByMs, () => unusableTopicError(topicQueue.name, expired.error));
          for (const queue of topicQueue.queues) this.#pipeline.fail(queue, expired.error, expired.startedByMs);
        }
        topicQueue.rejectWaitingCalls(timedOutBeforeMs, () => {
          const steps = topicQueue.runningSteps;
          if (steps !== null) {
            const why = steps.lastError === null ? "a request of its codec got no response" : messageOf(steps.lastError);
            return sendTimeout(topicQueue.name, deliveryTimeoutMs, why, steps.lastError ?? undefined);
          }
          // The call waited either for metadata (the topic is unknown, or is being refreshed) or for room in the buffer.
          const why =
            topicQueue.info === null || topicQueue.refreshing
              ? unknownTopicReason(this.#cluster, topicQueue.name)
              : withLastError(
                  `the buffer of ${this.#settings.maxBufferedBytes} bytes stayed full`,
                  (batchError ??= { error: this.lastBatchError() }).error,
                );
          return sendTimeout(topicQueue.name, deliveryTimeoutMs, why, metadata.failure);
        });
      }
      // `expireBatches` also returns whether a batch has been in flight for OVERDUE_MS.
      const overdue = this.#pipeline.expireBatches(this.#topicQueues.partitionQueues(), timedOutBeforeMs, nowMs - OVERDUE_MS);
      const waitsForMetadata = [...this.#topicQueues].some((topicQueue) => topicQueue.info === null && topicQueue.waitingSends.length > 0);
      if (overdue || waitsForMetadata) metadata.requestRefresh();
      const waitedMs = ({ waitingSends }: TopicQueue): number => nowMs - (waitingSends.first?.startedMs ?? nowMs);
      this.#backlog.setLate([...this.#topicQueues].some((topicQueue) => waitedMs(topicQueue) >= LATE_AFTER_MS));
      this.#timeoutCheck = this.#backlog.calls > 0 || this.#pipeline.accumulator.bufferedBytes > 0 ? this.#scheduleTimeoutCheck() : null;
    });
  }
}

function withTraceOf(span: SendSpan, record: SerializedRecord): SerializedRecord {
  return span.keepsContextOf(record) ? record : withHeaders(record, span.headers);
}
