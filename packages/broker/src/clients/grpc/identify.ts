import { type Session, sessionRejection } from "@ottla/host";
import { hostOf } from "../../operations/context.ts";
import type { Authentication } from "../../authentication/authentication.ts";
import { AuthenticationFailed } from "../../authentication/failure.ts";
import type { Login } from "../../authentication/identity.ts";

/**
 * Authenticates the client of a session. Returns a promise only if the client sends a password or a token, because those take time to
 * check.
 * @returns null if the client need not authenticate
 * @throws NetworkError SASL_AUTHENTICATION_FAILED
 */
export function identify(authentication: Authentication, session: Session): Login | null | Promise<Login> {
  const { attributes, certificate, peer } = session;
  try {
    const login = authentication.identify(attributes["authorization"], certificate, {
      peer,
      host: hostOf(peer),
      listener: "GRPC",
    });
    return login instanceof Promise ? login.catch((error: unknown) => Promise.reject(rejectionFor(error))) : login;
  } catch (error) {
    throw rejectionFor(error);
  }
}

/** Converts an authentication failure to the error for the client. The message must not reveal whether the user exists. */
function rejectionFor(error: unknown): unknown {
  if (!(error instanceof AuthenticationFailed)) return error;
  if (error.retryMessage !== null) return sessionRejection("BROKER_NOT_AVAILABLE", error.retryMessage);
  const why =
    error.kind === "missing" ? "the node requires a user with a password, a token or a certificate" : "the credentials are not valid";
  return sessionRejection("SASL_AUTHENTICATION_FAILED", why);
}
