import type { Timer } from "@ottla/host";
import type { CompactionState } from "../compaction/compaction-state.ts";
import { CachedLog } from "../directory/batch-cache.ts";
import type { LogState } from "../directory/log-state.ts";
import type { Mark } from "../directory/mark.ts";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import { assert, invariantBroken } from "@ottla/protocol";
import { isDiskFull, LogFailedError } from "../errors.ts";
import { compactedName, Segment, segmentName } from "../segment/segment.ts";
import type { LogSettings } from "../settings.ts";
import { clipDamage, type DamageRange } from "./damage.ts";
import type { EpochCache } from "./epoch-cache.ts";
import { RelaxedDurability } from "./relaxed-durability.ts";

const RESOLVED = Promise.resolve();

/** What recovery found when a log was opened. */
export interface Recovery {
  /** The size of the torn tail that was truncated: unsynced bytes that did not verify. */
  readonly tornBytes: number;
  /** Whether durable bytes are damaged. Then this replica may have lost acknowledged records. */
  readonly damaged: boolean;
  readonly scannedBatches: number;
}

/** The content of a log at open: from its saved state, or from recovery. */
export interface LogContent {
  readonly segments: Segment[];
  readonly startOffset: number;
  /** See {@link LogCore.syncedMark}. */
  readonly syncedMark: Mark;
  readonly epochs: EpochCache;
  readonly damage: DamageRange[];
  /** Whether unsynced batches may have been acknowledged, as the saved state says. */
  readonly relaxedDurability: boolean;
  readonly compaction: CompactionState;
  readonly recovery: Recovery;
}

/** The state of one log, shared by its writer, its reader and `LogMaintenance`. */
export class LogCore {
  readonly name: string;
  readonly path: string;
  /**
   * The resources that all logs of a log directory share: the disk, open files, caches, and the journal in which their states are saved.
   */
  readonly resources: DirectoryResources;
  readonly recovery: Recovery;
  settings: LogSettings;
  /** The segments in order of base offset; never empty. Batches are appended to the last one. */
  segments: Segment[];
  epochs: EpochCache;
  /** The ranges of offsets that are damaged and cannot be read. */
  damage: DamageRange[];
  compaction: CompactionState;
  /**
   * The running compaction; null if there is none. It may remove tombstones and transaction markers below the offset `tombstonesRemovedTo`.
   */
  runningCompaction: { readonly tombstonesRemovedTo: number; stop(): void } | null = null;
  /**
   * The lowest offset at which the log was truncated since the last compaction began; Infinity if it was not. A running compaction stops
   * if the truncation has reached the offsets that it works on.
   */
  lowestTruncation = Infinity;
  startOffset: number;
  /** The start offset that the log would have after a power failure. */
  durableStart: number;
  /** Tracks whether unsynced batches may have been acknowledged, which the flush policies `interval` and `os` allow. */
  readonly relaxedDurability: RelaxedDurability;
  /** Batches below this offset are written to the operating system. */
  writtenOffset: number;
  /** The synced mark: the position (offset, segment and byte) below which all batches are synced in their segments. */
  syncedMark: Mark;
  /** Batches from the synced mark up to this offset are durable in the journal only; 0 if there are none. */
  journaledOffset = 0;
  /**
   * Names this log in the entries of the journal; 0 until a saved state has one. Replay ignores entries with any other id than the saved
   * one, so a new id makes all earlier entries void.
   */
  journalId = 0;
  /** Why the log refuses appends; null while it accepts them. */
  failure: LogFailedError | null = null;
  /** Incremented by every change other than an append. A reader that sees it change during a read retries. */
  version = 0;
  /** The recent batches of this log in the cache that all logs share. */
  readonly cached = new CachedLog();
  /** The latest save of the state, while it is in flight. */
  pendingStateSave: Promise<void> | null = null;
  /** Whether the log's directory, or a file in it, was created and its directory entry is not synced yet. */
  needsDirectorySync = false;
  /**
   * Whether the renamed directory of a removed log of this name may still be on the disk, and this log has not been synced yet. Without a
   * durable directory of its own, the next open would take it for that log and finish the removal. So it cannot use the journal yet.
   */
  hasRemovedNamesake = false;
  /** Whether the log has a directory. */
  onDisk: boolean;
  /** Whether the log had no directory when it was opened, and so has no files left over from an earlier run. */
  readonly isNew: boolean;
  closed = false;
  /** Schedules the next attempt to read the damaged bytes. */
  recheckTimer: Timer | null = null;
  /** The monotonic time at which damage was last found, or the damaged log was opened. */
  damageFoundMs = 0;
  /**
   * Whether the end offset is being moved: by a truncation, a reset, or a skip over offsets that no replica has. Nothing may be appended
   * meanwhile.
   */
  isMovingEndOffset = false;
  /** Makes the log refuse appends. The log's writer replaces this default with its own function. */
  fail: (failure: LogFailedError) => void = (failure) => {
    this.failure ??= failure;
  };
  readonly #onProgress: () => void;
  #background: Set<Promise<unknown>> | null = null;
  #isProgressScheduled = false;
  /** Resolves once the last job of {@link exclusive} has ended. */
  #lastJob: Promise<void> = RESOLVED;
  /** The recovery point (the offset from which recovery scans) in the saved state; -1 before the first save. */
  #savedRecoveryPoint = -1;

