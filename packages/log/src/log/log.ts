import { assert, type BatchHeader, batches } from "@ottla/protocol";
import { type CompactionResult, Compaction, type CompactionOptions } from "../compaction/compact.ts";
import { CompactionStoppedError } from "../compaction/pace.ts";
import { LogFailedError } from "../errors.ts";
import type { LogPosition } from "../segment/segment.ts";
import type { LogSettings } from "../settings.ts";
import { Appender } from "./appender.ts";
import type { LogCore } from "./core.ts";
import { LogMaintenance, startAfterRetention } from "./maintenance.ts";
import { storeIndex } from "./indexing.ts";
import { type DamagedOffsets, type Gap, LogStatus } from "./log-status.ts";
import { Reader, type ReadOptions, type ReadResult } from "./reader.ts";
import { mayBecomeReadable, recheckDamageLater } from "./recheck-damage.ts";
import { scrub, type ScrubPace } from "./scrub.ts";
import { firstAtOrAfter, type FoundBatch, withMaxTimestamp } from "./times.ts";
import type { Writer } from "./writer.ts";

const BYTES_PER_READ = 1 << 20;
/** Less is scanned faster after a crash than thousands of quiet logs rewrite their indexes at each checkpoint. */
const MIN_INDEXED_GROWTH = 1 << 20;

/**
 * An append-only log of record batches. Offsets are contiguous; batches are immutable once appended.
 *
 * An appended batch is first in memory (below `endOffset`), then written to the operating system (below `writtenOffset`), then synced to
 * the disk (below `durableOffset`). After a failed write or sync the log drops the batches that were not written and refuses appends: see
 * `failure`.
 *
 * The flush policy says when the log is synced: `commit` at once, `interval` periodically, and `os` whenever the operating system writes it
 * back.
 */
export class Log extends LogStatus {
  /** The state of this log. */
  readonly #core: LogCore;
  readonly #appender: Appender;
  readonly #writer: Writer;
  readonly #reader: Reader;
  readonly #maintenance: LogMaintenance;
  #closedClean = false;
  #compacting: Promise<unknown> = Promise.resolve();

  /** Use `LogDirectory.openLog` to open a log. */
  constructor(core: LogCore) {
    super(core);
    this.#core = core;
    this.#appender = new Appender(core);
    this.#writer = this.#appender.writer;
    this.#reader = new Reader(core);
    this.#maintenance = new LogMaintenance(core, this.#appender);
    recheckDamageLater(core);
  }

  /** The size of the batches that are appended and not yet written to the operating system. */
  get pendingBytes(): number {
    return this.#writer.pendingBytes;
  }

  /**
   * Appends one batch as the leader. Sets its base offset and leader epoch in place, and keeps a copy. Reads
   * see the batch at once. All appends of one turn of the event loop are written together.
   * @param leaderEpoch must not be below that of the previous batch
   * @throws LogFailedError after a failed write or sync
   */
  append(batch: Uint8Array, leaderEpoch: number): { baseOffset: number; lastOffset: number } {
    return this.#appender.append(batch, leaderEpoch);
  }

  /**
   * Appends one batch that was copied from the leader. It keeps its offset and epoch, and must follow the previous batch. The caller must
   * not change the bytes before {@link whenWritten} has resolved. The batch can be read once it is written.
   * @throws ProtocolError CORRUPT_MESSAGE when the batch is damaged or does not follow the previous one
   * @throws LogFailedError after a failed write or sync
   */
  replicate(batch: Uint8Array, header: BatchHeader): void {
    this.#appender.replicate(batch, header);
  }

  /** Resolves once all batches below `offset` are written to the operating system: they survive a crash of the process.
   * @throws LogFailedError */
  whenWritten(offset: number): Promise<void> {
    return this.#writer.whenWritten(offset);
  }

  /**
   * Resolves once all batches below `offset` are synced: they survive a power failure. Only the flush policy `commit` syncs at once; under
   * the others call {@link flush}.
   * @throws LogFailedError
   */
  whenDurable(offset: number): Promise<void> {
    return this.#writer.syncer.whenDurable(offset);
  }

