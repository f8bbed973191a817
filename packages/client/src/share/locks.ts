import { createChildSignal, delay } from "@ottla/runtime";
import { pb, ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { HeldRecord } from "./held-record.ts";
import type { Outcome, Acknowledger } from "./outcomes.ts";
import type { StartedRecords } from "./started-records.ts";

/** How many rounds of renewals take place within one lock duration. */
const ROUNDS_PER_LOCK = 3;

/** Renews the locks of a share consumer's records while they are processed, and aborts a record's signal when its lock is lost. */
export class LockRenewer {
  readonly #cluster: Cluster;
  readonly #acknowledger: Acknowledger;
  readonly #started: StartedRecords;
  readonly #held = new Set<HeldRecord>();
  /** Records whose renewal the broker has not granted yet, each with the round in which it was requested. */
  readonly #renewing = new WeakMap<HeldRecord, number>();
  /**
   * Counts the rounds of renewals. Expiry is judged by rounds, not by the clock: while the event loop is blocked, a worker thread renews
   * the locks, so they do not expire although time passes.
   */
  #round = 0;
  #lockMs = 30_000;
  #lockMsChanged = new AbortController();

  constructor(cluster: Cluster, acknowledger: Acknowledger, started: StartedRecords) {
    this.#cluster = cluster;
    this.#acknowledger = acknowledger;
    this.#started = started;
  }

  /** The lock duration, which brokers report in their fetch responses. */
  get lockMs(): number {
    return this.#lockMs;
  }

  set lockMs(lockMs: number) {
    if (lockMs === this.#lockMs) return;
    this.#lockMs = lockMs;
    this.#lockMsChanged.abort();
  }

  add(held: HeldRecord): void {
    this.#held.add(held);
  }

  /** Stops renewing the lock of a record and acknowledges it. Resolves as {@link Acknowledger.acknowledge} does. */
  async acknowledge(held: HeldRecord, outcome: Outcome): Promise<ProtocolError | null> {
    this.#held.delete(held);
    const error = await this.#acknowledger.acknowledge(held, outcome, this.#lockMs);
    this.#started.delete(held);
    return error;
  }

  /** Renews locks until the signal aborts. */
  async renewUntilAborted(signal: AbortSignal): Promise<void> {
    const { clock } = this.#cluster.host;
    while (!signal.aborted) {
      const pauseMs = this.#lockMs / ROUNDS_PER_LOCK;
      const changed = (this.#lockMsChanged = new AbortController()).signal;
      using round = createChildSignal(signal);
      await delay(clock, pauseMs, AbortSignal.any([round.signal, changed])).catch(() => {});
      // A new lock duration cuts the pause short, because the old pause may be too long for it. Start over with a pause that fits.
      if (changed.aborted) continue;
      this.#round++;
      for (const held of this.#held) {
        const requestedRound = this.#renewing.get(held);
        if (requestedRound === undefined) {
          // Renew the lock, unless it is still fresh: the record was received (`sinceMs`) less than half a pause ago.
          // The renewal is not awaited, so that an unresponsive broker does not delay the renewals at other brokers.
          if (clock.monotonicMs() - held.sinceMs >= pauseMs / 2) void this.#renew(held);
        } else if (this.#round - requestedRound >= ROUNDS_PER_LOCK - 1) {
          // The renewal has still not been granted. The lock was last renewed one round before that request, which is now ROUNDS_PER_LOCK
          // rounds ago. That is a whole lock duration, so the lock expires about now.
          const why = `Broker ${held.node} has not renewed the lock of this record within the lock duration of ${this.#lockMs} ms`;
          this.#markLost(held, new ProtocolError("REQUEST_TIMED_OUT", why));
        }
      }
    }
  }

  /**
   * Call this when the metadata has changed. A new leader of a partition does not know the former leader's locks and redelivers those
   * records at once, so their locks count as lost.
   */
  dropLocksOfFormerLeaders(): void {
    for (const held of this.#held) {
      const { topicId, topic, partition } = held.at;
      const leader = this.#cluster.metadata.partition(topicId, partition)?.leader;
      if (leader !== held.node)
        this.#markLost(
          held,
          new ProtocolError("NOT_LEADER_OR_FOLLOWER", `Broker ${held.node} does not lead ${topic}-${partition} any more`),
        );
    }
  }

  async #renew(held: HeldRecord): Promise<void> {
    this.#renewing.set(held, this.#round);
    // The renewal is retried until the broker responds or is no longer the leader; `renewUntilAborted` notices when that takes too long.
    const error = await this.#acknowledger.acknowledge(held, { kind: pb.ShareOutcome_Kind.RENEW }, Infinity);
    // INVALID_REQUEST means that the group allows no renewals. Leave the record in `#renewing`, so that `renewUntilAborted` marks it as
    // lost on expiry.
    if (error?.error === "INVALID_REQUEST") return;
    this.#renewing.delete(held);
    if (error !== null) this.#markLost(held, error);
  }

  /** Signals to the record's callback that the lock is lost, unless the record was acknowledged or lost meanwhile. */
  #markLost(held: HeldRecord, why: ProtocolError): void {
    if (!this.#held.delete(held)) return;
    this.#started.delete(held);
    held.markLost(why);
  }
}
