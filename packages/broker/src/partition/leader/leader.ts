import { minInSync } from "@ottla/metadata";
import {
  correctMaxTimestamp,
  encodeEndMarker,
  findRecordIndexes,
  type ImportedBatch,
  invariantBroken,
  type pb,
  ProtocolError,
  readBatchHeader,
  stampAppendTime,
  validateBatch,
} from "@ottla/protocol";
import { Acknowledgements } from "./acknowledgements.ts";
import { RecordDeletions } from "./record-deletions.ts";
import { checkDeliveryTime } from "./delivery-time.ts";
import { InSync } from "./in-sync.ts";
import { committedOffset } from "./in-sync-rules.ts";
import { InheritedTransactions } from "../producers/inherited-transactions.ts";
import { isCompacted } from "../cleanup/compaction.ts";
import {
  inDoubtError,
  notInDoubtError,
  missingKeyError,
  lostBatchError,
  lowSpaceError,
  leadershipUncertainError,
  logNotWritable,
  tooFewAfterAppend,
  tooFewInSync,
} from "../errors.ts";
import type { ReportedLog, RemoteReplica } from "./remote-replica.ts";
import type { Replica } from "../replica.ts";
import type { AppendedBatch, ProduceOptions } from "../environment.ts";
import { checkTimestamps } from "./timestamps.ts";
import { hasRetention, isMirror, readOnlyMirrorError, requireImportable } from "../mirror.ts";

/** Warnings about expired records are at least this far apart. */
const WARN_EVERY_MS = 60_000;

/** Sends the partition to one follower. Its methods are called in the turn of the event loop in which the change happens. */
export interface FollowerStream {
  /** More of the log is written, and may be sent. */
  onLogGrown(): void;
  /** The high watermark or the log's start has moved. */
  onWatermarksMoved(): void;
  /** The leadership is over. */
  onLeadershipEnded(): void;
}

/**
 * The content of a transaction's end marker. `number` counts the transactions within the producer epoch. After the marker the partition
 * refuses batches of lower producer epochs.
 */
type TransactionEnd = Pick<pb.MarkersRecord, "producerId" | "producerEpoch" | "number" | "committed">;

/**
 * The leader role of a replica, for one leader epoch: it appends batches, advances the high watermark and acknowledges producers. The
 * numbered invariants are in docs/internals/invariants.md.
 */
export class Leader {
  readonly epoch: number;
  /** The log end offset when the epoch began. Until the high watermark has reached it, clients are not told the latest offset (KIP-207). */
  readonly startOffset: number;
  /** Tracks the followers and the ISR. */
  readonly inSync: InSync;
  /** The DeleteRecords requests that wait for the followers. */
  readonly deletions: RecordDeletions;
  /** The transactions that were open in the log when this leadership began. The controllers are asked which of them have ended. */
  readonly inheritedTransactions: InheritedTransactions;
  readonly replica: Replica;
  /** Whether this leader has asked the controllers to tier the partition. They may do so even if the request has timed out. */
  hasProposedTiering = false;
  /** Whether this leader has appended anything but transaction markers, which any later leader would write again. */
  hasTakenRecords = false;
  /** Stands in for the topic's `delayedJobsUntilMs` if the active controller is too old to store it, and a share group keeps the jobs. */
  unstoredJobsUntilMs = -1;
  /** The appended batches that wait for their acknowledgement. */
  readonly #acknowledgements: Acknowledgements;
  readonly #streams = new Set<FollowerStream>();
  /** The partition's metadata from the controllers: replicas, ISR, leader and epochs. */
  #record: pb.PartitionRecord;
  /** The log end offset and the log start offset of which the followers' streams were last notified. */
  #announcedEnd: number;
  #announcedStart: number;
  #warnedExpiredMs = -Infinity;

