import {
  type Address,
  type Clock,
  type Frame,
  getOrCreate,
  messageOf,
  type Network,
  type Session,
  type StallDeadline,
  stallDeadline,
} from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";

const SILENCE_MS = 10_000;
const ANSWER_BYTES_MAX = 16 * 1024 * 1024;
/** How many idle sessions are kept for each broker and service. */
const IDLE_SESSIONS_MAX = 32;
/** The network finds a broker by the attribute `ottla-node-id`, and ignores the address. */
const NO_ADDRESS: Address = { host: "", port: 0 };

/** Sends one request to another broker, or to this one, as a client would, and waits for the answer.
 * @param service the name of a gRPC service that brokers offer to clients
 * @param silenceMs the request fails after this time without progress */
export type AskBroker = (nodeId: number, service: string, request: Frame, signal?: AbortSignal, silenceMs?: number) => Promise<Uint8Array>;

/** A session that serves one request at a time. */
interface Link {
  readonly session: Session;
  readonly answers: AsyncIterator<Uint8Array>;
}

/**
 * @param network reaches every broker by its node id, see `ClientNetwork`; it is called for each new session
 * @param frequentServices their sessions stay open for the next request, because opening one costs more than a small request does
 * @returns a function that throws NetworkError, and the ProtocolError NETWORK_EXCEPTION when the broker closes the session or does not
 *   answer in time
 */
export function createAskBroker(clock: Clock, network: () => Pick<Network, "dial">, frequentServices: readonly string[] = []): AskBroker {
  /**
   * The open sessions that no request is using, by broker and service. They need no timer here, because the other broker closes them after
   * connections.max.idle.ms.
   */
  const idleLinks = new Map<string, Set<Link>>();
  return async (nodeId, service, request, signal, silenceMs = SILENCE_MS) => {
    const limit = stallDeadline(clock, silenceMs, `A request to broker ${nodeId}`, signal);
    const idle = getOrCreate(idleLinks, `${nodeId} ${service}`, () => new Set<Link>());
    try {
      limit.signal.throwIfAborted();
      const link = idle.values().next().value ?? (await dial(network(), nodeId, service, limit, idle));
      idle.delete(link);
      const { session, answers } = link;
      limit.onProgress();
      limit.watch(session.traffic);
      const close = (): void => session.close();
      limit.signal.addEventListener("abort", close, { once: true });
      try {
        await session.send(request);
        // On a timeout the session is closed, which ends this wait.
        const { done, value } = await answers.next();
        if (done) throw new ProtocolError("NETWORK_EXCEPTION", `Broker ${nodeId} has not answered: ${(await session.closed).message}`);
        if (frequentServices.includes(service) && idle.size < IDLE_SESSIONS_MAX && !limit.signal.aborted) idle.add(link);
        return value;
      } finally {
        if (!idle.has(link)) close();
      }
    } catch (error) {
      if (error !== limit.signal.reason || signal?.aborted === true) throw error;
      throw new ProtocolError("NETWORK_EXCEPTION", messageOf(error), { cause: error });
    } finally {
      limit.cancel();
    }
  };
}

/** @param idle the set from which the link is removed when its session ends */
async function dial(
  network: Pick<Network, "dial">,
  nodeId: number,
  service: string,
  { signal, onProgress }: StallDeadline,
  idle: Set<Link>,
): Promise<Link> {
  const attributes = { "ottla-node-id": String(nodeId) };
  const session = await network.dial(NO_ADDRESS, service, { attributes, signal, onProgress, maxFrameBytes: ANSWER_BYTES_MAX });
  const link = { session, answers: session.frames[Symbol.asyncIterator]() };
  void session.closed.then(() => idle.delete(link));
  return link;
}
