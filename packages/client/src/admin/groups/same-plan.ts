import { ProtocolError } from "@ottla/protocol";
import type { PlannedOffset } from "./api.ts";

/**
 * Refuses a plan that would no longer do what it says.
 * @param current a plan for the same offsets that was made just now
 * @throws ProtocolError POLICY_VIOLATION
 */
export function requireSamePlan(group: string, plan: readonly PlannedOffset[], current: readonly PlannedOffset[]): void {
  const planned = new Map(plan.map((each) => [`${each.topic}-${each.partition}`, each]));
  for (const now of current) {
    const label = `${now.topic}-${now.partition}`;
    const change = changeOf(label, planned.get(label) ?? now, now);
    if (change !== null) throw new ProtocolError("POLICY_VIOLATION", `Group "${group}" was not reset, because ${change} since the preview`);
  }
}

function changeOf(label: string, before: PlannedOffset, now: PlannedOffset): string | null {
  if (now.topicId !== before.topicId) return `topic "${now.topic}" was deleted and created again`;
  if (now.committed !== before.committed)
    return `its offset in ${label} has changed from ${before.committed ?? "none"} to ${now.committed ?? "none"}`;
  if (now.jobs && before.jobs && (now.jobs.dropped > before.jobs.dropped || now.jobs.repeated > before.jobs.repeated))
    return `its jobs in ${label} have changed`;
  // A consumer would not start there but follow its `offsetReset`, which may skip all records.
  return now.outside === null ? null : `the record at offset ${now.outside} of ${label} was deleted`;
}
