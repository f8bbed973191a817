import { assert, ProtocolError } from "@ottla/protocol";
import { type Cleaning, type CompactionState, type RemovedTombstones, withCleaning } from "../compaction/compaction-state.ts";
import { findReplacement, replaceDamage, type Replacement } from "../compaction/replace-damage.ts";
import { finishSwap, swapSegments } from "../compaction/swap.ts";
import type { Mark } from "../directory/mark.ts";
import { LogFailedError, RepairFailedError } from "../errors.ts";
import { assert as assertJournal } from "../journal/assert.ts";
import type { Appender } from "./appender.ts";
import { type DamageStatus, type DamageRange, splitDamage } from "./damage.ts";
import { raiseStart } from "./deletion.ts";
import { placeInGap } from "./fill-gap.ts";
import type { Gap } from "./log-status.ts";
import { reopen } from "./reopen.ts";
import { reset } from "./reset.ts";
import { writeRepair, findRepairTarget } from "./repair.ts";
import { rescanSegment } from "./rescan-segment.ts";
import { forgetFile, hasLostFile, openSegment } from "./segment-files.ts";
import { skipOverGap } from "./skip.ts";
import { truncate } from "./truncate.ts";
import { uncachedFile } from "./uncached-file.ts";
import type { Segment } from "../segment/segment.ts";
import { isBadSector } from "../segment/unreadable.ts";
import type { LogCore } from "./core.ts";

/** All changes of a log other than appends: truncation, reset, retention, repair. They run one after the other. */
export class LogMaintenance {
  readonly #core: LogCore;
  readonly #appender: Appender;

  constructor(core: LogCore, appender: Appender) {
    this.#core = core;
    this.#appender = appender;
  }

