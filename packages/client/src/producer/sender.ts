import type { Clock, Logger, Timer } from "@ottla/runtime";
import { errors, pb, ProtocolError } from "@ottla/protocol";
import type { BrokerConnection } from "../connection/broker-connection.ts";
import { ConnectionError, connectionError } from "../errors.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import { BYPASS_BYTES, ProduceWindow } from "./produce-window.ts";
import { maxBatchBytesIn, PARTITION_OVERHEAD_BYTES } from "./request-size.ts";
import { MAX_RECORD_BYTES } from "./settings.ts";
import { UnacknowledgedBatches } from "./unacknowledged.ts";

/** Batches are added to a request until it has this size, or that of the window if that is smaller. */
const REQUEST_BYTES = 1024 * 1024;
/** While this many requests are in flight, batches collect for the next one. */
const MAX_REQUESTS = 8;
/** The most requests that may be waiting to be written to the connection. */
const MAX_WRITING = 2;
/**
 * How long an idempotent producer lets a broker be silent after a request has had time to reach it. Kafka's protocol has no pings, so only
 * a timeout shows that the network has forgotten a connection. Other producers wait for the whole timeout of the request, because their
 * retry may duplicate records.
 */
const EARLY_RETRY_MS = 10_000;
/** How often to check that the connection has survived batches with `acks: 0`. */
const LOSS_CHECK_MS = 500;

/** One attempt to send a batch. */
export interface SentBatch {
  readonly queue: PartitionQueue;
  readonly batch: Batch;
  readonly attempt: number;
}

export interface SenderOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly nodeId: number;
  /** The connection to the node; undefined if the metadata no longer has the node. */
  readonly connection: () => BrokerConnection | undefined;
  readonly acks: -1 | 0 | 1;
  /** Empty without transactions. */
  readonly transactionalId: string;
  /** Whether the leaders add the partitions to the open transaction. */
  readonly addsPartitions: () => boolean;
  readonly timeoutMs: number;
  /** Added to the timeout of a request, so that the broker can still respond when its own timeout expires. */
  readonly responseSlackMs: number;
  /** Whether a request is repeated before its timeout if it gets no response: see {@link EARLY_RETRY_MS}. */
  readonly retriesEarly: boolean;
  /**
   * Returns the next batch to send, encoded. Null if there is none now; {@link Sender.add} is called once there is.
   * @param wantedBytes a larger batch is split if that is possible
   */
  readonly nextBatch: (queue: PartitionQueue, wantedBytes: number) => Batch | null;
  readonly onRequestSent: () => void;
  /** Called before the results of the request's batches. */
  readonly onRequestEnded: () => void;
  readonly onResponse: (sent: SentBatch, answer: pb.ProducedPartition, connection: BrokerConnection) => void;
  readonly onConnectionError: (sent: SentBatch, error: ConnectionError) => void;
  /** Called with the queues that have batches to send when the node cannot be reached. */
  readonly onUnreachable: (queues: readonly PartitionQueue[]) => void;
}

/** Sends the batches of all partitions that one broker leads, in few large requests. */
export class Sender {
  readonly #options: SenderOptions;
  /** The queues that may have a batch to send, in the order in which they get their turn. */
  #ready = new Set<PartitionQueue>();
  #scheduled = false;
  #connecting = false;
  #requestsInFlight = 0;
  #requestsBeingWritten = 0;
  #lossCheck: { readonly timer: Timer; readonly connection: BrokerConnection } | null = null;
  readonly #window = new ProduceWindow();
  /** Runs while the window holds the next request back. */
  #windowTimer: Timer | null = null;
  #closed = false;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Called when the queue may have a batch to send. */
  add(queue: PartitionQueue): void {
    this.#ready.add(queue);
    this.#schedule();
  }

