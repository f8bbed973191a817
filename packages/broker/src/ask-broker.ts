import { type Address, type Clock, type Frame, messageOf, type Network, stallDeadline } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";

const SILENCE_MS = 10_000;
const ANSWER_BYTES_MAX = 16 * 1024 * 1024;
/** The network finds a broker by the attribute `ottla-node-id`, and ignores the address. */
const NO_ADDRESS: Address = { host: "", port: 0 };

/** Sends one request to another broker, or to this one, as a client would, and waits for the answer.
 * @param service the name of a gRPC service that brokers offer to clients
 * @param silenceMs the request fails after this time without progress */
export type AskBroker = (nodeId: number, service: string, request: Frame, signal?: AbortSignal, silenceMs?: number) => Promise<Uint8Array>;

/**
 * @param network reaches every broker by its node id, see `ClientNetwork`; it is called for each request
 * @returns a function that throws NetworkError, and the ProtocolError NETWORK_EXCEPTION when the broker closes the session or does not
 *   answer in time
 */
export function createAskBroker(clock: Clock, network: () => Pick<Network, "dial">): AskBroker {
  return async (nodeId, service, request, signal, silenceMs = SILENCE_MS) => {
    const limit = stallDeadline(clock, silenceMs, `A request to broker ${nodeId}`, signal);
    try {
      const attributes = { "ottla-node-id": String(nodeId) };
      const session = await network().dial(NO_ADDRESS, service, {
        attributes,
        signal: limit.signal,
        onProgress: limit.onProgress,
        maxFrameBytes: ANSWER_BYTES_MAX,
      });
      limit.onProgress();
      limit.watch(session.traffic);
      const close = (): void => session.close();
      limit.signal.addEventListener("abort", close, { once: true });
      try {
        await session.send(request);
        // The first frame is the answer. On a timeout the session is closed, which ends this loop.
        for await (const frame of session.frames) return frame;
        throw new ProtocolError("NETWORK_EXCEPTION", `Broker ${nodeId} has not answered: ${(await session.closed).message}`);
      } finally {
        close();
      }
    } catch (error) {
      if (error !== limit.signal.reason || signal?.aborted === true) throw error;
      throw new ProtocolError("NETWORK_EXCEPTION", messageOf(error), { cause: error });
    } finally {
      limit.cancel();
    }
  };
}
