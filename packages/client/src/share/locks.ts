import { createChildSignal, delay, withLastError } from "@ottla/runtime";
import { pb, ProtocolError, RECLAIMED_LOCK_ID } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import { type HeldRecord, partitionKey } from "./held-record.ts";
import type { Outcome, Acknowledger } from "./outcomes.ts";
import { NOT_STARTED, type StartedRecords } from "./started-records.ts";

/** How many rounds of renewals take place within one lock duration. */
const ROUNDS_PER_LOCK = 3;
/** The pause before an outcome is sent again, or before the next check whether its lock has reached the new leader. */
const RETRY_MS = 100;

/** Renews the locks of a share consumer's records while they are processed, and aborts a record's signal when its lock is lost. */
export class LockRenewer {
  /** The brokers that may hold record locks for this member. */
  readonly nodes = new Set<number>();
  readonly #cluster: Cluster;
  readonly #acknowledger: Acknowledger;
  readonly #started: StartedRecords;
  /** The records that are queued or running. */
  readonly #held = new Set<HeldRecord>();
  /** The records that have run, until a leader has confirmed their outcome. */
  readonly #unconfirmed = new Set<HeldRecord>();
  /** One timer for all outcomes that wait, which may be thousands. */
  #pause: Promise<void> | null = null;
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
    // The response may have been on its way while this member told a new leader which records it has.
    this.#dropUnlessReclaimable(held);
  }

  /** How many records have run, but would run again if this process were killed now. */
  get unconfirmedCount(): number {
    return this.#unconfirmed.size;
  }

  /** The records whose locks this member wants to keep. */
  all(): HeldRecord[] {
    return [...this.#held, ...this.#unconfirmed];
  }

  /** Stops renewing the lock of a record and acknowledges it. Resolves as {@link Acknowledger.acknowledge} does. */
  async acknowledge(held: HeldRecord, outcome: Outcome): Promise<ProtocolError | null> {
    // An untouched release without a pause changes nothing that is stored, so it need not be sent to a new leader.
    const changesNothing = outcome.untouched === true && outcome.pauseMs === undefined;
    if (this.#held.delete(held) && !changesNothing) this.#unconfirmed.add(held);
    const error = await this.#sendToLeader(held, outcome, this.#lockMs, this.#unconfirmed);
    this.#unconfirmed.delete(held);
    this.#started.delete(held);
    return held.isFinished ? null : error;
  }

  /** Like {@link Acknowledger.flush}, and also waits for the outcomes whose locks are on their way to a new leader. */
  async flush(): Promise<void> {
    await this.#acknowledger.flush();
    while (this.#unconfirmed.size > 0) await Promise.all([this.#acknowledger.flush(), this.#pause]);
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
          const cause = this.#acknowledger.lastError(held.node);
          this.markLost(held, new ProtocolError("REQUEST_TIMED_OUT", withLastError(why, cause), { cause }));
        }
      }
    }
  }

  /**
   * Call this when the metadata has changed. Of the records from a former leader, only those that were started are reclaimed. The new
   * leader delivers the others again, which uses up no attempt.
   */
  dropLocksOfFormerLeaders(): void {
    for (const held of this.#held) this.#dropUnlessReclaimable(held);
    const outdated = [...this.#unconfirmed].filter((held) => this.#isFromFormerLeader(held));
    if (outdated.length === 0) return;
    // A record has one lock. If it was delivered again before its release was confirmed, only the newest delivery is reclaimed.
    const oldestFirst = this.all().sort((one, other) => one.sinceMs - other.sinceMs);
    const newest = new Map(oldestFirst.map((held) => [recordKey(held), held]));
    for (const held of outdated) if (newest.get(recordKey(held)) !== held) this.#unconfirmed.delete(held);
  }

  #dropUnlessReclaimable(held: HeldRecord): void {
    if (!this.#isFromFormerLeader(held)) return;
    const { topicId, topic, partition } = held.at;
    const exists = this.#cluster.metadata.partition(topicId, partition) !== undefined;
    if (exists && held.slot !== NOT_STARTED) return;
    this.markLost(held, formerLeaderError(held.node, topic, partition));
  }

  #isFromFormerLeader({ at, leaderEpoch }: HeldRecord): boolean {
    const known = this.#cluster.metadata.partition(at.topicId, at.partition);
    return known === undefined || known.leaderEpoch > leaderEpoch;
  }

  onReclaimed(held: HeldRecord, node: number, leaderEpoch: number): void {
    held.node = node;
    held.leaderEpoch = leaderEpoch;
    held.lockId = RECLAIMED_LOCK_ID;
    this.#started.updateLeaderEpoch(held);
  }

  /** Sends an outcome to the broker that has the record's lock, and follows the lock to a new leader.
   * @param kept the retries end once the record has left this set, as when its lock is lost */
  async #sendToLeader(held: HeldRecord, outcome: Outcome, withinMs: number, kept: ReadonlySet<HeldRecord>): Promise<ProtocolError | null> {
    const { clock } = this.#cluster.host;
    const untilMs = clock.monotonicMs() + withinMs;
    for (;;) {
      const { leaderEpoch } = held;
      const isReclaiming = kept.has(held) && this.#isFromFormerLeader(held);
      // A release names its lock, because it may reach the broker after the record has been delivered to this member again.
      const sent = outcome.kind === pb.ShareOutcome_Kind.RELEASE ? { ...outcome, lockId: held.lockId, deliveries: held.attempt } : outcome;
      const error = isReclaiming ? null : await this.#acknowledger.acknowledge(held, sent, untilMs - clock.monotonicMs());
      if (!isReclaiming && error === null) return null;
      const hasMoved = held.leaderEpoch !== leaderEpoch;
      if (error !== null && !error.retriable && !hasMoved && !this.#isFromFormerLeader(held)) return error;
      if (!hasMoved && kept.has(held)) await (this.#pause ??= delay(clock, RETRY_MS).finally(() => (this.#pause = null)));
      if (!kept.has(held) || !this.#acknowledger.mayRetryUntil(untilMs))
        return error ?? formerLeaderError(held.node, held.at.topic, held.at.partition);
    }
  }

  async #renew(held: HeldRecord): Promise<void> {
    this.#renewing.set(held, this.#round);
    // The renewal is retried until a leader responds; `renewUntilAborted` notices when that takes too long.
    const error = await this.#sendToLeader(held, { kind: pb.ShareOutcome_Kind.RENEW }, Infinity, this.#held);
    // INVALID_REQUEST means that the group allows no renewals. Leave the record in `#renewing`, so that `renewUntilAborted` marks it as
    // lost on expiry.
    if (error?.error === "INVALID_REQUEST") return;
    this.#renewing.delete(held);
    if (error !== null && this.#held.has(held)) this.markLost(held, error);
  }

  /** Forgets a lock. If the record's callback has not ended yet, its signal aborts. */
  markLost(held: HeldRecord, why: ProtocolError): void {
    this.#unconfirmed.delete(held);
    if (!this.#held.delete(held)) return;
    this.#started.delete(held);
    held.markLost(why);
  }
}

function recordKey({ at, offset }: HeldRecord): string {
  return `${partitionKey(at)}@${offset}`;
}

function formerLeaderError(node: number, topic: string, partition: number): ProtocolError {
  return new ProtocolError("NOT_LEADER_OR_FOLLOWER", `Broker ${node} does not lead ${topic}-${partition} any more`);
}
