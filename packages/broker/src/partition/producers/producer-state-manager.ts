import type { Limiter, Logger } from "@ottla/host";
import type { Gap, Log } from "@ottla/log";
import type { BatchHeader, pb } from "@ottla/protocol";
import type { AbortedTransaction } from "./aborted-transactions.ts";
import { encodeProducerSnapshot } from "./producer-snapshot.ts";
import type { ProducerSnapshotFiles } from "./producer-snapshot-files.ts";
import type { OpenTransaction, ProducedBatch, Producers, ProducerState } from "./producers.ts";
import type { RefusedBatchLookup } from "./refused-batches.ts";
import { hasChanged, type UnseenGap } from "./unseen-gaps.ts";

/**
 * A snapshot is written after this many batches or bytes, which limits how much of the log must be read to rebuild the state. A state with
 * more entries waits for as many batches, so that its snapshots do not outweigh the log.
 */
const SNAPSHOT_EVERY_BATCHES = 20_000;
const SNAPSHOT_EVERY_BYTES = 256 * 1024 * 1024;
/**
 * A graceful shutdown writes a snapshot only if at least this many batches are not covered by one. Replaying fewer at the next start is
 * faster than writing it.
 */
const SNAPSHOT_AT_STOP_BATCHES = 32;

/**
 * Keeps the state of a partition's producers in step with its log, like Kafka's class of this name: updates it with each batch, saves
 * snapshots of it, and reads it again when the log has lost batches.
 */
export class ProducerStateManager {
  readonly #log: Log;
  readonly #files: ProducerSnapshotFiles;
  readonly #slots: Limiter;
  readonly #logger: Logger;
  #producers: Producers;
  #unsavedBatches: number;
  #unsavedBytes = 0;
  #isSaveQueued = false;
  /** Whether the state includes batches that the log has lost. It must not be used or saved until it is read again. */
  #stale = false;
  /** The number of {@link reloadAfter} calls that are running or queued. */
  #reloads = 0;
  #reloading: Promise<void> = Promise.resolve();

  private constructor(
    log: Log,
    files: ProducerSnapshotFiles,
    slots: Limiter,
    logger: Logger,
    loaded: { producers: Producers; batchesRead: number },
  ) {
    this.#log = log;
    this.#files = files;
    this.#slots = slots;
    this.#logger = logger;
    this.#producers = loaded.producers;
    this.#unsavedBatches = loaded.batchesRead;
  }

  static async open(log: Log, files: ProducerSnapshotFiles, slots: Limiter, logger: Logger, nowMs: number): Promise<ProducerStateManager> {
    return new ProducerStateManager(log, files, slots, logger, await files.load(log, nowMs));
  }

  /**
   * Whether the state matches the current end of the log. False while the log is being truncated, and after a failure or a repair of the
   * log until {@link reopen} has succeeded.
   */
  get matchesLog(): boolean {
    return !this.#stale && this.#log.failure === null && !this.lacksRepairs;
  }

