// How the state of a job is stored at the controllers, and what a new leader makes of it.
import type { ShareRun } from "@ottla/protocol";
import { initialState, type Job, type JobState, type Pause } from "./job.ts";

/** A moment on both clocks of this broker. */
export interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** The stored end of a pause is rounded up to a multiple of this, so that jobs that failed together are stored as one run. */
const STORED_PAUSE_RESOLUTION_MS = 1_000;

export function pauseFrom({ monotonicMs, wallMs }: Moment, pauseMs: number): Pause {
  const pausedUntilMs = Math.ceil((wallMs + pauseMs) / STORED_PAUSE_RESOLUTION_MS) * STORED_PAUSE_RESOLUTION_MS;
  return { endMs: monotonicMs + pauseMs, pausedUntilMs, pauseMs };
}

/** Whether the controllers must learn of a transition. Only the end of a lock or of a job matters to the next leader. */
export function mustBeStored(before: JobState, after: JobState): boolean {
  if (after.kind === "done") return true;
  if (before.kind !== "locked" || after.kind === "locked") return false;
  return after.kind !== "available" || after.deliveries === before.deliveries;
}

/** The jobs in a range of offsets, merged into runs of consecutive offsets that are stored alike. */
export function storedRuns(jobs: ReadonlyMap<number, Job>, from: number, until: number): ShareRun[] {
  const runs: (Omit<ShareRun, "length"> & { length: number })[] = [];
  for (let offset = from; offset < until; offset++) {
    const current = jobs.get(offset)?.state;
    if (current === undefined || current.kind === "done") continue;
    const reason = current.kind === "awaiting dead letter" ? current.reason : "available";
    const state = reason === "corrupt" ? "rejected" : reason;
    // The stored count includes only deliveries that have ended. So a leader change uses up no delivery attempt, and the next leader can
    // tell that a member which reclaims a lock with a higher count is still processing the job.
    const deliveries = current.deliveries - (current.kind === "locked" ? 1 : 0);
    const wait = current.kind === "waiting" ? current : null;
    const notBeforeMs = wait?.for === "delivery time" ? wait.notBeforeMs : 0;
    const pausedUntilMs = wait?.for === "retry" ? wait.pausedUntilMs : 0;
    const pauseMs = wait?.for === "retry" ? wait.pauseMs : 0;
    const last = runs.at(-1);
    const isAlike = last?.state === state && last.deliveries === deliveries && last.notBeforeMs === notBeforeMs;
    if (isAlike && last.pausedUntilMs === pausedUntilMs && last.pauseMs === pauseMs && last.offset + last.length === offset) last.length++;
    else runs.push({ offset, length: 1, state, deliveries, notBeforeMs, pausedUntilMs, pauseMs });
  }
  return runs;
}

/** The state of each job of a stored run. */
export function restoredState({ state, deliveries, notBeforeMs, pausedUntilMs, pauseMs }: ShareRun, now: Moment): JobState {
  if (state === "rejected" || state === "failed too often") return { kind: "awaiting dead letter", deliveries, reason: state };
  // If the clocks of the previous leader and this one disagree, a pause of seconds must not become one of hours.
  const leftMs = Math.min(pausedUntilMs - now.wallMs, pauseMs);
  const pause = leftMs > 0 ? { endMs: now.monotonicMs + leftMs, pausedUntilMs: Math.ceil(now.wallMs + leftMs), pauseMs } : null;
  return initialState(deliveries, notBeforeMs > now.wallMs ? notBeforeMs : 0, pause);
}
