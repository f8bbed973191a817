import type {
  Address,
  DialledConnection,
  DialOptions,
  FramedDialOptions,
  Listener,
  ListenOptions,
  MemoryNetwork,
  Network,
  Service,
  Session,
} from "@ottla/host";
import type { Trace } from "../trace.ts";

/** The network of a simulated machine. It records in the trace of the run every frame that the machine sends on a session (a two-way stream
 * to a named service, like a gRPC call). */
export class MachineNetwork implements Network {
  readonly #network: MemoryNetwork;
  readonly #trace: Trace;
  readonly #onActivity: () => void;

  /** @param onActivity called at each network event: a frame arrives, a session opens or closes, or a send completes */
  constructor(network: MemoryNetwork, trace: Trace, onActivity: () => void = () => {}) {
    this.#network = network;
    this.#trace = trace;
    this.#onActivity = onActivity;
  }

  get hostName(): string {
    return this.#network.hostName;
  }

  async dial(peer: Address, service: string, options: DialOptions): Promise<Session> {
    try {
      return this.#observed(await this.#network.dial(peer, service, options));
    } finally {
      this.#onActivity();
    }
  }

  async dialFramed(peer: Address, options: FramedDialOptions): Promise<DialledConnection> {
    const onActivity = this.#onActivity;
    const connection = await this.#network.dialFramed(peer, options).finally(onActivity);
    void connection.closed.then(onActivity);
    return {
      frames: observedFrames(connection.frames, onActivity),
      closed: connection.closed,
      send: (frame) => {
        this.#trace.recordFrame(this.hostName, `${peer.host}:${peer.port}`, "kafka", frame);
        const sent = connection.send(frame);
        sent.then(onActivity, onActivity);
        return sent;
      },
      close: (reason) => connection.close(reason),
    };
  }

  probe(peer: Address, signal: AbortSignal): Promise<void> {
    return this.#network.probe(peer, signal);
  }

  listen(at: Address, services: readonly Service[], options: ListenOptions): Promise<Listener> {
    const observed = services.map(({ name, accept }): Service => ({
      name,
      accept: (session: Session) => accept(this.#observed(session)),
    }));
    return this.#network.listen(at, observed, options);
  }

  /** Listens for connections with length-prefixed messages, as in Kafka's protocol. These are not recorded. */
  listenFramed(...args: Parameters<Network["listenFramed"]>): Promise<Listener> {
    return this.#network.listenFramed(...args);
  }

  close(): Promise<void> {
    return this.#network.close();
  }

  /** Wraps a session, so that its sent frames are recorded and its events call `onActivity`. */
  #observed(session: Session): Session {
    const from = this.#network.hostName;
    const trace = this.#trace;
    const onActivity = this.#onActivity;
    onActivity();
    void session.closed.then(onActivity);
    return {
      service: session.service,
      peer: session.peer,
      certificate: session.certificate,
      get attributes() {
        return session.attributes;
      },
      frames: observedFrames(session.frames, onActivity),
      closed: session.closed,
      send(frame) {
        trace.recordFrame(from, session.peer, session.service, frame);
        const sent = session.send(frame);
        sent.then(onActivity, onActivity);
        return sent;
      },
      close: (reason) => session.close(reason),
    };
  }
}

function observedFrames(frames: Session["frames"], onActivity: () => void): Session["frames"] {
  return {
    [Symbol.asyncIterator]() {
      const iterator = frames[Symbol.asyncIterator]();
      const received = <T>(result: T): T => {
        onActivity();
        return result;
      };
      return {
        next: () => iterator.next().then(received),
        return: () => iterator.return?.() ?? Promise.resolve({ done: true, value: undefined }),
      };
    },
  };
}