  /** Whether the log has got back batches that the state has skipped. */
  get lacksRepairs(): boolean {
    for (const gap of this.#producers.unseenGaps) if (hasChanged(gap, this.#log)) return true;
    return false;
  }

  /** The oldest unseen gap that ends after an offset, and is not deleted. */
  unseenGapAfter(offset: number): UnseenGap | undefined {
    return this.#producers.unseenGaps.find(({ until }) => until > offset && until > this.#log.startOffset);
  }

  /** Whether a transaction of the producer may have begun in an unseen gap, and still be open. */
  mayHaveUnseenRecords(producerId: number): boolean {
    const state = this.#producers.get(producerId);
    return this.unseenGapAfter(state?.ended?.offset ?? -1) !== undefined;
  }

  /** A snapshot covers all batches below this offset, so the log may delete them. */
  get snapshotOffset(): number {
    return this.#files.snapshotOffset;
  }

  /** Checks the producer epoch and the sequence numbers of a batch that is about to be appended.
   * @param refusedBefore finds a refused batch of the same producer that must be appended before this one
   * @returns the original batch if this one is a duplicate, else null
   * @throws ProtocolError as {@link Producers.checkSequence} */
  checkSequence(header: BatchHeader, refusedBefore: RefusedBatchLookup): ProducedBatch | null {
    return this.#producers.checkSequence(header, this.#log.endOffset, refusedBefore);
  }

  entries(): Iterable<[producerId: number, state: ProducerState]> {
    return this.#producers.entries();
  }

  /** Whether a batch is the first of its transaction in this partition: see {@link Producers.beginsTransaction}. */
  beginsTransaction(header: BatchHeader, isNew = false): boolean {
    return this.#producers.beginsTransaction(header, isNew);
  }

  /** See {@link Producers.lastWithSameSequence}. */
  lastWithSameSequence(header: BatchHeader): ProducedBatch | null {
    return this.#producers.lastWithSameSequence(header);
  }

  /**
   * Throws unless a batch matches its producer's transaction state: see {@link Producers.requireTransaction}.
   * @param transaction the number of the producer's open transaction, according to the controllers, which coordinate transactions; null if
   * they were not asked. A producer's transactions are numbered within its epoch
   */
  requireTransaction(header: BatchHeader, transaction: number | null): void {
    this.#producers.requireTransaction(header, transaction);
  }

  /** Whether the end marker of the producer's previous transaction is missing: see {@link Producers.missesEndMarker}. */
  missesEndMarker(header: BatchHeader, transaction: number | null): boolean {
    return this.#producers.missesEndMarker(header, transaction);
  }

  /** The open transactions that began below an offset: see {@link Producers.transactionsOpenBefore}. */
  transactionsOpenBefore(offset: number): OpenTransaction[] {
    return this.#producers.transactionsOpenBefore(offset);
  }

  /** Forgets the transactions whose end markers are below the high watermark: see `Transactions.pruneDecided`. */
  onHighWatermarkRaised(highWatermark: number): void {
    this.#producers.transactions.pruneDecided(highWatermark);
  }

  /** The last stable offset: see `Transactions.stableOffset`. */
  stableOffset(highWatermark: number): number {
    return this.#producers.transactions.stableOffset(highWatermark);
  }

  /**
   * The aborted transactions with records in this range. Those that ended below `tombstonesRemovedTo` are left out, because compaction may
   * have removed their records and abort markers. A consumer skips a producer's records until it sees the abort marker, so without one it
   * would skip too many.
   */
  abortedWithin(from: number, until: number): AbortedTransaction[] {
    return this.#producers.transactions.abortedWithin(Math.max(from, this.#log.tombstonesRemovedTo), until);
  }

  /** Whether the transaction of a batch in the log was aborted. */
  isAborted({ producerId, baseOffset, lastOffset }: BatchHeader): boolean {
    const aborted = this.#producers.transactions.abortedWithin(baseOffset, lastOffset + 1);
    return aborted.some((transaction) => transaction.producerId === producerId);
  }

  /** Whether a batch is its producer's last batch or last end marker: see {@link Producers.isLastOfProducer}. */
  isLastOfProducer(header: BatchHeader): boolean {
    return this.#producers.isLastOfProducer(header);
  }

  get(producerId: number): Readonly<ProducerState> | undefined {
    return this.#producers.get(producerId);
  }

  /** The first offset of a producer's open transaction, or -1: see `Transactions.openSince`. */
  openSince(producerId: number): number {
    return this.#producers.transactions.openSince(producerId);
  }

  /**
   * The offset of this transaction's end marker, or of anything later of the same producer; -1 if there is none. A broker's metadata may
   * lag, so a marker can arrive when its producer has long continued. Writing it then would end the wrong transaction.
   */
  endedAtOffset({ producerId, producerEpoch, number }: Pick<pb.MarkersRecord, "producerId" | "producerEpoch" | "number">): number {
    const state = this.#producers.get(producerId);
    if (state === undefined || state.epoch < producerEpoch) return -1;
    // Transactions are ordered by producer epoch, then by number. A marker with the number 0 precedes all batches of its epoch.
    if (state.epoch === producerEpoch && (state.ended?.number ?? 0) < number) return -1;
    return state.ended?.offset ?? state.batches[0]?.baseOffset ?? -1;
  }

  /** Updates the state after a batch was appended in this leader epoch. */
  record(header: BatchHeader, baseOffset: number, nowMs: number, appendTimeMs: number, leaderEpoch: number): void {
    this.#producers.record(header, baseOffset, nowMs, appendTimeMs, leaderEpoch);
    this.#countUnsaved(header);
  }

  /** Updates the state from a batch of the log: see {@link Producers.replay}. */
  replay(header: BatchHeader, batch: Uint8Array, nowMs: number): void {
    this.#producers.replay(header, batch, nowMs);
    this.#countUnsaved(header);
  }

  /** Updates the state from a batch that was first appended at an unknown time: see {@link Producers.replayOld}. */
  replayOld(header: BatchHeader, batch: Uint8Array, nowMs: number): void {
    this.#producers.replayOld(header, batch, nowMs);
    this.#countUnsaved(header);
  }

  /** Call this when the log has skipped offsets. */
  onGap(gap: Gap): void {
    this.#files.passGap(this.#log, this.#producers, gap);
  }

  /** Counts a batch that no snapshot covers, and saves a snapshot once there are enough such batches or bytes. */
  #countUnsaved(header: BatchHeader): void {
    this.#unsavedBatches++;
    this.#unsavedBytes += header.sizeBytes;
    const entries = this.#producers.size + this.#producers.transactions.aborted.length;
    if (this.#unsavedBatches < Math.max(SNAPSHOT_EVERY_BATCHES, entries) && this.#unsavedBytes < SNAPSHOT_EVERY_BYTES) return;
    if (this.#isSaveQueued) return;
    this.#isSaveQueued = true;
    const saved = this.#slots.run(async () => {
      this.#isSaveQueued = false;
      // The log may have been closed during the wait.
      if (this.matchesLog) await this.save();
    });
    saved.catch((error: unknown) => {
      this.#logger.warn({ log: this.#log.name, err: error }, "Cannot write a producer snapshot; the next start reads more of the log");
    });
  }

