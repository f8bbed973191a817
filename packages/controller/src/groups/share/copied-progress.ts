// The progress of a share group that a mirror copies from another cluster (M5).
import {
  decodeShareBlock,
  encodeShareBlock,
  OFFSETS_PER_SHARE_BLOCK,
  type pb,
  ProtocolError,
  shareProgressOrigin,
  shareProgressOriginFields,
  type ShareRun,
  type Uuid,
} from "@ottla/protocol";
import { metadataVersionOf } from "../../cluster/metadata-version.ts";
import type { PendingEntry } from "../../state/pending-entry.ts";
import { findPartition } from "../../topics/find-topic.ts";
import { isMirror } from "../../topics/mirrors.ts";

/** The leader loads each unfinished record into memory. It has little more than 100,000 when it finds them itself. */
const MAX_UNFINISHED = 300_000;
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
  const write = (block: number, runs: readonly ShareRun[]): void =>
    entry.write({ case: "shareBlock", value: { ...key, ...encodeShareBlock(block, runs, metadataVersionOf(entry.state)) } });
  for (const block of blocks) {
    const present = left.get(block.block);
    left.delete(block.block);
    const runs = decodeShareBlock(block);
    if (present === undefined || JSON.stringify(decodeShareBlock(present)) !== JSON.stringify(runs)) write(block.block, runs);
  }
  for (const block of left.keys()) write(block, []);
}

function checkBlocks({ blocks, endOffset }: pb.ShareProgressCopy): void {
  let next = 0;
  let unfinished = 0;
  for (const each of blocks) {
    const { block, starts } = each;
    const invalid = (why: string): ProtocolError =>
      new ProtocolError("INVALID_REQUEST", `Cannot copy block ${block} of a share group: ${why}`);
    if (starts.length === 0 || LISTS.some((list) => each[list].length > 0 && each[list].length !== starts.length))
      throw invalid("it must have runs, and each of its lists a value for every run or for none");
    const limit = Math.min(endOffset, (block + 1) * OFFSETS_PER_SHARE_BLOCK);
    for (const { offset, length, state } of decodeShareBlock(each)) {
      if (length === 0 || offset < next || offset + length > limit)
        throw invalid(`the run of ${length} records at offset ${offset} must not be empty, and must lie between ${next} and ${limit}`);
      next = offset + length;
      unfinished += state === "backlog" ? 1 : length;
    }
    if (unfinished > MAX_UNFINISHED) throw invalid(`a partition may have at most ${MAX_UNFINISHED} unfinished records`);
    next = limit;
  }
}
