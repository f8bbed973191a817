import { type BatchHeader, isRecoveredMarker } from "@ottla/protocol";

/** One finished compaction: by `timeMs`, all records below `offset` had been compacted at least once. */
export interface Cleaning {
  readonly offset: number;
  /** By the wall clock. */
  readonly timeMs: number;
}

/** What compaction has removed that a reader or replica which is behind would have needed. A copy of the log inherits it. */
export interface RemovedTombstones {
  /** Below this offset tombstones and transaction markers may be missing. */
  readonly tombstonesRemovedTo: number;
  /** The same without the markers, which delete no key: the offset after the last tombstone that was removed. */
  readonly deletionsRemovedTo: number;
}

/** The compaction progress of a log, which is saved with the log's state. */
export interface CompactionState extends RemovedTombstones {
  /** The finished compactions, in order of offset and time. Records from the offset of the last one on were never compacted. */
  readonly cleanings: readonly Cleaning[];
  /** An estimate of the space that the last compaction left to tombstones and transaction markers, which their expiry will free. */
  readonly tombstoneBytes: number;
  /** Below this offset a batch may differ from the one that was written: compaction has removed records, or it is a recovered marker. */
  readonly sparseTo: number;
  /**
   * The segment swap in progress: the compacted segment from `base` to `endOffset` may still have its temporary file name, and the files of
   * the segments that it replaces may still exist.
   */
  readonly swap: { readonly base: number; readonly endOffset: number } | null;
}

export const neverCompacted: CompactionState = {
  cleanings: [],
  tombstonesRemovedTo: 0,
  deletionsRemovedTo: 0,
  tombstoneBytes: 0,
  sparseTo: 0,
  swap: null,
};

/** The maximum length of {@link CompactionState.cleanings}. */
const MAX_CLEANINGS = 32;

/** The first offset that was never compacted. */
export function compactedTo({ cleanings }: CompactionState): number {
  return cleanings.at(-1)?.offset ?? 0;
}

/** Adds a cleaning. When there are too many, the one that leaves the shortest gap is dropped, which keeps its tombstones a little longer. */
export function withCleaning(state: CompactionState, cleaning: Cleaning, retentionMs: number): CompactionState {
  // The last expired cleaning stands for all earlier ones. If they stayed, the gaps would widen with the log's age, and it would keep its
  // tombstones ever longer.
  const expiredTo = tombstoneExpiryOffset(state, cleaning.timeMs, retentionMs);
  const cleanings = [...state.cleanings.filter(({ offset }) => offset >= expiredTo && offset < cleaning.offset), cleaning];
  if (cleanings.length > MAX_CLEANINGS) {
    const gapMs = (at: number): number => (cleanings[at + 1]?.timeMs ?? Infinity) - (cleanings[at - 1]?.timeMs ?? 0);
    let closest = 1;
    for (let at = 2; at < cleanings.length - 1; at++) if (gapMs(at) < gapMs(closest)) closest = at;
    cleanings.splice(closest, 1);
  }
  return { ...state, cleanings };
}

/** The offset below which tombstones may be removed: those that were compacted for the first time at least `retentionMs` ago. */
export function tombstoneExpiryOffset({ cleanings }: CompactionState, nowMs: number, retentionMs: number): number {
  return cleanings.findLast(({ timeMs }) => timeMs + retentionMs <= nowMs)?.offset ?? 0;
}

/** The space of tombstones and transaction markers, once a compaction may remove all of them; 0 until then. */
export function expiredTombstoneBytes(state: CompactionState, nowMs: number, retentionMs: number): number {
  return tombstoneExpiryOffset(state, nowMs, retentionMs) === compactedTo(state) ? state.tombstoneBytes : 0;
}

/** The state after the log was truncated at `endOffset`. The records that are appended there next were never compacted. */
export function truncateCompactionState(state: CompactionState, endOffset: number): CompactionState {
  if (Math.max(state.tombstonesRemovedTo, state.sparseTo, compactedTo(state)) <= endOffset) return state;
  const kept = state.cleanings.filter(({ offset }) => offset <= endOffset);
  // The first cleaning that reaches beyond the new end still applies to the records below that end, so it is shortened and keeps its time.
  const cut = state.cleanings[kept.length];
  if (cut !== undefined && endOffset > (kept.at(-1)?.offset ?? 0)) kept.push({ offset: endOffset, timeMs: cut.timeMs });
  return {
    ...state,
    cleanings: kept,
    tombstonesRemovedTo: Math.min(state.tombstonesRemovedTo, endOffset),
    deletionsRemovedTo: Math.min(state.deletionsRemovedTo, endOffset),
    sparseTo: Math.min(state.sparseTo, endOffset),
  };
}

/**
 * Whether a batch raises {@link CompactionState.sparseTo}. One with fewer records than offsets has been compacted, or covers a gap in a
 * mirror.
 */
export function isRewritten(header: BatchHeader, batch: Uint8Array): boolean {
  return header.recordCount <= header.lastOffsetDelta || isRecoveredMarker(header, batch);
}
