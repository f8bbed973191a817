import { randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { SchemaRegistryOptions } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import type { Caller, RemoteCluster } from "./callers.ts";
import { Gateway } from "./gateway.ts";
import { crossOriginError } from "./http/origin.ts";
import { registryProxy } from "./registry/registry-proxy.ts";
import { RegistryRequests } from "./registry/registry-requests.ts";
import { consoleTarget, type Standalone } from "./target.ts";

interface StandaloneOptions extends Omit<Standalone, "hasRegistry"> {
  readonly cluster: RemoteCluster;
  readonly registry: SchemaRegistryOptions | null;
  readonly isReadOnly: boolean;
  /** 0 for a free one. */
  readonly port: number;
  /** Called with each unexpected error. */
  failed(error: unknown): void;
}

const LOOPBACK = "127.0.0.1";
/** Any port, because an SSH tunnel may change it. */
const OWN_HOST = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/i;
const REGISTRY_PATH = /^\/registry(\/.*)?$/;
const MAX_CONNECTIONS = 400;
/** A URL that resumes a read lists offsets, up to 120 KB for 10,000 partitions. */
const MAX_HEADER_BYTES = 256 << 10;
/** Bounds one record in the body of a request. The brokers have their own limit. */
const MAX_MESSAGE_BYTES = 16 << 20;

/**
 * The server of `ottla console`: the page and its API for any cluster, on loopback.
 *
 * Everything lies below a random path, the token. A cookie would also be sent to every other port of localhost. With the path, reloads, new
 * tabs and copied URLs work, the page's referrer policy keeps it from other sites, and what a browser's history holds ends with the process.
 */
export class StandaloneConsole implements AsyncDisposable {
  readonly #token = randomBytes(24).toString("base64url");
  readonly #server: Server;
  readonly #gateway: Gateway;
  readonly #registryRequests: RegistryRequests;
  readonly #caller: Caller;

  private constructor({ cluster, kind, name, flags, isReadOnly, failed, ...options }: StandaloneOptions, registry: Caller["registry"]) {
    const host = nodeHost();
    this.#gateway = new Gateway({
      host,
      target: consoleTarget({ kind, name, flags, hasRegistry: options.registry !== null }),
      isReadOnly,
      permittedOrigins: [],
      hasRights: false,
      grpcSecurityProtocol: securityProtocolOf(cluster),
      maxMessageBytes: MAX_MESSAGE_BYTES,
      failed,
    });
    this.#registryRequests = new RegistryRequests(host.clock, []);
    this.#caller = {
      key: "console",
      user: null,
      proof: null,
      remote: cluster,
      network: () => nodeHost().network,
      registry,
      // Permissions and quotas are left to the brokers.
      requirePermission: () => {},
      requireCallPermission: () => {},
      countWork: () => 0,
    };
    // No request timeout, because loading a file may take hours. The gateway ends a body that stalls.
    this.#server = createServer({ requestTimeout: 0, headersTimeout: 10_000, maxHeaderSize: MAX_HEADER_BYTES }, (request, response) => {
      this.#handle(request, response).catch((error: unknown) => {
        failed(error);
        response.destroy();
      });
    });
    this.#server.maxConnections = MAX_CONNECTIONS;
  }

  /** @throws Error if the port cannot be used */
  static async open(options: StandaloneOptions): Promise<StandaloneConsole> {
    const opened = new StandaloneConsole(options, await registryProxy(options.registry, options));
    await once(opened.#server.listen(options.port, LOOPBACK), "listening").catch((cause: NodeJS.ErrnoException) => {
      const why = cause.code === "EADDRINUSE" ? "the port is in use" : (cause.code ?? cause.message);
      throw new Error(`Cannot listen on ${LOOPBACK}:${options.port}: ${why}. Choose another --port, or leave it out for a free one`, {
        cause,
      });
    });
    return opened;
  }

  /** The address of the page, with the token. */
  get url(): string {
    return `http://${LOOPBACK}:${(this.#server.address() as AddressInfo).port}/${this.#token}/`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server.close(), "close");
    this.#server.closeAllConnections();
    await Promise.all([closed, this.#gateway.close()]);
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", headers } = request;
    response.setHeader("referrer-policy", "no-referrer").setHeader("x-content-type-options", "nosniff");
    if (!OWN_HOST.test(headers.host ?? ""))
      return refuse(response, 421, "ottla console accepts only 127.0.0.1 and localhost in the Host header, to prevent DNS rebinding");
    const [, token = "", rest = ""] = /^\/([^/?]*)(.*)$/.exec(request.url ?? "") ?? [];
    if (!this.#isToken(token))
      return refuse(response, 403, "This URL lacks the token, which changes with each start. Open the URL that ottla console has printed");
    if (!rest.startsWith("/")) return void response.writeHead(307, { location: `/${this.#token}/` }).end();
    const url = new URL(`http://console${rest}`);
    // Another site may link to the page, because it cannot read what opens.
    const isLink = method === "GET" && url.pathname === "/" && headers["sec-fetch-mode"] === "navigate";
    if (!isLink && crossOriginError(method, headers, { permitted: [], isEncrypted: false }) !== null)
      return refuse(response, 403, "ottla console accepts no requests from other web pages");
    const exchange = { request, response, isEncrypted: false, authenticate: async () => this.#caller };
    const inRegistry = REGISTRY_PATH.exec(url.pathname);
    // The proxy enforces read-only itself, also for the reading thread.
    if (inRegistry !== null)
      return this.#registryRequests.handle({ ...exchange, path: `${inRegistry[1] ?? "/"}${url.search}`, isReadOnly: false });
    // As with a session, a login that the brokers reject must not open the browser's password dialog.
    return this.#gateway.handle({ ...exchange, url, hasSessionCookie: true, logIn: rejectLogin, logOut: rejectLogin });
  }

  #isToken(text: string): boolean {
    const [given, expected] = [Buffer.from(text), Buffer.from(this.#token)];
    return given.length === expected.length && timingSafeEqual(given, expected);
  }
}

function securityProtocolOf({ tls, user, token }: RemoteCluster): string {
  return `${(user ?? token) === undefined ? "" : "SASL_"}${tls ? "SSL" : "PLAINTEXT"}`;
}

function rejectLogin(): never {
  throw new ProtocolError("UNSUPPORTED_VERSION", "ottla console uses the login of its command line");
}

function refuse(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "content-type": "text/plain; charset=utf-8", "cache-control": "no-store" }).end(`${text}\n`);
}
