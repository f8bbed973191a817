// What can happen to a job, which is a record of a share group (KIP-932). It is usually available, then locked by a member, then done. It
// may have to wait before any delivery. A job that is rejected or fails too often is dead. If the group has a dead-letter topic, the job
// then awaits its dead letter, and otherwise it is done at once.
//
// A leader change or a restart takes every job back to what the controllers have stored (see `stored-runs.ts`). They store no locks, and a
// job stays done only if they have committed that. A reset of the group's offsets discards all jobs.
import { MAX_SHARE_DELIVERIES, RECLAIMING_MEMBER_PREFIX, type ShareRun } from "@ottla/protocol";

/** A record that a share group has read from the log. */
export interface Job {
  readonly offset: number;
  /** A hash of the key; null for jobs whose order does not matter. */
  readonly key: number | null;
  /** Only `Jobs` writes this field, and only with a result of {@link transition}. */
  state: JobState;
}

export type JobState =
  | (Counts & { readonly kind: "available" })
  | (Counts & { readonly kind: "locked"; readonly lock: Lock })
  | (Counts & { readonly kind: "waiting" } & Wait)
  /** The job is dead: it is never delivered again, and the broker has yet to write it to the group's dead-letter topic. */
  | (Counts & { readonly kind: "awaiting dead letter"; readonly reason: DeadReason })
  /**
   * A "dropped" job is dead and has no dead letter. Retention or an administrator has deleted the record of a "removed" job, and compaction
   * that of a "compacted" one. A job that is done holds up the next one of its key until the controllers have committed that it is done.
   */
  | { readonly kind: "done"; readonly how: "accepted" | "dead-lettered" | "dropped" | "removed" | "compacted" };

interface Counts {
  /** The delivery count. It includes the running delivery of a locked job. */
  readonly deliveries: number;
  /**
   * How many deliveries in a row to workers of `@ottla/client` have ended with a lost lock; undefined if none ever has, and 0 after the
   * end of such a row. The next worker is told, so that it can dead-letter a job that crashes its workers, and spare the jobs that were
   * prefetched with it. The count is not stored.
   */
  readonly crashes?: number | undefined;
}

type Wait =
  /** The time that its producer has set, on the wall clock. This is the only state in which a job does not hold up others of its key. */
  | { readonly for: "delivery time"; readonly notBeforeMs: number }
  | ({ readonly for: "retry" } & Pause)
  /** An earlier job of its key is not done, or the controllers have not committed yet that it is. */
  | { readonly for: "key" }
  /**
   * The job was set aside for one of two reasons. Its record is in the object store and cannot be read yet, or this broker is a new leader
   * and still waits for the members to reclaim their locks (see `LockHandover`).
   */
  | { readonly for: "resumption" };

export interface Pause extends Pick<ShareRun, "pausedUntilMs" | "pauseMs"> {
  /** The end of the pause on the monotonic clock, so that setting the wall clock does not change it. `pausedUntilMs` is only stored. */
  readonly endMs: number;
}

export interface Lock {
  readonly member: string;
  /** The delivery count cannot identify a lock: after an untouched release, the next lock has the same count. */
  readonly id: number;
  /** The id that the member has given to the fetch that took the lock; 0 if there is none. */
  readonly fetchId: number;
  /** When the lock expires, on the monotonic clock. */
  readonly untilMs: number;
}

export type DeadReason = "failed too often" | "rejected" | "corrupt";

/** The settings of a group that decide when a job is dead, and what becomes of it then. */
export interface JobRules {
  readonly deliveryLimit: number;
  readonly hasDeadLetterTopic: boolean;
}

export type JobEvent =
  | { readonly kind: "acquired"; readonly lock: Lock }
  /**
   * A member asks for the lock that an earlier leader gave it for this delivery. With `mayDisplace`, a later delivery takes the lock from
   * another member. That is right while a new leader waits for reclaims, because the other member's lock had expired at the earlier leader.
   */
  | {
      readonly kind: "reclaimed";
      readonly lock: Lock;
      readonly deliveries: number;
      readonly mayDisplace: boolean;
      readonly rules: JobRules;
    }
  | { readonly kind: "renewed"; readonly untilMs: number }
  | { readonly kind: "accepted" }
  /**
   * The member has rejected the job. `isDeadLettered` says that it has written a dead letter itself, so the job does not count as
   * dropped. If the group has a dead-letter topic, the broker still writes one there.
   */
  | { readonly kind: "rejected"; readonly isDeadLettered: boolean; readonly rules: JobRules }
  /** The member has failed to process the job, and gives it back for another attempt. That ends a row of `crashes`. */
  | { readonly kind: "released"; readonly pause: Pause | null; readonly rules: JobRules }
  /** The member has not begun to process the job, so this delivery does not count. */
  | { readonly kind: "released untouched"; readonly pause: Pause | null }
  /** The lock has expired, or its member has left or died. */
  | { readonly kind: "lock lost"; readonly rules: JobRules }
  /** The broker has written the dead letter, or has given up on writing it. */
  | { readonly kind: "dead letter ended"; readonly isWritten: boolean }
  /** The start of the log has passed the job. This ends neither a lock nor the wait for a dead letter. */
  | { readonly kind: "removed" }
  /** The fetch that has locked the job did not find its record in the log. */
  | { readonly kind: "not found"; readonly how: "removed" | "compacted" }
  /** The fetch that has locked the job found that nobody can read its batch. */
  | { readonly kind: "corrupt"; readonly rules: JobRules }
  /** "due" says that the delivery time has come, or that the pause before the retry is over. */
  | { readonly kind: "due" | "key blocked" | "key freed" | "set aside" | "resumed" };

