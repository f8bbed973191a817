import type { LogPosition } from "../raft/index.ts";

/** An immutable copy of the state after the entry `last`. */
export interface SnapshotSource {
  readonly last: LogPosition;
  /** A hash of the state, with which the receiver verifies the snapshot. */
  readonly digest: Uint8Array;
  /** The encoded records of which the state consists. Each comes after those that it refers to. */
  readonly facts: Iterable<Uint8Array>;
}

/** Stores a snapshot that the leader sends, without touching the state in use. */
export interface SnapshotSink {
  /** Starts a snapshot and drops an unfinished one. */
  begin(last: LogPosition, digest: Uint8Array): Promise<void>;
  add(facts: readonly Uint8Array[]): Promise<void>;
  /** Resolves when the snapshot is on disk and verified.
   * @throws Error that says why the verification failed */
  finish(): Promise<void>;
}