  constructor(
    name: string,
    resources: DirectoryResources,
    settings: LogSettings,
    content: LogContent,
    onDisk: boolean,
    onProgress: () => void,
  ) {
    this.name = name;
    this.path = `${resources.path}/${name}`;
    this.resources = resources;
    this.settings = settings;
    this.onDisk = onDisk;
    this.isNew = !onDisk;
    this.segments = content.segments;
    this.startOffset = this.durableStart = content.startOffset;
    this.relaxedDurability = new RelaxedDurability(content.relaxedDurability, this.endOffset, {
      save: () => this.saveState(),
      notifyProgress: () => this.notifyProgress(),
    });
    this.epochs = content.epochs;
    this.damage = content.damage;
    this.compaction = content.compaction;
    this.recovery = content.recovery;
    this.syncedMark = content.syncedMark;
    this.writtenOffset = this.endOffset;
    this.cached.writtenOffset = this.writtenOffset;
    this.#onProgress = onProgress;
  }

  get active(): Segment {
    return this.segments[this.segments.length - 1] ?? invariantBroken(`log ${this.name} has no segment`);
  }

  get endOffset(): number {
    return this.active.endOffset;
  }

  /** Batches below this offset survive a power failure, and may be acknowledged. */
  get durableOffset(): number {
    return Math.max(this.syncedMark.offset, this.journaledOffset);
  }

  filePath(segment: Segment): string {
    if (segment.hasTemporaryName) return `${this.path}/${compactedName(segment.base)}`;
    return (segment.path ??= `${this.path}/${segmentName(segment.base)}`);
  }

  /** The segment that contains the offset, or the last one before it if the offset is in a gap. */
  segmentAt(offset: number): Segment {
    let low = 0;
    let high = this.segments.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.segments[middle]?.base ?? 0) <= offset) low = middle;
      else high = middle - 1;
    }
    const segment = this.segments[low];
    assert(segment !== undefined, `log ${this.name} has no segment ${low} for offset ${offset}`);
    return segment;
  }

  /** Whether the log is open, and no deletion, truncation or compaction has removed the segment. */
  has(segment: Segment): boolean {
    return !this.closed && this.segmentAt(segment.base) === segment;
  }

  /** Starts a new segment at the end of the log. Its file is created with the first write. */
  beginSegment(): Segment {
    const segment = Segment.empty(this.endOffset, this.settings.indexIntervalBytes);
    this.segments.push(segment);
    return segment;
  }

  /** Saves the state of the log in the state journal. Resolves once it is durable. */
  saveState(): Promise<void> {
    this.journalId ||= this.resources.journal.newId();
    const state: LogState = {
      startOffset: this.startOffset,
      recoveryPoint: { offset: this.syncedMark.offset, segmentBase: this.syncedMark.segmentBase, position: this.syncedMark.position },
      epochs: this.epochs.entries,
      segments: this.segments.map((segment) => segment.summary()),
      damage: this.damage,
      relaxedDurability: this.relaxedDurability.recordedOrPending,
      compaction: this.compaction,
      journalId: this.journalId,
    };
    this.#savedRecoveryPoint = this.syncedMark.offset;
    const saving = this.resources.states.put(this.name, state);
    this.pendingStateSave = saving;
    saving.then(
      () => {
        if (this.pendingStateSave === saving) this.pendingStateSave = null;
      },
      (error: unknown) => {
        const what = `Cannot save the state of log ${this.name} in ${this.resources.path}`;
        if (isDiskFull(error))
          return this.fail(new LogFailedError(`${what}: the disk is full. Free some space; appends then resume`, "ENOSPC", error));
        this.fail(
          new LogFailedError(
            `${what}, and the write cannot be retried. Restart the node; recovery keeps all acknowledged records`,
            "SYNC",
            error,
          ),
        );
        this.resources.reportFatal(new Error(what, { cause: error }));
      },
    );
    return saving;
  }

  /** Whether more batches are synced than the saved state says, so that recovery would scan more than necessary. */
  get recoveryPointIsStale(): boolean {
    return this.#savedRecoveryPoint !== this.syncedMark.offset;
  }

  /** Replaces the list of damaged ranges, saves it and notifies the owner. Reads of these ranges fail from now on. */
  setDamage(damage: DamageRange[]): void {
    this.damage = clipDamage(damage, this.segments, this.startOffset, this.endOffset);
    this.version++;
    void this.saveState().catch(() => undefined);
    this.notifyProgress();
  }

  /** Calls the `onProgress` callback of the log's owner in a microtask, once for all changes up to then. */
  notifyProgress(): void {
    if (this.#isProgressScheduled) return;
    this.#isProgressScheduled = true;
    // `queueMicrotask` would create an async resource each time.
    void RESOLVED.then(() => {
      this.#isProgressScheduled = false;
      this.#onProgress();
    });
  }

  /** Runs jobs that change the segments, such as truncation and retention, one after the other. */
  exclusive<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#lastJob.then(job);
    this.#lastJob = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  }

  /**
   * Tracks a background job, so that {@link settled} waits for it. A failure is only logged, so use this only for work that can be redone
   * later.
   * @param what the action, worded to follow "Cannot"
   */
  inBackground(what: string, job: Promise<unknown>): void {
    const guarded = job
      .catch((error: unknown) => this.resources.logger.warn({ err: error, log: this.name }, `Cannot ${what}`))
      .finally(() => this.#background?.delete(guarded));
    (this.#background ??= new Set()).add(guarded);
  }

  /** Resolves once all exclusive and background jobs have finished. */
  async settled(): Promise<void> {
    await this.#lastJob;
    while (this.#background !== null && this.#background.size > 0) await Promise.all(this.#background);
  }
}