  truncateTo(offset: number): Promise<void> {
    return this.#changeEnd(`truncate log ${this.#core.name} at offset ${offset}`, (core) => {
      if (offset >= core.endOffset) return null;
      assert(offset >= core.startOffset, `cannot truncate log ${core.name} at offset ${offset}: it starts at ${core.startOffset}`);
      return () => truncate(core, offset);
    });
  }

  /**
   * Deletes all batches and starts an empty log at `offset`.
   * @param removed what compaction has removed in the replica from which the records will be copied
   */
  resetTo(offset: number, removed: RemovedTombstones): Promise<void> {
    return this.#changeEnd(`reset log ${this.#core.name} to offset ${offset}`, (core) => () => reset(core, offset, removed));
  }

  /** Replaces the `former` segments by the compacted segment that was built from them.
   * @param compaction returns the compaction state to save with the swap
   * @param isValid whether the result of the compaction may still be used
   * @returns false if nothing was replaced: the result is no longer valid, or the log has failed or is closed */
  swapSegments(former: readonly Segment[], segment: Segment, compaction: () => CompactionState, isValid: () => boolean): Promise<boolean> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      if (core.failure !== null || core.closed || !isValid()) return false;
      try {
        assertJournal(
          segment.endOffset <= core.syncedMark.offset,
          () =>
            `S5: log ${core.name} is compacted up to offset ${segment.endOffset}, but replay may write from ${core.syncedMark.offset} on`,
        );
        // Keep only the damaged ranges outside the new segment. An operator had given up those inside it, and compaction has turned them
        // into empty batches.
        const damage = core.damage.filter(({ from, until }) => from < segment.base || until > segment.endOffset);
        // `durable: null` leaves the position up to which the log is synced as it is.
        await swapSegments(core, former, segment, { compaction: compaction(), damage, syncedMark: null });
        return true;
      } catch (error) {
        this.#fatal(`Cannot swap a compacted segment into log ${core.name} in ${core.path}`, error);
        throw error;
      }
    });
  }

  /** Records one finished compaction (`cleaning`) in the saved state: everything below `cleaning.offset` is compacted.
   * @param isValid as in {@link swapSegments} */
  recordCompaction(cleaning: Cleaning, retentionMs: number, tombstoneBytes: number, isValid: () => boolean): Promise<void> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      if (core.failure !== null || !isValid()) return;
      core.compaction = { ...withCleaning(core.compaction, cleaning, retentionMs), tombstoneBytes };
      await core.saveState();
    });
  }

  /** Continues the log after a gap: a range of offsets that no replica has. */
  skipTo(gap: Gap): Promise<void> {
    return this.#changeEnd(`continue log ${this.#core.name} at offset ${gap.until}`, (core) => {
      assert(gap.from === core.endOffset && gap.until > gap.from, `log ${core.name} ends at ${core.endOffset}, not at ${gap.from}`);
      return () => skipOverGap(core, gap);
    });
  }

  async deleteRecordsTo(offset: number): Promise<void> {
    await this.#core.exclusive(async () => {
      const core = this.#core;
      if (offset > core.endOffset) {
        throw new ProtocolError(
          "OFFSET_OUT_OF_RANGE",
          `Cannot delete the records of log ${core.name} up to offset ${offset}: it ends at ${core.endOffset}`,
        );
      }
      if (offset > core.startOffset) await raiseStart(core, offset);
    });
  }

  applyRetention(nowMs: number, upTo: number): Promise<{ deletedSegments: number }> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      const start = startAfterRetention(core, nowMs, Math.min(upTo, core.writtenOffset));
      if (start <= core.startOffset) return { deletedSegments: 0 };
      // `raiseStart` never deletes the active segment, so a new one is started when all records have expired. An empty one stays:
      // its successor would have the same file name, and lose its file with it.
      if (start === core.endOffset && core.active.sizeBytes > 0 && core.failure === null) this.#appender.roll();
      const deleted = await raiseStart(core, start);
      return { deletedSegments: deleted.length };
    });
  }

  roll(): Promise<void> {
    return this.#core.exclusive(async () => {
      if (this.#core.active.sizeBytes > 0) this.#appender.roll();
    });
  }

  sealSegments(): Promise<void> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      if (core.failure !== null || core.closed) return;
      const { syncer } = this.#appender.writer;
      const next = core.active.sizeBytes > 0 ? this.#appender.roll() : core.active;
      await syncer.syncTo(next.base);
      // Without a file for the new segment, recovery would append to the previous one again.
      if (next.sizeBytes === 0) core.resources.files.release(await openSegment(core, next));
      // Appends may have arrived meanwhile. Their sync then moves the mark.
      await (next.sizeBytes === 0 ? syncer.markEmptySegment(next) : syncer.syncTo(next.endOffset));
      core.resources.journal.dropCopiesOf(core.name);
    });
  }

  /** Makes a failed log accept appends again, and completes a swap of compacted segments that the failure interrupted. */
  reopen(): Promise<void> {
    return this.#core.exclusive(async () => {
      if (this.#core.failure === null) return;
      const { writer } = this.#appender;
      await writer.idle();
      // `reopen` returns the position up to which the log is synced, and the syncer continues from there.
      writer.syncer.reset(await reopen(this.#core));
      await finishSwap(this.#core);
      this.#core.notifyProgress();
    });
  }

  /** Replaces damaged batches by copies from another replica.
   * @param from the first offset of the damaged range
   * @param lackingBytes the byte position of the copies within that range; above 0 if the other replica lacks the range's first batches too
   * @returns false if the copies do not fit into the range */
  repair(bytes: Uint8Array, from: number, lackingBytes: number): Promise<boolean> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      if (core.failure !== null) throw core.failure;
      // Copies of the same size as the damaged batches overwrite them in place. If either replica has compacted the range, the sizes may
      // differ, and the whole segment is rewritten with the `replacement`. So is a segment with a sector that stays bad.
      const inPlace = findRepairTarget(core, bytes, from, lackingBytes);
      const replacement = findReplacement(core, bytes, from, inPlace !== null);
      const segment = core.segmentAt(from);
      await this.#noticeMissingFile(segment);
      try {
        if (inPlace !== null && (await writeRepair(core, inPlace, bytes))) return true;
        if (replacement !== null) await this.#replaceDamage(replacement);
        return replacement !== null;
      } catch (error) {
        if (!(error instanceof RepairFailedError)) this.#fatal(`Cannot repair log ${core.name} in ${core.path}`, error);
        // The next attempt can copy the segment if it knows all its bad sectors.
        else if (isBadSector(error.cause)) await rescanSegment(core, segment);
        throw error;
      }
    });
  }

  /** Verifies a segment past the page cache, and records its damage. */
  rescan(segment: Segment): Promise<void> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      if (!core.has(segment)) return;
      await this.#noticeMissingFile(segment);
      await rescanSegment(core, segment, uncachedFile(core, segment));
      // The next batch could share a bad sector with the last one.
      const endsDamaged = core.damage.some(({ until, status }) => status === "damaged" && until === core.endOffset);
      if (endsDamaged && core.active.sizeBytes > 0 && !core.closed && core.failure === null) this.#appender.roll();
    });
  }

  /** If somebody has deleted the file of a segment, stops using it. Appends continue in a new segment. */
  async #noticeMissingFile(segment: Segment): Promise<void> {
    const core = this.#core;
    if (!(await hasLostFile(core, segment))) return;
    if (segment === core.active && segment.sizeBytes > 0) this.#appender.roll();
    // A sync that is due works only while the deleted file is still open.
    if (core.failure === null) await this.#appender.writer.syncer.syncTo(segment.endOffset);
    await forgetFile(core, segment);
  }

  fillGap(from: number, batches: readonly Uint8Array[]): Promise<void> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      if (core.failure !== null) throw core.failure;
      try {
        // The gap may consist of several ranges.
        for (let next = from; next < from + batches.length;) {
          const replacement = placeInGap(core, next, batches.slice(next - from));
          await this.#replaceDamage(replacement);
          next = replacement.until;
        }
      } catch (error) {
        this.#fatal(`Cannot write into the gap at offset ${from} of log ${core.name} in ${core.path}`, error);
        throw error;
      }
    });
  }

  async #replaceDamage(replacement: Replacement): Promise<void> {
    const core = this.#core;
    const { writer } = this.#appender;
    const segment = core.segmentAt(replacement.range.from);
    // The segment is about to be copied, so it must take no more appends and be fully synced.
    if (segment === core.active) this.#appender.roll();
    await writer.syncer.syncTo(segment.endOffset);
    await replaceDamage(core, segment, replacement);
  }

  /** Sets the status of the damaged ranges for which `matches` returns true, durably.
   * @param splitAt a range that contains this offset is split there first */
  setDamageStatus(status: DamageStatus, matches: (range: DamageRange) => boolean, splitAt = 0): Promise<void> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      const ranges = splitDamage(core.damage, splitAt);
      if (!ranges.some(matches)) return;
      core.damage = ranges.map((range) => (matches(range) ? { ...range, status } : range));
      await core.saveState();
      core.notifyProgress();
    });
  }

  /**
   * Moves the end of the log (truncation, reset, skip), once all pending writes have finished.
   * @param action describes the change in an error message
   * @param prepare validates the change and returns a job, or null if there is nothing to do. The job makes the change and returns the new
   * synced mark, the position up to which the log is synced
   */
  #changeEnd(action: string, prepare: (core: LogCore) => (() => Promise<Mark>) | null): Promise<void> {
    return this.#core.exclusive(async () => {
      const core = this.#core;
      const { writer } = this.#appender;
      const job = prepare(core);
      if (job === null) return;
      if (core.failure !== null) throw core.failure;
      core.isMovingEndOffset = true;
      try {
        await writer.idle();
        // The job saves the state with a new id before it changes a file, so that replay cannot undo the change (S5). Until then the
        // batches that stay must no longer depend on the journal. And with nothing left to sync, no sync can begin during the job, and
        // then raise the mark over removed batches.
        await writer.syncer.syncTo(core.writtenOffset);
        await writer.idle();
        if (core.failure !== null) throw core.failure;
        assertJournal(
          core.durableOffset === core.syncedMark.offset,
          () =>
            `S4: log ${core.name} releases its id while offsets ${core.syncedMark.offset} to ${core.durableOffset} are only in the journal`,
        );
        core.journalId = 0;
        writer.syncer.reset(await job());
      } catch (error) {
        this.#fatal(`Cannot ${action} in ${core.path}`, error);
        throw error;
      } finally {
        core.isMovingEndOffset = false;
      }
    });
  }

  /**
   * Makes the log fail until the node restarts: it is unknown whether the change reached the disk, and a failed sync cannot be repeated.
   */
  #fatal(what: string, cause: unknown): void {
    if (this.#core.failure !== null) return;
    // `reopen` refuses a log that has failed with the reason "SYNC". That is wanted here, so the reason is "SYNC" whatever the cause was.
    const failure = new LogFailedError(`${what}. Restart the node; recovery keeps all acknowledged records`, "SYNC", cause);
    this.#core.fail(failure);
    this.#core.resources.reportFatal(failure);
  }
}

