import type { IncomingMessage, ServerResponse } from "node:http";
import { getBOMEncoding } from "@ottla/host";
import { limits, ProtocolError } from "@ottla/protocol";
import { GrowingBuffer, JsonChecker } from "@ottla/records";
import type { BodyMemory } from "./body-budget.ts";
import { RequestBody } from "./request-body.ts";

/** The largest JSON document that is accepted as a request body. */
const MAX_JSON_BYTES = 16 << 20;
/** About how much memory a JSON value causes while its call runs: as an object, in the call, and in the response. */
const VALUE_BYTES = 600;
/** The largest calls reserve this much, so they run one at a time. */
const MAX_RESERVED_BYTES = 128 << 20;

/**
 * Destroys the connection if the request body stalls for `silenceMs`. The timeout does not apply while this node has paused the body
 * (backpressure).
 */
export function closeIfBodyStalls(request: IncomingMessage, response: ServerResponse, silenceMs: number): void {
  // A small body has mostly arrived with its headers, and needs no timer.
  if (request.readableLength === Number(request.headers["content-length"])) return;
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
  for await (const chunk of new RequestBody(request, signal)) {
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
