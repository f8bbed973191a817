import { type Clock, type Network, NetworkError, stallDeadline } from "@ottla/host";
import { answerToJson, callFromJson, errorName, pb, ProtocolError, services } from "@ottla/protocol";

const DEFAULT_TIMEOUT_MS = 30_000;
const MAX_FRAME_BYTES = 64 << 20;

export interface CallOptions {
  /** The id of the broker that gets the call; null for the local broker. */
  readonly node: number | null;
  readonly signal: AbortSignal;
}

/** Serves `POST /api/NAME`: sends the client.proto call of that name to a broker.
 * @param json the request, as JSON
 * @returns the response, as JSON
 * @throws ProtocolError */
export async function callByName(
  network: Network,
  clock: Clock,
  name: string,
  json: unknown,
  { node, signal }: CallOptions,
): Promise<unknown> {
  const request = pb.CallRequest.encode({ correlationId: 1, timeoutMs: DEFAULT_TIMEOUT_MS, call: callFromJson(name, json) });
  // The broker enforces the timeout in the request. This longer limit on silence covers a broker that has died.
  const limit = stallDeadline(clock, DEFAULT_TIMEOUT_MS + 5000, name, signal);
  try {
    // Attributes are the headers of the session. "1-1" is the range of protocol versions that the gateway speaks: from 1 to 1.
    const attributes = { "ottla-protocol": "1-1", ...(node === null ? {} : { "ottla-node-id": String(node) }) };
    // The network ignores this address. It finds the broker by `ottla-node-id`, and without that attribute uses the local broker.
    const address = { host: "localhost", port: 9093 };
    const session = await network.dial(address, services.call, { attributes, maxFrameBytes: MAX_FRAME_BYTES, signal: limit.signal });
    limit.watch(session.traffic);
    const end = (): void => session.close();
    limit.signal.addEventListener("abort", end, { once: true });
    try {
      await session.send([request]);
      for await (const frame of session.frames) return answerOf(pb.CallResponse.decode(frame));
      limit.signal.throwIfAborted();
      throw new ProtocolError("NETWORK_EXCEPTION", `${name} got no response: ${(await session.closed).message}; it may still take effect`);
    } finally {
      limit.signal.removeEventListener("abort", end);
      session.close();
    }
  } catch (error) {
    throw error instanceof NetworkError ? new ProtocolError("BROKER_NOT_AVAILABLE", error.message, { cause: error }) : error;
  } finally {
    limit.cancel();
  }
}

function answerOf({ errorCode, errorMessage, answer }: pb.CallResponse): unknown {
  if (errorCode !== 0) throw new ProtocolError(errorName(errorCode), errorMessage);
  return answerToJson(answer);
}
