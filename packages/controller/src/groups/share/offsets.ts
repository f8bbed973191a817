import { OFFSETS_PER_SHARE_BLOCK, type pb, ProtocolError, shareBlockForMirror, shareProgressOrigin, uuidFromBytes } from "@ottla/protocol";
import { metadataVersionOf } from "../../cluster/metadata-version.ts";
import type { Context } from "../../commands/context.ts";
import { outcomeOf } from "../../commands/outcome.ts";
import type { PartitionProgress } from "../../state/share-progress.ts";
import { checkGroupId } from "../group-id.ts";
import { copyProgress, isOwnProgress } from "./copied-progress.ts";
import { createShareGroup, requireShareGroup, shareGroupExists } from "./group.ts";
import { LEVEL_WITH_RESET_MODES, resetProgress } from "./reset.ts";
import { requireNoShareMembers } from "./stored-members.ts";
import { allProgress, progressIn, updateSubscriptionAfterReset } from "./subscriptions.ts";

/** Limit on the runs of unfinished records in one response. A partition has little more than 100,000. */
const MAX_LISTED_RUNS = 300_000;
const NOT_BEGUN = { startOffset: -1, endOffset: -1, unfinished: 0, activity: undefined, stored: undefined, drained: false };

/** Returns the progress of a share group in each partition.
 * @throws ProtocolError GROUP_ID_NOT_FOUND, MESSAGE_TOO_LARGE */
export function describeShareOffsets(
  { entry }: Context,
  { group, partitions, withBlocks }: pb.DescribeShareOffsetsCall,
): pb.DescribeShareOffsetsAnswer {
  requireShareGroup(entry, group);
  let listedRuns = 0;
  const list = ({ blocks }: PartitionProgress): pb.ShareBlock[] => {
    if (!withBlocks) return [];
    for (const { starts } of blocks.values()) listedRuns += starts.length;
    if (listedRuns > MAX_LISTED_RUNS)
      throw new ProtocolError(
        "MESSAGE_TOO_LARGE",
        `Cannot list more than ${MAX_LISTED_RUNS} runs of unfinished records: name fewer partitions`,
      );
    return Array.from(blocks.values(), shareBlockForMirror).sort((one, other) => one.block - other.block);
  };
  const level = metadataVersionOf(entry.state);
  const described =
    partitions.length === 0
      ? allProgress(entry.state, group).flatMap((each) => describe(each, list(each), level) ?? [])
      : partitions.map(({ topicId, partition }) => {
          const progress = progressIn(entry.state, { group, topicId, partition });
          return (progress && describe(progress, list(progress), level)) ?? { topicId, partition, ...NOT_BEGUN };
        });
  return { partitions: described, supportsCopies: true };
}

/**
 * The group's offsets in one partition. Null if there is no `record`, the metadata record that holds the end offset of the group's
 * progress.
 */
function describe({ record, blocks }: PartitionProgress, listed: pb.ShareBlock[], level: number): pb.ShareOffset | null {
  if (!record) return null;
  // Each block covers a fixed range of offsets and lists the runs of unfinished records in it, all below `record.end`. The group's start
  // offset is that of the first unfinished record.
  let [startOffset, unfinished] = [record.end, 0];
  for (const { block, starts, lengths } of blocks.values()) {
    startOffset = Math.min(startOffset, block * OFFSETS_PER_SHARE_BLOCK + (starts[0] ?? 0));
    for (const length of lengths) unfinished += length;
  }
  const stored = {
    reset: record.reset,
    own: isOwnProgress(record),
    leaderEpoch: shareProgressOrigin(record).epoch,
    blocks: listed,
    supportsResetModes: level >= LEVEL_WITH_RESET_MODES,
  };
  return {
    topicId: record.topicId,
    partition: record.partition,
    startOffset,
    endOffset: record.end,
    unfinished,
    activity: undefined,
    stored,
    drained: false,
  };
}

/** Sets the start offsets of a share group. A missing group is created, so that offsets can be set before the first member joins.
 * @throws ProtocolError GROUP_ID_NOT_FOUND for a group of another type, INVALID_GROUP_ID, NON_EMPTY_GROUP */
export function alterShareOffsets(context: Context, { group, partitions, copies }: pb.AlterShareOffsetsCall): pb.AlterShareOffsetsAnswer {
  const { entry, shareMembers } = context;
  checkGroupId(group);
  if (!shareGroupExists(entry, group)) createShareGroup(context, { group, topics: [], initialConfigs: [] });
  requireNoShareMembers(shareMembers, group, `change the offsets of share group "${group}"`);
  const outcomes = partitions.map((each) => ({
    topicId: each.topicId,
    partition: each.partition,
    ...outcomeOf(() => resetProgress(entry, group, each)),
  }));
  for (const copy of copies)
    outcomes.push({ topicId: copy.topicId, partition: copy.partition, ...outcomeOf(() => copyProgress(entry, group, copy)) });
  const changedTopics = new Set(outcomes.flatMap(({ topicId, errorCode }) => (errorCode === 0 ? uuidFromBytes(topicId) : [])));
  for (const topicId of changedTopics) updateSubscriptionAfterReset(context, group, topicId);
  return { partitions: outcomes };
}
