import { createServer, type IncomingMessage, type Server, type ServerResponse, STATUS_CODES } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { OptionError } from "@ottla/client";
import { type Clock, listenAt, type Listening, LocalProxies, messageOf } from "@ottla/host";
import { formatAddress } from "@ottla/protocol";
import type { ListenSettings } from "../query-address.ts";
import { corsHeaders, rejectionOf } from "./access.ts";

const MAX_CONNECTIONS = 1_000;
/** The idle timeout: a connection without traffic in either direction for this long is closed, because its client has stopped reading. */
const IDLE_TIMEOUT_MS = 60_000;
/**
 * The idle timeout of a response to another process of the program. It is long because user code there may spend time on each entry of a
 * large table.
 */
const PROCESS_IDLE_TIMEOUT_MS = 86_400_000;

/** The errors of Node's HTTP parser that have a status of their own. All others are answered with 400. */
const parserErrors: Readonly<Record<string, readonly [status: number, message: string]>> = {
  ERR_HTTP_REQUEST_TIMEOUT: [408, "The request did not arrive in time: send all of it within 10 s"],
  HPE_CHUNK_EXTENSIONS_OVERFLOW: [413, "The chunk extensions of the request are too long: send it without them"],
  HPE_HEADER_OVERFLOW: [431, "The path and the headers are too long: the limit for both together is 16 KB"],
};
const UNESCAPED_PATH_MESSAGE =
  "Cannot read the path: letters such as ö, and spaces, have to be escaped in it, such as key=K%C3%B6ln for Köln; curl does that with -G --data-urlencode key=Köln";

export interface QueryResponse {
  /** 200 by default. */
  readonly status?: number;
  /** NDJSON is used only in responses to other processes of the program. */
  readonly type: "application/json" | "application/x-ndjson";
  readonly body: Iterable<string> | AsyncIterable<string>;
}

/** An error that becomes a response with this HTTP status. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** @param signal aborts when the response or its connection is closed
 * @throws HttpError; any other error is answered with 500 */
export type QueryHandler = (request: IncomingMessage, url: URL, signal: AbortSignal) => Promise<QueryResponse>;

/**
 * The read-only HTTP server for queries of a streams program's tables. Its clients are the program's other processes, web pages and
 * services.
 */
export class QueryListener {
  /** The address at which clients reach the listener, as `host:port`. */
  readonly address: string;
  readonly #settings: ListenSettings;
  readonly #proxies: LocalProxies;
  readonly #server: Server;
  readonly #listening: Listening;
  readonly #responses = new Set<ServerResponse>();
  #handler: QueryHandler = () => Promise.reject(new HttpError(503, "The program is starting: try again"));

  private constructor(server: Server, listening: Listening, settings: ListenSettings, hostName: string, clock: Clock) {
    const { host } = settings;
    this.#server = server;
    this.#listening = listening;
    this.#settings = settings;
    this.#proxies = new LocalProxies(clock);
    this.address = formatAddress({ host: host === "0.0.0.0" || host === "::" ? hostName : host, port: listening.port });
    server.on("request", (request, response) => {
      this.#responses.add(response);
      response.once("close", () => this.#responses.delete(response));
      this.#respond(request, response).catch(() => response.destroy()); // the client notices that the response is incomplete
    });
    server.on("clientError", (error, socket) => {
      // If a response is already being sent on this connection, the client would read the error response as part of it.
      const isAnswering = [...this.#responses].some((response) => response.socket === socket && response.headersSent);
      if (socket.writable && !isAnswering) socket.end(parserErrorResponse(error));
      else socket.destroy();
    });
  }

  /** @param hostName the name of this machine, for a listener on all its addresses
   * @throws OptionError if the address is in use, or does not belong to this machine */
  static async open(at: ListenSettings, hostName: string, clock: Clock): Promise<QueryListener> {
    const server = createServer({ requestTimeout: 10_000, headersTimeout: 10_000, maxHeaderSize: 16 * 1024, keepAlive: true });
    server.maxConnections = MAX_CONNECTIONS;
    server.timeout = IDLE_TIMEOUT_MS;
    try {
      return new QueryListener(server, await listenAt(server, at), at, hostName, clock);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const why =
        code === "EADDRINUSE" ? "the port is in use; each process on a machine needs its own, and 0 picks a free port" : (code ?? message);
      throw new OptionError("listen", `Cannot listen on ${formatAddress(at)}: ${why}`);
    }
  }

  serve(handler: QueryHandler): void {
    this.#handler = handler;
  }

  async close(): Promise<void> {
    const closed = this.#listening.close();
    this.#server.closeAllConnections();
    await closed;
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const closed = new AbortController();
    response.once("close", () => closed.abort(new Error("the connection was closed")));
    const { status = 200, type, body }: QueryResponse = await this.#handle(request, closed.signal).catch(errorResponse);
    response.writeHead(status, {
      "content-type": `${type}; charset=utf-8`,
      "x-content-type-options": "nosniff",
      "cache-control": "no-store",
      vary: "origin",
      ...(status === 503 ? { "retry-after": "1" } : {}),
      ...(status === 401 ? { "www-authenticate": "Bearer" } : {}),
      ...corsHeaders(request, this.#settings),
    });
    if (type === "application/x-ndjson") response.setTimeout(PROCESS_IDLE_TIMEOUT_MS);
    await pipeline(Readable.from(body), response);
  }

  async #handle(request: IncomingMessage, signal: AbortSignal): Promise<QueryResponse> {
    // A browser asks without the secret whether it may send one.
    if (request.method === "OPTIONS") return { type: "application/json", body: ["{}\n"] };
    const rejection = await rejectionOf(request, this.#settings, this.#proxies);
    if (rejection !== null) throw new HttpError(rejection.status, rejection.message);
    const path = request.url ?? "/";
    if (!URL.canParse(path, "http://ottla")) throw new HttpError(400, `Cannot read the path ${path}`);
    return await this.#handler(request, new URL(path, "http://ottla"), signal);
  }
}

function errorResponse(error: unknown): QueryResponse {
  const status = error instanceof HttpError ? error.status : 500;
  return { status, type: "application/json", body: [`${JSON.stringify({ error: messageOf(error) })}\n`] };
}

/** Builds the raw HTTP response to a request that Node's HTTP parser has rejected; no `ServerResponse` exists in that case. */
export function parserErrorResponse({ code = "", message }: NodeJS.ErrnoException): string {
  // The parser takes an unescaped space for the end of the path, and reports HPE_INVALID_CONSTANT because "HTTP/" does not follow.
  const isBadPath = code === "HPE_INVALID_URL" || code === "HPE_INVALID_CONSTANT";
  const [status, text] = parserErrors[code] ?? [400, isBadPath ? UNESCAPED_PATH_MESSAGE : `Cannot read the request as HTTP: ${message}`];
  const body = `${JSON.stringify({ error: text })}\n`;
  const headers = ["content-type: application/json; charset=utf-8", `content-length: ${Buffer.byteLength(body)}`, "connection: close"];
  return [`HTTP/1.1 ${status} ${STATUS_CODES[status]}`, ...headers, "", body].join("\r\n");
}
