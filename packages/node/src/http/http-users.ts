import {
  Access,
  type Authentication,
  AuthenticationFailed,
  type Broker,
  clusterAuthorizationError,
  hostOf,
  type Login,
  requesterOf,
  type SentCredentials,
} from "@ottla/broker";
import type { Caller, LoggedIn } from "@ottla/gateway";
import { forwardAbort } from "@ottla/host";
import { Acls, changingCalls, type Requirement, requiredRights } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import { configOfListener, httpApiRequiresAuthentication } from "@ottla/settings";
import type { NodeEnvironment } from "../roles.ts";
import type { HttpClient } from "./http-listener.ts";
import type { NodeRegistry } from "./node-registry.ts";
import { SessionCookie } from "./session-cookie.ts";
import { type HttpSession, Sessions } from "./sessions.ts";

/** What a call needs whatever its body says. `explainAccess` is left out, because users may ask about their own permissions. */
const requirementsByCall = new Map<string, Requirement>(Object.entries(requiredRights).filter(([call]) => call !== "explainAccess"));

/** The sender of a request to the HTTP API, or of a call to its gRPC service. */
export interface RequestSender extends Pick<HttpClient, "authorization" | "certificate"> {
  readonly peer: string;
  readonly listener: "HTTP" | "GRPC";
  /** The header `cookie`. */
  readonly cookie?: string | undefined;
  readonly isEncrypted?: boolean;
}

/** Authenticates the users of the HTTP API: by the credentials in the request, or by its session cookie. */
export class HttpUsers {
  readonly #environment: NodeEnvironment;
  readonly #broker: () => Broker | null;
  readonly #sessions: Sessions;
  readonly #access: Access;
  readonly #registry: NodeRegistry;

