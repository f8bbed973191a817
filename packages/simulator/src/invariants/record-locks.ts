import type { LockObserver } from "@ottla/broker";
import { assert, pb } from "@ottla/protocol";
import type { RetryPauses, ShareLeader } from "./retry-pauses.ts";
import type { Leadership, RunningJobs } from "./running-jobs.ts";
import { Violation } from "./violation.ts";

export interface ChecksAcrossLeaders {
  readonly pauses: RetryPauses;
  readonly jobs: RunningJobs;
}

/**
 * Checks that a leader never lets a second member of the share group acquire a record while it is locked (J4 of
 * docs/internals/invariants.md). A lock ends when it expires, when its member accepts, releases or rejects the record, or when that member
 * leaves.
 */
export class RecordLocks implements LockObserver, ShareLeader {
  readonly leaderEpoch: number;
  readonly #leadership: Leadership;
  readonly #pauses: RetryPauses;
  readonly #jobs: RunningJobs;
  /** When each list of acknowledgements was applied. */
  readonly #acknowledgedMs = new WeakMap<readonly pb.ShareOutcome[], number>();
  readonly #name: string;
  readonly #nowMs: () => number;
  readonly #report: (violation: Violation) => void;
  /** The locks, by offset. `reclaimed` is the delivery count of a lock that came from an earlier leader. */
  readonly #locks = new Map<number, { readonly member: string; readonly untilMs: number; readonly reclaimed?: number }>();

  /** @param name the partition's name, for messages
   * @param checks shared by all leaders of the partition */
  constructor(
    name: string,
    leadership: Leadership,
    { pauses, jobs }: ChecksAcrossLeaders,
    nowMs: () => number,
    report: (violation: Violation) => void,
  ) {
    this.leaderEpoch = leadership.leaderEpoch;
    this.#leadership = leadership;
    this.#jobs = jobs;
    jobs.onLoaded(leadership, nowMs());
    this.#pauses = pauses;
    this.#name = name;
    this.#nowMs = nowMs;
    this.#report = report;
  }

  /** Called by the partition's leader when a member acquires the offset ranges in `taken`, which are then locked until `untilMs`. */
  onAcquired(member: string, taken: readonly pb.TakenRecords[], untilMs: number): void {
    for (const { firstOffset, lastOffset, deliveries } of taken)
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const lock = this.#locks.get(offset);
        if (lock !== undefined && this.#nowMs() < lock.untilMs) {
          const leftMs = Math.ceil(lock.untilMs - this.#nowMs());
          this.#report(
            new Violation(
              "J4",
              `${this.#name}@${offset} was given to ${member}, while ${lock.member} holds its lock for another ${leftMs} ms`,
            ),
          );
        }
        this.#locks.set(offset, { member, untilMs });
        const tooEarly = this.#pauses.onAcquired(this, offset, this.#nowMs());
        if (tooEarly !== null) this.#report(tooEarly);
        const running = this.#jobs.onAcquired(this.#leadership, offset, { member, deliveries, sinceMs: this.#nowMs(), untilMs });
        if (running !== null) this.#report(running);
      }
  }

  /** A reclaimed lock may only replace the reclaimed lock of an earlier delivery, which had ended under an earlier leader. */
  onReclaimed(member: string, locks: readonly pb.ReclaimedLock[], untilMs: number): void {
    this.#jobs.onReported(this.#leadership, member);
    for (const { offset, deliveries } of locks) {
      const lock = this.#locks.get(offset);
      const isHeld = lock !== undefined && this.#nowMs() < lock.untilMs;
      if (isHeld && lock.member === member) continue;
      if (isHeld && (lock.reclaimed ?? Infinity) >= deliveries)
        this.#report(new Violation("J4", `${member} has reclaimed ${this.#name}@${offset}, while ${lock.member} holds its lock`));
      this.#locks.set(offset, { member, untilMs, reclaimed: deliveries });
      this.#jobs.onExtended(member, offset, untilMs);
    }
  }

  /** @param untilMs the new expiry time of the locks that are renewed */
  onAcknowledged(member: string, outcomes: readonly pb.ShareOutcome[], untilMs: number): void {
    this.#acknowledgedMs.set(outcomes, this.#nowMs());
    for (const { firstOffset, lastOffset, kind } of outcomes)
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const lock = this.#locks.get(offset);
        if (lock?.member !== member) continue;
        if (kind === pb.ShareOutcome_Kind.RENEW) {
          this.#locks.set(offset, { ...lock, untilMs });
          this.#jobs.onExtended(member, offset, untilMs);
        } else this.#end(member, offset);
      }
  }

  onConfirmed(outcomes: readonly pb.ShareOutcome[]): void {
    const acknowledgedMs = this.#acknowledgedMs.get(outcomes);
    assert(acknowledgedMs !== undefined, `acknowledgements of ${this.#name} were confirmed without being applied`);
    this.#pauses.onConfirmed(this, outcomes, acknowledgedMs);
  }

  onMemberLeft(member: string): void {
    for (const [offset, lock] of this.#locks) if (lock.member === member) this.#end(member, offset);
  }

  #end(member: string, offset: number): void {
    this.#locks.delete(offset);
    this.#jobs.onEnded(member, offset);
  }
}