// States are never changed, so the two that nearly every job passes through are shared.
const NEW: JobState = { kind: "available", deliveries: 0, crashes: undefined };
const ACCEPTED: JobState = { kind: "done", how: "accepted" };

/** Returns the state of a job after an event; null if the event does not apply in this state, which then stays as it is. */
export function transition(state: JobState, event: JobEvent): JobState | null {
  if (state.kind === "done") return null;
  if (state.kind === "awaiting dead letter")
    return event.kind === "dead letter ended" ? { kind: "done", how: event.isWritten ? "dead-lettered" : "dropped" } : null;
  const { deliveries, crashes } = state;

  if (event.kind === "reclaimed") {
    const { lock, mayDisplace, rules } = event;
    // The member has sent its request again.
    if (state.kind === "locked" && state.lock.member === lock.member && deliveries === event.deliveries) return state;
    // A delivery that is counted already is over: its lock has expired, or the member has released the job.
    if (event.deliveries <= deliveries || (state.kind === "locked" && !mayDisplace)) return null;
    if (event.deliveries > Math.max(appliesLimitItself(lock) ? MAX_SHARE_DELIVERIES : rules.deliveryLimit, deliveries + 1)) return null;
    // This also ends a wait. The stored end of a pause is rounded up, and clocks differ, so the earlier leader may have ended it already.
    return { kind: "locked", deliveries: event.deliveries, crashes, lock };
  }

  if (state.kind === "locked") {
    const { lock } = state;
    switch (event.kind) {
      case "renewed":
        return { kind: "locked", deliveries, crashes, lock: { ...lock, untilMs: event.untilMs } };
      case "accepted":
        return ACCEPTED;
      case "rejected":
        return dead(deliveries, "rejected", event.rules, event.isDeadLettered);
      case "corrupt":
        return dead(deliveries, "corrupt", event.rules);
      case "released":
        return afterFailure(lock, { deliveries, crashes: crashes === undefined ? undefined : 0 }, event.rules, event.pause);
      case "released untouched":
        return deliverable({ deliveries: deliveries - 1, crashes }, event.pause);
      case "lock lost":
        return afterFailure(lock, { deliveries, crashes: appliesLimitItself(lock) ? (crashes ?? 0) + 1 : crashes }, event.rules, null);
      case "not found":
        return { kind: "done", how: event.how };
      default:
        // In particular, a member may still acknowledge a job that was removed from the log.
        return null;
    }
  }

  const awaited = state.kind === "waiting" ? state.for : null;
  switch (event.kind) {
    case "acquired":
      return awaited === null ? { kind: "locked", deliveries: deliveries + 1, crashes, lock: event.lock } : null;
    case "removed":
      return { kind: "done", how: "removed" };
    case "due":
      return awaited === "delivery time" || awaited === "retry" ? deliverable(state) : null;
    case "key blocked":
      // A job that waits for a time gets this event again when it is due.
      return awaited === null || awaited === "resumption" ? { kind: "waiting", for: "key", deliveries, crashes } : null;
    case "key freed":
      return awaited === "key" ? deliverable(state) : null;
    case "set aside":
      return awaited === null ? { kind: "waiting", for: "resumption", deliveries, crashes } : null;
    case "resumed":
      return awaited === "resumption" ? deliverable(state) : null;
    default:
      return null;
  }
}

/** The first state of a job that is read from the log or restored.
 * @param notBeforeMs its delivery time; 0 if there is none or it has passed */
export function initialState(deliveries: number, notBeforeMs: number, pause: Pause | null = null): JobState {
  if (pause === null && notBeforeMs > 0) return { kind: "waiting", for: "delivery time", deliveries, notBeforeMs };
  return pause === null && deliveries === 0 ? NEW : deliverable({ deliveries }, pause);
}

function deliverable({ deliveries, crashes }: Counts, pause: Pause | null = null): JobState {
  if (pause === null) return { kind: "available", deliveries, crashes };
  const { endMs, pausedUntilMs, pauseMs } = pause;
  return { kind: "waiting", for: "retry", deliveries, crashes, endMs, pausedUntilMs, pauseMs };
}

function afterFailure(lock: Lock, counts: Counts, rules: JobRules, pause: Pause | null): JobState {
  const isDead = counts.deliveries >= rules.deliveryLimit && !appliesLimitItself(lock);
  return isDead ? dead(counts.deliveries, "failed too often", rules) : deliverable(counts, pause);
}

function dead(deliveries: number, reason: DeadReason, { hasDeadLetterTopic }: JobRules, isDeadLettered = false): JobState {
  if (hasDeadLetterTopic) return { kind: "awaiting dead letter", deliveries, reason };
  return { kind: "done", how: isDeadLettered ? "dead-lettered" : "dropped" };
}

/**
 * Whether the member is a worker of `@ottla/client`, which dead-letters a job after its own number of attempts. The broker must not give up
 * such a member's job, because the group's limit may be lower than that number, and the job would get no dead letter.
 */
function appliesLimitItself({ member }: Lock): boolean {
  return member.startsWith(RECLAIMING_MEMBER_PREFIX);
}
