import { pb } from "@ottla/protocol";
import type { JobEvent, JobRules } from "../jobs/job.ts";
import { type Moment, pauseFrom } from "../jobs/stored-runs.ts";

const { ACCEPT, REJECT, RENEW } = pb.ShareOutcome_Kind;

/** What an acknowledgement means for each of its jobs.
 * @param untilMs when a renewed lock expires */
export function eventOf(
  { kind, pauseMs, untouched, deadLettered }: pb.ShareOutcome,
  rules: JobRules,
  now: Moment,
  untilMs: number,
): JobEvent {
  if (kind === ACCEPT) return { kind: "accepted" };
  if (kind === REJECT) return { kind: "rejected", isDeadLettered: deadLettered === true, rules };
  if (kind === RENEW) return { kind: "renewed", untilMs };
  const pause = pauseMs > 0 ? pauseFrom(now, pauseMs) : null;
  return untouched ? { kind: "released untouched", pause } : { kind: "released", pause, rules };
}

/** The first offset whose lock more than one of the acknowledgements would end; null if there is none. */
export function firstRepeatedOffset(outcomes: readonly pb.ShareOutcome[]): number | null {
  const ending = outcomes.filter(({ kind }) => kind !== RENEW).sort((one, other) => one.firstOffset - other.firstOffset);
  return ending.find(({ firstOffset }, at) => firstOffset <= (ending[at - 1]?.lastOffset ?? -1))?.firstOffset ?? null;
}
