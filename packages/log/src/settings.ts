import type { FlushPolicy } from "@ottla/settings";

/** The settings of a log; `Log.configure` changes them while it is open. */
export interface LogSettings {
  /** The maximum size of a segment file; an append that would exceed it starts a new one. At most 2^31 - 1. */
  readonly segmentBytes: number;
  /** Once this much wall-clock time has passed since the first append to a segment, the next append starts a new segment. */
  readonly segmentMs: number;
  /** The approximate number of bytes between two entries of the sparse indexes. */
  readonly indexIntervalBytes: number;
  /** How long records are kept; -1: forever. */
  readonly retentionMs: number;
  /** The size above which the oldest segments are deleted; -1: no limit. */
  readonly retentionBytes: number;
  readonly flush: FlushPolicy;
}
