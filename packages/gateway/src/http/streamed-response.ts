// How a response of unknown length begins, and how it reports a failure, so that clients notice it also through a proxy.
import type { IncomingMessage, ServerResponse } from "node:http";
import { TLSSocket } from "node:tls";

export const OPEN_TRANSACTION_HEADER = "ottla-open-transaction";
export const MISSED_TOMBSTONES_HEADER = "ottla-missed-tombstones";

export function acceptsEvents({ headers }: IncomingMessage): boolean {
  return headers.accept?.includes("text/event-stream") === true;
}

/**
 * Sets the headers of a stream of events or JSON lines. They are sent with the first write: until then a failure can still get its own
 * status.
 * @param notices what the read leaves out. They are headers, because programs take every line for a record
 */
export function prepareStream(
  request: IncomingMessage,
  response: ServerResponse,
  notices: Readonly<Record<"openTransaction" | "missedTombstones", string | null>>,
): void {
  const { openTransaction, missedTombstones } = notices;
  if (missedTombstones !== null) response.setHeader(MISSED_TOMBSTONES_HEADER, missedTombstones);
  if (openTransaction !== null) response.setHeader(OPEN_TRANSACTION_HEADER, openTransaction);
  response.setHeader("content-type", acceptsEvents(request) ? "text/event-stream" : "application/x-ndjson");
  response.setHeader("cache-control", "no-store");
  // Without this header, nginx holds records back until its buffer is full.
  response.setHeader("x-accel-buffering", "no");
  // An HTTP/1.0 body ends when the connection closes, so the death of this process would look like the end of the records. Before 1.29.7,
  // nginx forwards requests as HTTP/1.0 by default, yet it decodes chunks. It differs from a plain HTTP/1.0 client by `Connection: close`,
  // which only HTTP/1.1 defines.
  if (request.httpVersion === "1.0" && request.headers.connection?.toLowerCase() === "close")
    response.setHeader("transfer-encoding", "chunked");
}

/** Ends a response that has begun, in a way that the client cannot mistake for its regular end. */
export function abortStream(response: ServerResponse): void {
  const { socket } = response;
  // Without chunks, only a TCP reset tells the two apart. Node cannot reset a TLS socket.
  if (!response.chunkedEncoding && socket !== null && !(socket instanceof TLSSocket)) socket.resetAndDestroy();
  response.destroy();
}

/**
 * Makes an EventSource try again later, with a stream that has only a comment. It would stop reconnecting at an error status, and a proxy
 * turns a broken connection into one.
 */
export function askToReconnect(response: ServerResponse, reason: string): void {
  response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" }).end(`: ${JSON.stringify(reason)}\n`);
}
