import { createServer, type IncomingHttpHeaders, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { isIP } from "node:net";
import { TLSSocket } from "node:tls";
import {
  type Address,
  listenAt,
  type Listening,
  type ListenTls,
  type Metric,
  NetworkError,
  type PeerCertificate,
  prometheusText,
  secureServer,
} from "@ottla/host";
import { isLoopback, type pb } from "@ottla/protocol";
import { reachableAddress } from "../listeners/addresses.ts";
import type { HttpApi } from "./http-api.ts";
import { limitIdleConnections } from "./idle-connections.ts";
import { refuseMalformed } from "./malformed.ts";
import { processMetrics } from "./process-metrics.ts";

/** Top-level domains that cannot be registered, so their names are assigned locally, such as host.docker.internal. */
const PRIVATE_DOMAINS = /\.(localhost|internal)$/;

export interface Health {
  readonly live: boolean;
  /** Whether the node serves requests. */
  readonly serving: boolean;
  /** Whether the node is serving and the replicas that it started with are in sync, so that another node may be stopped. */
  readonly ready: boolean;
  /** Why the node is not live or not ready. */
  readonly reasons: readonly string[];
}

/** What the HTTP listener knows about a client. */
export interface HttpClient {
  readonly authorization: string | undefined;
  readonly certificate: PeerCertificate | null;
  readonly host: string;
  readonly port: number;
  /** Whether this connection uses TLS. A listener may accept both TLS and plaintext. */
  readonly isEncrypted: boolean;
}

export interface Refusal {
  /** 401: the client has not authenticated; 403: it has, but lacks the permission. */
  readonly status: 401 | 403;
  readonly text: string;
}

/** What the HTTP listener needs from its node. */
export interface HttpListenerContext {
  /** The host names under which the node is known, in lower case. */
  readonly hostNames: readonly string[];
  /** The origins of the web pages that may use the API, from `http.api.origins`. */
  readonly origins: readonly string[];
  /** Why the client may not read metrics; null if it may. */
  refusal(client: HttpClient): Promise<Refusal | null>;
  health(): Health;
  /** The node's metrics with their current values. */
  samples(): Iterable<Metric> | Promise<Iterable<Metric>>;
  /** Called with an unexpected error of one request. */
  onError(error: unknown): void;
  /** Answers requests below /api. Its `refusal` says why `http.api.enable` forbids a request, or is null. */
  readonly api: Pick<HttpApi, "refusal" | "handle">;
}

interface RegistryListenerContext extends Pick<HttpListenerContext, "hostNames" | "onError"> {
  readonly api: Pick<HttpApi, "handleRegistry">;
}

/** The connection limit, shared by probes, metrics and the API. The API's own limit on concurrent requests is lower. */
const CONNECTIONS_MAX = 400;
/** Leaves room for the API's 240 concurrent requests, and for probes. */
const IDLE_CONNECTIONS_MAX = 150;
/**
 * Longer than proxies keep an idle connection (nginx: 60 s). If the node closed it first, a request that the proxy sends at that moment
 * would fail.
 */
const KEEP_ALIVE_MS = 130_000;
/**
 * TCP keep-alive detects peers that vanish without closing. Otherwise their connections, and the consumers that follow topics for them,
 * would stay forever.
 */
const SOCKET_OPTIONS = { keepAlive: true, keepAliveInitialDelay: 60_000 } as const;
/**
 * Large, because a browser that resumes server-sent events may send an event id twice: in the URL and as Last-Event-ID. An event id lists
 * offsets, and has up to 120 KB for 10,000 partitions.
 */
const MAX_HEADER_BYTES = 256 << 10;
/** The bodies of the response 421 (Misdirected Request), sent when the Host header does not name this node. */
const MISDIRECTED_API =
  "The HTTP API accepts only this node's own names in the Host header, to prevent DNS rebinding: use its IP address, localhost, a host name from its listener settings, or the name of a proxy listed in http.api.origins\n";
const MISDIRECTED =
  "http.listeners binds this listener to a loopback address, so it does not accept requests for public host names: use localhost, make the proxy in front of it send Host: localhost, or open http.listeners to the network\n";

/** One of the node's listeners for HTTP. */
export class HttpListener {
  readonly address: Address;
  readonly #server: Server;
  /** Performs the TLS handshakes; null without TLS. */
  readonly #handshakes: { close(): void } | null;
  readonly #listening: Listening;

  private constructor(server: Server, handshakes: { close(): void } | null, listening: Listening, host: string) {
    this.#server = server;
    this.#handshakes = handshakes;
    this.#listening = listening;
    this.address = { host, port: listening.port };
  }

  /** Opens the listener for health probes, metrics and the HTTP API: `/healthz`, `/readyz`, `/metrics`, `/api`, `/registry`.
   * @param tls undefined for plaintext connections */
  static open(at: Address, node: HttpListenerContext, tls: ListenTls | undefined): Promise<HttpListener> {
    return HttpListener.serve(at, tls, node, async (request, response, client) => {
      // Null for a request target that is not a valid URL, such as `//`.
      const url = URL.parse(request.url ?? "/", "http://ottla");
      // /api and /registry with everything below them, and the files of the console: / and /console.*.
      const isApi = url !== null && /^\/((api|registry)(\/.*)?|console\.\w+)?$/.test(url.pathname);
      if (!isApi) request.resume(); // discards the body
      // Against DNS rebinding, the Host header is checked for every API request. For probes and metrics it is checked only on a loopback
      // listener, which is meant for this machine alone.
      const isHostAllowed =
        isAddressedHere(request.headers.host, node.hostNames) || (isApi && isForPermittedOrigin(request.headers, node.origins));
      if ((isApi || isLoopback(at.host)) && !isHostAllowed) return reply(response, 421, isApi ? MISDIRECTED_API : MISDIRECTED);
      return isApi ? answerApi(request, response, url, node, client) : answer(request.method ?? "", url, response, node, client);
    });
  }

  /** Opens the listener that serves only the schema registry, at `/`. Its `hostNames` may include `*`. */
  static openRegistry(at: Address, node: RegistryListenerContext, tls: ListenTls | undefined): Promise<HttpListener> {
    return HttpListener.serve(at, tls, node, async (request, response, client) => {
      if (node.hostNames.includes("*") || isAddressedHere(request.headers.host, node.hostNames))
        return node.api.handleRegistry(request, response, client);
      request.resume();
      const message = `The schema registry does not accept the host name ${JSON.stringify(request.headers.host)}, to prevent DNS rebinding: add it to schema.registry.host.names, or use an IP address`;
      response.writeHead(421, { "content-type": "application/json" }).end(JSON.stringify({ error_code: 421, message }));
    });
  }

  private static async serve(
    at: Address,
    tls: ListenTls | undefined,
    node: Pick<HttpListenerContext, "onError">,
    handle: (request: IncomingMessage, response: ServerResponse, client: HttpClient) => Promise<void>,
  ): Promise<HttpListener> {
    // No request timeout: an upload to the API may take hours. The gateway, which implements the API, closes the connection if the body
    // stalls.
    const server = createServer(
      { ...SOCKET_OPTIONS, requestTimeout: 0, headersTimeout: 10_000, keepAliveTimeout: KEEP_ALIVE_MS, maxHeaderSize: MAX_HEADER_BYTES },
      (request, response) => {
        const { remoteAddress = "", remotePort = 0 } = request.socket;
        const client = {
          authorization: request.headers.authorization,
          certificate: handshakes?.certificateOf(request.socket) ?? null,
          // An IPv4 client of an IPv6 socket has an address such as ::ffff:10.0.0.1.
          host: remoteAddress.replace(/^::ffff:(?=\d+\.)/, ""),
          port: remotePort,
          isEncrypted: request.socket instanceof TLSSocket,
        };
        handle(request, response, client).catch((error: unknown) => {
          node.onError(error);
          if (response.headersSent) response.destroy();
          else reply(response, 500, "The request failed unexpectedly; see the log of this node for details\n");
        });
      },
    );
    server.on("clientError", refuseMalformed);
    server.maxConnections = CONNECTIONS_MAX;
    limitIdleConnections(server, IDLE_CONNECTIONS_MAX);
    const handshakes = tls === undefined ? null : secureServer(server, tls, "http/1.1");
    try {
      return new HttpListener(server, handshakes, await listenAt(server, at, SOCKET_OPTIONS), at.host);
    } catch (error) {
      throw listenError(at, error as NodeJS.ErrnoException);
    }
  }

  /** The endpoint that the node registers with the controllers.
   * @param hostName used as the host if the listener is bound to all interfaces */
  endpoint(hostName: string): pb.Endpoint {
    return { listener: "HTTP", ...reachableAddress(this.address, hostName) };
  }

  async close(): Promise<void> {
    const closed = this.#listening.close();
    this.#handshakes?.close();
    this.#server.closeAllConnections();
    await closed;
  }
}

async function answerApi(
  request: IncomingMessage,
  response: ServerResponse,
  url: URL,
  { api }: HttpListenerContext,
  client: HttpClient,
): Promise<void> {
  const refusal = await api.refusal(request, client);
  if (refusal === null) return api.handle(request, response, url, client);
  request.resume();
  reply(response, 403, `${refusal}\n`);
}

async function answer(
  method: string,
  url: URL | null,
  response: ServerResponse,
  node: HttpListenerContext,
  client: HttpClient,
): Promise<void> {
  if (method !== "GET" && method !== "HEAD") {
    response.setHeader("allow", "GET, HEAD");
    return reply(response, 405, "Only GET is allowed outside of /api; records are written with POST /api/topics/TOPIC/records\n");
  }
  const health = node.health();
  switch (url?.pathname) {
    case "/healthz":
      return reply(response, health.live ? 200 : 503, health.live ? "ok\n" : `${health.reasons.join("\n")}\n`);
    case "/readyz": {
      // With ?exclude=replicas the node is ready before its replicas are in sync. That is for the health check of a container, because some
      // engines kill a container that stays unhealthy for long.
      const ready = url.searchParams.get("exclude") === "replicas" ? health.serving : health.ready;
      return reply(response, ready ? 200 : 503, `${[...(ready ? ["ok"] : []), ...health.reasons].join("\n")}\n`);
    }
    case "/metrics": {
      const refusal = await node.refusal(client);
      if (refusal?.status === 401) response.setHeader("www-authenticate", 'Basic realm="ottla", charset="UTF-8"');
      if (refusal !== null) return reply(response, refusal.status, `${refusal.text}\n`);
      return reply(response, 200, prometheusText([...(await node.samples()), ...(await processMetrics())]));
    }
    default:
      return reply(
        response,
        404,
        `No ${url?.pathname ?? "such path"} here; the available paths are /healthz, /readyz, /metrics, /api and /registry\n`,
      );
  }
}

function reply(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "content-type": "text/plain; version=0.0.4; charset=utf-8", "cache-control": "no-store" }).end(text);
}

