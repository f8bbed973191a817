// The progress of a share group that a mirror copies from another cluster (M5).
import { METADATA_VERSION_WITH_MIRRORS } from "@ottla/metadata";
import {
  OFFSETS_PER_SHARE_BLOCK,
  type pb,
  ProtocolError,
  SHARE_BACKLOG_MARK_MS,
  shareProgressOrigin,
  shareProgressOriginFields,
  type Uuid,
} from "@ottla/protocol";
import { requireMetadataVersion } from "../../cluster/metadata-version.ts";
import type { PendingEntry } from "../../state/pending-entry.ts";
import { findPartition } from "../../topics/find-topic.ts";
import { isMirror } from "../../topics/mirrors.ts";

/** The leader loads each unfinished record into memory. It has little more than 100,000 when it finds them itself. */
const MAX_UNFINISHED = 300_000;
const NO_RUNS = { starts: [], lengths: [], deliveries: [], notBeforeMs: [], pausedUntilMs: [], pauseMs: [] };
const LISTS = ["starts", "lengths", "deliveries", "notBeforeMs", "pausedUntilMs", "pauseMs"] as const;

/** Whether the group has fetched or was reset in this cluster. The start that a subscription implies is neither. */
export function isOwnProgress(record: pb.ShareProgressRecord): boolean {
  const { by } = shareProgressOrigin(record);
  return by === "leader" || (by === "reset" && (record.end > 0 || (record.end === 0 && record.reset > 0)));
}

/** Call this when a mirror becomes writable. The copies refer to the records that it has now, and to none that replace them. */
export function bindCopiesToEpochs(entry: PendingEntry, topicId: Uuid): void {
  for (const { record } of [...entry.state.shareProgress.ofTopic(topicId)]) {
    if (record === null || shareProgressOrigin(record).by !== "mirror") continue;
    const { leaderEpoch } = findPartition(entry.state, record.topicId, record.partition);
    entry.write({ case: "shareProgress", value: { ...record, ...shareProgressOriginFields("mirror", leaderEpoch) } });
  }
}

/** Writes only the blocks that differ, because delayed jobs stay the same over many copies.
 * @throws ProtocolError NON_EMPTY_GROUP if it would replace the group's own progress or a newer copy, INVALID_REQUEST */
export function copyProgress(entry: PendingEntry, group: string, copy: pb.ShareProgressCopy): void {
  const { topicId, partition, endOffset: end, blocks, seenReset } = copy;
  requireMetadataVersion(entry.state, METADATA_VERSION_WITH_MIRRORS, "Share groups can be copied");
  const stored = findPartition(entry.state, topicId, partition);
  checkBlocks(copy);
  const key = { group, topicId, partition };
  const before = entry.state.shareProgress.get(key);
  if ((before?.record && isOwnProgress(before.record)) || (before?.record?.reset ?? 0) !== seenReset)
    throw new ProtocolError("NON_EMPTY_GROUP", `Cannot copy the progress of share group "${group}": it has newer progress in this cluster`);
  const left = new Map(before?.blocks);
  const earlier = before?.record && shareProgressOrigin(before.record);
  // A copy after the finish still refers to the records from before it.
  const finishEpoch = earlier?.by === "mirror" ? earlier.epoch : stored.leaderEpoch;
  const origin = shareProgressOriginFields("mirror", isMirror(entry.state.topics.of(stored).configs) ? -1 : finishEpoch);
  entry.write({ case: "shareProgress", value: { ...key, end, reset: seenReset + 1, ...origin } });
  for (const block of blocks) {
    const present = left.get(block.block);
    left.delete(block.block);
    if (present === undefined || !isSameBlock(present, block)) entry.write({ case: "shareBlock", value: { ...block, ...key } });
  }
  for (const block of left.keys()) entry.write({ case: "shareBlock", value: { ...key, block, ...NO_RUNS } });
}

function isSameBlock(one: pb.ShareBlock, other: pb.ShareBlock): boolean {
  return LISTS.every((list) => one[list].length === other[list].length && one[list].every((value, at) => value === other[list][at]));
}

function checkBlocks({ blocks, endOffset }: pb.ShareProgressCopy): void {
  let next = 0;
  let unfinished = 0;
  for (const each of blocks) {
    const { block, starts, lengths, notBeforeMs } = each;
    const invalid = (why: string): ProtocolError =>
      new ProtocolError("INVALID_REQUEST", `Cannot copy block ${block} of a share group: ${why}`);
    if (starts.length === 0 || LISTS.some((list) => each[list].length > 0 && each[list].length !== starts.length))
      throw invalid("it must have runs, and each of its lists a value for every run or for none");
    const base = block * OFFSETS_PER_SHARE_BLOCK;
    const limit = Math.min(endOffset, base + OFFSETS_PER_SHARE_BLOCK);
    for (const [at, start] of starts.entries()) {
      const length = lengths[at] ?? 0;
      if (length === 0 || base + start < next || base + start + length > limit)
        throw invalid(
          `the run of ${length} records at offset ${base + start} must not be empty, and must lie between ${next} and ${limit}`,
        );
      next = base + start + length;
      unfinished += notBeforeMs[at] === SHARE_BACKLOG_MARK_MS ? 1 : length;
    }
    if (unfinished > MAX_UNFINISHED) throw invalid(`a partition may have at most ${MAX_UNFINISHED} unfinished records`);
    next = limit;
  }
}