  /** Syncs all batches that have been appended so far, in their segments. Concurrent calls share a sync.
   * @throws LogFailedError */
  flush(): Promise<void> {
    return this.#writer.syncer.syncTo(this.endOffset);
  }

  /** Reads whole batches, beginning with the one that contains the offset `from`.
   * @throws ProtocolError OFFSET_OUT_OF_RANGE
   * @throws LogDamagedError; LogFailedError if the log is closed */
  read(options: ReadOptions): Promise<ReadResult> {
    return this.#reader.read(options);
  }

  /**
   * Reads synchronously from the cache of recent batches. Returns null if the batch at `from` is not cached. The next append to any log may
   * overwrite the returned memory; use `copyReadResult` to keep it longer.
   */
  readCached({ from, until, maxBytes }: ReadOptions): ReadResult | null {
    const { resources, cached, endOffset } = this.#core;
    const end = Math.min(until, endOffset);
    return from < end ? resources.cache.read(cached, from, end, maxBytes) : { parts: [], bytes: 0, nextOffset: from };
  }

  /** Makes the next reads of all written batches go to the disk. */
  evictCachedBatches(): void {
    const { resources, cached } = this.#core;
    resources.cache.evictUpTo(cached, cached.writtenOffset);
  }

  /** Like {@link batches}, but yields only the batch headers. */
  async *headers(from: number): AsyncGenerator<BatchHeader, void, undefined> {
    for await (const { header } of this.batches(from)) yield header;
  }

  /** Iterates over all batches from the one that contains `from` to the current end of the log.
   * @throws ProtocolError OFFSET_OUT_OF_RANGE
   * @throws LogDamagedError */
  async *batches(from: number): AsyncGenerator<{ readonly header: BatchHeader; readonly bytes: Uint8Array }, void, undefined> {
    const until = this.endOffset;
    for (let offset = from; offset < until;) {
      const { parts, nextOffset } = await this.#reader.read({ from: offset, until, maxBytes: BYTES_PER_READ });
      if (nextOffset === offset) return;
      for (const part of parts) yield* batches(part);
      offset = nextOffset;
    }
  }

