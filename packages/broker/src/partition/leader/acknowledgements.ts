import type { Clock } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import type { Timeouts } from "../../timeouts.ts";
import { CommitQueue, type ProduceWaiter } from "./commit-queue.ts";

const ACKNOWLEDGED: Promise<ProtocolError | null> = Promise.resolve(null);

/**
 * The producers that wait for the acknowledgement of their batches: with acks=-1 until the high watermark has passed the batch, otherwise
 * until the leader has stored it as durably as the flush policy requires. With acks=0 no response is sent, but the request keeps its memory
 * until then.
 */
export class Acknowledgements {
  readonly #clock: Clock;
  readonly #timeouts: Timeouts;
  readonly #partitionName: () => string;
  /** Returns an error while too few replicas are in sync, otherwise null. */
  readonly #tooFewInSyncError: () => ProtocolError | null;
  /**
   * All batches above the high watermark, even those that no producer waits for, because waiting fetches are told how many bytes become
   * committed.
   */
  readonly #awaitingCommit = new CommitQueue();
  /** The batches with acks=1 or 0 that this replica has not yet stored as durably as the flush policy requires. */
  readonly #awaitingLeader = new CommitQueue();

  constructor(clock: Clock, timeouts: Timeouts, partitionName: () => string, tooFewInSyncError: () => ProtocolError | null) {
    this.#clock = clock;
    this.#timeouts = timeouts;
    this.#partitionName = partitionName;
    this.#tooFewInSyncError = tooFewInSyncError;
  }

  /** Until when a producer has waited for the oldest uncommitted batch with acks=-1: Infinity while it waits, -Infinity without one. */
  get commitAwaitedUntilMs(): number {
    return this.#awaitingCommit.oldestAwaitedUntilMs;
  }

  /** Waits for the acknowledgement of a batch that was just appended. Resolves with null on success, otherwise with the error. */
  waitForAppended(endOffset: number, bytes: number, acks: number, timeoutMs: number): Promise<ProtocolError | null> {
    if (acks !== -1) this.#awaitingCommit.push(endOffset, bytes, null); // without a waiter, only to count the bytes
    return new Promise((resolve) => {
      const queue = acks === -1 ? this.#awaitingCommit : this.#awaitingLeader;
      queue.push(endOffset, bytes, this.#waiter(resolve, endOffset, acks, timeoutMs));
    });
  }

  /** Waits for the acknowledgement of a batch that its producer has sent again.
   * @param acknowledgedOffset the offset below which batches with these `acks` are acknowledged already */
  waitForResent(endOffset: number, acks: number, timeoutMs: number, acknowledgedOffset: number): Promise<ProtocolError | null> {
    if (endOffset <= acknowledgedOffset) return ACKNOWLEDGED;
    return new Promise((resolve) => {
      const queue = acks === -1 ? this.#awaitingCommit : this.#awaitingLeader;
      queue.pushResend(endOffset, this.#waiter(resolve, endOffset, acks, timeoutMs));
    });
  }

  /** Acknowledges the acks=1 batches below `offset`, because this replica has now stored them as durably as the flush policy requires. */
  acknowledgeStored(offset: number): void {
    this.#awaitingLeader.settleBelow(offset, null);
  }

  /** Acknowledges the batches below `offset`, the new high watermark.
   * @returns the number of newly committed bytes */
  acknowledgeCommitted(offset: number): number {
    return this.#awaitingCommit.settleBelow(offset, null);
  }

  /** Fails the producers of the batches at these offsets, which are lost. */
  failWithin(from: number, until: number, error: ProtocolError): void {
    for (const queue of [this.#awaitingLeader, this.#awaitingCommit]) queue.settleWithin(from, until, error);
  }

  /**
   * Fails all waiting producers with `error`, but keeps their batches in the queue: if a producer resends one, it may still be
   * acknowledged.
   */
  failWaitersOnly(error: ProtocolError): void {
    this.failWithin(-Infinity, Infinity, error);
  }

  /** Fails all waiting producers, whose batches will not be acknowledged here. */
  fail(error: ProtocolError): void {
    this.#awaitingLeader.fail(error);
    this.#awaitingCommit.fail(error);
  }

  /**
   * Creates the waiter for a producer, which times out after `timeoutMs`. Invariant P15 (docs/internals/invariants.md): if too few replicas
   * are in sync at that time, the error says so.
   */
  #waiter(resolve: (error: ProtocolError | null) => void, endOffset: number, acks: number, timeoutMs: number): ProduceWaiter {
    const expire = (): void => {
      waiter.expiredAtMs = this.#clock.monotonicMs();
      resolve(
        (acks === -1 ? this.#tooFewInSyncError() : null) ??
          new ProtocolError(
            "REQUEST_TIMED_OUT",
            `The batch at offset ${endOffset - 1} of ${this.#partitionName()} was appended, but not acknowledged within ${timeoutMs} ms: whether it survives is not known`,
          ),
      );
    };
    const waiter: ProduceWaiter = { settle: resolve, timer: this.#timeouts.after(timeoutMs, expire) };
    return waiter;
  }
}
