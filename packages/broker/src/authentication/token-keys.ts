import { type Clock, deadline, doublingMs, Limiter, messageOf, type Timer } from "@ottla/host";
import type { NodeConfig } from "@ottla/settings";
import {
  createLocalJWKSet,
  decodeProtectedHeader,
  errors,
  type JWTPayload,
  jwtVerify,
  type JWTVerifyOptions,
  type LocalJWKSet,
} from "jose";
import type { ClientWarnings } from "../client-warnings.ts";
import { AuthenticationFailed } from "./failure.ts";

const FETCH_TIMEOUT_MS = 5000;
/**
 * Limit on the tokens that are verified at a time. Each takes a fraction of a millisecond, on the event loop and in the threads that also
 * serve the disk, so a thousand at once would delay heartbeats and syncs.
 */
const VERIFYING_MAX = 20;

/** Fetches the content of an http, https or file URL.
 * @throws Error when it cannot be read, or is larger than 1 MiB */
export type ReadTokenKeys = (url: string, signal: AbortSignal) => Promise<string>;

export interface TokenKeysOptions {
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly clientWarnings: ClientWarnings;
  readonly read: ReadTokenKeys;
  readonly signal: AbortSignal;
}

/**
 * Caches the public keys that verify OAuth tokens (JWTs). The first token causes them to be fetched; afterwards they are refreshed in the
 * background. From then on, only a token that is signed with an unknown key waits for a fetch.
 */
export class TokenKeys {
  readonly #options: TokenKeysOptions;
  readonly #verifying = new Limiter(VERIFYING_MAX);
  #keys: LocalJWKSet | null = null;
  /** When the last fetch began. */
  #fetchStartedMs = -Infinity;
  /** Fetches that failed since the last success. */
  #failures = 0;
  #pendingFetch: Promise<void> | null = null;
  #timer: Timer | null = null;

  constructor(options: TokenKeysOptions) {
    this.#options = options;
    options.signal.addEventListener("abort", () => this.#timer?.cancel(), { once: true });
  }

  /** @throws JOSEError for a token that cannot be used; AuthenticationFailed when the keys cannot be read */
  async verify(token: string, options: JWTVerifyOptions): Promise<JWTPayload> {
    if (this.#keys === null) await this.#fetchUnlessRecent();
    const keys = this.#keysOrThrow();
    try {
      return await this.#verifying.run(() => verifyWith(keys, token, options));
    } catch (error) {
      if (!mayNeedNewKeys(error, token)) throw error;
      await this.#fetchUnlessRecent();
      // The fetch was skipped or has failed, so a second try would use the same keys.
      if (this.#keysOrThrow() === keys) throw error;
      return await this.#verifying.run(() => verifyWith(this.#keysOrThrow(), token, options));
    }
  }

  #keysOrThrow(): LocalJWKSet {
    if (this.#keys !== null) return this.#keys;
    throw new AuthenticationFailed(
      "token keys",
      "the keys for its token could not be read from sasl.oauthbearer.jwks.endpoint.url; an earlier log line gives the reason",
    );
  }

  /**
   * Fetches the keys, or waits for the fetch in progress. Does nothing during the backoff after a fetch, so that tokens that name made-up
   * keys cannot cause a request each.
   */
  async #fetchUnlessRecent(): Promise<void> {
    const { config, clock } = this.#options;
    const { saslOauthbearerJwksEndpointRetryBackoffMs: initialMs, saslOauthbearerJwksEndpointRetryBackoffMaxMs: maxMs } = config;
    const backoffMs = doublingMs(this.#failures + 1, { firstMs: initialMs, maxMs });
    if (this.#pendingFetch === null && clock.monotonicMs() - this.#fetchStartedMs < backoffMs) return;
    await this.#fetchOnce();
  }

  /** Fetches the keys, or waits for the fetch in progress. */
  #fetchOnce(): Promise<void> {
    this.#pendingFetch ??= this.#fetch().finally(() => (this.#pendingFetch = null));
    return this.#pendingFetch;
  }

  async #fetch(): Promise<void> {
    const { config, clock, clientWarnings, read, signal } = this.#options;
    const url = config.saslOauthbearerJwksEndpointUrl;
    const limit = deadline(clock, FETCH_TIMEOUT_MS, `reading ${url}`, signal);
    this.#fetchStartedMs = clock.monotonicMs();
    try {
      this.#keys = createLocalJWKSet(JSON.parse(await read(url, limit.signal)));
      this.#failures = 0;
    } catch (error) {
      this.#failures++;
      if (signal.aborted) return;
      clientWarnings.warn(
        "token keys unread",
        { url },
        `Cannot read the keys for tokens (sasl.oauthbearer.jwks.endpoint.url): ${messageOf(error)}`,
      );
    } finally {
      limit.cancel();
      this.#scheduleRefresh();
    }
  }

  /** Refreshes the keys in the background: an identity provider that hangs must not delay clients whose keys are known. */
  #scheduleRefresh(): void {
    const { config, clock, signal } = this.#options;
    this.#timer?.cancel();
    if (this.#keys === null || signal.aborted) return;
    const { saslOauthbearerJwksEndpointRefreshMs: refreshMs, saslOauthbearerJwksEndpointRetryBackoffMaxMs: retryMs } = config;
    this.#timer = clock.after(this.#failures === 0 ? refreshMs : Math.min(refreshMs, retryMs), () => void this.#fetchOnce());
  }
}

/** Verifies a token with the key that its header names, or, if it names none, with each key of the right type. */
async function verifyWith(keys: LocalJWKSet, token: string, options: JWTVerifyOptions): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys, options)).payload;
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (refusal) {
        if (!(refusal instanceof errors.JWSSignatureVerificationFailed)) throw refusal;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}

/** Whether the token may be signed with a key that its issuer added after the last fetch. */
function mayNeedNewKeys(error: unknown, token: string): boolean {
  if (error instanceof errors.JWKSNoMatchingKey) return true;
  // A token without a key id (`kid`) is tried with the known keys, so a missing key shows up as a wrong signature.
  return error instanceof errors.JWSSignatureVerificationFailed && decodeProtectedHeader(token).kid === undefined;
}
