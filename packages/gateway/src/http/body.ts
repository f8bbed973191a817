import type { IncomingMessage, ServerResponse } from "node:http";
import type { Readable } from "node:stream";
import { getBOMEncoding, onAbort } from "@ottla/host";
import { limits, ProtocolError } from "@ottla/protocol";
import { GrowingBuffer, JsonChecker } from "@ottla/records";
import type { BodyMemory } from "./body-budget.ts";
import { createDecoder } from "./content-coding.ts";

/** The largest JSON document that is accepted as a request body. */
const MAX_JSON_BYTES = 16 << 20;
/** About how much memory a JSON value causes while its call runs: as an object, in the call, and in the response. */
const VALUE_BYTES = 600;
/** The largest calls reserve this much, so they run one at a time. */
const MAX_RESERVED_BYTES = 128 << 20;

/**
 * Returns the decompressed body of a request as a stream of its own. Destroying that stream leaves the connection open, which still has to
 * carry the response.
 * @param signal destroys the stream with its reason, because the rest of a body may take hours to arrive
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE; the signal's reason if it has already aborted
 */
export function bodyOf(request: IncomingMessage, signal: AbortSignal): Readable {
  signal.throwIfAborted();
  const body = request.pipe(createDecoder(request.headers["content-encoding"] ?? ""));
  // A reader of the stream still gets the error. Without this listener, an error while there is no reader would crash the process.
  body.on("error", () => {});
  request.once("error", (error) => body.destroy(error));
  body.once(
    "close",
    onAbort(signal, () => body.destroy(signal.reason as Error)),
  );
  // Some clients read the response only after they have sent everything, so the rest of the body is read and dropped.
  return body.once("close", () => request.resume());
}

/**
 * Destroys the connection if the request body stalls for `silenceMs`. The timeout does not apply while this node has paused the body
 * (backpressure).
 */
export function closeIfBodyStalls(request: IncomingMessage, response: ServerResponse, silenceMs: number): void {
  const restart = (): void => void response.setTimeout(silenceMs);
  response.setTimeout(silenceMs, () => {
    if (!request.isPaused()) response.destroy();
  });
  // The timeout starts over after a pause.
  request.on("resume", restart);
  request.once("end", () => {
    request.off("resume", restart);
    response.setTimeout(0);
  });
}

/** Reads the body of a request as JSON. An empty body stands for `{}`.
 * @param memory null for a body so small that it needs no share of the memory for bodies
 * @throws ProtocolError INVALID_REQUEST, MESSAGE_TOO_LARGE, BROKER_NOT_AVAILABLE */
export async function readJsonBody(
  request: IncomingMessage,
  signal: AbortSignal,
  memory: BodyMemory | null,
  maxBytes = MAX_JSON_BYTES,
): Promise<unknown> {
  const body = new GrowingBuffer();
  for await (const chunk of bodyOf(request, signal) as AsyncIterable<Buffer>) {
    if (body.length + chunk.length > maxBytes) throw new ProtocolError("INVALID_REQUEST", `The request is larger than ${maxBytes} bytes`);
    memory?.reserve(body.length + chunk.length);
    body.append(chunk);
  }
  // Editors and shells on Windows begin a file with a byte-order mark.
  const json = body.bytes.subarray(getBOMEncoding(body.bytes) === "utf-8" ? 3 : 0);
  const checker = new JsonChecker();
  checker.check(json);
  if (checker.values === 0) return {};
  const fault = checker.finish(json.length);
  if (fault !== null)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `The request is ${fault.kind === "depth" ? "too deep" : "not valid JSON"}: ${fault.description} (byte ${fault.at + 1})`,
    );
  if (checker.values > limits.listItems)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `The request has ${checker.values} JSON values; at most ${limits.listItems} are allowed. Split it into several requests`,
    );
  memory?.reserve(Math.min(json.length + checker.values * VALUE_BYTES, MAX_RESERVED_BYTES));
  return JSON.parse(json.toString());
}