  constructor(replica: Replica, record: pb.PartitionRecord) {
    this.replica = replica;
    this.epoch = record.leaderEpoch;
    this.#record = record;
    // If the disk has lost records that were not yet written, the high watermark may be above the log's end.
    replica.clampHighWatermark();
    this.startOffset = this.#announcedEnd = replica.log.endOffset;
    this.#announcedStart = replica.log.startOffset;
    this.inSync = new InSync(replica, record, this.startOffset, () => this.#acknowledgements.commitAwaitedUntilMs);
    this.deletions = new RecordDeletions(replica, this.inSync, () => this.#announceWatermarks());
    this.inheritedTransactions = new InheritedTransactions(replica.environment.timeouts, replica.producers);
    replica.metrics.recordElection();
    this.#acknowledgements = new Acknowledgements(
      replica.environment.clock,
      replica.environment.timeouts,
      () => replica.name,
      () => (this.#hasTooFewInSync ? this.#tooFewAfterAppend() : null),
    );
    // If this fails, the log has failed and reports that itself.
    replica.log.recordEpochStart(record.leaderEpoch).catch(() => {});
    this.onReplicaChanged();
  }

  get record(): pb.PartitionRecord {
    return this.#record;
  }

  /** Whether a higher log start offset must be committed in the controllers before records are deleted. */
  get mayBeTiered(): boolean {
    return this.hasProposedTiering || this.replica.isTiered;
  }

  get minInSync(): number {
    return minInSync(this.replica.settings.minInsyncReplicas, this.#record);
  }

  /**
   * Whether another replica may have been elected without this broker knowing: the controllers are silent, and some replica that may be
   * elected no longer replicates from this leader.
   */
  get mayBeDeposed(): boolean {
    return this.replica.environment.peers.controllersLost && this.inSync.hasDetachedCandidate;
  }

  /**
   * Whether the producer has a transaction that is open in this log, but may in fact have ended. That is possible until the controllers
   * have answered which of the {@link inheritedTransactions} have ended.
   */
  mayHaveEnded(producerId: number): boolean {
    return this.inheritedTransactions.isAwaitingReply && this.replica.producers.openSince(producerId) >= 0;
  }

  /** Any batch of the producer would continue or end its transaction in doubt.
   * @throws ProtocolError KAFKA_STORAGE_ERROR if it has one */
  requireNotInDoubt(producerId: number): void {
    const inDoubt = this.inheritedTransactions.inDoubtOf(producerId);
    if (inDoubt !== undefined) throw inDoubtError(this.replica, inDoubt);
  }

  /** Tells a read_committed consumer why it will wait indefinitely.
   * @throws ProtocolError KAFKA_STORAGE_ERROR if it has read all that precedes a transaction in doubt */
  requireBeforeInDoubt(nextOffset: number): void {
    const oldest = this.inheritedTransactions.oldestInDoubt;
    if (oldest !== undefined && nextOffset >= oldest.firstOffset) throw inDoubtError(this.replica, oldest);
  }

  /** Applies a new partition record with the same leader epoch. */
  update(record: pb.PartitionRecord): void {
    this.replica.metrics.recordInSyncChange(this.#record.isr.length, record.isr.length);
    this.#record = record;
    this.inSync.update(record);
    this.onReplicaChanged();
    this.checkLagAndDisk();
  }

  /**
   * Checks whether the ISR should change, and fails the waiting producers if this leader may have been replaced. Call this regularly, and
   * when the cluster has changed.
   */
  checkLagAndDisk(): void {
    if (this.mayBeDeposed) {
      // The batches stay queued, so that a producer that resends one may still get an acknowledgement.
      this.#acknowledgements.failWaitersOnly(leadershipUncertainError(this.replica.name, this.replica.environment.nodeId));
      this.replica.wakeReaders();
    }
    this.inSync.proposeIfNeeded();
    this.deletions.resolveCompleted();
  }

  get isSettled(): boolean {
    return this.inSync.isSettled && !this.deletions.isWaiting;
  }

  addStream(stream: FollowerStream): void {
    this.#streams.add(stream);
  }

  removeStream(stream: FollowerStream): void {
    this.#streams.delete(stream);
  }

  /**
   * Appends one batch. When this throws, the batch was not appended; the outcome of an append comes with `acknowledged`.
   * @throws ProtocolError KAFKA_STORAGE_ERROR, NOT_ENOUGH_REPLICAS, INVALID_TIMESTAMP, INVALID_TXN_STATE, and what {@link validateBatch}
   * and `Producers.check` throw
   */
  produce(
    batch: Uint8Array,
    {
      acks,
      timeoutMs,
      nowMs,
      refusedBefore = () => null,
      transaction = null,
      checked = null,
      refusalUnlessDuplicate = null,
      reusesSequenceOf,
    }: ProduceOptions,
  ): AppendedBatch {
    const { settings, log, producers, producerAccount, environment, metrics, name } = this.replica;
    if (isMirror(settings)) throw readOnlyMirrorError(name);
    const { header, times } = validateBatch(batch, { maxBytes: settings.maxMessageBytes }, checked);
    if (times.keyless && isCompacted(settings))
      throw missingKeyError(
        name,
        findRecordIndexes(batch, ({ keyLength }) => keyLength < 0),
      );
    // The producers' state does not match the log during a truncation, and after a failure of the log.
    if (!producers.matchesLog) throw logNotWritable(`append to ${name}`, log.failure);
    this.requireNotInDoubt(header.producerId);
    const isKnownToBeNew = reusesSequenceOf !== undefined && reusesSequenceOf === producers.lastWithSameSequence(header);
    // Checks the producer epoch and the sequence numbers. For a duplicate it returns the batch that was appended before.
    const original = isKnownToBeNew ? null : producers.checkSequence(header, refusedBefore);
    if (original !== null) return this.#acknowledgeDuplicate(original, acks, timeoutMs);
    producers.requireTransaction(header, transaction);
    if (refusalUnlessDuplicate !== null) throw refusalUnlessDuplicate;
    const appendTimeMs = settings.messageTimestampType === "LogAppendTime" ? nowMs : -1;
    if (appendTimeMs === -1) {
      checkTimestamps(batch, times, settings, nowMs);
      this.#warnIfExpired(times.latest, nowMs);
    }
    const keptUntilMs = settings.hasDefaultRetention ? Math.max(settings.delayedJobsUntilMs, this.unstoredJobsUntilMs) : -1;
    if (times.latestDeliverAtMs > keptUntilMs) checkDeliveryTime(times, appendTimeMs, settings, nowMs);
    this.#requireSpace();
    if (acks === -1 && this.#hasTooFewInSync)
      throw tooFewInSync(name, this.inSync.committed.length, this.#record.replicas.length, this.minInSync);
    if (header.producerId >= 0 && producers.get(header.producerId) === undefined)
      environment.producerLimit.requireRoom(producerAccount, { header, timestamp: times.latest, refusedBefore }, name);
    if (transaction !== null) environment.producerLimit.requireRoomForTransaction(producerAccount, name);
    // Batches carry no transaction number: an open transaction has the number of the producer's last end marker plus one. So the marker of
    // the previous transaction must precede this batch. Write it now if it is missing, because it was lost or that transaction wrote
    // nothing here. If `transaction` is null, the marker aborts an open transaction of an older producer epoch, and gets the number 0.
    // A transaction that may have begun in an unseen gap goes without the number, since the marker would split it.
    if (producers.missesEndMarker(header, transaction) && !(header.baseSequence > 0 && producers.mayHaveUnseenRecords(header.producerId)))
      this.#writeEndMarker({ ...header, number: (transaction ?? 1) - 1, committed: false }, nowMs);
    if (appendTimeMs !== -1) stampAppendTime(batch, nowMs);
    else correctMaxTimestamp(batch, times.latest);
    const { baseOffset, lastOffset } = log.append(batch, this.epoch);
    this.hasTakenRecords = true;
    producers.record(header, baseOffset, nowMs, appendTimeMs, this.epoch);
    metrics.recordAppend(header.recordCount, batch.length);
    if (header.codec !== "none" && checked === null) metrics.uncheckedBatches++;
    return {
      baseOffset,
      appendTimeMs,
      acknowledged: this.#acknowledgements.waitForAppended(lastOffset + 1, batch.length, acks, timeoutMs),
    };
  }

  /** Appends batches of a mirror's source if the first begins at the log's end, and otherwise nothing (M1).
   * @returns the log's end, once it is committed
   * @throws ProtocolError POLICY_VIOLATION, KAFKA_STORAGE_ERROR, NOT_ENOUGH_REPLICAS, and those of an acknowledgement */
  async importBatches(batches: readonly ImportedBatch[], timeoutMs: number, nowMs: number): Promise<number> {
    const { settings, log, producers, metrics, name, highWatermark } = this.replica;
    requireImportable(name, log, settings);
    if (!producers.matchesLog) throw logNotWritable(`import into ${name}`, log.failure);
    let appendedBytes = 0;
    if (batches[0]?.header.baseOffset === log.endOffset) {
      this.#requireSpace();
      if (this.#hasTooFewInSync) throw tooFewInSync(name, this.inSync.committed.length, this.#record.replicas.length, this.minInSync);
      for (const { header, bytes } of batches) {
        log.append(bytes, this.epoch);
        this.hasTakenRecords = true;
        producers.record(header, header.baseOffset, nowMs, -1, this.epoch);
        metrics.recordAppend(header.recordCount, bytes.length);
        appendedBytes += bytes.length;
      }
    }
    const { endOffset } = log;
    const failure = await (appendedBytes > 0
      ? this.#acknowledgements.waitForAppended(endOffset, appendedBytes, -1, timeoutMs)
      : this.#acknowledgements.waitForResent(endOffset, -1, timeoutMs, highWatermark));
    if (failure !== null) throw failure;
    return endOffset;
  }

  /** Appends the end marker of a transaction, unless the log has it already. The marker waits for its commit like a batch with acks=-1.
   * @returns a promise that never rejects: it resolves with null when the marker is committed, or with an error if the outcome is unknown
   * @throws at once, if nothing was appended: ProtocolError KAFKA_STORAGE_ERROR, LogFailedError */
  endTransaction(marker: TransactionEnd, timeoutMs: number, nowMs: number): Promise<ProtocolError | null> {
    const { log, producers, highWatermark, name, settings } = this.replica;
    // The transaction's records were rejected, and a marker would take an offset that belongs to the source (M1).
    if (isMirror(settings)) return Promise.resolve(null);
    if (!producers.matchesLog) throw logNotWritable(`end a transaction in ${name}`, log.failure);
    const endedAt = producers.endedAtOffset(marker);
    if (endedAt >= 0) return this.#acknowledgements.waitForResent(endedAt + 1, -1, timeoutMs, highWatermark);
    const inDoubt = this.inheritedTransactions.inDoubtOf(marker.producerId);
    if (inDoubt !== undefined) {
      // The marker would end the transaction in doubt. Its own transaction needs none here, since its batches were rejected. But a doubt
      // from a gap ends where those offsets come back, and they may hold such batches.
      if (log.hasGapWithin(inDoubt.firstOffset, log.endOffset)) throw inDoubtError(this.replica, inDoubt);
      return Promise.resolve(null);
    }
    const { offset, sizeBytes } = this.#writeEndMarker(marker, nowMs);
    return this.#acknowledgements.waitForAppended(offset + 1, sizeBytes, -1, timeoutMs);
  }

  /** Gives the transaction in doubt that begins at this offset an outcome.
   * @returns as {@link endTransaction}
   * @throws at once: ProtocolError INVALID_TXN_STATE if there is none or damaged offsets follow it, and as {@link endTransaction} */
  resolveTransaction(firstOffset: number, committed: boolean, timeoutMs: number, nowMs: number): Promise<ProtocolError | null> {
    const { log, producers, name, environment } = this.replica;
    if (!producers.matchesLog) throw logNotWritable(`end a transaction in ${name}`, log.failure);
    const { inDoubt } = this.inheritedTransactions;
    const producerId = inDoubt.find((each) => each.firstOffset === firstOffset)?.producerId;
    const open = producers.transactionsOpenBefore(firstOffset + 1).find((each) => each.producerId === producerId);
    if (open === undefined) throw notInDoubtError(name, firstOffset, inDoubt);
    if (producers.unseenGapAfter(open.lastOffset) !== undefined)
      throw new ProtocolError("INVALID_TXN_STATE", inDoubtError(this.replica, open).message);
    const { offset, sizeBytes } = this.#writeEndMarker({ ...open, number: open.lastEnded + 1, committed }, nowMs);
    environment.logger.warn(
      { partition: name, producerId, firstOffset },
      `An operator ${committed ? "commits" : "aborts"} the transaction in doubt at offset ${firstOffset} of ${name}`,
    );
    return this.#acknowledgements.waitForAppended(offset + 1, sizeBytes, -1, timeoutMs);
  }

  /** Call this when this replica's log or its settings have changed. */
  onReplicaChanged(): void {
    const { log, heldOffset } = this.replica;
    this.replica.requestReview();
    // Acknowledge the acks=1 batches below `heldOffset`, up to which this replica has stored its log as durably as the flush policy
    // requires.
    this.#acknowledgements.acknowledgeStored(heldOffset);
    if (log.writtenOffset !== this.#announcedEnd) {
      this.#announcedEnd = log.writtenOffset;
      this.inSync.leaderLogGrown();
      for (const stream of this.#streams) stream.onLogGrown();
    }
    if (log.startOffset !== this.#announcedStart) {
      this.#announcedStart = log.startOffset;
      this.#announceWatermarks();
    }
    this.advanceHighWatermark();
  }

  /** Call this when a follower reports the state of its log. */
  onFollowerProgress(remote: RemoteReplica, reported: ReportedLog): void {
    this.inSync.applyProgress(remote, reported);
    this.deletions.resolveCompleted();
    this.advanceHighWatermark();
  }

  /** Invariant P7: raises the high watermark to the offset that all members of the maximal in-sync set (KIP-497) have stored. */
  advanceHighWatermark(): void {
    const { replica } = this;
    const newHighWatermark = committedOffset(this.inSync, this.minInSync, this.inSync.heldOffset);
    if (newHighWatermark === null || !replica.raiseHighWatermark(newHighWatermark)) return;
    const bytes = this.#acknowledgements.acknowledgeCommitted(newHighWatermark);
    for (const reader of replica.waitingFetches) reader.onCommitted(bytes);
    this.#announceWatermarks();
  }

  /**
   * Invariant P15: fails the producers that wait for batches which are damaged in this log and exist on no other replica. They would
   * otherwise be acknowledged when the high watermark passes these offsets.
   */
  failLostBatches(from: number, until: number): void {
    this.#acknowledgements.failWithin(from, until, lostBatchError(this.replica.name, from, until));
  }

  /** Fails all producers and deletions that wait. */
  failWaiting(error: ProtocolError): void {
    this.#acknowledgements.fail(error);
    this.deletions.fail(error);
  }

  /** Ends the leadership.
   * @param error for the producers and deletions that wait */
  end(error: ProtocolError): void {
    this.inSync.end();
    // Resumes the requests that wait for the controllers' answer, which no longer matters.
    this.inheritedTransactions.unblockProducers();
    this.failWaiting(error);
    for (const stream of this.#streams) stream.onLeadershipEnded();
    this.#streams.clear();
  }

  /**
   * Invariant P17: answers a duplicate of a batch that was appended before. The duplicate waits like the original, and is acknowledged only
   * while enough replicas are in sync (invariant P15).
   */
  #acknowledgeDuplicate(
    original: { baseOffset: number; lastOffset: number; appendTimeMs: number },
    acks: number,
    timeoutMs: number,
  ): AppendedBatch {
    const { baseOffset, lastOffset, appendTimeMs } = original;
    const { highWatermark, heldOffset, log, name } = this.replica;
    if (log.isLost(baseOffset)) throw lostBatchError(name, baseOffset, lastOffset + 1);
    if (acks === -1 && this.#hasTooFewInSync) return { baseOffset, appendTimeMs, acknowledged: Promise.resolve(this.#tooFewAfterAppend()) };
    const reached = acks === -1 ? highWatermark : heldOffset;
    return { baseOffset, appendTimeMs, acknowledged: this.#acknowledgements.waitForResent(lastOffset + 1, acks, timeoutMs, reached) };
  }

  /**
   * Appends the marker that ends a transaction. If the transaction has no records here, the marker says committed even when it was aborted.
   * Some clients would apply an abort marker without records to the producer's earlier records, and then skip committed ones or deliver
   * aborted ones.
   */
  #writeEndMarker(marker: TransactionEnd, nowMs: number): { offset: number; sizeBytes: number } {
    const { log, producers } = this.replica;
    const { producerId, producerEpoch, number } = marker;
    const knownEpoch = producers.get(producerId)?.epoch ?? 0;
    if (producerEpoch < knownEpoch)
      invariantBroken(`a marker of epoch ${producerEpoch} would end a transaction of producer ${producerId} in epoch ${knownEpoch} (T1)`);
    const hasRecords = producers.openSince(producerId) >= 0 || producers.mayHaveUnseenRecords(producerId);
    const committed = marker.committed || !hasRecords;
    const batch = encodeEndMarker({ committed, number }, { producerId, producerEpoch, timestamp: nowMs });
    const { baseOffset } = log.append(batch, this.epoch);
    producers.replay({ ...readBatchHeader(batch), baseOffset }, batch, nowMs);
    return { offset: baseOffset, sizeBytes: batch.length };
  }

  #announceWatermarks(): void {
    for (const stream of this.#streams) stream.onWatermarksMoved();
  }

  get #hasTooFewInSync(): boolean {
    return this.inSync.committed.length < this.minInSync;
  }

  #tooFewAfterAppend(): ProtocolError {
    return tooFewAfterAppend(this.replica.name, this.inSync.committed.length, this.#record.replicas.length, this.minInSync);
  }

  #requireSpace(): void {
    const { directory, tiering } = this.replica.environment;
    const { freeBytes, limitBytes, low } = directory.freeSpace;
    if (!low) return;
    // Review the ISR now, so that another replica can take over as the leader.
    this.inSync.proposeIfNeeded();
    throw lowSpaceError(`append to ${this.replica.name}`, directory.path, freeBytes, limitBytes, tiering.whyDiskFills);
  }

  #warnIfExpired(latest: number, nowMs: number): void {
    const { retentionMs } = this.replica.settings;
    // Records without a timestamp expire by the time at which they were written.
    if (latest < 0 || !hasRetention(this.replica.settings)) return;
    if (retentionMs < 0 || latest >= nowMs - retentionMs || nowMs - this.#warnedExpiredMs < WARN_EVERY_MS) return;
    this.#warnedExpiredMs = nowMs;
    this.replica.environment.logger.warn(
      { partition: this.replica.name, timestamp: latest, retentionMs },
      `Records produced to ${this.replica.name} are older than retention.ms and will be deleted as soon as their segment is full: raise retention.ms, or set it to -1`,
    );
  }
}
