import { getOrCreate } from "@ottla/host";
import { Violation } from "./violation.ts";

/** How long a new leader waits for a member, as specified in docs/internals/mechanisms/share-groups.md. */
const HANDOVER_MS = 15_000;

/** A leader of a partition, in one epoch. */
export interface Leadership {
  readonly leaderEpoch: number;
  /** No election after this epoch was unclean. */
  readonly completeSinceEpoch: number;
}

interface Lock {
  readonly member: string;
  readonly deliveries: number;
  readonly leaderEpoch: number;
  readonly sinceMs: number;
  untilMs: number;
}

/**
 * Checks that a new leader of a partition does not deliver a record while a worker is running it under the lock of an earlier leader (J9).
 * The exceptions are an unclean election, and a worker that has not reached the new leader within the handover.
 */
export class RunningJobs {
  readonly #name: string;
  /** For each offset, the lock from the latest leader that has locked the record. */
  readonly #locks = new Map<number, Lock>();
  /** The locks whose record a worker is running. */
  readonly #running = new WeakSet<Lock>();
  /** By leader epoch, when the leader first loaded the group's state, and which members have reported their locks to it. */
  readonly #handovers = new Map<number, { readonly sinceMs: number; readonly reported: Set<string> }>();

  constructor(name: string) {
    this.#name = name;
  }

  onLoaded({ leaderEpoch }: Leadership, nowMs: number): void {
    getOrCreate(this.#handovers, leaderEpoch, () => ({ sinceMs: nowMs, reported: new Set<string>() }));
  }

  onReported({ leaderEpoch }: Leadership, member: string): void {
    this.#handovers.get(leaderEpoch)?.reported.add(member);
  }

  /** Called when a worker begins a record that the leader of `leaderEpoch` has delivered.
   * @returns the function to call when the worker has ended it, or knows that its lock has expired */
  onBegun(offset: number, deliveries: number, leaderEpoch: number): () => void {
    const lock = this.#locks.get(offset);
    if (lock?.deliveries !== deliveries || lock.leaderEpoch !== leaderEpoch) return () => {};
    this.#running.add(lock);
    return () => void this.#running.delete(lock);
  }

  /** @returns the violation, if the record is running */
  onAcquired(leader: Leadership, offset: number, lock: Omit<Lock, "leaderEpoch">): Violation | null {
    const { leaderEpoch, completeSinceEpoch } = leader;
    const before = this.#locks.get(offset);
    // A leader that has been replaced without noticing cannot know what its successor has delivered.
    if (before !== undefined && before.leaderEpoch > leaderEpoch) return null;
    this.#locks.set(offset, { ...lock, leaderEpoch });
    const handover = this.#handovers.get(leaderEpoch);
    if (before === undefined || handover === undefined || !this.#running.has(before) || lock.sinceMs >= before.untilMs) return null;
    if (before.leaderEpoch === leaderEpoch || before.leaderEpoch < completeSinceEpoch || before.sinceMs >= handover.sinceMs) return null;
    if (!handover.reported.has(before.member) && lock.sinceMs - handover.sinceMs >= HANDOVER_MS) return null;
    return new Violation(
      "J9",
      `the leader of epoch ${leaderEpoch} gave ${this.#name}@${offset} to ${lock.member}, while ${before.member} is running it under a lock of epoch ${before.leaderEpoch}`,
    );
  }

  /** Called when a leader has renewed a member's lock, or given it back. */
  onExtended(member: string, offset: number, untilMs: number): void {
    const lock = this.#locks.get(offset);
    if (lock?.member === member) lock.untilMs = untilMs;
  }

  /** Called when a leader has ended a member's lock. */
  onEnded(member: string, offset: number): void {
    this.onExtended(member, offset, Number.NEGATIVE_INFINITY);
  }
}
