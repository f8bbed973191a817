import { type Agent, type IncomingMessage, request } from "node:http";
import { type Clock, deadline } from "@ottla/host";
import type { ListenSettings } from "../query-address.ts";
import { authorizationOf } from "./access.ts";
import { PROCESS_PATH, RefusedError } from "./wire.ts";

/** The request times out when the other process sends nothing for this long. */
const MAX_SILENCE_MS = 5_000;
/** The longest line accepted in a response; more than the largest value that a topic accepts. */
const MAX_LINE_CHARACTERS = 256 * 1024 * 1024;

export interface QueryProcessOptions {
  readonly clock: Clock;
  readonly agent: Agent;
  readonly secret?: ListenSettings["secret"];
  readonly signal: AbortSignal;
}

/** Sends a table query to another process of the program over HTTP.
 * @returns the lines of the response, as they arrive
 * @throws RefusedError if a retry would not help; other errors if the process is unreachable, times out, or does not have the partitions */
export async function* queryProcess(
  address: string,
  query: string,
  { clock, agent, secret, signal }: QueryProcessOptions,
): AsyncGenerator<string> {
  const headers = {
    "content-type": "application/json",
    "content-length": Buffer.byteLength(query),
    ...(typeof secret === "string" && { authorization: authorizationOf(secret) }),
  };
  const httpRequest = request(`http://${address}${PROCESS_PATH}`, { method: "POST", agent, headers });
  /**
   * Awaits data from the other process with a timeout of {@link MAX_SILENCE_MS}. Time that the caller spends consuming lines does not
   * count.
   */
  const awaitWithTimeout = async <T>(arriving: Promise<T>): Promise<T> => {
    const timeout = deadline(clock, MAX_SILENCE_MS, `The response from ${address}`, signal);
    const stop = (): void => void httpRequest.destroy();
    if (timeout.signal.aborted) stop();
    else timeout.signal.addEventListener("abort", stop, { once: true });
    try {
      return await arriving;
    } catch (error) {
      throw timeout.signal.aborted ? timeout.signal.reason : error;
    } finally {
      timeout.cancel();
    }
  };
  try {
    const responding = new Promise<IncomingMessage>((resolve, reject) => httpRequest.once("response", resolve).on("error", reject));
    httpRequest.end(query);
    const response = await awaitWithTimeout(responding);
    const hasEntries = response.statusCode === 200 && response.headers["content-type"]?.startsWith("application/x-ndjson") === true;
    const chunks: AsyncIterator<string, undefined> = response.setEncoding("utf8")[Symbol.asyncIterator]();
    let partialLine = "";
    for (let next = await awaitWithTimeout(chunks.next()); next.done !== true; next = await awaitWithTimeout(chunks.next())) {
      const lines = `${partialLine}${next.value}`.split("\n");
      partialLine = lines.pop() ?? "";
      if (partialLine.length > MAX_LINE_CHARACTERS)
        throw new RefusedError(`the response from ${address} has a line of more than ${MAX_LINE_CHARACTERS} characters`);
      if (hasEntries) yield* lines;
      else throw errorOf(address, response.statusCode, lines[0]);
    }
    if (!hasEntries) throw errorOf(address, response.statusCode, partialLine);
  } finally {
    httpRequest.destroy();
  }
}

/** Makes the error for a response that is not a list of entries.
 * @param line the first line of the response, which is `{"error":"…"}` if it comes from a process of a program */
function errorOf(address: string, status = 500, line = ""): Error {
  const message = /^\{"error":(".*")\}$/.exec(line)?.[1];
  if (message === undefined) return new Error(`the server at ${address} is not a process of the program`);
  return new (status < 500 ? RefusedError : Error)(`the process at ${address} answers: ${JSON.parse(message)}`);
}
