import { OFFSETS_PER_SHARE_BLOCK, type pb } from "@ottla/protocol";
import type { UnfinishedRun } from "../jobs/unfinished-run.ts";

/**
 * Decodes one block of a share group's progress. The controllers store the records that the group has not finished in blocks of
 * OFFSETS_PER_SHARE_BLOCK offsets, as runs of consecutive records in the same state.
 */
export function decodeRuns(record: pb.ShareBlockRecord): UnfinishedRun[] {
  const { block, starts, lengths, deliveries, notBeforeMs, pausedUntilMs, pauseMs } = shareBlockForMirror(record);
  return starts.map((start, at) => ({
    offset: block * OFFSETS_PER_SHARE_BLOCK + start,
    length: lengths[at] ?? 0,
    deliveries: deliveries[at] ?? 0,
    // These lists are stored empty if all their values are 0.
    notBeforeMs: notBeforeMs[at] ?? 0,
    pausedUntilMs: pausedUntilMs[at] ?? 0,
    pauseMs: pauseMs[at] ?? 0,
  }));
}

/**
 * Builds the record that the controllers store for one block, which is a fixed range of offsets. It lists the runs of unfinished records
 * in that range. The controllers delete a block that has no runs.
 */
export function encodeRuns(
  { group, topicId, partition }: Pick<pb.ShareBlockRecord, "group" | "topicId" | "partition">,
  block: number,
  runs: readonly UnfinishedRun[],
): pb.ShareBlockRecord {
  const storesPauses = runs.some(({ pausedUntilMs }) => pausedUntilMs > 0);
  return {
    group,
    topicId,
    partition,
    block,
    starts: runs.map(({ offset }) => offset - block * OFFSETS_PER_SHARE_BLOCK),
    lengths: runs.map(({ length }) => length),
    deliveries: runs.map(({ deliveries }) => deliveries),
    notBeforeMs: runs.some(({ notBeforeMs }) => notBeforeMs > 0) ? runs.map(({ notBeforeMs }) => notBeforeMs) : [],
    pausedUntilMs: storesPauses ? runs.map(({ pausedUntilMs }) => pausedUntilMs) : [],
    pauseMs: storesPauses ? runs.map(({ pauseMs }) => pauseMs) : [],
    states: [],
  };
}
