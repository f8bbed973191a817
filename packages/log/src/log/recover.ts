import { withFile } from "@ottla/host";
import { type CompactionState, truncateCompactionState, neverCompacted } from "../compaction/compaction-state.ts";
import { recoverSwapsWithoutState } from "../compaction/recover-swaps.ts";
import { recoverSwap } from "../compaction/swap.ts";
import type { LogState } from "../directory/log-state.ts";
import { type Mark, markAtSegmentStart } from "../directory/mark.ts";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import { Segment, segmentName } from "../segment/segment.ts";
import type { LogContent } from "./core.ts";
import { backUpDamagedFile } from "./damaged-file.ts";
import { clipDamage, coversOffsets, type DamageRange, logDamage, mergeDamage } from "./damage.ts";
import { EpochCache } from "./epoch-cache.ts";
import { listSegmentBases, makeDurable, measureSegment, removeSegments } from "./recover-files.ts";
import { damageAfterRestore, isRestorable } from "./restored-files.ts";
import { scanSegment } from "./scan-segment.ts";
import { TornTail } from "./torn-tail.ts";

export interface RecoverOptions {
  /** What all logs of the directory share: the disk, the saved state of each log (`states`) and the synced mark of each log (`marks`). */
  readonly resources: DirectoryResources;
  readonly name: string;
  readonly indexIntervalBytes: number;
  /** Whether the journal that stores the states of all logs was damaged. Then the saved state of this log may be outdated. */
  readonly statesDamaged: boolean;
}

/**
 * Recovers a log after a crash: verifies every batch from the recovery point on. The synced mark is the stored position up to which the
 * log was synced. An invalid batch at or beyond it is a torn tail (an incomplete write), which is truncated. Below the mark it is damage:
 * the bytes stay, but their offsets cannot be read.
 */
export async function recover(options: RecoverOptions): Promise<{ content: LogContent; onDisk: boolean }> {
  const recovery = new Recovery(options);
  await recovery.run();
  return { content: recovery.content(), onDisk: recovery.onDisk };
}

class Recovery {
  readonly #options: RecoverOptions;
  readonly #path: string;
  /** The saved state of the log: everything except its batches, such as its start offset and its recovery point. Null if none was saved. */
  readonly #state: LogState | null;
  /** The recovery point: all batches before it are known to be valid, so the scan starts here. */
  #recoveryPoint: Mark = markAtSegmentStart(0);
  /** Everything before it was durable before the crash: the synced mark of the log, or the recovery point if that is further on. */
  #syncedMark: Mark = this.#recoveryPoint;
  #epochs = new EpochCache([]);
  #segments: Segment[] = [];
  #damage: DamageRange[] = [];
  /** The end of the part of the log that is recovered so far. */
  #end: Mark = this.#recoveryPoint;
  #lastEpoch = -1;
  /** Whether the scan found leader epochs that are not in the saved state. */
  #foundEpochs = false;
  #hasRestoredFiles = false;
  /** Removes a torn tail and counts its bytes. */
  readonly #tornTail: TornTail;
  #scannedBatches = 0;
  #startOffset = 0;
  /**
   * A batch is sparse if compaction has removed some of its records. This is the end offset of the last sparse batch scanned; 0 if there is
   * none.
   */
  #sparseTo = 0;
  /** Whether the directory of the log exists. It is created at the first append. */
  onDisk = false;

  constructor(options: RecoverOptions) {
    this.#options = options;
    this.#path = `${options.resources.path}/${options.name}`;
    this.#state = options.resources.states.get(options.name);
    this.#tornTail = new TornTail(options.resources, options.name);
  }

