import { pb, type Uuid } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";

const PAUSED_UNTIL = "retention.paused.until.ms";

export function writeRetentionPause(entry: PendingEntry, topicId: Uuid, untilMs: number): void {
  const value = { resourceType: pb.ResourceType.RESOURCE_TOPIC, resource: topicId, name: PAUSED_UNTIL, value: String(Math.floor(untilMs)) };
  entry.write({ case: "config", value });
}

/**
 * Extends the pauses of retention by the time between a restore and the cluster's first start, in which nobody could look at the records.
 * Call this before a new active controller writes its event: only the first one finds the restore as the newest event.
 */
export function beginRetentionPauses(entry: PendingEntry): void {
  const { events, topics } = entry.state;
  const newest = events.get(events.lastNumber);
  if (newest?.kind !== "founded") return;
  for (const { id, configs } of [...topics.all()]) {
    const leftMs = Number(configs.get(PAUSED_UNTIL)) - newest.timeMs;
    if (leftMs > 0) writeRetentionPause(entry, id, Math.min(entry.decidedAtMs + leftMs, Number.MAX_SAFE_INTEGER));
  }
}
