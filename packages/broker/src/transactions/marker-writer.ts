import { delay, pushTo, type Timer } from "@ottla/host";
import type { ImageChange } from "@ottla/metadata";
import { type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { type Partitions, type PartitionTaskOptions } from "../partition/partitions.ts";

/**
 * How long one attempt waits for a marker to be committed, that is, to be below the partition's high watermark. The next attempt appends
 * the marker only if the log does not have it, and otherwise just waits again.
 */
const COMMIT_WITHIN_MS = 10_000;
/** The pause before a marker is tried again, after writing it or confirming it to the controllers has failed. */
const RETRY_MS = 50;

export interface MarkerWriterOptions extends Omit<PartitionTaskOptions, "partitions"> {
  readonly partitions: Pick<Partitions, "get">;
  /** Tells the controllers that these markers are committed in their partitions. */
  confirm(markers: pb.ConfirmedMarker[]): Promise<unknown>;
}

/**
 * Writes the end markers of transactions into the partitions that this broker leads, and confirms them to the controllers. The cluster
 * metadata (`image`) lists the pending markers. The controllers remove a marker from that list only when all of its partitions have
 * confirmed it, so no marker is lost when a broker dies.
 */
export class MarkerWriter {
  /** For test clusters that imitate Kafka: markers are written this much later, and the end of a transaction does not wait for them. */
  delayMs = 0;
  readonly #options: MarkerWriterOptions;
  /** The keys of the markers (one for each partition) that are being written, are being confirmed, or wait for a retry. */
  readonly #busy = new Set<string>();
  readonly #retries = new Set<Timer>();
  /** Callbacks of {@link whenEnded}, by producer id. */
  readonly #waiting = new Map<number, (() => void)[]>();
  #toConfirm: pb.ConfirmedMarker[] = [];
  #confirming: Timer | null = null;
  #closed = false;
  /** The Raft term of the newest active controller that this broker knows. */
  #term = 0;

  constructor(options: MarkerWriterOptions) {
    this.#options = options;
  }

  /**
   * Call this when the metadata has changed: writes the new markers, and resolves {@link whenEnded} for those that are no longer pending.
   */
  applyChange(change: ImageChange): void {
    const { markers } = this.#options.image;
    // If topics have changed, this broker may lead more partitions now, so the markers of all producers are written.
    const producers = change.topics.size > 0 && markers.size > 0 ? markers.keys() : change.markers;
    for (const producerId of producers) this.#write(producerId);
    for (const producerId of change.markers) if (!markers.has(producerId)) this.#resolveWaiters(producerId);
  }

  /**
   * Writes and confirms all pending markers again after a controller election, because the previous active controller may have received
   * confirmations without replicating them.
   */
  onControllerElected(term: number): void {
    if (term <= this.#term) return;
    this.#term = term;
    for (const producerId of this.#options.image.markers.keys()) this.#write(producerId);
  }

  /**
   * Call this with the producers whose last transaction has its end marker in all partitions. The controllers report them to this broker
   * directly, before the metadata shows it.
   */
  onTransactionsEnded(producerIds: readonly number[]): void {
    for (const producerId of producerIds) this.#resolveWaiters(producerId);
  }

  /** Resolves when the producer's last transaction has its end marker in all partitions, or after `timeoutMs` at the latest. */
  async whenEnded(producerId: number, timeoutMs: number): Promise<void> {
    if (!this.#options.image.markers.has(producerId) || this.delayMs > 0) return;
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.after(timeoutMs, resolve);
      const done = (): void => (timer.cancel(), resolve());
      pushTo(this.#waiting, producerId, done);
    });
  }

  close(): void {
    this.#closed = true;
    this.#confirming?.cancel();
    for (const timer of this.#retries) timer.cancel();
    for (const producerId of [...this.#waiting.keys()]) this.#resolveWaiters(producerId);
  }

  #resolveWaiters(producerId: number): void {
    const waiting = this.#waiting.get(producerId) ?? [];
    this.#waiting.delete(producerId);
    for (const done of waiting) done();
  }

  /** Writes the marker of a producer into the partitions that this broker leads. */
  #write(producerId: number): void {
    const { image, nodeId } = this.#options;
    const marker = image.markers.get(producerId);
    if (marker === undefined || this.#closed) return;
    const written: Promise<pb.ConfirmedMarker | null>[] = [];
    for (const { topicId, partitions } of marker.partitions) {
      const topic = image.topic(uuidFromBytes(topicId));
      for (const partition of partitions)
        if (topic?.partitions[partition]?.leader === nodeId) written.push(this.#writeOne(marker, topicId, partition, topic.name));
    }
    // Wait for all of these partitions and confirm them together. Confirming one earlier gains nothing: the marker is pending until the
    // last one.
    void Promise.all(written).then((markers) => {
      for (const each of markers) if (each !== null) this.#toConfirm.push(each);
      if (this.#toConfirm.length > 0 && !this.#closed) this.#confirming ??= this.#options.clock.soon(() => this.#confirm());
    });
  }

  /** @returns the confirmation; null if the marker is being written already, or will be tried again */
  async #writeOne(marker: pb.MarkersRecord, topicId: Uint8Array, partition: number, topicName: string): Promise<pb.ConfirmedMarker | null> {
    const { producerId, producerEpoch, number } = marker;
    const confirmation = { producerId, producerEpoch, number, topicId, partition };
    const key = keyOf(confirmation);
    if (this.#busy.has(key)) return null;
    this.#busy.add(key);
    if (this.delayMs > 0) await delay(this.#options.clock, this.delayMs);
    const error = await this.#append(marker, topicId, partition);
    if (error === null) return confirmation;
    this.#options.logger.debug(
      { topic: topicName, partition, producerId, err: error },
      `Cannot write the end marker of a transaction into partition ${partition} of topic ${topicName} yet; trying again`,
    );
    this.#retryLater(key, producerId);
    return null;
  }

  /** @returns null once the marker is committed, else the reason why it is not */
  async #append(marker: pb.MarkersRecord, topicId: Uint8Array, index: number): Promise<Error | null> {
    const { partitions, clock, image } = this.#options;
    try {
      const partition = partitions.get(uuidFromBytes(topicId), index);
      if (partition === undefined) return new Error("its log is not open yet");
      const { leader } = partition;
      // A transaction that is open in a new leader's log may in fact have ended, if its marker was lost. So a new leader asks the
      // controllers about each open transaction. Wait for their response: this marker may belong to the producer's next transaction, and
      // the lost marker must be written first.
      if (leader?.mayHaveEnded(marker.producerId)) await leader.inheritedTransactions.whenAnswered(COMMIT_WITHIN_MS);
      // The controllers' response has also brought this broker's metadata up to date, so check that the marker is still pending. If it is
      // not, the open transaction may be the producer's next transaction, which the marker would end wrongly. The log alone does not always
      // show this, because the replica may have forgotten the producer's previous marker.
      const pending = image.markers.get(marker.producerId);
      if (pending?.producerEpoch !== marker.producerEpoch || pending.number !== marker.number) return new Error("it is no longer pending");
      return await partition.requireLeader().endTransaction(marker, COMMIT_WITHIN_MS, clock.wallMs());
    } catch (error) {
      if (error instanceof ProtocolError) return error;
      throw error;
    }
  }

  #retryLater(key: string, producerId: number): void {
    if (this.#closed) return;
    const timer = this.#options.clock.after(RETRY_MS, () => {
      this.#retries.delete(timer);
      this.#busy.delete(key);
      this.#write(producerId);
    });
    this.#retries.add(timer);
  }

  /** Confirms the markers of one turn of the event loop in one command. */
  #confirm(): void {
    this.#confirming = null;
    const markers = this.#toConfirm;
    const term = this.#term;
    this.#toConfirm = [];
    this.#options.confirm(markers).then(
      () => {
        for (const marker of markers) this.#busy.delete(keyOf(marker));
        // If a controller was elected meanwhile, confirm the markers again: the confirmation may have gone to the previous active
        // controller, which may not have replicated it.
        if (term !== this.#term) for (const { producerId } of markers) this.#write(producerId);
      },
      () => {
        for (const marker of markers) this.#retryLater(keyOf(marker), marker.producerId);
      },
    );
  }
}

function keyOf({ producerId, producerEpoch, number, topicId, partition }: pb.ConfirmedMarker): string {
  return `${producerId}/${producerEpoch}/${number}/${uuidFromBytes(topicId)}-${partition}`;
}
