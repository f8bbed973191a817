import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { type Clock, stallDeadline } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { BodyBudget } from "../http/body-budget.ts";
import { readJsonBody } from "../http/body.ts";
import type { Caller } from "../callers.ts";
import { ownerOf } from "../fair-shares.ts";
import { crossOriginError, crossOriginHeaders } from "../http/origin.ts";
import { failureOf } from "../http/reply.ts";
import { RequestPlaces } from "../http/request-places.ts";

const CONTENT_TYPE = "application/vnd.schemaregistry.v1+json";
/** Room for the largest schema, escaped or in base64. */
const MAX_BODY_BYTES = 4 << 20;
/** The time for each {@link PROGRESS_BYTES} of a body. A slow link gets a large body through, and a client that sends a byte now and then does not. */
const BODY_STALL_MS = 30_000;
const PROGRESS_BYTES = 64 << 10;
/** The time for the client to take each piece of a list. */
const LIST_STALL_MS = 60_000;
const PIECE_CHARACTERS = 64 << 10;
const MAX_REQUESTS = 200;
/** These are posted, but change nothing: a lookup and a compatibility check. */
const READING_POST = /^\/+(subjects\/[^/?]+\/?(\?|$)|compatibility\/)/;

interface RegistryRequest {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** Below the root of the registry, with its query. */
  readonly path: string;
  readonly isEncrypted: boolean;
  /** Whether requests that change something are rejected. */
  readonly isReadOnly: boolean;
  /** @throws ProtocolError SASL_AUTHENTICATION_FAILED, BROKER_NOT_AVAILABLE */
  authenticate(): Promise<RegistryCaller>;
}

type RegistryCaller = Pick<Caller, "endWithLogin" | "key" | "user" | "registry">;
type RegistryResponse = Awaited<ReturnType<Caller["registry"]>>;

/** Passes HTTP requests to the schema registry, and responds in the forms of Confluent's API. */
export class RegistryRequests {
  readonly #clock: Clock;
  readonly #permittedOrigins: readonly string[];
  readonly #budget = new BodyBudget();
  readonly #requests = new RequestPlaces(
    MAX_REQUESTS,
    `The registry handles at most ${MAX_REQUESTS} requests of a user at a time, and fewer while other users have many; try again`,
  );

  constructor(clock: Clock, permittedOrigins: readonly string[]) {
    this.#clock = clock;
    this.#permittedOrigins = permittedOrigins;
  }

  async handle(received: RegistryRequest): Promise<void> {
    const { request, response, isEncrypted } = received;
    const origins = { permitted: this.#permittedOrigins, isEncrypted };
    const originError = crossOriginError(request.method ?? "", request.headers, origins);
    if (originError !== null) return send(received, failure(403, 40301, originError));
    for (const [name, value] of Object.entries(crossOriginHeaders(request.headers, origins))) response.setHeader(name, value);
    if (request.method === "OPTIONS")
      return void response.writeHead(204, { "access-control-allow-methods": "GET, POST, PUT, DELETE" }).end();
    const disconnected = new AbortController();
    response.once("close", () => disconnected.abort(new Error("the client has gone")));
    try {
      const caller = await this.#requests.whileLoggingIn(request, () => received.authenticate());
      using _place = this.#requests.take(ownerOf(caller));
      using _caller = caller.endWithLogin?.(disconnected);
      const answer = await this.#answer(received, caller, disconnected.signal);
      if (Array.isArray(answer.body)) await this.#sendList(received, answer.status, answer.body);
      else send(received, answer);
    } catch (error) {
      if (response.destroyed || request.socket.destroyed) return;
      const known = failureOf(error);
      if (known === null) throw error;
      send(received, failure(known.status, known.status === 403 ? 40301 : known.status, known.message));
    }
  }

  /** A list can hold all schemas, so its text is made only as fast as the client reads it. */
  async #sendList(received: RegistryRequest, status: number, items: readonly unknown[]): Promise<void> {
    const { response } = received;
    const limit = stallDeadline(this.#clock, LIST_STALL_MS, "Reading the list");
    limit.signal.addEventListener("abort", () => response.destroy());
    response.on("drain", limit.onProgress);
    writeHead(received, status);
    await pipeline(Readable.from(piecesOf(items), { highWaterMark: 1 }), response).finally(() => limit.cancel());
  }

  async #answer(received: RegistryRequest, caller: RegistryCaller, signal: AbortSignal): Promise<RegistryResponse> {
    const { request, path, isReadOnly } = received;
    const method = request.method === "HEAD" ? "GET" : (request.method ?? "");
    if (isReadOnly && method !== "GET" && !(method === "POST" && READING_POST.test(path)))
      return failure(403, 40301, "Changing the registry is rejected: the HTTP API of this node is read-only (http.api.read.only)");
    if (method !== "POST" && method !== "PUT") return caller.registry(method, path, undefined, signal);
    using memory = this.#budget.open(ownerOf(caller));
    const limit = stallDeadline(this.#clock, BODY_STALL_MS, "Sending the request", signal);
    const reading = readJsonBody(request, limit.signal, memory, MAX_BODY_BYTES);
    let uncountedBytes = 0;
    request.on("data", ({ length }: Buffer) => {
      uncountedBytes += length;
      if (uncountedBytes < PROGRESS_BYTES) return;
      uncountedBytes = 0;
      limit.onProgress();
    });
    const body = await reading
      .catch((cause: unknown) => {
        if (signal.aborted || !limit.signal.aborted) throw cause;
        throw new ProtocolError("REQUEST_TIMED_OUT", `Less than ${PROGRESS_BYTES} bytes of the request arrived in ${BODY_STALL_MS} ms`, {
          cause,
        });
      })
      .finally(() => limit.cancel());
    return await caller.registry(method, path, body, signal);
  }
}

function failure(status: number, code: number, message: string): RegistryResponse {
  return { status, body: { error_code: code, message } };
}

function* piecesOf(items: readonly unknown[]): Generator<Buffer> {
  let text = "[";
  for (const [at, item] of items.entries()) {
    text += (at === 0 ? "" : ",") + JSON.stringify(item);
    if (text.length < PIECE_CHARACTERS) continue;
    const piece = Buffer.from(text);
    text = "";
    yield piece;
  }
  yield Buffer.from(`${text}]`);
}

function send(received: RegistryRequest, { status, body, isText }: RegistryResponse): void {
  const bytes = Buffer.from(isText ? String(body) : JSON.stringify(body));
  writeHead(received, status, { "content-length": bytes.length });
  received.response.end(bytes);
}

function writeHead({ request, response }: RegistryRequest, status: number, headers: OutgoingHttpHeaders = {}): void {
  request.resume();
  const { accept = "", "x-requested-with": script } = request.headers;
  // The browser's password dialog must not cover the console's login form.
  if (status === 401 && script === undefined) response.setHeader("www-authenticate", 'Basic realm="ottla", charset="UTF-8"');
  const accepted = [CONTENT_TYPE, "application/vnd.schemaregistry+json", "application/json"].find((type) => accept.includes(type));
  response.writeHead(status, {
    "content-type": accepted ?? CONTENT_TYPE,
    ...headers,
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
  });
}
