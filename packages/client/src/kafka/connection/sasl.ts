import { type Clock, NetworkError } from "@ottla/runtime";
import { errorName, errors, kafka } from "@ottla/protocol";
import type { ApiVersions } from "./api-versions.ts";
import type { Exchange } from "./mechanisms.ts";
import type { OwnRequests } from "./own-requests.ts";

const { saslHandshake, saslAuthenticate } = kafka.apis;
/** Amazon MSK reports its limit of new connections, and AWS credentials that are about to be renewed, as failed authentications. */
const TEMPORARY_REFUSAL = /Too many connects|Session too short/;

/** How long an authentication is valid. Times are monotonic. */
export interface SaslSession {
  readonly startedMs: number;
  /** Infinity if it never expires. */
  readonly lifetimeMs: number;
}

/** A broker has refused an authentication, and closes the connection. */
export class SaslRefused extends Error {
  /** `listener`: it does not use SASL. `mechanism`: it does not offer this one. */
  readonly what: "listener" | "mechanism" | "credentials";
  readonly offered: readonly string[];

  constructor(what: SaslRefused["what"], offered: readonly string[], message: string) {
    super(message);
    this.what = what;
    this.offered = offered;
  }
}

/** Authenticates a connection, for the first time or again.
 * @throws SaslRefused, ExchangeFailed, NetworkError, MalformedFrame */
export async function authenticate(
  own: OwnRequests,
  { clock, versions, mechanism }: { readonly clock: Clock; readonly versions: ApiVersions; readonly mechanism: string },
  exchange: Exchange,
): Promise<SaslSession> {
  const version = versions.range(saslAuthenticate)?.[1];
  if (version === undefined) throw new SaslRefused("listener", [], "it does not support SaslAuthenticate");
  const { errorCode, mechanisms } = await own.request(saslHandshake, 1, { mechanism });
  if (errorCode !== 0)
    throw new SaslRefused(
      errorCode === errors.UNSUPPORTED_SASL_MECHANISM.code ? "mechanism" : "listener",
      mechanisms,
      errorName(errorCode),
    );
  let session: SaslSession = { startedMs: 0, lifetimeMs: Infinity };
  const completed = exchange.run(async (message) => {
    const startedMs = clock.monotonicMs();
    const response = await own.request(saslAuthenticate, version, { authBytes: message });
    const refusal = response.errorMessage === null ? errorName(response.errorCode) : exchange.quote(response.errorMessage);
    if (TEMPORARY_REFUSAL.test(response.errorMessage ?? "")) throw new NetworkError({ kind: "rejected", message: refusal });
    if (response.errorCode !== 0) throw new SaslRefused("credentials", mechanisms, refusal);
    // Kafka reports a negative lifetime for a token that has expired within the clock skew that it tolerates.
    session = { startedMs, lifetimeMs: response.sessionLifetimeMs === 0 ? Infinity : Math.max(0, response.sessionLifetimeMs) };
    return response.authBytes;
  });
  await own.wait(mechanism, completed);
  return session;
}

/** Asks a broker that has not been authenticated with for its mechanisms, by naming none. Null if its listener does not use SASL. */
export async function offeredMechanisms(own: OwnRequests): Promise<readonly string[] | null> {
  const { errorCode, mechanisms } = await own.request(saslHandshake, 1, { mechanism: "NONE" });
  return errorCode === errors.UNSUPPORTED_SASL_MECHANISM.code ? mechanisms : null;
}
