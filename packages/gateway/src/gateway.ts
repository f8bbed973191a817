import type { IncomingMessage, ServerResponse } from "node:http";
import { pageFiles } from "@ottla/console";
import { type Attributes, forwardAbort, type Host, type Session } from "@ottla/host";
import { callNames, CONSOLE_CLIENT_ID, isCacheBuster, ProtocolError } from "@ottla/protocol";
import { findSentBack } from "@ottla/records";
import { callAdminMethod } from "./admin/administer.ts";
import { adminMethods } from "./admin/argument-fields.ts";
import { AnswerCache } from "./admin/answer-cache.ts";
import { closeIfBodyStalls, readJsonBody } from "./http/body.ts";
import { callByName } from "./admin/calls.ts";
import { type Caller, ClientPool, type ConnectedClient } from "./callers.ts";
import { ownerOf } from "./fair-shares.ts";
import { answerLogIn, type BrowserSession, shouldOpenPasswordDialog } from "./http/log-in.ts";
import { crossOriginHeaders, crossOriginError } from "./http/origin.ts";
import { sendPageFile } from "./http/page.ts";
import { Parameters, rejectParameters } from "./http/parameters.ts";
import { RequestPlaces } from "./http/request-places.ts";
import { readRecords } from "./reading/read-records.ts";
import { NODE_TARGET, type Target } from "./target.ts";
import { limitHeldBatches } from "./reading/read-budget.ts";
import type { ThreadMemory } from "./thread/reading-task.ts";
import { ReadingThread } from "./thread/reading-thread.ts";
import { isReadingCall, isReadingMethod } from "./admin/read-only.ts";
import { answerRecordCall } from "./record-services.ts";
import { fail, type Failure, failureOf, refuseMethod, reply, replyWithJson, unexpectedFailure } from "./http/reply.ts";
import { abortStream, acceptsEvents, askToReconnect } from "./http/streamed-response.ts";
import { Imports } from "./writing/imports.ts";
import { sendBackRecords } from "./writing/send-back.ts";
import { writeRecords } from "./writing/write-records.ts";

interface GatewayRequest extends BrowserSession {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly url: URL;
  readonly isEncrypted: boolean;
  /** @param clientId how the brokers should know the sender, if not by its listener
   * @throws ProtocolError SASL_AUTHENTICATION_FAILED, BROKER_NOT_AVAILABLE */
  authenticate(clientId?: string): Promise<Caller>;
}

/** A request whose sender is known, with the client of the cluster that carries it out. */
interface Exchange extends Pick<GatewayRequest, "request" | "response" | "url"> {
  readonly caller: Caller;
  readonly client: ConnectedClient;
  /** Aborts when the sender disconnects, or the node stops. */
  readonly signal: AbortSignal;
}

interface GatewayOptions {
  readonly host: Host;
  /** Web pages that may use the API, such as https://dashboard.example. */
  readonly permittedOrigins: readonly string[];
  /** Whether requests that write or change something are refused. */
  readonly isReadOnly: boolean;
  /** Whether the cluster checks ACLs (`authorizer.class.name`). */
  readonly hasRights: boolean;
  /** The setting `grpc.security.protocol`, from which the console derives the connection options of the commands that it shows. */
  readonly grpcSecurityProtocol: string;
  /** The setting `grpc.max.message.bytes`. */
  readonly maxMessageBytes: number;
  /** The budgets of a node's memory plan. */
  readonly memory?: ThreadMemory & { readonly bodyBytes: number };
  readonly target?: Target;
  /** Called with each unexpected error, for the node's log. */
  failed(error: unknown): void;
}

/** The most HTTP requests of one user that are in progress at a time; each may hold a consumer. */
const MAX_REQUESTS = 200;
/**
 * The most requests of one user that may follow a topic (like `tail -f`) at a time. They can stay open for days, so they must leave room
 * for other requests.
 */
