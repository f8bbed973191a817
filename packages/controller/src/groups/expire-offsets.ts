import { pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { removeOffsets } from "./write-offsets.ts";
import { topicsReadBy } from "./consumer/subscriptions.ts";

const MAX_EXPIRED_PER_ENTRY = 1000;
const MINUTE_MS = 60_000;

/**
 * Removes offsets whose retention time is over, and groups that have neither members nor offsets, as many as fit one entry of the log.
 * @returns whether more are left to remove
 */
export function expireOffsets(entry: PendingEntry, retentionMinutes: number): boolean {
  const expired = firstOf(expiredOffsets(entry.state, entry.decidedAtMs, retentionMinutes * MINUTE_MS), MAX_EXPIRED_PER_ENTRY);
  removeOffsets(entry, expired);
  const hasMoreGroups = removeAbandonedGroups(entry);
  return expired.length === MAX_EXPIRED_PER_ENTRY || hasMoreGroups;
}

/** Removes groups that have neither members nor offsets, as many as fit one entry of the log.
 * @returns whether more may be left to remove */
export function removeAbandonedGroups(entry: PendingEntry): boolean {
  const abandoned = firstOf(abandonedGroups(entry.state), MAX_EXPIRED_PER_ENTRY);
  for (const group of abandoned) entry.write({ case: "removeGroup", value: { group } });
  return abandoned.length === MAX_EXPIRED_PER_ENTRY;
}

function firstOf<T>(items: Iterable<T>, limit: number): T[] {
  const first: T[] = [];
  for (const item of items) if (first.push(item) === limit) break;
  return first;
}

/** Yields the ids of the groups that have neither members nor offsets. A group's `record` is its own metadata, such as its id and type. */
function* abandonedGroups({ offsets, groups }: State): Iterable<string> {
  for (const { record, members } of groups.all()) {
    // The state does not show whether a share group is still in use, so a share group stays until it is deleted explicitly.
    if (record.type === pb.GroupType.SHARE) continue;
    if (members.size === 0 && !offsets.ofGroup(record.group)) yield record.group;
  }
}

/**
 * Offsets of topics that the group subscribes to never expire. For other offsets, retention counts from the last commit, or from when the
 * group became empty if that is later.
 */
function* expiredOffsets(state: State, nowMs: number, retentionMs: number): Iterable<pb.OffsetRecord> {
  for (const [id, ofGroup] of state.offsets.groups()) {
    const group = state.groups.get(id);
    const isLive = group !== undefined && group.members.size > 0;
    const subscribed = isLive ? topicsReadBy(state, group) : new Set<Uuid>();
    // null: the subscriptions of the members cannot be decoded, so all offsets of the group are kept.
    if (subscribed === null) continue;
    const emptySinceMs = isLive ? 0 : (group?.record.changedMs ?? 0);
    for (const offset of ofGroup) {
      const retainedSinceMs = Math.max(offset.commitTimeMs, emptySinceMs);
      // An offset with a `retentionMs` of 0 has no retention time of its own.
      if (retainedSinceMs + (offset.retentionMs || retentionMs) < nowMs && !subscribed.has(uuidFromBytes(offset.topicId))) yield offset;
    }
  }
}
