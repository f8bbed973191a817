import { type CompactionState, neverCompacted } from "../compaction/compaction-state.ts";
import { ascii, asciiText, FieldReader, FieldWriter } from "../format/fields.ts";
import type { EpochEntry } from "../log/epoch-cache.ts";
import { type DamageStatus, damageStatuses, type DamageRange } from "../log/damage.ts";
import type { LogPosition, SegmentSummary } from "../segment/segment.ts";

/** The saved state of a log: everything except its batches. */
export interface LogState {
  readonly startOffset: number;
  /** The recovery point: all batches before it are durable, and recovery starts there. */
  readonly recoveryPoint: LogPosition;
  readonly epochs: readonly EpochEntry[];
  /** The segments at the time of saving. The segment files may contain more batches, after the recovery point. */
  readonly segments: readonly SegmentSummary[];
  /** The ranges of offsets whose bytes are damaged or missing. */
  readonly damage: readonly DamageRange[];
  /**
   * Whether unsynced batches may have been acknowledged, as the flush policies `interval` and `os` allow. If so, a crash may lose
   * acknowledged records.
   */
  readonly relaxedDurability: boolean;
  readonly compaction: CompactionState;
  /** The id of the log's entries in the write journal; 0 if it has none. */
  readonly journalId: number;
}

/** States are saved as records in a journal file. The first byte of a record is its kind: the state of a log, or the removal of a log. */
const STATE = 1;
const REMOVED = 2;
/** The encoded size of one entry of each list. */
const EPOCH_BYTES = 12;
const SEGMENT_BYTES = 40;
const DAMAGE_BYTES = 41;
const CLEANING_BYTES = 16;

export function encodeState(name: string, state: LogState): Uint8Array {
  const fields = new FieldWriter(96 + name.length + state.epochs.length * EPOCH_BYTES + state.segments.length * SEGMENT_BYTES);
  fields.u8(STATE).u8(name.length).bytes(ascii(name)).i64(state.startOffset);
  fields.i64(state.recoveryPoint.offset).i64(state.recoveryPoint.segmentBase).i64(state.recoveryPoint.position);
  fields.u32(state.epochs.length);
  for (const { epoch, startOffset } of state.epochs) fields.i32(epoch).i64(startOffset);
  fields.u32(state.segments.length);
  for (const segment of state.segments) {
    fields.i64(segment.base).i64(segment.endOffset).i64(segment.sizeBytes).i64(segment.maxTimestamp).i64(segment.createdMs);
  }
  fields.u32(state.damage.length);
  for (const range of state.damage) {
    fields
      .i64(range.from)
      .i64(range.until)
      .i64(range.segmentBase)
      .i64(range.startPosition)
      .i64(range.endPosition)
      .u8(damageStatuses.indexOf(range.status));
  }
  fields.u8(state.relaxedDurability ? 1 : 0);
  // The rest is optional, and a record ends with the last part that it needs.
  if (state.compaction !== neverCompacted || state.journalId !== 0) encodeCompaction(fields, state.compaction);
  const { tombstoneBytes, tombstonesRemovedTo, deletionsRemovedTo } = state.compaction;
  const tail = [state.journalId, tombstoneBytes, deletionsRemovedTo];
  const defaults = [0, 0, tombstonesRemovedTo];
  const needed = tail.findLastIndex((value, at) => value !== defaults[at]) + 1;
  for (const value of tail.slice(0, needed)) fields.i64(value);
  return fields.toBytes();
}

/** Encodes the compaction state of a log. -1 is written for the swap if there is none. */
function encodeCompaction(fields: FieldWriter, { cleanings, tombstonesRemovedTo, sparseTo, swap }: CompactionState): void {
  fields
    .i64(tombstonesRemovedTo)
    .i64(sparseTo)
    .i64(swap?.base ?? -1)
    .i64(swap?.endOffset ?? -1);
  fields.u32(cleanings.length);
  for (const { offset, timeMs } of cleanings) fields.i64(offset).i64(timeMs);
}

function decodeCompaction(fields: FieldReader): CompactionState {
  const tombstonesRemovedTo = fields.i64();
  const sparseTo = fields.i64();
  const swap = { base: fields.i64(), endOffset: fields.i64() };
  const cleanings = Array.from({ length: fields.count(CLEANING_BYTES) }, () => ({ offset: fields.i64(), timeMs: fields.i64() }));
  return {
    cleanings,
    tombstonesRemovedTo,
    deletionsRemovedTo: tombstonesRemovedTo,
    tombstoneBytes: 0,
    sparseTo,
    swap: swap.base < 0 ? null : swap,
  };
}

export function encodeRemoved(name: string): Uint8Array {
  return new FieldWriter(2 + name.length).u8(REMOVED).u8(name.length).bytes(ascii(name)).toBytes();
}

/**
 * Decodes a record of the journal.
 * @throws RangeError when the bytes are not a valid record
 */
export function decodeState(record: Uint8Array): { name: string; state: LogState | null } {
  const fields = new FieldReader(record);
  const kind = fields.u8();
  const name = asciiText(fields.bytes(fields.u8()));
  if (kind === REMOVED) return { name, state: null };
  if (kind !== STATE) throw new RangeError(`record of unknown kind ${kind}`);
  const startOffset = fields.i64();
  const point = { offset: fields.i64(), segmentBase: fields.i64(), position: fields.i64() };
  const epochs = Array.from({ length: fields.count(EPOCH_BYTES) }, () => ({ epoch: fields.i32(), startOffset: fields.i64() }));
  const segments = Array.from({ length: fields.count(SEGMENT_BYTES) }, () => ({
    base: fields.i64(),
    endOffset: fields.i64(),
    sizeBytes: fields.i64(),
    maxTimestamp: fields.i64(),
    createdMs: fields.i64(),
  }));
  const damage = Array.from({ length: fields.count(DAMAGE_BYTES) }, () => ({
    from: fields.i64(),
    until: fields.i64(),
    segmentBase: fields.i64(),
    startPosition: fields.i64(),
    endPosition: fields.i64(),
    status: damageStatusOf(fields.u8()),
  }));
  const relaxedDurability = fields.u8() === 1;
  let compaction = fields.left > 0 ? decodeCompaction(fields) : neverCompacted;
  const journalId = fields.left > 0 ? fields.i64() : 0;
  if (fields.left > 0) compaction = { ...compaction, tombstoneBytes: fields.i64() };
  if (fields.left > 0) compaction = { ...compaction, deletionsRemovedTo: fields.i64() };
  return { name, state: { startOffset, recoveryPoint: point, epochs, segments, damage, relaxedDurability, compaction, journalId } };
}

function damageStatusOf(code: number): DamageStatus {
  const status = damageStatuses[code];
  if (status === undefined) throw new RangeError(`a damaged range has the unknown status ${code}`);
  return status;
}