const MAX_FOLLOWING_REQUESTS = 120;
/** The connection is closed if a request body stalls for this long. */
const BODY_TIMEOUT_MS = 60_000;
/** Every request ends with this reason, so none pays for a stack trace. */
const CLIENT_GONE = new Error("the client has gone");

const LOGIN_PATH = /^\/api\/log(in|out)$/;
const ADMIN_PATH = /^\/api\/admin\/([^/]+)$/;
const RECORDS_PATH = /^\/api\/topics\/([^/]+)\/records$/;
const PAGE_PATH = /^\/api\/topics\/([^/]+)\/page$/;
const IMPORT_PATH = /^\/api\/imports\/([^/]+)$/;
const SEND_BACK_PATH = /^\/api\/topics\/([^/]+)\/send-back$/;
/** Enough for the cursor of 100,000 partitions. */
const MAX_PAGE_BODY_BYTES = 1 << 20;

/** Serves the web console and the HTTP API of a node: records as JSON, text or CSV, and every call of client.proto by its name. */
export class Gateway {
  readonly #options: GatewayOptions;
  /** One client of the cluster for each caller (a user at an address), with the rights and quotas of that user. */
  readonly #clients: ClientPool;
  /** The worker thread that handles large reads and all work with schemas, off the event loop. */
  readonly #thread: ReadingThread;
  readonly #answers: AnswerCache | null;
  readonly #target: Target;
  readonly #imports = new Imports();
  readonly #closed = new AbortController();
  /** The HTTP requests and gRPC calls in flight, which `close` waits for. The gRPC listener limits the number of calls. */
  readonly #running = new Set<Promise<void>>();
  readonly #requests: RequestPlaces;
  readonly #followers: RequestPlaces;

