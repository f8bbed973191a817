import { advanceSequence, type pb, type ProtocolError } from "@ottla/protocol";
import type { TopicInfo } from "../connection/topics.ts";
import type { Batch } from "./batch.ts";
import type { TopicPartitioner } from "./partitioner.ts";

/** Brokers recognize a duplicate among the last five batches of a producer. */
const MAX_IN_FLIGHT = 5;

/** The producer id and epoch under which the broker checks sequences (KIP-98). */
export interface ProducerId {
  readonly producerId: number;
  readonly epoch: number;
  /** Whether the records count only once their transaction is committed. */
  readonly isTransactional: boolean;
}

/**
 * A producer's batches for one partition, until each is acknowledged or has failed, and their sequence numbers.
 *
 * A batch gets its sequence when it is first sent and keeps it over all retries, so that the broker recognizes a duplicate. If a batch
 * fails permanently, its sequence is missing, and the broker refuses every later one of this producer id. From then on no new batch gets a
 * sequence. Batches that were already sent are resent unchanged until each is acknowledged, or refused as out of order, which on Ottla proves that
 * it is not in the log. The remaining batches are then sent under a new producer id (KIP-360 does the same with a new epoch).
 */
export class PartitionQueue {
  readonly partition: number;
  readonly idempotent: boolean;
  readonly #partitioner: TopicPartitioner;
  topic: TopicInfo;
  /** The batch that still accepts records. */
  openBatch: Batch | null = null;
  /** The size of the previous batch: the next one will probably need as much memory. */
  lastBatchBytes = 0;
  /** A limit for new batches, learned from one that was too large, where the metadata does not have the topic's limit. */
  maxBatchBytes = Number.POSITIVE_INFINITY;
  /** By what factor compression has shrunk the last batch that was sent. */
  compressionRatio = 1;
  producerId: ProducerId | null = null;
  /** The node that the last batch was sent to. */
  sentTo: number | null = null;
  /** Whether the queue waits for a new producer id. */
  awaitsProducerId = false;
  /** Nothing is sent before this monotonic time. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /** How many attempts have failed since the last acknowledgement. */
  failures = 0;
  /** How many batches have failed permanently since the last acknowledgement. */
  failedBatches = 0;
  /** The leader and its epoch at the last failure: a new leader is tried without waiting. */
  leadershipAtFailure: string | null = null;
  /** The last error that was retried, and its monotonic time. It also explains the timeout of batches that were never sent. */
  lastRetry: { readonly error: ProtocolError; readonly atMs: number } | null = null;
  #nextSequence = 0;
  #nextOrder = 0;
  /** Whether the broker has acknowledged a batch of this producer id. Only then does it check that sequences follow each other. */
  #producerIdKnown = false;
  /** Whether a sequence number never reached the log, so that the broker refuses later ones. */
  #sequenceGap = false;
  /** Sealed batches: they accept no more records, and wait for their first send. */
  #sealed: Batch[] = [];
  /** Batches that `take` has handed out for sending, in the order of their sequences. */
  #sent: Batch[] = [];
  /** Batches that are certainly not in the log and will get a new sequence, in their original order. */
  #toResequence: Batch[] = [];
  lastAcknowledgement: pb.ProducedPartition | undefined;

  constructor(topic: TopicInfo, partition: number, idempotent: boolean, partitioner: TopicPartitioner) {
    this.topic = topic;
    this.partition = partition;
    this.#partitioner = partitioner;
    this.idempotent = idempotent;
  }

  get idle(): boolean {
    return this.openBatch === null && this.#sealed.length + this.#sent.length + this.#toResequence.length === 0;
  }