function listenError(at: Address, cause: NodeJS.ErrnoException): NetworkError {
  const why = cause.code === "EADDRINUSE" ? "the port is in use" : (cause.code ?? cause.message);
  return new NetworkError({ kind: "refused", code: cause.code ?? "LISTEN", message: `Cannot listen on ${at.host}:${at.port}: ${why}` });
}

/**
 * Whether the Host header names this machine, which protects against DNS rebinding: once loaded, a web page can point its own host name at
 * 127.0.0.1, and its scripts could then read data that is meant only for this machine. Their requests still carry the page's name as Host.
 * Besides the node's own names, this function accepts what a public page cannot have as its name: IP addresses, names without a dot, and
 * private domains.
 * @param host the Host header; undefined for HTTP/1.0 clients, which are never browsers
 * @param names the host names of the node
 */
function isAddressedHere(host: string | undefined, names: readonly string[]): boolean {
  if (host === undefined) return true;
  const name = URL.parse(`http://${host}`)?.hostname.replace(/\.$/, "");
  if (name === undefined) return false;
  return isIP(name.replace(/^\[|\]$/g, "")) !== 0 || !name.includes(".") || PRIVATE_DOMAINS.test(name) || names.includes(name);
}

/**
 * Whether the Host header names an origin in `http.api.origins`, as it does for requests through a proxy at that origin. Accepting this
 * Host is safe, because pages from that origin may use the API anyway. Pages with the same host name but another port or scheme may not use
 * it. So the port in the Host header must match too, and an Origin header, if sent, must be listed.
 */
function isForPermittedOrigin({ host, origin }: IncomingHttpHeaders, origins: readonly string[]): boolean {
  if (origin !== undefined && !origins.includes(origin)) return false;
  return origins.some((each) => URL.canParse(each) && new URL(each).host === host?.toLowerCase());
}