  constructor({ target = NODE_TARGET, ...options }: GatewayOptions) {
    this.#options = options;
    this.#clients = new ClientPool(options.host, options.maxMessageBytes, options.memory?.bodyBytes);
    this.#thread = new ReadingThread(options.host.clock, options.failed, options.memory);
    if (options.memory !== undefined) limitHeldBatches(options.memory.readBytes);
    this.#target = target;
    this.#answers = target.hasOneCaller ? new AnswerCache(options.host.clock) : null;
    const { self, fewerFollowers } = target.texts;
    this.#requests = new RequestPlaces(
      MAX_REQUESTS,
      `${self} handles at most ${MAX_REQUESTS} requests of a user at a time, and fewer while other users have many; try again`,
    );
    this.#followers = new RequestPlaces(
      MAX_FOLLOWING_REQUESTS,
      `${self} lets at most ${MAX_FOLLOWING_REQUESTS} requests of a user follow topics at a time, and fewer while other users do; ${fewerFollowers}, or try again`,
    );
  }

  async handle(received: GatewayRequest): Promise<void> {
    const { request, response, url, isEncrypted } = received;
    const { permittedOrigins: permitted, failed } = this.#options;
    const origins = { permitted, isEncrypted };
    const isRead = request.method === "GET" || request.method === "HEAD";
    const file = isRead ? pageFiles.get(url.pathname) : undefined;
    // Skip the origin check when a browser navigates to a file of the console. A foreign site may link there, because it cannot read the
    // page that opens.
    const isLink = file !== undefined && request.headers["sec-fetch-mode"] === "navigate";
    const originError = isLink ? null : crossOriginError(request.method ?? "", request.headers, origins);
    if (originError !== null) return fail(response, { status: 403, error: "CLUSTER_AUTHORIZATION_FAILED", message: originError });
    for (const [name, value] of Object.entries(crossOriginHeaders(request.headers, origins))) response.setHeader(name, value);
    if (file !== undefined) return sendPageFile(request, response, file);
    if (request.method === "OPTIONS") return void response.writeHead(204).end();
    const answered = this.#answer(received).catch((error: unknown) => {
      if (response.destroyed) return;
      const failure = failureOf(error);
      if (failure === null) failed(error);
      refuse(received, failure ?? { ...unexpectedFailure, message: this.#target.texts.unexpected });
    });
    await this.#track(answered);
  }

  /** Answers a call (`session`) of the gRPC service `ottla.v1.Records`.
   * @returns the headers of the response: none */
  accept(session: Session, caller: Caller): Attributes {
    const answered = answerRecordCall(session, caller, this.#clients.connect(caller), this.#closed.signal).catch(this.#options.failed);
    void this.#track(answered);
    return {};
  }

  /** Ends all requests. */
  async close(): Promise<void> {
    this.#closed.abort(new ProtocolError("BROKER_NOT_AVAILABLE", this.#target.texts.stopping));
    if (this.#target.isRemote) await this.#clients.close({ timeoutMs: 1000 });
    await Promise.all(this.#running);
    this.#answers?.clear();
    await Promise.all([this.#clients.close(), this.#thread.close()]);
  }

  async #track(answered: Promise<void>): Promise<void> {
    this.#running.add(answered);
    await answered.finally(() => this.#running.delete(answered));
  }

  async #answer(received: GatewayRequest): Promise<void> {
    const { request, response, url } = received;
    const ended = new AbortController();
    response.once("close", () => ended.abort(CLIENT_GONE));
    const { signal } = ended;
    using _closing = forwardAbort(this.#closed.signal, ended);
    const nowMs = this.#options.host.clock.wallMs();
    const meant = [...url.searchParams].filter(([name, value]) => !isCacheBuster(name, value, nowMs));
    if (meant.length < url.searchParams.size) url.search = String(new URLSearchParams(meant));
    if (request.method === "POST" && LOGIN_PATH.test(url.pathname))
      return await this.#requests.whileLoggingIn(request, () => answerLogIn(received, this.#options.host.clock, signal));
    // The console names itself with a parameter where it cannot set a header: in downloads and event streams.
    const isConsole = request.headers["x-requested-with"] === CONSOLE_CLIENT_ID || url.searchParams.has(CONSOLE_CLIENT_ID);
    if (isConsole) url.searchParams.delete(CONSOLE_CLIENT_ID);
    const caller = await this.#requests.whileLoggingIn(request, () => received.authenticate(isConsole ? CONSOLE_CLIENT_ID : undefined));
    using _place = this.#requests.take(ownerOf(caller));
    using client = this.#clients.connect(caller);
    // Only a body that stops arriving times out. A request that follows a topic may wait for the next record as long as it likes.
    if (request.method === "POST") closeIfBodyStalls(request, response, BODY_TIMEOUT_MS);
    else request.resume();
    using _caller = caller.endWithLogin?.(ended);
    await this.#route({ request, response, url, caller, client, signal });
  }

  async #route(exchange: Exchange): Promise<void> {
    const { response, url, caller } = exchange;
    const topic = RECORDS_PATH.exec(url.pathname)?.[1];
    if (topic !== undefined) return this.#answerRecords(decodePathSegment(topic), exchange);
    const pagedTopic = PAGE_PATH.exec(url.pathname)?.[1];
    if (pagedTopic !== undefined) return this.#answerPage(decodePathSegment(pagedTopic), exchange);
    const deadLetterTopic = SEND_BACK_PATH.exec(url.pathname)?.[1];
    if (deadLetterTopic !== undefined) return this.#answerSendBack(decodePathSegment(deadLetterTopic), exchange);
    const importId = IMPORT_PATH.exec(url.pathname)?.[1];
    if (importId !== undefined) return this.#answerImport(importId, exchange);
    const method = ADMIN_PATH.exec(url.pathname)?.[1];
    if (method !== undefined) return this.#answerAdmin(method, exchange);
    const name = url.pathname.replace(/^\/api\/?/, "");
    if (name === "") return this.#answerOverview(exchange);
    if (!this.#target.servesCalls)
      throw new ProtocolError(
        "UNSUPPORTED_VERSION",
        `There is nothing at ${url.pathname}: ottla console offers api/admin/METHOD and api/topics/TOPIC/records`,
      );
    // `#answer` has already handled POST to /api/login and /api/logout. GET /api/login answers an anonymous caller with 401, because only a
    // 401 makes a browser ask for name and password. This lets a user log in where logging in is optional.
    if (name === "login") {
      rejectParameters(url);
      if (caller.user === null) throw new ProtocolError("SASL_AUTHENTICATION_FAILED", "Log in as a user of the cluster");
      return reply(response, 200, { user: caller.user });
    }
    if (name === "logout") return refuseMethod(response, url.pathname, "POST");
    return this.#answerCall(name, exchange);
  }

  #answerOverview({ response, url, caller }: Exchange): void {
    rejectParameters(url);
    const { isReadOnly, hasRights, grpcSecurityProtocol } = this.#options;
    reply(response, 200, {
      records: "/api/topics/TOPIC/records",
      calls: this.#target.servesCalls ? callNames : [],
      readOnly: isReadOnly,
      user: caller.user,
      // How the user has authenticated: by password, token or certificate.
      proof: caller.proof,
      hasRights,
      grpcSecurityProtocol,
      target: this.#target.description,
    });
  }

  async #answerRecords(topic: string, { request, response, url, caller, client, signal }: Exchange): Promise<void> {
    const query = url.searchParams;
    const { clock } = this.#options.host;
    if (request.method === "GET") {
      // The brokers would reject the fetch too, but by then status 200 may have been sent.
      caller.requirePermission("read", topic);
      using _place = mayFollow(request, query) ? this.#followers.take(client.owner) : null;
      return await readRecords({ client, clock, thread: this.#thread }, topic, request, response, query, signal);
    }
    if (request.method !== "POST") return refuseMethod(response, request.url ?? "", "GET, POST");
    this.#requireWritable("Writing records");
    const { written, failure } = await writeRecords(
      { client, thread: this.#thread, clock, imports: this.#imports },
      topic,
      request,
      query,
      signal,
    );
    this.#answers?.clear();
    if (failure === null) reply(response, 200, written);
    else fail(response, failure, written);
  }

  /** GET tells the progress of an import, and POST stops it. */
  async #answerImport(id: string, { request, response, url, client }: Exchange): Promise<void> {
    if (request.method !== "GET" && request.method !== "POST") return refuseMethod(response, url.pathname, "GET, POST");
    rejectParameters(url);
    request.resume();
    const status = request.method === "GET" ? this.#imports.statusOf(client.owner, id) : await this.#imports.stop(client.owner, id);
    reply(response, 200, { status });
  }

  /** Takes the cursor in the body, because that of many partitions is longer than proxies allow a URL to be. */
  async #answerPage(topic: string, { request, response, url, caller, client, signal }: Exchange): Promise<void> {
    if (request.method !== "POST") return refuseMethod(response, url.pathname, "POST");
    caller.requirePermission("read", topic);
    const { cursor, ...others }: { cursor?: unknown } = (await readJsonBody(request, signal, client.bodyMemory, MAX_PAGE_BODY_BYTES)) ?? {};
    if (typeof cursor !== "string" || Object.keys(others).length > 0)
      throw new ProtocolError(
        "INVALID_REQUEST",
        'The body must be {"cursor":"…"}, with the "next" or "previous" of a page. Other parameters belong in the URL',
      );
    const query = new URLSearchParams([...url.searchParams, ["cursor", cursor]]);
    await readRecords({ client, clock: this.#options.host.clock, thread: this.#thread }, topic, request, response, query, signal);
  }

  async #answerSendBack(topic: string, { request, response, url, caller, client, signal }: Exchange): Promise<void> {
    if (request.method !== "GET" && request.method !== "POST") return refuseMethod(response, url.pathname, "GET, POST");
    rejectParameters(url);
    caller.requirePermission("read", topic);
    if (request.method === "GET")
      return reply(response, 200, { sent: Object.fromEntries(await findSentBack(client.ottla, topic, signal)) });
    this.#requireWritable("Sending dead letters back");
    const sending = sendBackRecords({ client, thread: this.#thread }, topic, request, signal);
    reply(response, 200, await sending.finally(() => this.#answers?.clear()));
  }

  /** @throws ProtocolError POLICY_VIOLATION */
  #requireWritable(action: string): void {
    if (this.#options.isReadOnly) throw new ProtocolError("POLICY_VIOLATION", `${action} is refused: ${this.#target.texts.readOnly}`);
  }

  async #answerAdmin(method: string, { request, response, url, caller, client, signal }: Exchange): Promise<void> {
    if (request.method !== "POST") return refuseMethod(response, url.pathname, "POST");
    rejectParameters(url);
    if (!isReadingMethod(method) && adminMethods.includes(method)) this.#requireWritable(method);
    if (callNames.includes(method)) caller.requireCallPermission(method);
    const args = await readJsonBody(request, signal, client.bodyMemory);
    const call = async (): Promise<string> => JSON.stringify({ result: await callAdminMethod(client.ottla.admin(), method, args) });
    const answers = isReadingMethod(method) && request.headers["cache-control"] === "no-cache" ? null : this.#answers;
    replyWithJson(response, 200, await (answers === null ? call() : answers.answer(method, args, call)));
  }

  async #answerCall(name: string, { request, response, url, caller, client, signal }: Exchange): Promise<void> {
    const { host } = this.#options;
    // `?node=ID` chooses the broker that gets the call; by default the local broker does.
    const node = new Parameters(url.searchParams, ["node"]).integer("node", 0) ?? null;
    const isCall = callNames.includes(name);
    if (isCall && request.method !== "POST") return refuseMethod(response, `/api/${name}`, "POST");
    // A misspelt call goes on to `callByName`, whose error suggests the right name. For the name of an admin method, `notFoundError` gives
    // the right path.
    const mayBeMisspeltCall = !isCall && request.method === "POST" && !name.includes("/") && !adminMethods.includes(name);
    if (!isCall && !mayBeMisspeltCall) throw notFoundError(url.pathname, name);
    if (isCall) caller.requireCallPermission(name);
    const call = await readJsonBody(request, signal, client.bodyMemory);
    if (isCall && !isReadingCall(name, call)) this.#requireWritable(name);
    // Users who change their own password end their login with this call, and must still get its response.
    const callSignal = name === "alterUsers" ? this.#closed.signal : signal;
    reply(response, 200, await callByName(client.network, host.clock, name, call, { node, signal: callSignal }));
  }
}

function notFoundError(path: string, name: string): ProtocolError {
  const topic = /^topics\/([^/]+)\/?$/.exec(name)?.[1];
  const hint = adminMethods.includes(name)
    ? `use POST /api/admin/${name}`
    : `records are at /api/topics/${topic ?? "TOPIC"}/records, /api lists the calls, and POST /api/admin/listTopics lists the topics`;
  return new ProtocolError("UNSUPPORTED_VERSION", `There is nothing at ${path}: ${hint}`);
}

/** Whether a request may follow a topic, and so stay open indefinitely. */
function mayFollow(request: IncomingMessage, query: URLSearchParams): boolean {
  return query.has("follow") ? query.get("follow") !== "false" : acceptsEvents(request);
}

/** @throws ProtocolError INVALID_REQUEST */
function decodePathSegment(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch (cause) {
    throw new ProtocolError("INVALID_REQUEST", `The path has ${JSON.stringify(part)}, which is not valid percent-encoding`, { cause });
  }
}

/** Sends an error response. Breaks the connection instead if the response has already begun. */
function refuse(received: GatewayRequest, failure: Failure): void {
  const { request, response } = received;
  if (response.headersSent) return abortStream(response);
  if ((failure.status === 503 || failure.status === 504) && request.method === "GET" && acceptsEvents(request))
    return askToReconnect(response, failure.message);
  if (failure.status === 401 && shouldOpenPasswordDialog(received))
    response.setHeader("www-authenticate", 'Basic realm="ottla", charset="UTF-8"');
  fail(response, failure);
}