  /** The first batch below `until` whose largest timestamp is at or after `timestamp`. */
  offsetForTimestamp(timestamp: number, until: number): Promise<FoundBatch | null> {
    return firstAtOrAfter(this.#core, this.#reader, timestamp, Math.min(until, this.endOffset), "first record");
  }

  /** The first batch below `until` that holds the largest timestamp. */
  maxTimestamp(until: number): Promise<FoundBatch | null> {
    return withMaxTimestamp(this.#core, this.#reader, Math.min(until, this.endOffset));
  }

  /** Records that a new leader epoch starts at the end of the log. Resolves once that is durable. */
  async recordEpochStart(epoch: number): Promise<void> {
    const core = this.#core;
    // A new epoch must be saved. A known epoch is durable already, unless a save is still in flight (`pendingStateSave`); then save again
    // and wait for that.
    if (epoch !== core.epochs.lastEpoch) core.epochs.begin(epoch, this.endOffset);
    else if (core.pendingStateSave === null) return;
    await core.saveState();
  }

  /**
   * Truncates the log before the batch that contains `offset`. The caller must not append until the promise resolves; the truncation is
   * durable then.
   */
  truncateTo(offset: number): Promise<void> {
    return this.#maintenance.truncateTo(offset);
  }

  /**
   * Deletes all batches and starts an empty log at `offset`. The caller must not append until the promise resolves; the reset is durable
   * then.
   * @param tombstonesRemovedTo that of the replica from which the records will be copied
   * @param deletionsRemovedTo that of the same replica. If it does not tell, any removed marker may have been a tombstone.
   */
  resetTo(offset: number, tombstonesRemovedTo = 0, deletionsRemovedTo = tombstonesRemovedTo): Promise<void> {
    return this.#maintenance.resetTo(offset, { tombstonesRemovedTo, deletionsRemovedTo });
  }

  /**
   * Continues the log after a gap: offsets that no replica has. The gap must begin at the end of the log. The caller must not append until
   * the promise resolves.
   */
  async skipTo(gap: Gap): Promise<void> {
    // Recovery accepts batches after a gap only if everything before the gap was durable.
    await this.flush();
    await this.#maintenance.skipTo(gap);
  }

  /** Raises the start of the log to `offset`, durably, and deletes the segments below it.
   * @throws ProtocolError OFFSET_OUT_OF_RANGE above the end of the log */
  deleteRecordsTo(offset: number): Promise<void> {
    return this.#maintenance.deleteRecordsTo(offset);
  }

  /** The start offset that the log would have after {@link applyRetention} with the same arguments. */
  startAfterRetention(nowMs: number, upTo: number, heldFrom = Infinity): number {
    return startAfterRetention(this.#core, nowMs, Math.min(upTo, this.writtenOffset), heldFrom);
  }

  /** Deletes the oldest segments that exceed the retention time or size and end at or below `upTo`. */
  applyRetention(nowMs: number, upTo: number): Promise<{ deletedSegments: number }> {
    return this.#maintenance.applyRetention(nowMs, upTo);
  }

  /**
   * Removes records that are superseded by a later record with the same key, and expired tombstones. Appends and reads go on meanwhile.
   * Only one compaction of a log may run at a time.
   * @returns null if there is nothing to compact
   * @throws as {@link Compaction.run}
   */
  async compact(options: CompactionOptions): Promise<CompactionResult | null> {
    const core = this.#core;
    assert(core.runningCompaction === null, `log ${core.name} is being compacted already`);
    if (core.closed) throw new CompactionStoppedError();
    const compaction = new Compaction(core, this.#maintenance, options);
    core.runningCompaction = compaction;
    const running = compaction.run().finally(() => (core.runningCompaction = null));
    this.#compacting = running.catch(() => undefined);
    return running;
  }

  /** Stops the running compaction, if there is one. The segments that it has already replaced remain replaced. */
  stopCompaction(): void {
    this.#core.runningCompaction?.stop();
  }

  /** Closes the active segment: the next append starts a new one. */
  roll(): Promise<void> {
    return this.#maintenance.roll();
  }

  /**
   * Lets compaction reach all batches so far, without waiting for another append: closes the active segment, and moves the synced mark
   * past it. The write journal drops its copies of them soon after.
   */
  sealSegments(): Promise<void> {
    return this.#maintenance.sealSegments();
  }

  /**
   * Makes a failed log accept appends again once the cause is gone, such as a full disk. Verifies the batches written since the last sync,
   * as recovery does.
   * @throws LogFailedError when the log cannot be reopened, such as after a failed sync
   */
  reopen(): Promise<void> {
    return this.#maintenance.reopen();
  }

  /** Reads the log from the disk, past all caches, and records any damage.
   * @param from a position that an earlier scrub has reached; null for the start */
  scrub(from: LogPosition | null, pace: ScrubPace): Promise<void> {
    return scrub(this.#core, from, pace, (segment) => this.#maintenance.rescan(segment));
  }

  /**
   * Ask this before you act on the loss of a damaged offset. It is true if the offset can be read again, and for some minutes while the
   * disk fails to read it, because such an error may pass.
   */
  mayBecomeReadable(offset: number): Promise<boolean> {
    return mayBecomeReadable(this.#core, offset);
  }

  /**
   * Replaces damaged batches by copies from another replica.
   * @param bytes whole batches
   * @param from the first offset of the damaged range that they belong to
   * @param bytesBefore the number of damaged bytes between the start of the range and these batches, which gives their position in the
   * segment file. If compaction at either replica has changed the sizes of batches, the segment is rewritten instead, and this number is
   * not used
   * @returns false if the batches do not fit into the range; then nothing is changed
   * @throws ProtocolError CORRUPT_MESSAGE if `bytes` are not valid batches; LogFailedError while the log refuses writes;
   * RepairFailedError
   */
  repair(bytes: Uint8Array, from: number, bytesBefore: number): Promise<boolean> {
    return this.#maintenance.repair(bytes, from, bytesBefore);
  }

  /**
   * Marks damaged records from `offset` on as lost, because no other replica has them. Earlier records of the same range stay damaged,
   * because other replicas may have those.
   */
  markLost(offset: number): Promise<void> {
    // The last argument first splits the damaged range at `offset`, so that only its second part matches.
    return this.#maintenance.setDamageStatus("lost", ({ from, status }) => status === "damaged" && from === offset, offset);
  }

  /**
   * Gives the first offsets of a gap to new batches, durably. Sets their base offsets and leader epochs in place. The rest stays a gap.
   * @param markers batches of one offset each, and no more than the gap has offsets
   * @throws LogFailedError while the log refuses writes
   */
  fillGap(from: number, markers: readonly Uint8Array[]): Promise<void> {
    return this.#maintenance.fillGap(from, markers);
  }

  /** Accepts the loss of all damaged and lost records: reads skip them from now on.
   * @returns their ranges */
  async acceptLoss(): Promise<readonly DamagedOffsets[]> {
    const accepted = this.unreadableRanges;
    await this.#maintenance.setDamageStatus("accepted", ({ status }) => status !== "accepted");
    return accepted;
  }

  /** Applies new settings from the next append on. */
  configure(settings: LogSettings): void {
    const core = this.#core;
    const wasCommit = core.settings.flush.kind === "commit";
    core.settings = settings;
    // A change of all topics' settings must not sync the segments of every log.
    if (wasCommit && settings.flush.kind === "commit" && !core.relaxedDurability.recordedOrPending) return;
    // The flush policies `interval` and `os` set the relaxed-durability flag when they append. Under `commit`, have it cleared once the log
    // is synced up to its current end.
    if (settings.flush.kind === "commit") core.relaxedDurability.endAt(this.endOffset);
    // Sync now if the batches appended so far count as replicated only once they are synced: under `commit`, or while the flag is not on
    // disk. In the second case the new policy might not sync them for a long time.
    if (settings.flush.kind === "commit" || !core.relaxedDurability.isRecorded) this.#writer.syncer.requestSync(this.endOffset);
  }

  /**
   * Saves the index and the state of the log, so that recovery has less to scan. After a clean shutdown no file of the log is read at the
   * next open.
   */
  async checkpoint(): Promise<void> {
    const core = this.#core;
    if (core.failure !== null) return;
    const { active } = core;
    // A failure is only logged: a missing index is rebuilt from its segment.
    if (core.closed || active.writtenBytes - active.bytesCoveredByIndexFiles >= MIN_INDEXED_GROWTH)
      await storeIndex(core, active).catch((error: unknown) =>
        core.resources.logger.warn({ err: error, log: core.name }, "Cannot write the index of a segment; it is rebuilt when it is needed"),
      );
    if (core.recoveryPointIsStale) await core.saveState();
  }

  /** Flushes the log and closes its files. Never rejects; {@link closedClean} tells whether all batches are durable. */
  async close(): Promise<void> {
    const core = this.#core;
    if (core.closed) return;
    core.closed = true;
    core.recheckTimer?.cancel();
    core.runningCompaction?.stop();
    await this.#compacting;
    // Waits for the running jobs on this log, such as a truncation.
    await core.settled();
    await this.#writer.idle();
    if (core.failure === null) await this.flush().catch(() => undefined);
    await this.#writer.idle();
    let saved = true;
    await this.checkpoint().catch((error: unknown) => {
      saved = false;
      core.resources.logger.warn(
        { err: error, log: core.name },
        "Cannot save the state of the log; the log will be recovered at the next start",
      );
    });
    await core.settled();
    // Drops this log's batches and indexes from the shared caches, and has its files closed.
    core.resources.cache.truncateTo(core.cached, 0);
    for (const segment of core.segments) {
      core.resources.indexes.release(segment);
      core.resources.files.closeAfterSync(core.filePath(segment));
    }
    this.#closedClean = saved && core.failure === null && core.syncedMark.offset === core.endOffset;
    core.failure ??= new LogFailedError(`Log ${core.name} is closed`, "CLOSED");
  }

  /** Whether the log was closed with everything durable, so that it needs no recovery. */
  get closedClean(): boolean {
    return this.#closedClean;
  }
}
