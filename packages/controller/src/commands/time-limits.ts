import type { Clock, Timer } from "@ottla/host";
import type { Proposer } from "./proposer.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";

/** A time limit that follows from the state, such as the session timeout of a group member. */
export interface TimeLimit {
  /** Identifies the limit. Its timer runs for as long as the state has a limit with this key. */
  readonly key: string;
  readonly ms: number;
  /**
   * Called when the limit has expired. Writes the records for what happens then into the pending entry.
   * @returns true when there is more to do than fits one entry of the log
   */
  readonly decide: (entry: PendingEntry) => boolean;
}

/**
 * A longer gap between two ticks means that this process was paused and could not receive heartbeats, so the gap does not count against any
 * limit.
 */
const LATE_TICK_MS = 1000;
/** A limit that expires within this time gets a timer of its own, because the next tick may come after it. */
const SOON_MS = 500;

/**
 * Enforces, on the leading controller, the timeouts that follow from the replicated state. Their start times are kept only in the leader's
 * memory, so a new leader restarts them all. There can be tens of thousands, so they are scanned only when the state has changed or the
 * earliest one may have expired.
 */
export class TimeLimits {
  readonly #clock: Clock;
  readonly #state: State;
  /** `proposer.decide` queues a function that writes records, and runs it when the leader builds its next log entry. */
  readonly #proposer: Pick<Proposer, "decide">;
  readonly #limits: (state: State) => Iterable<TimeLimit>;
  readonly #changes: (state: State) => number;
  /** By key: when the limit's timer was last started. */
  #sinceMs = new Map<string, number>();
  /**
   * Keys of expired limits whose decision is queued. A heartbeat that was queued earlier may still restart the timer, which cancels the
   * expiry.
   */
  readonly #expiring = new Set<string>();
  /** The timers of the limits that expire soon, by key. */
  readonly #timers = new Map<string, Timer>();
  /** The total time for which this process was paused. It does not count against any limit. */
  #pausedMs = 0;
  #lastTickMs: number;
  /** No limit expires before this time, unless the state has changed since the last scan. */
  #nextExpiryMs = 0;
  /** What `#changes` returned at the last scan. */
  #seenChanges = -1;

  /** @param o.changes a number that rises with each change of the state that may begin, shorten or end a limit */
  constructor(o: {
    clock: Clock;
    state: State;
    proposer: Pick<Proposer, "decide">;
    limits(state: State): Iterable<TimeLimit>;
    changes(state: State): number;
  }) {
    this.#clock = o.clock;
    this.#state = o.state;
    this.#proposer = o.proposer;
    this.#limits = (state) => o.limits(state);
    this.#changes = (state) => o.changes(state);
    this.#lastTickMs = o.clock.monotonicMs();
  }

  /** Restarts the limit's timer, as when a member sends a heartbeat. */
  restart(key: string): void {
    this.#sinceMs.set(key, this.#nowMs());
    this.#expiring.delete(key);
  }

  /** The time since the limit's timer was started or restarted; 0 if it has not been started yet. */
  sinceRestartMs(key: string): number {
    const sinceMs = this.#sinceMs.get(key);
    return sinceMs === undefined ? 0 : this.#nowMs() - sinceMs;
  }

  /** Called periodically on the leader. Starts the timers of new limits, and queues the decisions of expired ones. */
  tick(): void {
    this.#discountPause();
    const nowMs = this.#nowMs();
    const changes = this.#changes(this.#state);
    if (changes === this.#seenChanges && nowMs + SOON_MS <= this.#nextExpiryMs) return;
    this.#cancelTimers();
    const running = new Map<string, number>();
    let nextExpiryMs = Infinity;
    for (const limit of this.#limits(this.#state)) {
      // Subtracting a pause moves `#nowMs()` back, so a timer that was restarted just before may start in the future. It is clamped to now.
      const sinceMs = Math.min(nowMs, this.#sinceMs.get(limit.key) ?? nowMs);
      const expiryMs = sinceMs + limit.ms;
      if (nowMs < expiryMs) running.set(limit.key, sinceMs);
      else this.#expire(limit);
      if (nowMs < expiryMs && expiryMs < nowMs + SOON_MS) this.#expireOnTime(limit, expiryMs - nowMs);
      // After an expiry the next tick scans again. The expired timer is not kept in `running`, so a limit that is still in the state then
      // starts a new one. That happens if a full disk has made its decision fail.
      nextExpiryMs = Math.min(nextExpiryMs, Math.max(expiryMs, nowMs));
    }
    this.#sinceMs = running;
    this.#nextExpiryMs = nextExpiryMs;
    this.#seenChanges = changes;
  }

  /** Forgets all timers. Called when this controller stops leading. */
  clear(): void {
    this.#cancelTimers();
    this.#sinceMs.clear();
    this.#expiring.clear();
    this.#seenChanges = -1;
    this.#lastTickMs = this.#clock.monotonicMs();
  }

  #expireOnTime(limit: TimeLimit, inMs: number): void {
    const timer = this.#clock.after(inMs, () => {
      this.#discountPause();
      // The limit may have been restarted, and a real timer may fire a little early.
      const leftMs = limit.ms - this.sinceRestartMs(limit.key);
      if (leftMs >= SOON_MS) return;
      if (leftMs > 0) return this.#expireOnTime(limit, Math.ceil(leftMs));
      this.#sinceMs.delete(limit.key);
      this.#expire(limit);
    });
    this.#timers.set(limit.key, timer);
  }

  #cancelTimers(): void {
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
  }

  #discountPause(): void {
    const sinceLastMs = this.#clock.monotonicMs() - this.#lastTickMs;
    if (sinceLastMs > LATE_TICK_MS) this.#pausedMs += sinceLastMs;
    this.#lastTickMs = this.#clock.monotonicMs();
  }

  #expire(limit: TimeLimit): void {
    this.#expiring.add(limit.key);
    this.#proposer.decide((entry) => {
      // Do nothing if the limit was restarted meanwhile, which removed its key. If `limit.decide` has work left (true), queue another
      // decision.
      if (this.#expiring.delete(limit.key) && limit.decide(entry)) this.#expire(limit);
    });
  }

  /** The monotonic time without the pauses. All timers use it. */
  #nowMs(): number {
    return this.#clock.monotonicMs() - this.#pausedMs;
  }
}