  async run(): Promise<void> {
    const { resources, name, statesDamaged } = this.#options;
    // A swap is the replacement of segments by their compacted version. The crash may have interrupted one.
    const swap = this.#state?.compaction.swap ?? null;
    if (statesDamaged) await recoverSwapsWithoutState(resources, this.#path);
    else if (swap !== null) await recoverSwap(resources, this.#path, swap);
    const found = await listSegmentBases(resources, this.#path);
    this.onDisk = found !== null;
    const bases = found ?? [];
    const firstFileStart = markAtSegmentStart(bases[0] ?? 0);
    const savedPoint = this.#state === null ? firstFileStart : { ...this.#state.recoveryPoint, headerCrc: null };
    const savedMark = resources.marks.get(name);
    this.#syncedMark = savedMark !== null && savedMark.offset >= savedPoint.offset ? savedMark : savedPoint;
    // If the saved state may be outdated, scan the whole log, and rebuild its epochs and damaged ranges from the files.
    this.#recoveryPoint = statesDamaged ? firstFileStart : savedPoint;
    this.#startOffset = this.#state?.startOffset ?? firstFileStart.offset;
    this.#epochs = new EpochCache(statesDamaged ? [] : (this.#state?.epochs ?? []));
    this.#damage = statesDamaged ? [] : [...(this.#state?.damage ?? [])];
    await this.#loadSegments(await this.#removeDeletedSegments(bases));
    const scannedEnd = this.#end.offset;
    await this.#setEnd();
    await this.#forgetRestoredDamage();
    await this.#save(scannedEnd);
  }

  content(): LogContent {
    return {
      segments: this.#segments,
      startOffset: this.#startOffset,
      syncedMark: this.#end,
      epochs: this.#epochs,
      damage: this.#damage,
      // Whether unsynced batches counted as replicated before the crash, so that this replica may lack acknowledged records.
      relaxedDurability: this.#state?.relaxedDurability ?? false,
      compaction: this.#compaction(),
      recovery: {
        tornBytes: this.#tornTail.bytes,
        damaged: this.#options.statesDamaged || this.#damage.some(({ status }) => status === "damaged"),
        scannedBatches: this.#scannedBatches,
      },
    };
  }

  /**
   * Removes the files that an interrupted deletion has left: segments before the first one in the saved state, and segments that end at or
   * below the log's start offset. A segment ends where the next one begins.
   * @returns the base offsets of the remaining segments
   */
  async #removeDeletedSegments(bases: readonly number[]): Promise<readonly number[]> {
    const firstSavedBase = this.#options.statesDamaged ? 0 : (this.#state?.segments[0]?.base ?? 0);
    const kept = bases.filter((base, at) => base >= firstSavedBase && (bases[at + 1] ?? Infinity) > this.#startOffset);
    await removeSegments(this.#options.resources, this.#path, bases.slice(0, bases.length - kept.length));
    return kept;
  }

  /**
   * Adds the segments in order: those before the recovery point as the saved state describes them, the others after a scan. Everything
   * after a torn tail is removed.
   */
  async #loadSegments(bases: readonly number[]): Promise<void> {
    const known = new Map((this.#state?.segments ?? []).map((summary) => [summary.base, summary]));
    // If the first file begins after the log's start offset, begin at the start offset, so that the loop sees the gap.
    const begin = Math.min(bases[0] ?? this.#startOffset, this.#startOffset);
    this.#end = markAtSegmentStart(begin);
    for (const [at, base] of bases.entries()) {
      const summary = known.get(base);
      const next = bases[at + 1];
      // A segment gets its time with its first batch.
      const createdMs = summary?.sizeBytes === 0 ? undefined : summary?.createdMs;
      // An empty file within the previous segment is left over from a truncation, and says nothing about the segments after it.
      if (base < this.#end.offset && (await measureSegment(this.#options.resources, this.#path, base)).bytes === 0) {
        await removeSegments(this.#options.resources, this.#path, [base]);
        continue;
      }
      if (base !== this.#end.offset) {
        // An overlap, or a gap that reaches beyond the synced mark, is treated as a torn tail. A gap in the durable part means that files
        // are missing.
        if (base < this.#end.offset || base > this.#syncedMark.offset) return this.#tornTail.deleteSegments(bases.slice(at));
        this.#addMissingFiles(base);
      }
      if (summary !== undefined && base < this.#recoveryPoint.segmentBase) {
        this.#segments.push(Segment.fromSummary(summary));
        this.#end = { offset: summary.endOffset, segmentBase: base, position: summary.sizeBytes, headerCrc: null };
      } else if (!(await this.#scan(base, next, summary?.maxTimestamp ?? -1, createdMs))) {
        return this.#tornTail.deleteSegments(bases.slice(at + 1));
      }
    }
  }

  /**
   * Records the offsets from the end of the recovered part up to `until` as damaged, because their files are missing. Each non-empty
   * segment that the saved state has in that range is added without a file.
   */
  #addMissingFiles(until: number): void {
    const lost = (this.#state?.segments ?? []).filter(({ base }) => base >= this.#end.offset && base < until && this.#sizeOf(base) > 0);
    for (const [at, summary] of lost.entries()) {
      const { base } = summary;
      const segment = Segment.fromSummary({ ...summary, endOffset: lost[at + 1]?.base ?? until, sizeBytes: this.#sizeOf(base) });
      segment.onDisk = false;
      this.#segments.push(segment);
      this.#addDamage(base, { from: base, until: segment.endOffset, startPosition: 0, endPosition: segment.sizeBytes });
    }
    const { offset } = this.#end;
    const firstKnownBase = lost[0]?.base ?? until;
    // The saved state has no segment for the offsets before `firstKnownBase`, so they become a damaged range without bytes.
    if (offset < firstKnownBase) this.#addDamage(offset, { from: offset, until: firstKnownBase, startPosition: 0, endPosition: 0 });
  }

  /** The last known size of a segment. */
  #sizeOf(segmentBase: number): number {
    if (segmentBase === this.#syncedMark.segmentBase) return this.#syncedMark.position;
    return this.#state?.segments.find(({ base }) => base === segmentBase)?.sizeBytes ?? 0;
  }

  /** Scans one segment. Returns false if the log ends in this segment because of a torn tail.
   * @param next the base offset of the next segment, if there is one */
  async #scan(base: number, next: number | undefined, maxTimestamp: number, createdMs: number | undefined): Promise<boolean> {
    const { resources, indexIntervalBytes } = this.#options;
    const nowMs = resources.clock.wallMs();
    const path = `${this.#path}/${segmentName(base)}`;
    const open = await resources.files.acquire(path, "write");
    try {
      const sizeBytes = await open.file.size();
      const from =
        base === this.#recoveryPoint.segmentBase && this.#recoveryPoint.position <= sizeBytes
          ? this.#recoveryPoint
          : { offset: base, position: 0 };
      const { segment, inspection, headerCrc, batchCount, lastEpoch, foundNewEpochs, sparseTo } = await scanSegment({
        base,
        file: open.file,
        sizeBytes,
        from: { offset: from.offset, position: from.position, lastEpoch: this.#lastEpoch },
        mark: this.#syncedMarkIn(base, next, sizeBytes),
        epochs: this.#epochs,
        epochsKnownUntil: this.#options.statesDamaged ? 0 : this.#syncedMark.offset,
        indexIntervalBytes,
        maxTimestamp,
        createdMs: createdMs ?? nowMs,
        nowMs,
      });
      this.#segments.push(segment);
      this.#end = { offset: segment.endOffset, segmentBase: base, position: segment.sizeBytes, headerCrc };
      this.#scannedBatches += batchCount;
      this.#lastEpoch = lastEpoch;
      this.#foundEpochs ||= foundNewEpochs;
      this.#sparseTo = Math.max(this.#sparseTo, sparseTo);
      for (const damage of inspection.damage) this.#addDamage(base, damage);
      if (inspection.damage.length > 0) await backUpDamagedFile(resources, open.file, path, sizeBytes);
      if (inspection.torn !== null) await this.#tornTail.truncateSegment(open.file, inspection, base);
      // Torn bytes do not end the log if the next segment begins exactly where the valid batches end. That happens when a write fails, the
      // node truncates the file and begins the next segment, and a power failure then undoes the truncation.
      return inspection.torn === null || segment.endOffset === next;
    } finally {
      resources.files.release(open);
    }
  }

  /**
   * How far one segment is known to be durable. A segment after the one with the log's synced mark is not durable at all. A segment before
   * it is durable entirely, because it was synced when it was full.
   */
  #syncedMarkIn(base: number, next: number | undefined, sizeBytes: number): Mark {
    const mark = this.#syncedMark;
    if (base === mark.segmentBase) return mark;
    if (base > mark.segmentBase) return markAtSegmentStart(base);
    // The segment ends where the next file begins, but no later than the mark's segment, whose file may be missing.
    const end = next !== undefined && next <= mark.segmentBase ? next : mark.segmentBase;
    // If the file is shorter than its last known size, the missing bytes were durable too, and count as damage.
    return { offset: end, segmentBase: base, position: Math.max(sizeBytes, this.#sizeOf(base)), headerCrc: null };
  }

  #addDamage(segmentBase: number, bytes: Omit<DamageRange, "segmentBase" | "status">): void {
    // Skip a range that is recorded already. A gap between segment files, for example, is found again by every recovery.
    if (coversOffsets(this.#damage, bytes)) return;
    const range: DamageRange = { ...bytes, segmentBase, status: "damaged" };
    this.#damage = mergeDamage(this.#damage, [range]);
    logDamage(this.#options.resources.logger, { name: this.#options.name, path: this.#path }, range);
  }

  /** Determines where the next batch will be appended. Usually that is the end of the last segment. */
  async #setEnd(): Promise<void> {
    // If durable batches are missing at the end, or the last batches are damaged, continue after their offsets in a new segment.
    if (this.#end.offset < this.#syncedMark.offset) {
      this.#addMissingFiles(this.#syncedMark.offset);
      this.#startSegmentAt(this.#syncedMark.offset);
    } else if (this.#damage.some((range) => range.until === this.#end.offset)) this.#startSegmentAt(this.#end.offset);
    // The empty file of the last segment may be missing. Appends to the segment before the recovery point would never be scanned.
    else if (this.#recoveryPoint.segmentBase === this.#end.offset) this.#startSegmentAt(this.#end.offset);
    // If all segments lie before the log's start offset, delete them and continue at the start offset.
    if (this.#end.offset < this.#startOffset) {
      const removed = this.#segments.filter((segment) => segment.onDisk).map((segment) => segment.base);
      await removeSegments(this.#options.resources, this.#path, removed);
      this.#segments = [];
      this.#startSegmentAt(this.#startOffset);
    } else if (this.#segments.length === 0) this.#startSegmentAt(this.#end.offset);
    this.#epochs.forgetBeyond(this.#end.offset);
    this.#damage = clipDamage(this.#damage, this.#segments, this.#startOffset, this.#end.offset);
  }

  /** An operator may have put a copy in place of a file that an earlier start found damaged. */
  async #forgetRestoredDamage(): Promise<void> {
    const { resources, name } = this.#options;
    const bases = new Set(this.#state?.damage.filter(isRestorable).map(({ segmentBase }) => segmentBase));
    for (const segment of this.#segments.filter(({ base, onDisk }) => onDisk && bases.has(base))) {
      const path = `${this.#path}/${segmentName(segment.base)}`;
      const { left } = await withFile(resources.disk, path, "read", (file) =>
        damageAfterRestore(file, segment, this.#damage, this.#epochs),
      );
      if (left === null) continue;
      this.#damage = left;
      this.#hasRestoredFiles = true;
      resources.logger.warn(
        { log: name, file: path },
        "Offsets that were damaged can be read again, because their segment file now has intact records for them",
      );
    }
  }

  /** Makes the recovered batches durable, and saves the state and the mark of the log if they have changed.
   * @param scannedEnd the end of the batches that were found */
  async #save(scannedEnd: number): Promise<void> {
    const { resources, name, statesDamaged } = this.#options;
    if (scannedEnd > this.#syncedMark.offset && this.onDisk) await makeDurable(resources, this.#path, this.#segments, this.#syncedMark);
    const swapped = (this.#state?.compaction.swap ?? null) !== null;
    const hasOtherDamage = this.#hasRestoredFiles || this.#damage.length > (this.#state?.damage.length ?? 0);
    const hasChanged = hasOtherDamage || this.#tornTail.bytes > 0 || this.#foundEpochs || statesDamaged || swapped;
    // Save the state before the mark: the next recovery expects the saved state to have the leader epoch of every batch below the mark.
    if (hasChanged) await resources.states.put(name, this.#newState());
    if (this.#end.offset !== resources.marks.get(name)?.offset && this.onDisk) await resources.marks.set(name, this.#end);
  }

  #startSegmentAt(offset: number): void {
    const last = this.#segments.at(-1);
    if (last !== undefined && last.base === offset) last.endOffset = offset;
    else this.#segments.push(Segment.empty(offset, this.#options.indexIntervalBytes));
    this.#end = markAtSegmentStart(offset);
  }

  #newState(): LogState {
    const { offset, segmentBase, position } = this.#end;
    return {
      startOffset: this.#startOffset,
      recoveryPoint: { offset, segmentBase, position },
      epochs: this.#epochs.entries,
      segments: this.#segments.map((segment) => segment.summary()),
      damage: this.#damage,
      relaxedDurability: this.#state?.relaxedDurability ?? false,
      compaction: this.#compaction(),
      journalId: 0,
    };
  }

  /** The saved compaction state, updated with what the scan has found and cut to the recovered end of the log. */
  #compaction(): CompactionState {
    const sparseTo = this.#sparseTo;
    // `tombstonesRemovedTo` is the offset below which tombstones may be missing. Without a reliable saved state, assume the worst: any
    // record that compaction has removed may have been a tombstone.
    if (this.#options.statesDamaged)
      return sparseTo === 0 ? neverCompacted : { ...neverCompacted, tombstonesRemovedTo: sparseTo, deletionsRemovedTo: sparseTo, sparseTo };
    const saved = this.#state?.compaction ?? neverCompacted;
    const known =
      sparseTo > saved.sparseTo || saved.swap !== null ? { ...saved, sparseTo: Math.max(sparseTo, saved.sparseTo), swap: null } : saved;
    // Do not cut `tombstonesRemovedTo` to the log end. A replica that is still copying a compacted log has taken the value from that log,
    // so it also applies to records that are yet to be copied.
    const { tombstonesRemovedTo, deletionsRemovedTo } = saved;
    return this.#end.offset < tombstonesRemovedTo
      ? { ...truncateCompactionState(known, this.#end.offset), tombstonesRemovedTo, deletionsRemovedTo }
      : truncateCompactionState(known, this.#end.offset);
  }
}
