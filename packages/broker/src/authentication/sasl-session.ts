import type { Clock } from "@ottla/host";
import { errors } from "@ottla/protocol";
import type { AuthSession } from "../clients/client-protocol.ts";
import type { Authentication, ConnectingClient } from "./authentication.ts";
import type { Exchange } from "./exchange.ts";
import { AuthenticationFailed, failureTextForClient } from "./failure.ts";
import type { Identity, Login } from "./identity.ts";

/** The response to SaslHandshake. An error closes the connection. */
export interface HandshakeAnswer {
  readonly errorCode: number;
  readonly mechanisms: readonly string[];
}

/** The response to SaslAuthenticate. */
export interface AuthenticateAnswer {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly authBytes: Uint8Array;
  readonly sessionLifetimeMs: number;
}

export interface SaslSessionOptions {
  readonly authentication: Authentication;
  readonly clock: Clock;
  readonly client: ConnectingClient;
  /** After this time a client must authenticate again; 0: never. */
  readonly maxReauthMs: number;
}

/**
 * The session of a Kafka client that authenticates by SASL. It begins with the first authentication, and each re-authentication extends it
 * (KIP-368).
 */
export class SaslSession implements AuthSession {
  readonly #options: SaslSessionOptions;
  #mechanism = "";
  /** The mechanism's exchange of challenges and responses; null while no authentication is in progress. */
  #exchange: Pick<Exchange, "next"> | null = null;
  #login: Login | null = null;
  /** Monotonic time at which the session expires. */
  #expiresMs = Infinity;
  #failed = false;

  constructor(options: SaslSessionOptions) {
    this.#options = options;
  }

  /** Null until the client has authenticated. */
  get identity(): Identity | null {
    return this.#login?.identity ?? null;
  }

  /** Whether the connection must be closed once the last answer is sent. */
  get failed(): boolean {
    return this.#failed;
  }

  isRevoked(): boolean {
    return this.#login !== null && this.#options.authentication.isRevoked(this.#login);
  }

  hasEnded(nowMs: number): boolean {
    return nowMs > this.#expiresMs || this.isRevoked();
  }

  handshake(mechanism: string): HandshakeAnswer {
    const { authentication, client } = this.#options;
    const mechanisms = authentication.mechanisms(client.listener);
    // Re-authentication must use the same mechanism as the first authentication.
    const offered = this.#login === null ? mechanisms : [this.#mechanism];
    this.#exchange = offered.includes(mechanism) ? authentication.begin(mechanism, client) : null;
    if (this.#exchange !== null) {
      this.#mechanism = mechanism;
      return { errorCode: 0, mechanisms };
    }
    this.#failed = true;
    const asked = JSON.stringify(mechanism.slice(0, 40));
    const why =
      this.#login === null
        ? `it requests the mechanism ${asked}; sasl.enabled.mechanisms has ${mechanisms.join(", ")}`
        : `it re-authenticates with ${asked}, but first authenticated with ${this.#mechanism}`;
    // The failure is logged and counted under the mechanism "none", because no mechanism was agreed.
    authentication.recordFailure("none", client, new AuthenticationFailed("mechanism", why));
    return { errorCode: errors.UNSUPPORTED_SASL_MECHANISM.code, mechanisms: offered };
  }

  async authenticate(message: Uint8Array): Promise<AuthenticateAnswer> {
    const exchange = this.#exchange;
    if (exchange === null) {
      this.#failed = true;
      return refused(errors.ILLEGAL_SASL_STATE.code, "SaslAuthenticate must follow a SaslHandshake");
    }
    try {
      // `identity` is null while the mechanism needs further messages from the client.
      const { bytes, identity, credential } = await exchange.next(message);
      const sessionLifetimeMs = identity === null ? 0 : this.#accept({ identity, credential });
      return { errorCode: 0, errorMessage: null, authBytes: bytes, sessionLifetimeMs };
    } catch (error) {
      if (!(error instanceof AuthenticationFailed)) throw error;
      this.#failed = true;
      return refused(errors.SASL_AUTHENTICATION_FAILED.code, failureTextForClient(this.#mechanism));
    }
  }

  /** Begins or extends the session.
   * @returns how long it lasts from now on; 0, as in the protocol, if it never expires
   * @throws AuthenticationFailed when the client has authenticated as another user than before */
  #accept(login: Login): number {
    const { identity } = login;
    const { authentication, clock, client, maxReauthMs } = this.#options;
    this.#exchange = null;
    const previousPrincipal = this.identity?.principal ?? identity.principal;
    if (previousPrincipal !== identity.principal) {
      const failure = new AuthenticationFailed(
        "principal",
        `it first authenticated as ${previousPrincipal}, but re-authenticates as ${identity.principal}`,
      );
      authentication.recordFailure(this.#mechanism, client, failure);
      throw failure;
    }
    this.#login = login;
    // The session ends after `maxReauthMs`, or earlier if the client's credential, such as a token, expires first.
    const lifetimeMs = Math.min(maxReauthMs === 0 ? Infinity : maxReauthMs, identity.expiresMs - clock.wallMs());
    this.#expiresMs = clock.monotonicMs() + lifetimeMs;
    return lifetimeMs === Infinity ? 0 : Math.max(1, Math.floor(lifetimeMs));
  }
}

function refused(errorCode: number, errorMessage: string): AuthenticateAnswer {
  return { errorCode, errorMessage, authBytes: new Uint8Array(), sessionLifetimeMs: 0 };
}