  /**
   * Forgets the producers that have been inactive since before `beforeMs`, and the aborted transactions whose records are no longer in the
   * log.
   */
  expire(beforeMs: number): void {
    this.#producers.expire(beforeMs);
    this.#producers.unseenGaps = this.#producers.unseenGaps.filter(({ until }) => until > this.#log.startOffset);
    this.#producers.transactions.aborted.forgetBelow(Math.max(this.#log.startOffset, this.#log.tombstonesRemovedTo));
  }

  /** Resolves once a snapshot covers everything that is in the log now. */
  async save(): Promise<void> {
    const { endOffset } = this.#log;
    this.#unsavedBatches = 0;
    this.#unsavedBytes = 0;
    // The log's end is read again in each round: a failure or a truncation may move it back, and lost batches need no snapshot.
    while (this.#files.snapshotOffset < Math.min(endOffset, this.#log.endOffset)) {
      if (!this.matchesLog) throw new Error(`Cannot save the producer state of log ${this.#log.name} during recovery or truncation`);
      await this.#files.save(this.#log, this.#producers);
    }
  }

  /** Saves the state before a clean shutdown, unless the next start can rebuild it faster. */
  async saveBeforeStop(): Promise<void> {
    if (this.matchesLog && this.#unsavedBatches >= SNAPSHOT_AT_STOP_BATCHES) await this.save();
  }

  /** Reads the state again after a repair, or after reopening a failed log, which has lost its newest batches. */
  reopen(nowMs: number): Promise<void> {
    return this.reloadAfter(nowMs, async () => {
      await this.#log.reopen();
      await this.#log.whenWritten(this.#log.endOffset);
    });
  }

  /**
   * A snapshot of the state below `offset`, for a follower whose log is reset to begin there. The follower gets the rest by replaying later
   * batches.
   */
  snapshotAt(offset: number, nowMs: number): Uint8Array {
    return encodeProducerSnapshot(offset, this.#producers.stateBelow(offset, nowMs));
  }

  /** Saves a snapshot that the log's batches do not yield, such as the leader's, durably. It is used once the log reaches `offset`.
   * @throws Error when the snapshot is damaged */
  installSnapshot(offset: number, snapshot: Uint8Array): Promise<void> {
    return this.#files.installSnapshot(this.#log, offset, snapshot);
  }

  /** Runs a job that may move the log end back, such as a truncation, and then reloads the state. Jobs run one after the other. */
  reloadAfter(nowMs: number, job: () => Promise<void>): Promise<void> {
    this.#stale = true;
    this.#reloads++;
    const before = this.#reloading;
    const reloaded = before.then(() => this.#reloadAfter(nowMs, job)).finally(() => this.#reloads--);
    this.#reloading = reloaded.catch(() => {});
    return reloaded;
  }

  async #reloadAfter(nowMs: number, job: () => Promise<void>): Promise<void> {
    await job();
    const { producers, batchesRead } = await this.#files.load(this.#log, nowMs);
    this.#producers = producers;
    this.#unsavedBatches = batchesRead;
    this.#unsavedBytes = 0;
    // The count still includes this reload. If another one is queued, the state stays stale.
    this.#stale = this.#reloads > 1;
  }
}
