import { isMissing, type Timer } from "@ottla/host";
import { isOutOfFiles, LogFailedError } from "../errors.ts";
import { type Mark, markAtSegmentStart } from "../directory/mark.ts";
import type { OpenFile } from "../directory/open-files.ts";
import type { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import { JournaledWrites } from "./journaled-writes.ts";
import { openSegment } from "./segment-files.ts";
import { verifyWritten } from "./verify-written.ts";
import { OffsetWaiters } from "./waiters.ts";

/** A large write waits for a sync of its segment, and so for all journaled writes before it. This bounds them, and the work of a trim. */
const MAX_JOURNALED_BYTES = 512 << 10;

/** Batches that one call has written to a segment. */
export interface CompletedWrite {
  readonly segment: Segment;
  readonly batches: readonly Uint8Array[];
  readonly bytes: number;
  /** The file, if it may be closed without a sync because the write is meant for the journal. */
  readonly unguardedFile: OpenFile | null;
}

/**
 * Makes writes durable: small ones through the journal, the others by a sync of their segment.
 *
 * Segments are synced with group commit: one fdatasync runs at a time, and all appends that arrive meanwhile share the next one. After each sync
 * the synced mark (the position up to which the log is synced) is written to disk, and then the promises of the waiting callers resolve.
 */
export class Syncer {
  /** The state of the log. */
  readonly #core: LogCore;
  readonly #onSynced: () => void;
  readonly #journaled: JournaledWrites;
  readonly #durableWaiters = new OffsetWaiters();
  readonly #syncedWaiters = new OffsetWaiters();
  /** The segments that were written to since the last sync began. */
  #unsynced = new Map<Segment, CompletedWrite["unguardedFile"]>();
  #unsyncedBytes = 0;
  /** The segments of the running sync. */
  #syncing: ReadonlyMap<Segment, unknown> | null = null;
  /** How far the log is written, synced or not. */
  #writtenEnd: Mark;
  /** The offset up to which a sync was requested. */
  #requestedOffset: number;
  /** The end offset of the latest sync that has begun. While `#requestedOffset` is higher, another sync is needed. */
  #begunOffset: number;
  #running: Promise<void> | null = null;
  #markWritesInFlight = 0;
  #lastMarkWrite: Promise<void> = Promise.resolve();
  /** The timer for the next sync under the flush policy `interval`. */
  #interval: Timer | null = null;

  constructor(core: LogCore, onSynced: () => void) {
    this.#core = core;
    this.#onSynced = onSynced;
    this.#writtenEnd = core.syncedMark;
    this.#requestedOffset = this.#begunOffset = core.syncedMark.offset;
    this.#journaled = new JournaledWrites(core, {
      name: core.name,
      syncJournaled: () => this.#syncJournaled(),
      onDurable: () => this.#onDurable(),
      onNotJournaled: (offset) => this.requestSync(offset),
    });
  }

  isSyncing(segment: Segment): boolean {
    return this.#syncing?.has(segment) === true;
  }

  /** Whether a write of this size would go through the journal. */
  mayJournal(bytes: number): boolean {
    const { settings, resources, hasRemovedNamesake } = this.#core;
    return settings.flush.kind === "commit" && !hasRemovedNamesake && resources.journal.accepts(bytes);
  }

  get busy(): boolean {
    return this.#running !== null || this.#markWritesInFlight > 0 || this.#journaled.busy;
  }

  /** Called when the log is written up to `end`. */
  onWritten({ segment, batches, bytes, unguardedFile }: CompletedWrite, end: Mark): void {
    const from = this.#writtenEnd.offset;
    this.#unsynced.set(segment, this.#unsynced.get(segment) ?? unguardedFile);
    this.#unsyncedBytes += bytes;
    this.#writtenEnd = end;
    const { settings, syncedMark } = this.#core;
    const { flush } = settings;
    // For example, `requestSync` was called for batches that were not written yet.
    const isRequested = this.#requestedOffset > this.#begunOffset;
    if (this.mayJournal(bytes)) {
      this.#journaled.add(from, end, batches, bytes);
      // Compaction waits for the mark to leave a segment, so it should not stay behind until the next trim.
      const beginsLaterSegment = end.position === bytes && segment.base > syncedMark.segmentBase;
      if (isRequested || beginsLaterSegment || this.#unsyncedBytes > MAX_JOURNALED_BYTES) this.requestSync(end.offset);
    } else if (flush.kind === "commit" || isRequested) this.requestSync(end.offset);
    else if (flush.kind === "interval") {
      this.#interval ??= this.#core.resources.clock.after(flush.ms, () => {
        this.#interval = null;
        this.requestSync(this.#writtenEnd.offset);
      });
    }
  }

  /**
   * Requests that the log be synced up to `offset`. A sync covers only what is written when it begins, so further syncs follow until
   * `offset` is covered.
   */
  requestSync(offset: number): void {
    if (this.#core.failure !== null) return;
    this.#requestedOffset = Math.max(this.#requestedOffset, offset);
    if (this.#running !== null || this.#unsynced.size === 0) return;
    this.#interval?.cancel();
    this.#interval = null;
    this.#running = this.#run().finally(() => {
      this.#running = this.#syncing = null;
      this.#onSynced();
      if (this.#requestedOffset > this.#begunOffset) this.requestSync(this.#requestedOffset);
    });
  }

  whenDurable(offset: number): Promise<void> {
    if (this.#core.failure !== null) return Promise.reject(this.#core.failure);
    return offset <= this.#core.durableOffset ? Promise.resolve() : this.#durableWaiters.wait(offset);
  }

  /** Syncs the segments up to `offset`, even if the journal has made those batches durable already. */
  syncTo(offset: number): Promise<void> {
    if (this.#core.failure !== null) return Promise.reject(this.#core.failure);
    if (offset <= this.#core.syncedMark.offset) return Promise.resolve();
    this.requestSync(offset);
    return this.#syncedWaiters.wait(offset);
  }

  /**
   * Moves the synced mark from the end of the previous segment to the start of `segment`, as its first append would.
   * @param segment the active segment, which must be empty and have its file. All batches before it must be synced
   */
  markEmptySegment(segment: Segment): Promise<void> {
    this.#writtenEnd = markAtSegmentStart(segment.base);
    this.#unsynced.set(segment, null);
    this.requestSync(segment.base);
    return this.idle();
  }

  /** Resolves once the log needs none of the entries that it has given to the journal so far. */
  #syncJournaled(): Promise<void> {
    const { endOffset } = this.#journaled;
    return endOffset === 0 ? Promise.resolve() : this.syncTo(endOffset);
  }

  async idle(): Promise<void> {
    await this.#journaled.idle();
    await this.#running;
    await this.#lastMarkWrite;
  }

  fail(failure: LogFailedError): void {
    this.#interval?.cancel();
    this.#interval = null;
    this.#requestedOffset = this.#begunOffset;
    this.#durableWaiters.fail(failure);
    this.#syncedWaiters.fail(failure);
  }

  /** Sets the synced mark after the log was truncated or reopened. */
  reset(end: Mark): void {
    this.#core.syncedMark = end;
    this.#writtenEnd = end;
    this.#unsynced.clear();
    this.#unsyncedBytes = 0;
    this.#journaled.onSynced();
    this.#requestedOffset = this.#begunOffset = end.offset;
  }

  async #run(): Promise<void> {
    const core = this.#core;
    const segments = this.#unsynced;
    const end = this.#writtenEnd;
    this.#syncing = segments;
    this.#unsynced = new Map();
    this.#unsyncedBytes = 0;
    this.#begunOffset = end.offset;
    const syncs: Promise<unknown>[] = [];
    for (const [segment, unguardedFile] of segments) {
      // Retention may have deleted an earlier segment since it was written.
      if (core.segmentAt(segment.base) === segment) syncs.push(this.#syncFile(segment, unguardedFile));
    }
    if (core.needsDirectorySync) {
      core.needsDirectorySync = false;
      const { disk, files } = core.resources;
      syncs.push(
        files.retryIfOutOfFiles(() => disk.syncDirectory(core.path)),
        // Syncs the parent directory, so that the name of a new log is durable too.
        core.resources.syncRootDirectory(),
      );
    }
    // Also wait for a save of the log's state that is in flight. It may hold a new leader epoch, which must be saved before its batches
    // count as durable. An error of that save is ignored here, because `saveState` has already made the log fail.
    const [outcomes] = await Promise.all([Promise.allSettled(syncs), core.pendingStateSave?.catch(() => {})]);
    const failures = outcomes.filter((outcome) => outcome.status === "rejected").map(({ reason }): unknown => reason);
    // Running out of file descriptors is temporary. Every other error is fatal, and so takes precedence.
    if (failures.length > 0) return this.#onSyncError(failures.find((error) => !isOutOfFiles(error)) ?? failures[0]);
    if (core.failure === null) this.#writeMark(end);
  }

  async #syncFile(segment: Segment, unguardedFile: OpenFile | null): Promise<void> {
    const { files } = this.#core.resources;
    const open = await openSegment(this.#core, segment).catch((error: unknown) => {
      // Retention may have deleted the segment while the open waited.
      if (isMissing(error) && this.#core.segmentAt(segment.base) !== segment) return null;
      throw error;
    });
    if (open === null) return;
    try {
      await files.sync(open).catch((error: unknown) => {
        // At once, because writes go on during a sync, and the other syncs of this run may take long.
        this.#onSyncError(error);
        throw error;
      });
      // If the kernel failed to write the pages while the file was closed, it may have forgotten both the pages and the error.
      if (unguardedFile !== null && unguardedFile !== open) await verifyWritten(this.#core, segment, open.file);
    } finally {
      files.release(open);
    }
  }

  #writeMark(end: Mark): void {
    const core = this.#core;
    this.#markWritesInFlight++;
    // Writes of the mark file may end out of order, and the mark must only rise.
    this.#lastMarkWrite = Promise.all([this.#lastMarkWrite, core.resources.marks.set(core.name, end)]).then(
      () => {
        this.#markWritesInFlight--;
        if (core.failure === null) this.#advance(end);
      },
      (error: unknown) => {
        this.#markWritesInFlight--;
        this.#fatal(`Cannot save how far log ${core.name} is synced in ${core.resources.path}`, error);
      },
    );
  }

  #advance(end: Mark): void {
    const core = this.#core;
    const newSegment = end.segmentBase !== core.syncedMark.segmentBase;
    core.syncedMark = end;
    core.hasRemovedNamesake = false;
    this.#journaled.onSynced();
    // An earlier flush policy may have acknowledged batches without syncing them, which the stored flag `relaxedDurability` records.
    // The policy `commit` adds no such batches, so the flag is cleared once the last of them is synced.
    if (core.settings.flush.kind === "commit") core.relaxedDurability.onSynced(end.offset);
    // The previous segment is now completely synced. Saving the state moves the recovery point past it, so that recovery need not scan it.
    if (newSegment) void core.saveState().catch(() => undefined);
    this.#syncedWaiters.advance(end.offset);
    this.#onDurable();
  }

  #onDurable(): void {
    this.#durableWaiters.advance(this.#core.durableOffset);
    this.#core.notifyProgress();
  }

  #onSyncError(error: unknown): void {
    const { path } = this.#core;
    if (!isOutOfFiles(error)) return this.#fatal(`Cannot sync ${path}`, error);
    const text = `Cannot open ${path} to sync it: this process has no file descriptors left; raise its limit (ulimit -n) or lower log.open.files.max. The log refuses appends until then; its records can be read`;
    this.#core.fail(new LogFailedError(text, "EMFILE", error));
  }

  #fatal(what: string, error: unknown): void {
    const failure = new LogFailedError(
      `${what}: a failed sync cannot be repeated, because it is unknown what reached the disk. Restart the node; recovery keeps all acknowledged records`,
      "SYNC",
      error,
    );
    this.#core.fail(failure);
    this.#core.resources.reportFatal(failure);
  }
}
