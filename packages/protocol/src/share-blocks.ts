// The unfinished records of a share group (KIP-932), and the blocks in which the controllers store them.
import type { ShareBlock } from "./grpc/generated/client.ts";

/** A block covers this many offsets. The stored metadata depends on this value, so it must never change. */
export const OFFSETS_PER_SHARE_BLOCK = 1024;

/** The highest delivery count that can be stored. */
export const MAX_SHARE_DELIVERIES = 999_999;

/** The delivery time that marks a stored run as part of a leader's backlog. */
export const SHARE_BACKLOG_MARK_MS = 1;

/** Unfinished records at consecutive offsets of one block that are alike. */
export interface ShareRun {
  readonly offset: number;
  readonly length: number;
  /**
   * - "available": members may acquire the records, once their delivery time has come and their pause has ended. Locks are not stored.
   * - "backlog": the leader keeps the records as a range of offsets, and has yet to offer them. The fields below are 0.
   * - "failed too often" and "rejected": the records are dead, and are not yet in the group's dead-letter topic.
   */
  readonly state: "available" | "backlog" | "failed too often" | "rejected";
  /** How many deliveries of each record have ended. */
  readonly deliveries: number;
  /** The earliest time of delivery, on the wall clock; 0 if there is none. */
  readonly notBeforeMs: number;
  /** The end of the pause before the next delivery attempt, on the wall clock; 0 if there is none. */
  readonly pausedUntilMs: number;
  /** The whole length of that pause. */
  readonly pauseMs: number;
}

const ADDED_TO_DELIVERIES = { available: 0, backlog: 0, "failed too often": 1_000_000, rejected: 2_000_000 };

export function decodeShareBlock({ block, starts, lengths, deliveries, notBeforeMs, pausedUntilMs, pauseMs }: ShareBlock): ShareRun[] {
  return starts.map((start, at) => {
    const count = deliveries[at] ?? 0;
    const isBacklog = notBeforeMs[at] === SHARE_BACKLOG_MARK_MS;
    return {
      offset: block * OFFSETS_PER_SHARE_BLOCK + start,
      length: lengths[at] ?? 0,
      state: isBacklog ? "backlog" : count >= 2_000_000 ? "rejected" : count >= 1_000_000 ? "failed too often" : "available",
      deliveries: count % 1_000_000,
      notBeforeMs: isBacklog ? 0 : (notBeforeMs[at] ?? 0),
      pausedUntilMs: pausedUntilMs[at] ?? 0,
      pauseMs: pauseMs[at] ?? 0,
    };
  });
}

/**
 * The controllers delete a block that has no runs.
 * @param runs all runs of the block, in ascending order
 * @param _metadataVersion the level of the cluster, whose nodes must all understand the block
 */
export function encodeShareBlock(block: number, runs: readonly ShareRun[], _metadataVersion: number): ShareBlock {
  const times = runs.map(({ state, notBeforeMs }) => (state === "backlog" ? SHARE_BACKLOG_MARK_MS : notBeforeMs));
  const hasPauses = runs.some(({ pausedUntilMs }) => pausedUntilMs > 0);
  return {
    block,
    starts: runs.map(({ offset }) => offset - block * OFFSETS_PER_SHARE_BLOCK),
    lengths: runs.map(({ length }) => length),
    deliveries: runs.map(({ state, deliveries }) => Math.min(deliveries, MAX_SHARE_DELIVERIES) + ADDED_TO_DELIVERIES[state]),
    notBeforeMs: times.some((timeMs) => timeMs > 0) ? times : [],
    pausedUntilMs: hasPauses ? runs.map(({ pausedUntilMs }) => pausedUntilMs) : [],
    pauseMs: hasPauses ? runs.map(({ pauseMs }) => pauseMs) : [],
  };
}
