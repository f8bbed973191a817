// The unfinished records of a share group (KIP-932), and the blocks in which the controllers store them.
import type { ShareBlock } from "./grpc/generated/client.ts";
import { type ShareBlockRecord, ShareRunState } from "./grpc/generated/metadata.ts";
import { needsLevel16Forms } from "./level-16.ts";

/** A block covers this many offsets. The stored metadata depends on this value, so it must never change. */
export const OFFSETS_PER_SHARE_BLOCK = 1024;

/** The highest delivery count that can be stored. */
export const MAX_SHARE_DELIVERIES = 999_999;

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

const STORED_STATES: Readonly<Record<ShareRun["state"], ShareRunState>> = {
  available: ShareRunState.RUN_AVAILABLE,
  backlog: ShareRunState.RUN_BACKLOG,
  "failed too often": ShareRunState.RUN_FAILED_TOO_OFTEN,
  rejected: ShareRunState.RUN_REJECTED,
};
/** By the number of the stored state. */
const STATES = ["available", "backlog", "failed too often", "rejected"] as const;

type StoredBlock = Omit<ShareBlockRecord, "group" | "topicId" | "partition">;

/** Accepts the stored form of every level, and the form in which mirrors copy a block. */
export function decodeShareBlock(stored: ShareBlock | StoredBlock): ShareRun[] {
  const { block, starts, lengths, deliveries, notBeforeMs, pausedUntilMs, pauseMs } = stored;
  const states = "states" in stored ? stored.states : [];
  const runs = starts.map((start, at) => ({
    offset: block * OFFSETS_PER_SHARE_BLOCK + start,
    length: lengths[at] ?? 0,
    state: STATES[states[at] ?? 0] ?? "available",
    deliveries: deliveries[at] ?? 0,
    // These lists are stored empty if all their values are 0.
    notBeforeMs: notBeforeMs[at] ?? 0,
    pausedUntilMs: pausedUntilMs[at] ?? 0,
    pauseMs: pauseMs[at] ?? 0,
  }));
  return states.length > 0 ? runs : runs.map(unpackState);
}

/**
 * The controllers delete a block that has no runs.
 * @param runs all runs of the block, in ascending order
 * @param metadataVersion the level of the cluster, whose nodes must all understand the block
 */
export function encodeShareBlock(block: number, runs: readonly ShareRun[], metadataVersion: number): StoredBlock {
  const isPacked = needsLevel16Forms(metadataVersion);
  const written = isPacked ? runs.map(packState) : runs;
  const hasPauses = written.some(({ pausedUntilMs }) => pausedUntilMs > 0);
  return {
    block,
    starts: written.map(({ offset }) => offset - block * OFFSETS_PER_SHARE_BLOCK),
    lengths: written.map(({ length }) => length),
    deliveries: written.map(({ deliveries }) => deliveries),
    notBeforeMs: written.some(({ notBeforeMs }) => notBeforeMs > 0) ? written.map(({ notBeforeMs }) => notBeforeMs) : [],
    pausedUntilMs: hasPauses ? written.map(({ pausedUntilMs }) => pausedUntilMs) : [],
    pauseMs: hasPauses ? written.map(({ pauseMs }) => pauseMs) : [],
    states: isPacked ? [] : written.map(({ state }) => STORED_STATES[state]),
  };
}

/** The block as mirrors read it. They pass it to a cluster that may run any level, so it keeps the form of level 16. */
export function shareBlockForMirror(stored: StoredBlock): ShareBlock {
  return stored.states.length === 0 ? stored : encodeShareBlock(stored.block, decodeShareBlock(stored), 16);
}

// Up to metadata.version 16 a block has no field for states. A special delivery time means backlog, and a huge delivery count means dead.

const BACKLOG_MARK_MS = 1;
const FAILED_TOO_OFTEN = MAX_SHARE_DELIVERIES + 1;
const REJECTED = 2 * FAILED_TOO_OFTEN;

function packState(run: ShareRun): ShareRun {
  if (run.state === "backlog") return { ...run, notBeforeMs: BACKLOG_MARK_MS };
  const added = run.state === "rejected" ? REJECTED : run.state === "failed too often" ? FAILED_TOO_OFTEN : 0;
  return { ...run, deliveries: Math.min(run.deliveries, MAX_SHARE_DELIVERIES) + added };
}

function unpackState(run: ShareRun): ShareRun {
  if (run.notBeforeMs === BACKLOG_MARK_MS) return { ...run, state: "backlog", notBeforeMs: 0 };
  if (run.deliveries < FAILED_TOO_OFTEN) return run;
  return { ...run, state: run.deliveries < REJECTED ? "failed too often" : "rejected", deliveries: run.deliveries % FAILED_TOO_OFTEN };
}
