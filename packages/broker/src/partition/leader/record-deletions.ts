import { ProtocolError } from "@ottla/protocol";
import type { InSync } from "./in-sync.ts";
import type { Replica } from "../replica.ts";

/** How long the leader waits for its followers to delete first. */
const FOLLOWER_DELETE_TIMEOUT_MS = 1000;

interface Waiter {
  isDone(): boolean;
  settle(error: ProtocolError | null): void;
}

/**
 * Deletes the oldest records of a partition at all replicas, at the leader last. A deletion is complete when no replica that is alive or
 * could be elected leader still has the records.
 */
export class RecordDeletions {
  readonly #replica: Replica;
  /** What the leader knows of the other replicas and their logs. */
  readonly #inSync: InSync;
  readonly #announce: () => void;
  #waiters: Waiter[] = [];
  /** The offset up to which the followers were last told to delete. */
  #announced = 0;

  /** @param announce sends {@link followerLogStartOffset} to the followers */
  constructor(replica: Replica, inSync: InSync, announce: () => void) {
    this.#replica = replica;
    this.#inSync = inSync;
    this.#announce = announce;
  }

  get isWaiting(): boolean {
    return this.#waiters.length > 0;
  }

  /** The log start offset that the followers are told to adopt. */
  get followerLogStartOffset(): number {
    return Math.max(this.#announced, this.#replica.log.startOffset);
  }

  /**
   * Tells the followers to delete the records below `offset`. The caller deletes them at the leader afterwards (invariant P18 in
   * docs/internals/invariants.md). If the leader deleted first and then failed, the next leader could return records that consumers already
   * know to be deleted.
   *
   * Resolves when the followers that the leader is replicating to have deleted the records, when the timeout passes, or when {@link fail}
   * is called.
   */
  async deleteAtFollowers(offset: number): Promise<void> {
    if (offset > this.#announced) {
      this.#announced = offset;
      this.#announce();
    }
    await this.#waitUntil(
      () => !this.#inSync.attachedFollowerHasRecordsBefore(offset),
      FOLLOWER_DELETE_TIMEOUT_MS,
      () => null,
    );
  }

  /**
   * Waits until the leader has durably deleted the records below `offset`, and no replica that is alive or could be elected still has them.
   * Never rejects.
   * @returns null on success; an error after the timeout, or the error passed to {@link fail}
   */
  whenDeletedEverywhere(offset: number, timeoutMs: number): Promise<ProtocolError | null> {
    return this.#waitUntil(
      () => this.#replica.log.durableStart >= offset && this.#inSync.replicasWithRecordsBefore(offset).length === 0,
      Math.max(0, timeoutMs),
      () => this.#timedOut(offset),
    );
  }

  /**
   * Resolves the waits that are now complete. Call this when the start of a log has moved, or when a replica was fenced, added or removed.
   */
  resolveCompleted(): void {
    for (const waiter of this.#waiters) if (waiter.isDone()) waiter.settle(null);
  }

  /** Ends all pending waits with `error`. */
  fail(error: ProtocolError): void {
    for (const waiter of this.#waiters) waiter.settle(error);
  }

  #waitUntil(isDone: () => boolean, timeoutMs: number, timedOut: () => ProtocolError | null): Promise<ProtocolError | null> {
    if (isDone()) return Promise.resolve(null);
    return new Promise((resolve) => {
      const waiter: Waiter = {
        isDone,
        settle: (error) => {
          timer.cancel();
          this.#waiters = this.#waiters.filter((other) => other !== waiter);
          resolve(error);
        },
      };
      const timer = this.#replica.environment.timeouts.after(timeoutMs, () => waiter.settle(timedOut()));
      this.#waiters.push(waiter);
      this.#replica.requestReview();
    });
  }

  #timedOut(offset: number): ProtocolError {
    const behind = this.#inSync.replicasWithRecordsBefore(offset);
    return new ProtocolError(
      "REQUEST_TIMED_OUT",
      `The records of ${this.#replica.name} below offset ${offset} are deleted at its leader, but not yet at brokers ${behind.join(", ")}: delete them again once those brokers are in sync or no longer hold the partition`,
    );
  }
}
