import type {
  Address,
  DialledConnection,
  DialOptions,
  FramedConnection,
  FramedDialOptions,
  FramedListenOptions,
  Listener,
  ListenOptions,
  MemoryNetwork,
  Network,
  Service,
  Session,
} from "@ottla/host";
import { intercepted } from "@ottla/testbed";
import type { Trace } from "../trace.ts";

/** Takes the connection of a Kafka client, and returns it as the broker is to see it. */
export type ImitateKafka = (connection: FramedConnection) => FramedConnection;

/** The network of a simulated machine. It records in the trace of the run every frame that the machine sends on a session (a two-way stream
 * to a named service, like a gRPC call). */
export class MachineNetwork implements Network {
  /** Called before each Kafka request that the machine sends. */
  beforeRequest: ((frame: readonly Uint8Array[]) => void) | null = null;
  /** Adds faults to each Kafka connection that the machine opens. */
  withFaults: (connection: DialledConnection) => DialledConnection = (connection) => connection;
  readonly #network: MemoryNetwork;
  readonly #trace: Trace;
  readonly #onActivity: () => void;
  readonly #imitate: ImitateKafka;

  /** @param onActivity called at each network event: a frame arrives, a session opens or closes, or a send completes */
  constructor(network: MemoryNetwork, trace: Trace, onActivity: () => void = () => {}, imitate: ImitateKafka = (connection) => connection) {
    this.#imitate = imitate;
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
    const connection = this.withFaults(await this.#network.dialFramed(peer, options).finally(this.#onActivity));
    const { closed, traffic } = connection;
    const { frames, send } = this.#observedFramed(connection, `${peer.host}:${peer.port}`);
    return {
      frames,
      traffic,
      closed,
      send: (frame) => {
        this.beforeRequest?.(frame);
        return send(frame);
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

  listenFramed(at: Address, accept: (connection: FramedConnection) => void, options: FramedListenOptions): Promise<Listener> {
    const onConnection = (connection: FramedConnection): void =>
      accept(this.#imitate(intercepted(connection, this.#observedFramed(connection, connection.peer))));
    return this.#network.listenFramed(at, onConnection, options);
  }

  close(): Promise<void> {
    return this.#network.close();
  }

  #observedFramed(connection: DialledConnection, peer: string): Pick<DialledConnection, "frames" | "send"> {
    const onActivity = this.#onActivity;
    void connection.closed.then(onActivity);
    return {
      frames: observedFrames(connection.frames, onActivity),
      send: (frame) => {
        this.#trace.recordFrame(this.hostName, peer, "kafka", frame);
        const sent = connection.send(frame);
        sent.then(onActivity, onActivity);
        return sent;
      },
    };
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
      traffic: session.traffic,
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
