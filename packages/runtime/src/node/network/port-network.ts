import type { MessagePort } from "node:worker_threads";
import { dialAbortedError } from "../../aborted.ts";
import { messageOf } from "../../message-of.ts";
import { type Address, type Attributes, type DialOptions, type Network, NetworkError, type Service, type Session } from "../../network.ts";
import { onAbort } from "../../on-abort.ts";
import { PortSession } from "./port-session.ts";

interface SessionRequest {
  readonly service: string;
  readonly attributes: Attributes;
  readonly port: MessagePort;
}

type Accept = Service["accept"];

const PEER = "another thread";
const DIAL_ONLY_MESSAGE = "The network of a worker thread can only dial; it cannot probe or listen";

/** The Network of a worker thread. Every session it dials goes to the thread at the other end of a MessagePort; it cannot listen. */
export class PortNetwork implements Network {
  readonly hostName = "localhost";
  readonly #port: MessagePort;
  readonly #sessions = new Set<Session>();

  constructor(port: MessagePort) {
    this.#port = port;
  }

  async dial(_: Address, service: string, { attributes, signal }: DialOptions): Promise<Session> {
    if (signal.aborted) throw dialAbortedError(PEER, signal);
    const { port1, port2 } = new MessageChannel();
    const session = new PortSession(port1, service, PEER, {});
    this.#sessions.add(session);
    void session.closed.then(() => this.#sessions.delete(session));
    this.#port.postMessage({ service, attributes, port: port2 } satisfies SessionRequest, [port2]);
    const removeAbortListener = onAbort(signal, () => session.close());
    try {
      await session.accepted;
      return session;
    } catch (error) {
      throw signal.aborted ? dialAbortedError(PEER, signal) : error;
    } finally {
      removeAbortListener();
    }
  }

  probe(): never {
    throw new Error(DIAL_ONLY_MESSAGE);
  }

  listen(): never {
    throw new Error(DIAL_ONLY_MESSAGE);
  }

  listenFramed(): never {
    throw new Error(DIAL_ONLY_MESSAGE);
  }

  async close(): Promise<void> {
    for (const session of this.#sessions) session.close();
  }
}

/** Accepts the sessions that a {@link PortNetwork} at the other end of the port dials.
 * @param accept as in `Service`; called with each session */
export function acceptAtPort(port: MessagePort, accept: Accept): void {
  port.on("message", (dialled: SessionRequest) => void answer(dialled, accept));
}

async function answer({ service, attributes, port }: SessionRequest, accept: Accept): Promise<void> {
  const session = new PortSession(port, service, PEER, attributes);
  try {
    session.accept(await accept(session));
  } catch (error) {
    session.refuse(error instanceof NetworkError ? error.reason : { kind: "rejected", code: "INTERNAL", message: messageOf(error) });
  }
}
