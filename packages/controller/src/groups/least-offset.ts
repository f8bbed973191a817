import { type pb, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { isPastRetention, unusedOffsets } from "./offset-retention.ts";

/** Finds the lowest committed offset of a partition. Unused offsets do not count, or an abandoned group would keep tombstones for ever. */
export function readLeastOffset(context: Context, command: pb.ReadLeastOffsetCommand): pb.ReadLeastOffsetReply {
  const { offsets, groups } = context.entry.state;
  const topicId = uuidFromBytes(command.topicId);
  let least: number | undefined;
  for (const group of offsets.groupsOf(topicId)) {
    const committed = offsets.get(group, topicId, command.partition);
    if (committed === undefined || committed.offset >= (least ?? Infinity)) continue;
    const isUnused =
      isPastRetention(context, groups.get(group), committed) &&
      unusedOffsets(context, group).some((unused) => uuidFromBytes(unused.topicId) === topicId);
    if (!isUnused) least = committed.offset;
  }
  return { offset: least };
}
