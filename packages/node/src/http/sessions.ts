import type { Login } from "@ottla/broker";
import { type Clock, coalescedTimer, hashOf, type Random, type Timer } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";

const TOKEN_BYTES = 32;
const DURATION_MAX_MS = 24 * 60 * 60 * 1000;
/** At this total, a login evicts the oldest session of any user. */
const SESSIONS_MAX = 10_000;
/**
 * A user who has this many sessions evicts their own oldest one. That keeps a program that logs in for each request from evicting other
 * users.
 */
const SESSIONS_PER_USER_MAX = 100;
/**
 * How often sessions are checked for expiry, so that long-running requests, such as those that stream the records of a topic, end with
 * their session.
 */
const CHECK_MS = 5000;

export interface SessionLogin extends Login {
  /** True once its token has expired, its password was changed or its user was deleted. */
  hasEnded(): boolean;
}

export interface HttpSession extends Login {
  /** Aborts when the session ends. */
  readonly signal: AbortSignal;
}

/** A stored session. */
interface Entry extends SessionLogin {
  readonly expiresMs: number;
  readonly ended: AbortController;
}

/** The users who have logged in over HTTP. Only hashes of the tokens in their cookies are kept, and no passwords. */
export class Sessions {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #durationMs: number;
  /** The sessions by the hash of their token, the oldest first. */
  readonly #entries = new Map<string, Entry>();
  /** The keys of each user's sessions, the oldest first. */
  readonly #keysByUser = new Map<string, Set<string>>();
  #check: Timer | null = null;

  /** @param maxMs how long a session lasts before the user has to log in again, capped at a day; 0 for a day */
  constructor(clock: Clock, random: Random, maxMs: number) {
    this.#clock = clock;
    this.#random = random;
    this.#durationMs = maxMs === 0 ? DURATION_MAX_MS : Math.min(maxMs, DURATION_MAX_MS);
  }

  /** Starts a session.
   * @returns the session token, for the cookie */
  begin(proof: SessionLogin): string {
    const { principal } = proof.identity;
    const ofUser = this.#keysByUser.get(principal) ?? new Set<string>();
    // The session to evict: the user's oldest at the limit per user, else the oldest of all at the total limit, else none.
    const [oldest] = ofUser.size >= SESSIONS_PER_USER_MAX ? ofUser : this.#entries.size >= SESSIONS_MAX ? this.#entries.keys() : [];
    if (oldest !== undefined) this.#end(oldest);
    const token = Buffer.from(this.#random.bytes(TOKEN_BYTES)).toString("base64url");
    const key = keyOf(token);
    const expiresMs = this.#clock.monotonicMs() + this.#durationMs;
    this.#entries.set(key, { ...proof, expiresMs, ended: new AbortController() });
    this.#keysByUser.set(principal, (this.#keysByUser.get(principal) ?? new Set()).add(key));
    this.#checkLater();
    return token;
  }

  /** @returns null if the session does not exist or has ended */
  find(token: string): HttpSession | null {
    const key = keyOf(token);
    this.#endIfExpired(key);
    const entry = this.#entries.get(key);
    return entry === undefined ? null : { identity: entry.identity, credential: entry.credential, signal: entry.ended.signal };
  }

  /** Ends a session, and the requests that still run in it. */
  end(token: string): void {
    this.#end(keyOf(token));
  }

  close(): void {
    this.#check?.cancel();
    this.#entries.clear();
    this.#keysByUser.clear();
  }

  #end(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    const { principal } = entry.identity;
    const ofUser = this.#keysByUser.get(principal);
    this.#entries.delete(key);
    ofUser?.delete(key);
    if (ofUser?.size === 0) this.#keysByUser.delete(principal);
    entry.ended.abort(new ProtocolError("SASL_AUTHENTICATION_FAILED", "The session has ended; log in again"));
  }

  #endIfExpired(key: string): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined && (this.#clock.monotonicMs() >= entry.expiresMs || entry.hasEnded())) this.#end(key);
  }

  #checkLater(): void {
    this.#check ??= coalescedTimer(this.#clock, CHECK_MS, () => {
      this.#check = null;
      for (const key of this.#entries.keys()) this.#endIfExpired(key);
      if (this.#entries.size > 0) this.#checkLater();
    });
  }
}

function keyOf(token: string): string {
  return Buffer.from(hashOf("sha256", Buffer.from(token))).toString("base64");
}