/**
 * The start offset of the log after retention. Retention deletes whole segments, oldest first, that end at or below `upTo`. The active
 * segment is deleted only for its age, not for the size of the log. A negative `retentionMs` or `retentionBytes` means no limit.
 * `offsetAfterRetention` in the CLI repeats this rule to predict what a lower retention frees, so change both functions together.
 */
export function startAfterRetention(core: LogCore, nowMs: number, upTo: number, heldFrom = Infinity): number {
  const { retentionMs, retentionBytes } = core.settings;
  const { active } = core;
  let excessBytes = core.segments.reduce((sum, segment) => sum + segment.sizeBytes, 0) - retentionBytes;
  let start = core.startOffset;
  for (const segment of core.segments) {
    if (segment.endOffset > upTo || segment.sizeBytes === 0) break;
    // Records from `heldFrom` on are deleted only for their size, not for their age.
    const isExpired = retentionMs >= 0 && nowMs - newestMs(segment) > retentionMs && segment.endOffset <= heldFrom;
    const exceedsSize = retentionBytes >= 0 && excessBytes >= segment.sizeBytes && segment !== active;
    if (!isExpired && !exceedsSize) break;
    excessBytes -= segment.sizeBytes;
    start = segment.endOffset;
  }
  return start;
}

/** The time from which the age of a segment is measured: its largest timestamp, or its last write if no record has one, as in Kafka. */
export function newestMs(segment: Segment): number {
  return segment.maxTimestamp >= 0 ? segment.maxTimestamp : segment.modifiedMs;
}