  close(): void {
    this.#closed = true;
    this.#ready.clear();
    this.#windowTimer?.cancel();
    if (this.#lossCheck === null) return;
    this.#lossCheck.timer.cancel();
    this.#checkForLoss(this.#lossCheck.connection);
    this.#lossCheck = null;
  }

  #schedule(): void {
    if (this.#scheduled || this.#closed) return;
    this.#scheduled = true;
    this.#options.clock.soon(() => {
      this.#scheduled = false;
      this.#run();
    });
  }

  #run(): void {
    if (this.#ready.size === 0 || this.#closed) return;
    const connection = this.#options.connection();
    if (connection === undefined) return this.#reportUnreachable();
    if (!connection.produce.isOpen) return this.#connect(connection);
    // A batch that cannot be retried early must not be the one to find out that its connection is dead.
    // Behind batches with `acks: 0` that a throttling broker has not read yet, a probe would time out and lose them.
    const mayHaveBacklog = this.#requestsBeingWritten > 0 || UnacknowledgedBatches.of(connection).areInDoubt;
    const probe = this.#options.retriesEarly || mayHaveBacklog ? null : connection.produce.probeIfIdle?.();
    if (probe) return void probe.then(() => this.#schedule());
    while (this.#requestsInFlight < MAX_REQUESTS && this.#requestsBeingWritten < MAX_WRITING) {
      const waitMs = this.#window.waitMs(this.#options.clock.monotonicMs());
      if (waitMs > 0) return this.#runAfter(waitMs);
      if (!this.#sendOne(connection)) return;
    }
  }

  #runAfter(delayMs: number): void {
    this.#windowTimer?.cancel();
    this.#windowTimer = this.#options.clock.after(delayMs, () => this.#run());
  }

  #connect(connection: BrokerConnection): void {
    if (this.#connecting) return;
    this.#connecting = true;
    this.#checkForLoss(connection);
    connection.produce.connect().then(
      () => {
        this.#connecting = false;
        this.#run();
      },
      () => {
        this.#connecting = false;
        this.#reportUnreachable();
      },
    );
  }

  #reportUnreachable(): void {
    const queues = [...this.#ready];
    this.#ready.clear();
    if (!this.#closed) this.#options.onUnreachable(queues);
  }

  /**
   * Sends one request with at most one batch of each ready queue. Queues that get no turn before the request is full come first in the next
   * request.
   * @returns false if there was nothing to send
   */
  #sendOne(connection: BrokerConnection): boolean {
    const batches: SentBatch[] = [];
    const maxBytes = maxBatchBytesIn(connection.produce.maxRequestBytes);
    // Without responses the rate is unknown, so only the connection's flow control limits requests with `acks: 0`.
    const { isFull: isBypass, limitBytes } = this.#window;
    const wantedBytes = this.#options.acks === 0 ? Number.POSITIVE_INFINITY : isBypass ? BYPASS_BYTES : limitBytes;
    let bytes = 0;
    // Queues that are added again come up again in the loop, so it counts them.
    let queuesLeft = this.#ready.size;
    for (const queue of this.#ready) {
      if (queuesLeft-- === 0 || bytes >= Math.min(REQUEST_BYTES, wantedBytes)) break;
      if (isBypass && queue.batchesInFlight > 0) continue;
      this.#ready.delete(queue);
      const batch = this.#options.nextBatch(queue, wantedBytes);
      if (batch?.encoded == null) continue;
      // The queue may have more batches, so it goes to the end of the set.
      this.#ready.add(queue);
      if (batch.encoded.length > maxBytes) {
        this.#rejectTooLarge({ queue, batch, attempt: batch.attempt }, batch.encoded.length, connection);
        continue;
      }
      // A batch that does not fit begins the next request. MAX_RECORD_BYTES protects Kafka, which does not report its limit.
      if (batches.length > 0 && bytes + batch.encoded.length > Math.min(maxBytes, MAX_RECORD_BYTES)) {
        this.#ready = new Set([queue, ...this.#ready]);
        break;
      }
      bytes += batch.encoded.length + PARTITION_OVERHEAD_BYTES;
      batches.push({ queue, batch, attempt: ++batch.attempt });
      batch.inFlight = true;
      batch.wasSent = true;
      batch.sentMs = this.#options.clock.monotonicMs();
      queue.sentTo = this.#options.nodeId;
      queue.compressionRatio = Math.max(1, batch.bytes / batch.encoded.length);
    }
    if (batches.length > 0) this.#sendRequest(connection, batches, bytes);
    return batches.length > 0;
  }

  /** Responds in place of the broker, which would close the stream at a request with this batch. */
  #rejectTooLarge(unsent: SentBatch, bytes: number, connection: BrokerConnection): void {
    const { maxRequestBytes } = connection.produce;
    const errorMessage = `a batch of ${bytes} bytes does not fit into a request: grpc.max.message.bytes=${maxRequestBytes} leaves room for ${maxBatchBytesIn(maxRequestBytes)}; raise that setting, or send smaller records`;
    const response = pb.ProducedPartition.create({ errorCode: errors.MESSAGE_TOO_LARGE.code, errorMessage, notAppended: true });
    this.#options.onResponse(unsent, response, connection);
  }

  #sendRequest(connection: BrokerConnection, batches: readonly SentBatch[], bytes: number): void {
    const { clock, acks, timeoutMs, responseSlackMs, retriesEarly, transactionalId } = this.#options;
    const waitMs = Math.min(timeoutMs + responseSlackMs, retriesEarly ? EARLY_RETRY_MS : Number.POSITIVE_INFINITY);
    const partitions = batches.map(({ queue, batch }) => ({
      topicId: queue.topic.idBytes,
      partition: queue.partition,
      records: batch.encoded ?? new Uint8Array(0),
    }));
    // Nothing reports a batch that is too large for its topic, unless a response is requested.
    const testsSize = acks === 0 && !areKnownToFit(batches, connection);
    const ackTimeoutMs = batches.reduce((longest, { batch }) => Math.max(longest, batch.overrides?.ackTimeoutMs ?? timeoutMs), 0);
    const request = {
      acks: testsSize ? 1 : acks,
      timeoutMs: Math.min(timeoutMs, ackTimeoutMs),
      transactionalId,
      addsPartitions: this.#options.addsPartitions(),
      partitions,
    };
    this.#requestsInFlight++;
    this.#requestsBeingWritten++;
    this.#options.onRequestSent();
    let writing = true;
    // Called when the request is written, and again when it ends, because a request that fails or has `acks: 0` may not report the write.
    const written = (): void => {
      if (writing) this.#requestsBeingWritten--;
      writing = false;
      this.#schedule();
    };
    const window = this.#window;
    const transfer = request.acks === 0 ? null : window.begin(bytes, clock.monotonicMs());
    if (transfer === null) window.onPosted(bytes);
    const response =
      transfer === null
        ? connection.produce.post(request).then(() => null)
        : connection.produce.request(request, { timeoutMs: waitMs, transferMs: window.transferMs, what: "Produce", onWritten: written });
    const ended = (): void => {
      // The timer would keep the process alive. Its work is done by `written`, which runs the sender again.
      this.#windowTimer?.cancel();
      this.#requestsInFlight--;
      this.#options.onRequestEnded();
      written();
    };
    response.then(
      (answer) => {
        // A wait for more than half of the timeout does shrink the window, because with more in flight the requests would time out.
        if (transfer !== null) window.onResponse(transfer, clock.monotonicMs(), Math.min(answer?.heldMs ?? 0, timeoutMs / 2));
        ended();
        if (answer === null) this.#onUnacknowledged(batches, connection);
        else this.#settle(batches, answer, connection);
      },
      (error: unknown) => {
        if (transfer !== null) window.onFailed(transfer);
        ended();
        if (error instanceof ProtocolError && !(error instanceof ConnectionError)) {
          // The connection works, so the batches would otherwise be sent again without a pause.
          const { code: errorCode, message: errorMessage, notAppended } = error;
          for (const sent of batches)
            this.#options.onResponse(sent, pb.ProducedPartition.create({ errorCode, errorMessage, notAppended }), connection);
          return;
        }
        const failure =
          error instanceof ConnectionError
            ? error
            : connectionError(connection.label, `Produce failed: ${String(error)}`, { sent: true, cause: error });
        // With `acks: 0` a batch that was written is never sent again.
        if (testsSize && failure.sent) return this.#onUnacknowledged(batches, connection);
        for (const sent of batches) this.#options.onConnectionError(sent, failure);
      },
    );
  }

  #onUnacknowledged(batches: readonly SentBatch[], connection: BrokerConnection): void {
    const unacknowledged = UnacknowledgedBatches.of(connection);
    for (const { queue } of batches) unacknowledged.onWritten(queue.topic, this.#options.clock.monotonicMs());
    this.#watchForLoss(connection);
    this.#settle(batches, null, connection);
  }

  #watchForLoss(connection: BrokerConnection): void {
    if (this.#lossCheck !== null || this.#closed) return;
    const timer = this.#options.clock.after(LOSS_CHECK_MS, () => {
      this.#lossCheck = null;
      this.#checkForLoss(connection);
      if (UnacknowledgedBatches.of(connection).areInDoubt) this.#watchForLoss(connection);
    });
    this.#lossCheck = { timer, connection };
  }

  #checkForLoss(connection: BrokerConnection): void {
    UnacknowledgedBatches.of(connection).check(this.#options.logger, this.#options.clock.monotonicMs());
  }

  /** With `acks: 0` the outcome of a record is the same whether or not its batch got a response. */
  #onSizeAccepted(sent: SentBatch, connection: BrokerConnection): void {
    UnacknowledgedBatches.of(connection).onAccepted(sent.queue.topic, sent.batch.encoded?.length ?? 0);
    this.#settle([sent], null, connection);
  }

  /** Passes the result of each batch to `onResponse`.
   * @param answer null with `acks: 0`, where the broker sends no response */
  #settle(batches: readonly SentBatch[], answer: pb.ProduceResponse | null, connection: BrokerConnection): void {
    if (answer === null) {
      const assumedSuccess = pb.ProducedPartition.create({ baseOffset: -1, logAppendTimeMs: -1 });
      for (const sent of batches) this.#options.onResponse(sent, assumedSuccess, connection);
      return;
    }
    batches.forEach((sent, index) => {
      const { queue } = sent;
      const isForQueue = (each: pb.ProducedPartition | undefined): each is pb.ProducedPartition =>
        each?.partition === queue.partition && Buffer.compare(each.topicId, queue.topic.idBytes) === 0;
      const atSameIndex = answer.partitions[index];
      const result = isForQueue(atSameIndex) ? atSameIndex : answer.partitions.find(isForQueue);
      if (result?.errorCode === 0 && this.#options.acks === 0) this.#onSizeAccepted(sent, connection);
      else if (result !== undefined) this.#options.onResponse(sent, result, connection);
      else
        this.#options.onConnectionError(
          sent,
          connectionError(connection.label, `${connection.label} did not answer for ${queue.topic.name}-${queue.partition}`, {
            sent: true,
          }),
        );
    });
  }
}

function areKnownToFit(batches: readonly SentBatch[], connection: BrokerConnection): boolean {
  const unacknowledged = UnacknowledgedBatches.of(connection);
  return batches.every(({ queue, batch }) => unacknowledged.isKnownToFit(queue.topic, batch.encoded?.length ?? 0));
}
