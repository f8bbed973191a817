import type { IncomingMessage, ServerResponse } from "node:http";
import type { Broker } from "@ottla/broker";
import type { Gateway, RegistryRequests } from "@ottla/gateway";
import { FORWARDING_HEADERS, LocalProxies, type Attributes, NetworkError, type Service, type Session } from "@ottla/host";
import { formatAddress, isLoopback, ProtocolError, services } from "@ottla/protocol";
import { httpApiScope, memoryBudget } from "@ottla/settings";
import type { NodeEnvironment } from "../roles.ts";
import type { HttpClient } from "./http-listener.ts";
import { type RequestSender, HttpUsers } from "./http-users.ts";
import type { NodeRegistry } from "./node-registry.ts";

export const REGISTRY_PATH = "/registry";

/** The schema registry of a node, without a listener. */
export interface InspectedRegistry {
  /** Answers a request as `schema.registry.listeners` would. */
  handle(request: IncomingMessage, response: ServerResponse, client: HttpClient): Promise<void>;
  /** From now on, any subject takes the invalid Avro names and defaults that other registries hold. */
  makeLenient(): void;
  /** Ends its thread, for a node that is dropped without being closed. */
  close(): Promise<void>;
}

/** Decides who may use the HTTP API below /api and /registry, authenticates them, and passes their requests to the gateway. */
export class HttpApi {
  readonly #environment: NodeEnvironment;
  readonly #users: HttpUsers;
  readonly #proxies: LocalProxies;
  readonly #failed: (error: unknown) => void;
  /** Loaded with the first request: most nodes never get one. */
  #gateway: Promise<Gateway> | null = null;
  #registryRequests: Promise<RegistryRequests> | null = null;

  /** @param failed called with an unexpected error of one request */
  constructor(environment: NodeEnvironment, broker: () => Broker | null, registry: NodeRegistry, failed: (error: unknown) => void) {
    this.#environment = environment;
    this.#users = new HttpUsers(environment, broker, registry);
    this.#proxies = new LocalProxies(environment.host.clock);
    this.#failed = failed;
  }

  /**
   * The gRPC service `ottla.v1.Records`, which writes and reads plain records for clients that cannot build record batches. The gateway
   * serves it too.
   */
  get services(): Service[] {
    return [services.write, services.read].map((name) => ({ name, accept: (session) => this.#accept(session) }));
  }

  /** Returns why `http.api.enable` forbids a request, as text for its sender; null if it is allowed. */
  async refusal({ headers, httpVersion, socket }: IncomingMessage, client: HttpClient): Promise<string | null> {
    const { loaded } = this.#environment;
    // The scope says who may use the API: everybody ("true"), nobody ("false"), or this machine only ("local").
    const scope = httpApiScope(loaded);
    if (scope === "true") return null;
    const fix = "set http.api.enable=true to open it to everyone who can reach this port";
    if (loaded.config.httpApiEnable === "false") return `The HTTP API is off (http.api.enable=false); ${fix}`;
    // The setting is `auto` here, which means "false" when http.listeners is set.
    if (scope === "false")
      return `The HTTP API is off by default when http.listeners is set; ${fix}, or http.api.enable=local for programs on this machine`;
    // From here on the scope is "local". A proxy on this machine would make remote requests look local, so requests that show signs of one
    // are rejected.
    const proxy = FORWARDING_HEADERS.find((name) => headers[name] !== undefined);
    if (proxy !== undefined) return `The HTTP API does not accept requests that a proxy has forwarded (header ${proxy}); ${fix}`;
    // By default nginx adds none of these headers. Before 1.29.7 it forwards requests as HTTP/1.0.
    if (httpVersion === "1.0") return `The HTTP API does not accept HTTP/1.0 requests, which proxies such as nginx send; ${fix}`;
    if (!isLoopback(client.host)) return `The HTTP API accepts requests only from this machine; ${fix}`;
    const program = await this.#proxies.nameAt(socket);
    return program === null ? null : `The HTTP API does not accept requests from the proxy ${program}, or from its user; ${fix}`;
  }

  async handle(request: IncomingMessage, response: ServerResponse, url: URL, client: HttpClient): Promise<void> {
    const { authorization, certificate, isEncrypted } = client;
    const users = this.#users;
    const sender: RequestSender = {
      authorization,
      certificate,
      isEncrypted,
      peer: formatAddress(client),
      listener: "HTTP",
      cookie: request.headers.cookie,
    };
    if (url.pathname.startsWith(REGISTRY_PATH)) {
      const path = `${url.pathname.slice(REGISTRY_PATH.length)}${url.search}`;
      const { httpApiReadOnly: isReadOnly } = this.#environment.loaded.config;
      const requests = await this.#getRegistryRequests();
      return requests.handle({ request, response, path, isEncrypted, isReadOnly, authenticate: () => users.callerOf(sender) });
    }
    const gateway = await this.#getGateway();
    await gateway.handle({
      request,
      response,
      url,
      isEncrypted,
      hasSessionCookie: users.hasCookie(sender),
      authenticate: (clientId) => users.callerOf(sender, clientId),
      logIn: (credentials) => users.logIn(credentials, sender),
      logOut: () => users.logOut(sender),
    });
  }

  /** Answers a request to a listener that has the schema registry at `/`. */
  async handleRegistry(request: IncomingMessage, response: ServerResponse, client: HttpClient): Promise<void> {
    const requests = await this.#getRegistryRequests();
    await requests.handle({
      request,
      response,
      path: request.url ?? "/",
      isEncrypted: client.isEncrypted,
      isReadOnly: false,
      authenticate: () => this.#users.callerOf({ ...client, peer: formatAddress(client), listener: "HTTP" }),
    });
  }

  async close(): Promise<void> {
    this.#users.close();
    await (await this.#gateway)?.close();
  }

  /** Authenticates the client of a gRPC stream, and hands the stream to the gateway. */
  async #accept(session: Session): Promise<Attributes> {
    const { attributes, certificate, peer } = session;
    try {
      const caller = await this.#users.callerOf({ authorization: attributes["authorization"], certificate, peer, listener: "GRPC" });
      return (await this.#getGateway()).accept(session, caller);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      throw new NetworkError({ kind: "rejected", code: error.error, message: error.message });
    }
  }

  #getRegistryRequests(): Promise<RegistryRequests> {
    const { host, loaded } = this.#environment;
    return (this.#registryRequests ??= import("@ottla/gateway").then(
      ({ RegistryRequests }) => new RegistryRequests(host.clock, loaded.config.httpApiOrigins),
    ));
  }

  #getGateway(): Promise<Gateway> {
    return (this.#gateway ??= this.#load());
  }

  async #load(): Promise<Gateway> {
    const { Gateway } = await import("@ottla/gateway");
    const { host, loaded } = this.#environment;
    const { httpApiOrigins: permittedOrigins, httpApiReadOnly: isReadOnly } = loaded.config;
    return new Gateway({
      host,
      isReadOnly,
      // Whether the cluster checks ACLs.
      hasRights: loaded.config.authorizerClassName !== "",
      grpcSecurityProtocol: loaded.config.grpcSecurityProtocol,
      maxMessageBytes: loaded.config.grpcMaxMessageBytes,
      memory: {
        bodyBytes: memoryBudget(loaded.config, "httpBodies"),
        readBytes: memoryBudget(loaded.config, "httpReads"),
        garbageBytes: memoryBudget(loaded.config, "garbage"),
      },
      permittedOrigins,
      failed: this.#failed,
    });
  }
}
