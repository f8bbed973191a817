import { setMaxListeners } from "node:events";
import { type Clock, delay, doublingMs, getOrCreate, Limiter, type Random } from "@ottla/host";
import { AuthenticationFailed } from "./failure.ts";

/** Limit on the attempts from one address that are checked at the same time. */
const CONCURRENT_PER_ADDRESS_MAX = 20;
/** Limit on the attempts from one address as the same user that are checked at the same time. A failed attempt keeps its place during the
 * delay of its answer, which limits how fast a password can be guessed. */
const CONCURRENT_PER_USER_MAX = 20;
/** An attempt fails once it has been queued behind failing attempts for this long. Kafka's clients have disconnected by then. */
const WAIT_MAX_MS = 10_000;
/** Up to this many failures of an address are answered after the base delay. Each further failure doubles the delay. */
const FAILURES_BEFORE_BACKOFF = 5;
const DELAY_MAX_MS = 2000;
/**
 * The failures of an address are forgotten after this time without another one. A success does not reset them, because otherwise a client
 * with a valid password could guess those of other users without delay.
 */
const FORGET_MS = 60_000;
/** Limit on the tracked addresses. At the limit, the oldest address without attempts in progress is evicted. */
const ADDRESSES_MAX = 10_000;

/** Authentication attempts that are running or queued. */
interface RunningAttempts {
  readonly limiter: Limiter;
  /** How many attempts are running or queued. */
  open: number;
}

/** The attempts of one address. */
interface AddressAttempts extends RunningAttempts {
  /** By user, so that a client with a wrong password does not block other users at the same address. */
  readonly users: Map<string, RunningAttempts>;
  failures: number;
  /** Monotonic time of the last failure. */
  failedMs: number;
}

/** Throttles the authentication attempts of addresses from which passwords are guessed. Other addresses are not affected. */
export class AttemptThrottle {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #delayMs: number;
  readonly #signal: AbortSignal;
  readonly #addresses = new Map<string, AddressAttempts>();

  /** @param delayMs the base delay: a failure is answered no sooner than this after its attempt began, whatever its reason
   * @param signal cancels the delays */
  constructor(clock: Clock, random: Random, delayMs: number, signal: AbortSignal) {
    this.#clock = clock;
    this.#random = random;
    this.#delayMs = delayMs;
    this.#signal = signal;
    // Each delayed failure listens to the signal, and Node warns of a leak from the eleventh listener on.
    setMaxListeners(0, signal);
  }

  /** Runs an attempt within the concurrency limits of its address. If the attempt rejects, the rejection is passed on after a delay.
   * @param user the user whose password is checked; null if the attempt checks no password
   * @throws AuthenticationFailed when it has waited too long for other attempts from the address as the same user */
  async run<T>(address: string, user: string | null, attempt: () => Promise<T>): Promise<T> {
    const source = this.#attemptsOfAddress(address);
    source.open++;
    try {
      if (user === null) return await this.#check(source, attempt);
      return await this.#limitForUser(source, user, () => this.#check(source, attempt));
    } finally {
      source.open--;
      if (source.open === 0 && source.failures === 0) this.#addresses.delete(address);
    }
  }

  /** Limits how many attempts from an address as the same user are checked at the same time. */
  async #limitForUser<T>(source: AddressAttempts, user: string, attempt: () => Promise<T>): Promise<T> {
    const { users } = source;
    const startedMs = this.#clock.monotonicMs();
    const running = getOrCreate(users, user, () => ({ limiter: new Limiter(CONCURRENT_PER_USER_MAX), open: 0 }));
    running.open++;
    try {
      return await running.limiter.run(() => {
        // If nothing has failed during the wait, the node is only busy, as when many clients log in at once.
        if (source.failedMs < startedMs || this.#clock.monotonicMs() - startedMs < WAIT_MAX_MS) return attempt();
        const who = JSON.stringify(user.slice(0, 255));
        throw new AuthenticationFailed(
          "too many attempts",
          `too many clients at its address use a wrong password of user ${who}; correct or stop them`,
        );
      });
    } finally {
      running.open--;
      if (running.open === 0) users.delete(user);
    }
  }

  /** Checks an attempt, and delays the answer if it fails. */
  async #check<T>(source: AddressAttempts, attempt: () => Promise<T>): Promise<T> {
    const startedMs = this.#clock.monotonicMs();
    try {
      return await source.limiter.run(attempt);
    } catch (error) {
      await this.#delayFailure(source, startedMs);
      throw error;
    }
  }

  #attemptsOfAddress(address: string): AddressAttempts {
    const known = this.#addresses.get(address);
    if (known !== undefined) return known;
    if (this.#addresses.size >= ADDRESSES_MAX) {
      const idle = [...this.#addresses].find(([, { open }]) => open === 0);
      if (idle !== undefined) this.#addresses.delete(idle[0]);
    }
    const source = { limiter: new Limiter(CONCURRENT_PER_ADDRESS_MAX), users: new Map(), open: 0, failures: 0, failedMs: -Infinity };
    this.#addresses.set(address, source);
    return source;
  }

  async #delayFailure(source: AddressAttempts, startedMs: number): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    source.failures = nowMs - source.failedMs > FORGET_MS ? 1 : source.failures + 1;
    source.failedMs = nowMs;
    const doublings = Math.min(10, Math.max(0, source.failures - FAILURES_BEFORE_BACKOFF));
    const backoffMs = doublingMs(1 + doublings, { firstMs: this.#delayMs, maxMs: DELAY_MAX_MS });
    // The delay is extended by a random 0 to 50%, so that its length does not reveal why the attempt failed.
    const delayMs = backoffMs * (1 + this.#random.below(1000) / 2000);
    await delay(this.#clock, Math.max(0, startedMs + delayMs - nowMs), this.#signal).catch(() => {});
  }
}
