import type { Admin } from "@ottla/client";

/** The methods of `Admin` that the HTTP API offers: those that return a promise. */
type AdminMethod = {
  [M in keyof Admin]: Admin[M] extends (...args: never[]) => Promise<unknown> ? M : never;
}[keyof Admin];
/** The result of a method of `Admin`. */
export type AdminResult<M extends AdminMethod> = Awaited<ReturnType<Admin[M]>>;

let isServedByNode = true;

export function setServedByNode(isNode: boolean): void {
  isServedByNode = isNode;
}

/** What serves this page, at the start of a sentence. */
export function serverName(): string {
  return isServedByNode ? "This node" : "The ottla console command";
}

/** Calls a method of `Admin` through the HTTP API of the node that serves the console.
 * @throws Error with the message of the node */
export async function callAdmin<M extends AdminMethod>(method: M, ...args: Parameters<Admin[M]>): Promise<AdminResult<M>> {
  const response = await post(`api/admin/${method}`, JSON.stringify(args));
  return ((await response.json()) as { result: AdminResult<M> }).result;
}

/** Like {@link callAdmin}, but gives up if the server has not answered after `timeoutMs`. */
export function callAdminWithin<M extends AdminMethod>(
  timeoutMs: number,
  method: M,
  ...args: Parameters<Admin[M]>
): Promise<AdminResult<M>> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`${serverName()} has not answered within ${timeoutMs / 1000} s`)), timeoutMs);
    callAdmin(method, ...args)
      .then(resolve, reject)
      .finally(() => clearTimeout(timer));
  });
}

/** @throws Error with the message of the node */
export async function post(path: string, body: string): Promise<Response> {
  return request(path, { method: "POST", headers: { "content-type": "application/json" }, body });
}

/** Sends an HTTP request to the node or to `ottla console`. Returns the response if its status is 2xx.
 * @param path relative, such as `api/admin/listTopics`, because the page may be served below any path
 * @throws Error with the message of the node */
export async function request(path: string, options: RequestInit): Promise<Response> {
  const response = await fetch(path, options).catch(throwUnreachable);
  if (response.ok) return response;
  throw new Error(await errorMessageOf(response));
}

/** The message in a response with an error status. */
export async function errorMessageOf(response: Response): Promise<string> {
  const text = await response.text();
  let message = text;
  try {
    message = (JSON.parse(text) as { message: string }).message;
  } catch {
    // Some errors are plain text.
  }
  return message.trim() || `The server answers with status ${response.status}`;
}

/** On a network error `fetch` rejects with a TypeError, which each browser words differently. This replaces it with one message. */
function throwUnreachable(cause: unknown): never {
  throw cause instanceof TypeError ? new Error(`${serverName()} does not answer. Is it running?`, { cause }) : cause;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
