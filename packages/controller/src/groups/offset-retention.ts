// The retention time of a committed offset is only the least time for which it is kept. Losing an offset changes what its group reads
// even if the log has moved past it, because a consumer may then start at the end. So an offset stays until its topic or group is
// deleted, or until the cluster needs the room (see unused-groups.ts).
import { type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Group } from "../state/groups.ts";
import { topicsReadBy } from "./consumer/subscriptions.ts";

const MINUTE_MS = 60_000;

export interface RetentionContext {
  readonly entry: Pick<PendingEntry, "state" | "decidedAtMs">;
  readonly config: NodeConfig;
}

/** The retention time counts from the commit, or from when the group became empty if that is later. */
export function isPastRetention({ entry, config }: RetentionContext, group: Group | undefined, offset: pb.OffsetRecord): boolean {
  const emptySinceMs = group?.members.size === 0 ? group.record.changedMs : 0;
  // An offset with a `retentionMs` of 0 has no retention time of its own.
  const retentionMs = offset.retentionMs || config.offsetsRetentionMinutes * MINUTE_MS;
  return Math.max(offset.commitTimeMs, emptySinceMs) + retentionMs < entry.decidedAtMs;
}

/**
 * The group's offsets in the topics that it no longer uses: no member subscribes to the topic, and all its offsets are past their retention
 * time. A commit for one partition thus protects the quiet partitions of the same topic.
 */
export function unusedOffsets(context: RetentionContext, id: string): pb.OffsetRecord[] {
  const { state } = context.entry;
  const group = state.groups.get(id);
  const offsets = [...(state.offsets.ofGroup(id) ?? [])];
  if (!offsets.some((offset) => isPastRetention(context, group, offset))) return [];
  const used = group === undefined ? new Set<Uuid>() : topicsReadBy(state, group);
  // The subscriptions of the members cannot be decoded, so they may read any topic.
  if (used === null) return [];
  for (const offset of offsets) if (!isPastRetention(context, group, offset)) used.add(uuidFromBytes(offset.topicId));
  return used.size === 0 ? offsets : offsets.filter(({ topicId }) => !used.has(uuidFromBytes(topicId)));
}
