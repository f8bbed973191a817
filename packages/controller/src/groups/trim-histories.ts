import type { PendingEntry } from "../state/pending-entry.ts";

/** Trimming visits every group, so it goes down to this part of the limit and is then not needed for a while. */
const TRIMMED_PART = 0.9;
const MAX_REMOVED_PER_ENTRY = 5_000;

/**
 * Removes events while the histories of all groups have more than `limit`: first those of empty groups, and first those of the group that
 * has been quiet longest. A group always keeps its newest event. The next event's number follows from it, and without it a controller that
 * has loaded a checkpoint would count differently from one that has replayed the removal.
 */
export function trimHistories(entry: PendingEntry, limit: number): void {
  const { groups } = entry.state;
  if (groups.olderEventCount <= limit) return;
  let surplus = Math.min(MAX_REMOVED_PER_ENTRY, groups.olderEventCount - Math.floor(limit * TRIMMED_PART));
  const trimmable = [...groups.all()]
    .filter(({ history }) => history.size > 1)
    .sort((one, other) => Math.sign(one.members.size) - Math.sign(other.members.size) || one.record.changedMs - other.record.changedMs);
  for (const { record, history } of trimmable)
    for (const { number } of [...history.after(0)].slice(0, -1)) {
      if (surplus-- === 0) return;
      entry.write({ case: "removeGroupEvent", value: { group: record.group, number } });
    }
}
