import type { Admin } from "@ottla/client";
import { CONSOLE_CLIENT_ID } from "@ottla/protocol";
import { durationText } from "./format.ts";
import { fetchUnlessSilent } from "./silence.ts";

/** The methods of `Admin` that the HTTP API offers: those that return a promise. */
type AdminMethod = {
  [M in keyof Admin]: Admin[M] extends (...args: never[]) => Promise<unknown> ? M : never;
}[keyof Admin];
/** The result of a method of `Admin`. */
export type AdminResult<M extends AdminMethod> = Awaited<ReturnType<Admin[M]>>;

let isServedByNode = true;

/** How far the server's clock is ahead of the browser's. */
let clockOffsetMs = 0;

/** The time on the server's clock, which is the one to compare the cluster's times with. */
export function serverNowMs(): number {
  return Date.now() + clockOffsetMs;
}

function noteServerTime({ headers }: Response): void {
  const offsetMs = Date.parse(headers.get("date") ?? "") - Date.now();
  // The header has whole seconds, so a small difference is no evidence against the browser's clock.
  if (!Number.isNaN(offsetMs)) clockOffsetMs = Math.abs(offsetMs) < 2000 ? 0 : offsetMs;
}

export function setServedByNode(isNode: boolean): void {
  isServedByNode = isNode;
}

/** What serves this page, at the start of a sentence. */
export function serverName(): string {
  return isServedByNode ? "This node" : "The ottla console command";
}

/** The server gives up on a call of `Admin` after 30 s, and its error says more than the page's own would. */
const SILENCE_MS = 35_000;

const SESSION_ENDED = "This was refused because your session had ended.";

/** Why a request has failed. After a timeout or a broken connection, the server may have carried it out all the same. */
export class RequestError extends Error {
  readonly kind: "refused" | "timeout" | "unreachable";
  /** The HTTP status of a refusal. */
  readonly status: number | null;
  /** Kafka's name for a refusal, such as `UNKNOWN_TOPIC_OR_PARTITION`. */
  readonly error: string | null;
  /** The JSON of a refusal, which may tell more. */
  readonly body: Readonly<Record<string, unknown>>;

  constructor(kind: RequestError["kind"], message: string, status: number | null = null, body: RequestError["body"] = {}) {
    super(message);
    this.kind = kind;
    this.status = status;
    this.error = typeof body["error"] === "string" ? body["error"] : null;
    this.body = body;
  }
}

export interface RequestOptions extends RequestInit {
  /** How long the server may be silent: before it responds, and between two parts of a body in either direction. */
  readonly silenceMs?: number;
}

/** Calls a method of `Admin` through the HTTP API of the node that serves the console.
 * @throws RequestError */
export function callAdmin<M extends AdminMethod>(method: M, ...args: Parameters<Admin[M]>): Promise<AdminResult<M>> {
  return callAdminWithin(SILENCE_MS, method, ...args);
}

/** Like {@link callAdmin}, but bypasses the results that `ottla console` keeps for a few seconds, also while no dialog is open. */
export function callAdminUncached<M extends AdminMethod>(method: M, ...args: Parameters<Admin[M]>): Promise<AdminResult<M>> {
  return postAdminCall(method, args, SILENCE_MS, false);
}

/** Like {@link callAdmin}, with a deadline of the caller's choice. */
export function callAdminWithin<M extends AdminMethod>(
  silenceMs: number,
  method: M,
  ...args: Parameters<Admin[M]>
): Promise<AdminResult<M>> {
  // What a dialog shows or checks decides about a change, so it must not be a result that `ottla console` has kept.
  return postAdminCall(method, args, silenceMs, !globalThis.document?.querySelector("dialog"));
}

async function postAdminCall<M extends AdminMethod>(
  method: M,
  args: unknown,
  silenceMs: number,
  mayBeCached: boolean,
): Promise<AdminResult<M>> {
  const headers = { "content-type": "application/json", ...(!mayBeCached && { "cache-control": "no-cache" }) };
  const response = await post(`api/admin/${method}`, JSON.stringify(args), { headers, silenceMs });
  return (JSON.parse(await textOf(response)) as { result: AdminResult<M> }).result;
}

/** @throws RequestError */
export function post(path: string, body: string, options: RequestOptions = {}): Promise<Response> {
  return request(path, { method: "POST", headers: { "content-type": "application/json" }, body, ...options });
}

/** Sends an HTTP request to the node or to `ottla console`. Returns the response if its status is 2xx.
 * @param path relative, such as `api/admin/listTopics`, because the page may be served below any path
 * @throws RequestError, as does the stream of the response's body; or the reason of `signal` */
export async function request(path: string, { silenceMs = SILENCE_MS, ...options }: RequestOptions = {}): Promise<Response> {
  const headers = new Headers(options.headers);
  // This header keeps the node from asking for the browser's own password dialog. It also marks the request as the console's.
  headers.set("x-requested-with", CONSOLE_CLIENT_ID);
  const response = await fetchUnlessSilent(path, { ...options, headers }, silenceMs, {
    silent: () => new RequestError("timeout", `${serverName()} has not answered within ${durationText(silenceMs)}.`),
    broken: () => new RequestError("unreachable", `${serverName()} does not answer. Is it running?`),
  });
  noteServerTime(response);
  if (response.ok) return response;
  throw await refusalOf(response);
}

/** Like `response.text()`, in which Chromium replaces the {@link RequestError} of a body that breaks off with "Failed to fetch". */
export async function textOf({ body }: Response): Promise<string> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) text += part.value;
  return text;
}

async function refusalOf(response: Response): Promise<RequestError> {
  const text = await textOf(response);
  let body: RequestError["body"] = {};
  try {
    body = { ...(JSON.parse(text) as object) };
  } catch {
    // Some errors are plain text.
  }
  // The node's own message explains how a program sends credentials, which would not help the user.
  if (response.status === 401 && isServedByNode) return new RequestError("refused", SESSION_ENDED, response.status, body);
  const message = (typeof body["message"] === "string" ? body["message"] : text).trim();
  return new RequestError("refused", message || `The server answers with status ${response.status}`, response.status, body);
}

/** Turns the refusal of an optional list into an empty list. Other errors still fail the page's load, because its data is then stale. */
export function noneIfRefused(error: unknown): [] {
  if (error instanceof RequestError && error.kind === "refused") return [];
  throw error;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
