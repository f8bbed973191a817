import { type GroupFacts, jobCounts } from "./facts.ts";
import { judgeTrend } from "./trend.ts";
import { bad, type DurationText, good, type GroupVerdict, listed, PATIENCE_MS, plural, unknown } from "./verdict.ts";

/** For this long after a job has failed for good, that is the verdict. */
const RECENTLY_DEAD_MS = 600_000;

/** Says whether the jobs of a share group get done. A job that is dead has left the lag, but is no success. */
export function judgeShareGroup(facts: GroupFacts, time: DurationText): GroupVerdict {
  const { described, jobs } = facts;
  if (!facts.hasExtensions) return unknown("Unknown", "The Kafka protocol does not tell how the jobs of a share group fare.");
  if (jobs.length === 0) return unknown("Not begun", "No worker has fetched a job yet.");
  const offline = jobs.filter(({ left }) => left === null);
  if (offline.length > 0) return bad("No leader", `The leader of ${listed(offline)} does not respond, so the jobs there are unknown.`);
  const { unfinished, ready, taken, delayed, failing, givenUp } = jobCounts(jobs);
  const workers = described.members.length;
  if (workers === 0 && ready + failing > 0) return bad("No members", "No worker of the group is running, so its jobs wait.");
  const blocked = jobs.filter(({ blockedReason }) => blockedReason !== undefined);
  if (blocked.length > 0) return bad("Blocked", `The group gets no later jobs from ${listed(blocked)}.`);

  const oldestMs = jobs.reduce((oldest, each) => Math.max(oldest, each.oldestMs ?? 0), 0);
  const oldest = oldestMs < PATIENCE_MS ? "" : ` The oldest unfinished job is ${time(oldestMs)} old.`;
  const sinceDeadMs = jobs.reduce((least, each) => Math.min(least, each.sinceDeadMs ?? least), Number.POSITIVE_INFINITY);
  const lastDeath = Number.isFinite(sinceDeadMs) ? `, the last one ${time(Math.max(1000, sinceDeadMs))} ago` : "";
  const dead = givenUp === 0 ? "" : ` At least ${plural(givenUp, "job has", "jobs have")} failed for good${lastDeath}.`;
  const retried = failing === 0 ? "" : ` ${plural(failing, "job has failed and is", "jobs have failed and are")} being retried.`;
  if (sinceDeadMs < RECENTLY_DEAD_MS) return bad("Dead jobs", `${dead}${retried}`.trim());
  if (failing > 0 && oldest !== "") return bad("Failing", `${retried}${oldest}${dead}`.trim());

  // Delayed jobs are old by design, and count as lag. So age and trend tell something only if most of the lag is ready.
  const hasBacklog = ready > 0 && (oldest !== "" || jobs.some((each) => each.oldestMs === null));
  const trend = hasBacklog && ready > delayed ? judgeTrend(facts, unfinished, "Jobs", time) : null;
  if (trend?.tone === "bad") return trend;
  if (failing > 0) return unknown("Retrying", `${retried}${dead}`.trim());
  if (workers === 0 && unfinished > 0) return unknown("No members", "Only delayed jobs are left, but no worker is running.");
  if (jobs.some((each) => each.taken === null && each.left !== 0))
    return unknown("Measuring", `No worker has fetched from the leader of every partition yet.${oldest}`);
  // Brokers forget the counts of a group without workers, and those of an earlier version do not keep all of them.
  const mayHideFailures = jobs.some((each) =>
    each.taken === null ? facts.hasDeadLetterTopic : each.failing === null && (each.givenUp ?? 0) + (each.repeated ?? 0) > 0,
  );
  if (mayHideFailures)
    return unknown(unfinished === 0 ? "No jobs left" : "Unknown", `Some jobs have failed, and it is unknown how recently.${oldest}`);
  if (trend !== null) return trend;
  if (hasBacklog && (delayed === 0 || ready > taken)) return unknown("Behind", `Measuring whether the workers are catching up.${oldest}`);
  if (taken > 0 && delayed === 0 && oldest !== "")
    return unknown("Long jobs", `The workers hold ${plural(taken, "job", "jobs")}, and may be busy or stuck.${oldest}${dead}`);
  if (ready + taken > 0) return good("Working", `${plural(workers, "worker is", "workers are")} processing the jobs.${dead}`);
  return good("Caught up", `${delayed > 0 ? "Only delayed jobs are left." : "No job is left."}${dead}`);
}
