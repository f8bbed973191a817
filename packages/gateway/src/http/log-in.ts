import type { IncomingMessage, ServerResponse } from "node:http";
import { type Clock, deadline } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { readJsonBody } from "./body.ts";
import { rejectParameters } from "./parameters.ts";
import { reply } from "./reply.ts";

/** The sender of a login request is not authenticated yet, so its body is limited in size and time. */
const MAX_BODY_BYTES = 16 << 10;
const BODY_TIMEOUT_MS = 10_000;

type Credentials = { readonly user: string; readonly password: string } | { readonly token: string };

export interface LoggedIn {
  /** Such as User:ann. */
  readonly user: string;
  /** The header `set-cookie` that names the session. */
  readonly cookie: string;
}

/** Access to the browser's login session, for one request. */
export interface BrowserSession {
  /** Whether the request has the cookie of a session, even of one that has ended. */
  readonly hasSessionCookie: boolean;
  /** @param credentials null to use the request's Authorization header or client certificate
   * @throws ProtocolError SASL_AUTHENTICATION_FAILED, BROKER_NOT_AVAILABLE */
  logIn(credentials: Credentials | null): Promise<LoggedIn>;
  /** @returns the header `set-cookie` that removes the cookie */
  logOut(): string;
}

interface LogInRequest extends BrowserSession {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly url: URL;
}

/** Answers `POST /api/login` and `POST /api/logout`.
 * @throws ProtocolError */
export async function answerLogIn(received: LogInRequest, clock: Clock, signal: AbortSignal): Promise<void> {
  const { request, response, url } = received;
  const limit = deadline(clock, BODY_TIMEOUT_MS, "Sending the request", signal);
  const sent = await readJsonBody(request, limit.signal, null, MAX_BODY_BYTES).finally(() => limit.cancel());
  rejectParameters(url);
  if (url.pathname === "/api/logout") {
    response.setHeader("set-cookie", received.logOut());
    return reply(response, 200, {});
  }
  const { user, cookie } = await received.logIn(credentialsOf(sent));
  response.setHeader("set-cookie", cookie);
  reply(response, 200, { user });
}

/**
 * Whether a 401 response should open the browser's own password dialog (`WWW-Authenticate`). The dialog must not cover the console's login
 * form, so it stays closed for the console's requests, when a script asks who the user is or submits a form, and for an ended session.
 */
export function shouldOpenPasswordDialog({ request, url, hasSessionCookie }: LogInRequest): boolean {
  const { method, headers } = request;
  if (url.pathname === "/api/login") return method !== "POST";
  // Browsers send Sec-Fetch-Mode only to localhost and over TLS, so the console marks its requests with X-Requested-With.
  if (headers["x-requested-with"] !== undefined) return false;
  const isScript = (headers["sec-fetch-mode"] ?? "navigate") !== "navigate";
  return !hasSessionCookie && !(isScript && /^\/api\/?$/.test(url.pathname));
}

/** @throws ProtocolError INVALID_REQUEST */
function credentialsOf(sent: unknown): Credentials | null {
  if (typeof sent === "object" && sent !== null) {
    const { user, password, token } = sent as Record<string, unknown>;
    const names = Object.keys(sent).sort().join();
    if (names === "") return null;
    if (names === "token" && typeof token === "string") return { token };
    if (names === "password,user" && typeof user === "string" && typeof password === "string") return { user, password };
  }
  throw new ProtocolError(
    "INVALID_REQUEST",
    'The body must be {"user":"ann","password":"…"}, {"token":"…"}, or {} from a client with a certificate',
  );
}