  constructor(environment: NodeEnvironment, broker: () => Broker | null, registry: NodeRegistry) {
    const { host, loaded, logger } = environment;
    this.#environment = environment;
    this.#broker = broker;
    this.#registry = registry;
    this.#sessions = new Sessions(host.clock, host.random, configOfListener(loaded.config, "http").connectionsMaxReauthMs);
    const image = {
      get acls(): Acls {
        return broker()?.acls ?? new Acls();
      },
    };
    this.#access = new Access({
      config: loaded.config,
      image,
      clock: host.clock,
      logger,
      onDenied: (denial) => broker()?.changeReporter.onDenied(denial),
    });
  }

  /**
   * Authenticates the sender, and returns the caller on whose behalf the gateway runs the request. The caller's `network` connects to
   * brokers with the user's rights and quotas, and its `countWork` charges CPU time to the user's quota.
   * @throws ProtocolError SASL_AUTHENTICATION_FAILED, BROKER_NOT_AVAILABLE
   */
  async callerOf(sender: RequestSender, clientId = sender.listener.toLowerCase()): Promise<Caller> {
    const { authorization, peer } = sender;
    const broker = this.#readyBroker();
    // Credentials in the request itself override the session.
    const session = authorization === undefined ? this.#sessionOf(sender, broker) : null;
    // After a login by certificate, authenticate each request again: the certificate may no longer be accepted.
    const trustsSession = session !== null && session.identity.proof !== "certificate";
    const login = trustsSession ? session : await this.#identify(broker.authentication, sender);
    const identity = login?.identity ?? null;
    const client = { identity, clientId, peer };
    const requester = { principal: identity?.principal ?? null, kafkaPrincipal: identity?.kafkaPrincipal, clientId, peer };
    return {
      // The key is the same for all requests of one user from one address with one client id.
      key: JSON.stringify([identity, hostOf(peer), clientId]),
      user: identity?.principal ?? null,
      proof: identity?.proof ?? null,
      network: () => broker.networkFor(client),
      currentTopic: (name) => broker.topicLayout(name),
      requirePermission: (operation, topic) => {
        const denial = this.#access.denialError(requester, operation, "topic", topic);
        if (denial !== null) throw denial;
      },
      requireCallPermission: (call) => {
        const attempt = changingCalls.has(call) ? { call } : null;
        const denial = clusterAuthorizationError({ access: this.#access }, { ...requester, attempt }, requirementsByCall.get(call) ?? {});
        if (denial !== null) throw denial;
      },
      countWork: (ms) => broker.countWork(client, ms),
      registry: (method, path, body, signal) =>
        this.#registry.answer({
          method,
          path,
          body,
          signal,
          requester: requesterOf(requester),
          permissions: {
            allows: (operation, type, name) => this.#access.wouldAllow(requester, operation, type, name),
            denial: (operation, type, name) => {
              const attempt = operation === "describe" ? null : { call: "changeSchemas" };
              return this.#access.denialError({ ...requester, attempt }, operation, type, name)?.message ?? null;
            },
          },
        }),
      endWithLogin: (request) => {
        const watches = new DisposableStack();
        if (session !== null) watches.use(forwardAbort(session.signal, request));
        if (login?.credential !== undefined) watches.use(abortWhenLockedOut(broker.authentication, login, authorization, request));
        return watches;
      },
    };
  }

  /** Begins a session.
   * @param sent a user and password, or a token; null to use the Authorization header or the certificate of the request
   * @throws ProtocolError as {@link callerOf} */
  async logIn(sent: SentCredentials | null, sender: RequestSender): Promise<LoggedIn> {
    const broker = this.#readyBroker();
    const { authentication } = broker;
    const credentials = sent ?? sender.authorization;
    // Without credentials, the client certificate identifies the user. Such a login never ends: `callerOf` checks the certificate on each
    // request.
    const login =
      credentials === undefined
        ? await this.#identify(authentication, sender)
        : await withClientErrors(() => authentication.logIn(credentials, { ...sender, host: hostOf(sender.peer) }));
    if (login === null) throw notAuthenticated();
    // The new session replaces the one that the request's cookie names, if any.
    this.logOut(sender);
    const token = this.#sessions.begin({ ...login, hasEnded: () => authentication.hasEnded(login) });
    return { user: login.identity.principal, cookie: this.#cookie(sender, broker).write(token) };
  }

  /** Ends the session of a request, if it has one.
   * @returns the header `set-cookie` that removes its cookie */
  logOut(sender: RequestSender): string {
    const cookie = this.#cookie(sender, this.#readyBroker());
    const token = cookie.read(sender.cookie);
    if (token !== null) this.#sessions.end(token);
    return cookie.remove();
  }

  /** Whether the request names a session, even one that has ended. */
  hasCookie(sender: RequestSender): boolean {
    const broker = this.#broker();
    return broker !== null && sender.cookie !== undefined && this.#cookie(sender, broker).read(sender.cookie) !== null;
  }

  close(): void {
    this.#sessions.close();
  }

  #sessionOf(sender: RequestSender, broker: Broker): HttpSession | null {
    if (sender.cookie === undefined) return null;
    const token = this.#cookie(sender, broker).read(sender.cookie);
    return token === null ? null : this.#sessions.find(token);
  }

  #cookie({ isEncrypted = false }: RequestSender, { clusterId }: Broker): SessionCookie {
    return new SessionCookie(`${this.#environment.loaded.config.nodeId}-${clusterId}`, isEncrypted);
  }

  #readyBroker(): Broker {
    const broker = this.#broker();
    if (broker?.health.serving === true) return broker;
    const { nodeId, processRoles } = this.#environment.loaded.config;
    throw new ProtocolError(
      "BROKER_NOT_AVAILABLE",
      processRoles.includes("broker")
        ? `Node ${nodeId} is not ready; try again`
        : `Node ${nodeId} is not a broker; send the request to a broker`,
    );
  }

  #identify(authentication: Authentication, { authorization, certificate, peer, listener }: RequestSender): Promise<Login | null> {
    return withClientErrors(async () => {
      const login = await authentication.identify(authorization, certificate, { peer, host: hostOf(peer), listener });
      // A null login is an anonymous client. http.listeners may allow those, for health probes and metrics. Refuse them the API all the
      // same if grpc.listeners requires authentication.
      if (login === null && listener === "HTTP" && httpApiRequiresAuthentication(this.#environment.loaded.config))
        throw new AuthenticationFailed("missing", "it sends no credentials");
      return login;
    });
  }
}

/** Aborts a request when the password with which it was authenticated is no longer right, until the result is disposed. */
function abortWhenLockedOut(
  authentication: Authentication,
  login: Login,
  authorization: string | undefined,
  request: AbortController,
): Disposable {
  const check = (): void =>
    void authentication.isLockedOut(login, authorization).then(
      (isLockedOut) =>
        isLockedOut &&
        request.abort(new ProtocolError("SASL_AUTHENTICATION_FAILED", "The password was changed, or the user was deleted; log in again")),
      (error: unknown) => request.abort(error),
    );
  // The password may have changed since the request was authenticated.
  check();
  return authentication.watchCredentials(check);
}

/** Turns a failed authentication into an error for the client, which must not learn whether the user exists. */
async function withClientErrors<T>(authenticate: () => Promise<T>): Promise<T> {
  try {
    return await authenticate();
  } catch (error) {
    if (!(error instanceof AuthenticationFailed)) throw error;
    if (error.retryMessage !== null) throw new ProtocolError("BROKER_NOT_AVAILABLE", error.retryMessage);
    throw notAuthenticated();
  }
}

function notAuthenticated(): ProtocolError {
  return new ProtocolError(
    "SASL_AUTHENTICATION_FAILED",
    "Authentication is required: send a valid password, token or certificate of a cluster user",
  );
}
