// The worker thread asks the schema registry through the main thread, which knows who the user is. Each call for a read is a session with
// one frame each way.
import { messageOf, NetworkError, type Session } from "@ottla/host";
import type { RegistryRequest, RegistryResponse, RegistryTransport } from "@ottla/schemas";
import type { Caller } from "../callers.ts";
import { failureOf } from "../http/reply.ts";

const UNAVAILABLE = 503;

/** Makes a call for the worker. Every error becomes a response. */
export async function askRegistry(
  registry: Caller["registry"],
  { method, path, body }: RegistryRequest,
  signal: AbortSignal,
): Promise<RegistryResponse> {
  try {
    const response = await registry(method, path, body === undefined ? undefined : JSON.parse(body), signal);
    return { status: response.status, body: JSON.stringify(response.body ?? null) };
  } catch (error) {
    const status = failureOf(error)?.status ?? UNAVAILABLE;
    return { status, body: JSON.stringify({ error_code: status, message: messageOf(error) }) };
  }
}

/** Answers the request of a session in the main thread.
 * @throws unexpected errors */
export async function answerRegistryRequest(session: Session, registry: Caller["registry"], signal: AbortSignal): Promise<void> {
  try {
    for await (const frame of session.frames) {
      const { status, body } = await askRegistry(registry, JSON.parse(Buffer.from(frame).toString()), signal);
      await session.send([Buffer.from(`${status}${body}`)]);
      break;
    }
  } catch (error) {
    if (!(error instanceof NetworkError)) throw error;
  } finally {
    session.close();
  }
}

/** The worker's side.
 * @param dial opens a session that {@link answerRegistryRequest} gets */
export function registryThrough(dial: () => Promise<Session>): RegistryTransport {
  return async (request) => {
    const session = await dial();
    try {
      await session.send([Buffer.from(JSON.stringify(request))]);
      for await (const frame of session.frames) {
        const text = Buffer.from(frame).toString();
        return { status: Number(text.slice(0, 3)), body: text.slice(3) };
      }
      throw new NetworkError(await session.closed);
    } finally {
      session.close();
    }
  };
}
