import { ATTEMPTS, groups, kindOf } from "./job.ts";
import type { JobEvent } from "./journal.ts";
import type { SentJob } from "./sender.ts";

/** How long a worker has a job for itself without saying anything. */
const LOCK_MS = 30_000;
const IN_TRANSIT_MS = 1_000;

/** What a process wrote, and when it was killed. */
export interface Witness {
  readonly events: readonly JobEvent[];
  readonly killedMs: number;
}

export interface History {
  readonly sent: readonly SentJob[];
  readonly witnesses: readonly Witness[];
  /** The places of the jobs in the dead-letter topic, as {@link placeOf} names them. */
  readonly deadLetters: ReadonlySet<string>;
  readonly nodeKills: readonly { readonly nodeId: number; readonly atMs: number }[];
  /**
   * Whether a job of a living worker may run again after a leader change or an expired lock. That happens on a machine that is far too
   * busy, where a worker cannot report in time.
   */
  readonly allowsRepeats: boolean;
  /** Whether a partition may have got another leader between two times. */
  hasNewLeader(partition: number, fromMs: number, untilMs: number): boolean;
}

type Cause = "workerKilled" | "leaderKilled" | "leaderMoved" | "lockEnded" | "unexplained";

export interface Verdict {
  readonly done: number;
  readonly deadLetters: number;
  /** Jobs that were begun again although they had not failed, by the reason. */
  readonly again: Readonly<Record<Cause, number>>;
  readonly faults: readonly { readonly kind: "lost" | "repeated" | "overtaken"; readonly text: string }[];
}

/** One call of a worker's function. */
interface Run {
  readonly receivedMs: number;
  readonly begunMs: number;
  readonly attempt: number;
  readonly node: number;
  readonly killedMs: number;
  failedMs: number;
  doneMs: number;
  knownMs: number;
}

export function placeOf({ group, partition, offset }: Pick<JobEvent, "group" | "partition" | "offset">): string {
  return `${group} ${partition}-${offset}`;
}

/** Judges what became of every acknowledged job in both groups. */
export function judge(history: History): Verdict {
  const { sent, witnesses, deadLetters, allowsRepeats } = history;
  const runs = runsOf(witnesses);
  const faults: Verdict["faults"][number][] = [];
  const counts = { done: 0, deadLetters: 0 };
  const repeats = { workerKilled: 0, leaderKilled: 0, leaderMoved: 0, lockEnded: 0, unexplained: 0 };
  for (const group of Object.values(groups))
    for (const job of sent) {
      const place = placeOf({ group, ...job });
      const ofJob = runs.get(place) ?? [];
      if (ofJob.some(({ doneMs }) => doneMs < Infinity)) counts.done++;
      else if (deadLetters.has(place)) counts.deadLetters++;
      else faults.push({ kind: "lost", text: `job ${job.job} (${place}) was never done: ${JSON.stringify(ofJob)}` });
      for (const [at, again] of ofJob.entries()) {
        const before = ofJob[at - 1];
        if (before === undefined) continue;
        const text = `job ${job.job} (${place}): ${JSON.stringify([before, again])}`;
        if (before.knownMs < Infinity) faults.push({ kind: "repeated", text: `after its worker was told that it is done, ${text}` });
        if (before.knownMs < Infinity || before.failedMs < Infinity) continue;
        const cause = causeOf(history, job.partition, before, again);
        repeats[cause]++;
        if (cause === "unexplained" || (cause !== "workerKilled" && !allowsRepeats))
          faults.push({ kind: "repeated", text: `${cause}, ${text}` });
      }
    }
  faults.push(...overtaken(sent, runs));
  return { ...counts, again: repeats, faults };
}

/** Why a job that had not failed was begun again. */
function causeOf({ nodeKills, hasNewLeader }: History, partition: number, before: Run, again: Run): Cause {
  if (before.killedMs <= again.receivedMs) return "workerKilled";
  if (before.node !== again.node || hasNewLeader(partition, before.receivedMs, again.receivedMs)) {
    // A response may still be on its way to the worker when its sender is killed.
    const fromMs = before.receivedMs - IN_TRANSIT_MS;
    const wasKilled = nodeKills.some(({ nodeId, atMs }) => nodeId === before.node && atMs >= fromMs && atMs <= again.receivedMs);
    return wasKilled ? "leaderKilled" : "leaderMoved";
  }
  return again.attempt > before.attempt && again.receivedMs - before.receivedMs >= LOCK_MS ? "lockEnded" : "unexplained";
}

/** The runs of each job, in the order in which workers got it. */
function runsOf(witnesses: readonly Witness[]): Map<string, Run[]> {
  const runs = new Map<string, Run[]>();
  for (const { events, killedMs } of witnesses) {
    const received = new Map<string, JobEvent>();
    const latest = new Map<string, Run>();
    for (const event of events) {
      const { kind, attempt, atMs } = event;
      const place = placeOf(event);
      const run = latest.get(place);
      if (kind === "received") received.set(place, event);
      else if (kind === "begun") {
        const { atMs: receivedMs, node } = received.get(place) ?? event;
        const begun = { receivedMs, node, begunMs: atMs, attempt, killedMs };
        const next: Run = { ...begun, failedMs: Infinity, doneMs: Infinity, knownMs: Infinity };
        latest.set(place, next);
        const ofJob = runs.get(place) ?? [];
        ofJob.push(next);
        runs.set(place, ofJob);
      } else if (run) run[`${kind}Ms`] = atMs;
    }
  }
  for (const ofJob of runs.values()) ofJob.sort((one, other) => one.receivedMs - other.receivedMs);
  return runs;
}

/**
 * Finds jobs that began before the one before them with the same key had ended. Those that were sent for later have no place in this order.
 */
function overtaken(sent: readonly SentJob[], runs: ReadonlyMap<string, readonly Run[]>): Verdict["faults"][number][] {
  const group = groups.keyed;
  const faults: Verdict["faults"][number][] = [];
  const last = new Map<string, { readonly job: SentJob; readonly endMs: number }>();
  for (const job of sent.filter(({ job }) => kindOf(job) !== "later").sort((one, other) => one.offset - other.offset)) {
    const ofJob = runs.get(placeOf({ group, ...job })) ?? [];
    // A job may have no recorded run: if its workers were killed too often, it has reached the delivery limit and is not delivered again.
    if (ofJob.length === 0) continue;
    const beginMs = Math.min(...ofJob.map(({ begunMs }) => begunMs));
    const ends = ofJob.map(({ doneMs, failedMs, attempt }) => (attempt >= ATTEMPTS ? Math.min(doneMs, failedMs) : doneMs));
    const before = last.get(job.key);
    if (before && before.endMs < Infinity && beginMs < before.endMs)
      faults.push({
        kind: "overtaken",
        text: `job ${job.job} (${placeOf({ group, ...job })}) began ${(before.endMs - beginMs).toFixed(1)} ms before the end of job ${before.job.job} (offset ${before.job.offset}) with the same key`,
      });
    last.set(job.key, { job, endMs: Math.min(...ends) });
  }
  return faults;
}