  get batchesInFlight(): number {
    let count = 0;
    for (const batch of this.#sent) if (batch.inFlight) count++;
    return count;
  }

  /** All batches without an outcome, oldest first. */
  *batches(): Generator<Batch> {
    yield* this.#toResequence;
    for (const batch of this.#sent) if (!batch.acknowledged) yield batch;
    yield* this.#sealed;
    if (this.openBatch !== null) yield this.openBatch;
  }

  /** Whether every batch that was sent before this one has its outcome. */
  isOldest(batch: Batch): boolean {
    return this.#sent[0] === batch;
  }

  /** Whether nothing can be sent before {@link useProducerId}. */
  get needsProducerId(): boolean {
    return this.idempotent && this.#sent.length === 0 && (this.#sequenceGap || this.producerId === null) && !this.idle;
  }

  useProducerId(producerId: ProducerId): void {
    this.producerId = producerId;
    this.#nextSequence = 0;
    this.#producerIdKnown = false;
    this.#sequenceGap = false;
    this.#sealed = [...this.#toResequence, ...this.#sealed];
    this.#toResequence = [];
  }

  /** Called when a transaction begins with a new epoch, in which sequences restart at 0. */
  forgetProducerId(): void {
    this.producerId = null;
    this.#sequenceGap = false;
  }

  /** Closes the open batch. Records without a key then go to another partition (sticky partitioning). */
  seal(): void {
    if (this.openBatch === null) return;
    this.#sealed.push(this.openBatch);
    this.lastBatchBytes = this.openBatch.bytes;
    this.openBatch = null;
    this.#partitioner.onBatchSealed(this.partition);
  }

  /**
   * Returns the next batch to send, which the caller may have to encode first; null if none may be sent now.
   *
   * Without idempotence only one batch is in flight, so that a later batch cannot overtake one that is retried. With idempotence the same
   * holds until the first acknowledgement: a broker that does not know the producer id accepts any sequence, so it would not notice that
   * the first batch is missing.
   * @param wantedBytes a batch that was never sent is split until it has about this size after compression, or a single record
   */
  take(nowMs: number, wantedBytes: number): Batch | null {
    if (nowMs < this.retryAtMs) return null;
    const maxInFlight = this.idempotent && this.#producerIdKnown ? MAX_IN_FLIGHT : 1;
    if (this.batchesInFlight >= maxInFlight) return null;
    // Before any new batch comes one that was handed out earlier: it has to be retried, or was being compressed then.
    const pending = this.#sent.find((batch) => !batch.inFlight && !batch.acknowledged);
    // A batch that is still being compressed does not hold up the next one, so that several can be compressed at the same time.
    if (pending === undefined || pending.isCompressing) return this.#takeNew(maxInFlight, wantedBytes);
    // A batch that was refused as out of order waits until the earlier batch (`waitsFor`) has left `#sent`.
    return pending.waitsFor === null || !this.#sent.includes(pending.waitsFor) ? pending : null;
  }

  /** Marks the batch as acknowledged. It still counts against `MAX_IN_FLIGHT` until all earlier ones are acknowledged too:
   * the broker remembers only the last five batches and would not recognize a duplicate of an older one. */
  markAcknowledged(batch: Batch): void {
    batch.acknowledged = true;
    this.#removeAcknowledged();
    this.#producerIdKnown = true;
    this.failures = 0;
    this.failedBatches = 0;
    this.retryAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Marks the batch to be sent again unchanged. */
  markForRetry(batch: Batch, error: ProtocolError, maybeAppended: boolean): void {
    batch.inFlight = false;
    batch.lastError = error;
    if (!maybeAppended) return;
    batch.maybeAppended = true;
    batch.unconfirmedSinceMs = Math.min(batch.unconfirmedSinceMs, batch.sentMs);
  }

  /** Handles a batch that the broker refused as out of order, because earlier records are missing. If it is the oldest one, it must be
   * certain that it is not in the log: see `actionFor`.
   * @returns whether this queue knows the cause: an earlier batch is still unacknowledged, or a sequence is known to be missing */
  onOutOfOrder(batch: Batch, error: ProtocolError): boolean {
    const [first] = this.#sent;
    if (first !== undefined && first !== batch) {
      // The missing records may be those of an earlier batch, which is still being retried. Resend this batch after that one.
      this.markForRetry(batch, error, false);
      batch.waitsFor = first;
      return true;
    }
    // No earlier batch is left that could fill the gap, so this batch needs a new producer id.
    const wasGapKnown = this.#sequenceGap;
    this.#sequenceGap = true;
    batch.maybeAppended = false;
    batch.lastError = error;
    this.#noteMissing(batch);
    this.#resequence(batch);
    this.#resequenceUnsent();
    return wasGapKnown;
  }

  /** Removes a batch that has failed permanently.
   * @param notAppended whether it is certainly not in the log */
  removeFailed(batch: Batch, notAppended: boolean): void {
    this.failedBatches++;
    const last = this.#sent.at(-1) === batch;
    if (notAppended) this.#noteMissing(batch);
    this.#remove(batch);
    if (batch.sequence === -1) return; // the batch has no sequence, so it leaves no gap
    // The sequence of the newest batch can be used again if that batch is certainly not in the log. Otherwise the sequences have a gap.
    if (last && notAppended && !batch.maybeAppended && !this.#sequenceGap) this.#nextSequence = batch.sequence;
    else this.#sequenceGap = true;
    if (this.#sequenceGap) this.#resequenceUnsent();
  }

  /** Replaces a batch by its two halves, which keep its sequences. */
  replace(batch: Batch, parts: readonly [Batch, Batch]): void {
    const index = this.#sent.indexOf(batch);
    if (index < 0) return;
    // The second half needs a place of its own in the order, which decides where it goes if it gets a new sequence.
    for (const later of [...this.#sent, ...this.#toResequence]) if (later.queueOrder > batch.queueOrder) later.queueOrder++;
    this.#nextOrder++;
    parts[0].queueOrder = batch.queueOrder;
    parts[1].queueOrder = batch.queueOrder + 1;
    this.#sent.splice(index, 1, ...parts);
  }

  /**
   * The topic was deleted and created again: batches that were sent to the old one are sent to the new one with new sequences.
   * @param options.isSentByName whether requests name the topic instead of its id. A batch may then be in the new topic already, so it
   *   keeps its sequence, by which the broker recognizes it
   */
  onTopicRecreated(topic: TopicInfo, { isSentByName }: { isSentByName: boolean }): void {
    this.topic = topic;
    this.maxBatchBytes = Number.POSITIVE_INFINITY;
    if (isSentByName && (this.#sent.length > 0 || this.producerId?.isTransactional === true)) {
      this.#producerIdKnown = false;
      return;
    }
    for (const batch of [...this.#sent]) if (!batch.acknowledged) this.#resequence(batch);
    // A transaction cannot get another producer id. If the old topic acknowledged none of its records, it starts again at sequence 0 with
    // the same id.
    if (this.producerId?.isTransactional === true && !this.#producerIdKnown) this.forgetProducerId();
    // If the queue still has a producer id, declare a gap, so that it asks for a new one. Otherwise the batches simply return to the front
    // of the queue.
    if (this.producerId !== null) this.#sequenceGap = true;
    else this.#sealed = [...this.#toResequence.splice(0), ...this.#sealed];
  }

  /** Another node leads now: batches in flight to the old leader are sent again to the new one. */
  onLeaderMoved(error: ProtocolError): void {
    for (const batch of this.#sent) {
      if (!batch.inFlight) continue;
      batch.attempt++; // an answer from the old leader no longer counts
      this.markForRetry(batch, error, true);
    }
  }

  #takeNew(maxInFlight: number, wantedBytes: number): Batch | null {
    if (this.#sequenceGap || this.#sent.length >= maxInFlight || (this.idempotent && this.producerId === null)) return null;
    // Seal the open batch once its linger time has passed, but let it grow while other batches are under way: large batches are more
    // efficient.
    if (this.#sealed.length === 0 && this.openBatch?.hasLingered === true && this.#sent.length === 0) this.seal();
    let batch = this.#sealed.shift();
    if (batch === undefined) return null;
    // Batches are filled before the rate of the link is known, or while it is higher.
    while (batch.bytes > wantedBytes * this.compressionRatio && batch.recordCount > 1 && batch.attempt === 0) {
      const [first, second]: [Batch, Batch] = batch.split();
      this.#sealed.unshift(second);
      batch = first;
    }
    if (this.idempotent) {
      batch.sequence = this.#nextSequence;
      this.#nextSequence = advanceSequence(this.#nextSequence, batch.recordCount);
    }
    batch.queueOrder = this.#nextOrder++;
    this.#sent.push(batch);
    return batch;
  }

  /** Called with a batch that is certainly not in the log, and will not be sent with its sequence again. */
  #noteMissing(batch: Batch): void {
    const index = this.#sent.indexOf(batch);
    if (index >= 0) for (const later of this.#sent.slice(index + 1)) later.followsGap = true;
  }

  /** Takes the batch's sequence away, and moves the batch to `#toResequence`. */
  #resequence(batch: Batch): void {
    this.#remove(batch);
    batch.resetSequence();
    const next = this.#toResequence.findIndex((other) => other.queueOrder > batch.queueOrder);
    this.#toResequence.splice(next < 0 ? this.#toResequence.length : next, 0, batch);
  }

  /** Resequences the batches that `take` has given a sequence, but that have not gone out to the broker with it yet. */
  #resequenceUnsent(): void {
    for (const batch of [...this.#sent]) if (!batch.wasSent) this.#resequence(batch);
  }

  #removeAcknowledged(): void {
    while (this.#sent[0]?.acknowledged === true) this.#sent.shift();
  }

  #remove(batch: Batch): void {
    for (const list of [this.#sent, this.#sealed, this.#toResequence]) {
      const index = list.indexOf(batch);
      if (index >= 0) list.splice(index, 1);
    }
    if (this.openBatch === batch) this.openBatch = null;
    this.#removeAcknowledged();
  }
}
