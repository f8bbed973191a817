import { OWN_CLIENT_ID } from "./answer-faults.ts";
import {
  type Address,
  type DialOptions,
  type FramedConnection,
  type FramedListenOptions,
  GrpcNetwork,
  type Listener,
  type ListenOptions,
  type Network,
  onAbort,
  type Service,
  type Session,
} from "@ottla/host";
import { ClientListeners } from "./client-listeners.ts";
import { heldConnection, heldSession } from "./held-messages.ts";
import type { MessageFlow } from "./message-flow.ts";

/** Hooks for the connections of clients. */
export interface ClientConnections {
  /** Called with each connection of a Kafka client, and each session of a client that speaks gRPC. */
  onOpened(connection: { readonly closed: Promise<unknown> }): void;
  /** Called with each connection of a Kafka client; returns a wrapper that injects the pending faults. */
  withFaults(connection: FramedConnection): FramedConnection;
  /** Called with each session of a client that speaks gRPC; returns a wrapper that injects the pending faults. */
  sessionWithFaults(session: Session): Session;
}

interface ProcessNetworkOptions extends ClientConnections {
  /** The gate with which a test interrupts or delays the messages of clients. */
  readonly clients: MessageFlow;
  /** The same for the connections that this broker opens to other brokers. */
  readonly brokers: MessageFlow;
  /** The same for the connections that other brokers open to `nodePort`. */
  readonly incoming: MessageFlow;
  readonly nodePort: number;
}

/** The network of one broker's process: real sockets, which break when the process is killed. */
export class ProcessNetwork implements Network {
  readonly clientListeners = new ClientListeners();
  // The argument turns off the detection of clients that connect from outside a container: the clients of a test broker run on the same
  // machine.
  readonly #sockets = new GrpcNetwork(async () => () => false);
  readonly #options: ProcessNetworkOptions;
  readonly #listeners = new Set<Listener>();
  /** The open sessions that other brokers have dialled. */
  readonly #incoming = new Set<Session>();

  constructor(options: ProcessNetworkOptions) {
    this.#options = options;
  }

  get hostName(): string {
    return this.#sockets.hostName;
  }

  async dial(peer: Address, service: string, options: DialOptions): Promise<Session> {
    await this.#waitUntilReachable(options.signal);
    return heldSession(await this.#sockets.dial(peer, service, options), this.#options.brokers);
  }

  async probe(peer: Address, signal: AbortSignal): Promise<void> {
    await this.#waitUntilReachable(signal);
    return this.#sockets.probe(peer, signal);
  }

  async listen(at: Address, services: readonly Service[], options: ListenOptions): Promise<Listener> {
    const { clients, incoming, nodePort, onOpened, sessionWithFaults } = this.#options;
    const flow = at.port === nodePort ? incoming : clients;
    const gatedServices = services.map((service) => ({
      ...service,
      accept: (session: Session) => {
        const isClientSession = flow === clients;
        if (isClientSession && session.attributes["ottla-client-id"] !== OWN_CLIENT_ID) onOpened(session);
        if (!isClientSession) {
          this.#incoming.add(session);
          void session.closed.then(() => this.#incoming.delete(session));
        }
        const heldBack = heldSession(session, flow);
        const accept = (): ReturnType<Service["accept"]> => service.accept(isClientSession ? sessionWithFaults(heldBack) : heldBack);
        // While a test holds back the traffic, a new session also waits to be accepted.
        return flow.passesAtOnce ? accept() : flow.pass().then(accept);
      },
    }));
    const listen = (address: Address): Promise<Listener> => this.#sockets.listen(address, gatedServices, options);
    return flow === clients ? this.clientListeners.open(at, listen) : this.#track(await listen(at));
  }

  async listenFramed(at: Address, accept: (connection: FramedConnection) => void, options: FramedListenOptions): Promise<Listener> {
    const { clients, onOpened, withFaults } = this.#options;
    const onConnection = (connection: FramedConnection): void => {
      onOpened(connection);
      accept(withFaults(heldConnection(connection, clients, at.port)));
    };
    return this.clientListeners.open(at, (address) => this.#sockets.listenFramed(address, onConnection, options));
  }

  close(): Promise<void> {
    return this.#sockets.close();
  }

  /** Breaks the sessions that other brokers have dialled. Holding their messages is not enough, because pings would still be answered. */
  breakIncoming(): void {
    for (const session of this.#incoming) session.close();
  }

  /** Breaks all connections at once, as the end of a process does. */
  async destroy(): Promise<void> {
    this.#sockets.destroy();
    await Promise.all([this.clientListeners.destroy(), ...[...this.#listeners].map((listener) => listener.close(0))]);
  }

  /**
   * Resolves when other brokers can be reached, or when the signal aborts. It does not throw on an abort: the socket call that follows
   * does.
   */
  async #waitUntilReachable(signal: AbortSignal): Promise<void> {
    const { brokers } = this.#options;
    if (brokers.passesAtOnce) return;
    const aborted = new Promise<void>((resolve) => onAbort(signal, resolve));
    if (!signal.aborted) await Promise.race([brokers.pass(), aborted]);
  }

  #track(listener: Listener): Listener {
    this.#listeners.add(listener);
    return listener;
  }
}
