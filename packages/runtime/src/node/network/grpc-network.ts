import net from "node:net";
import { hostname } from "node:os";
import { dialAbortedError } from "../../aborted.ts";
import { messageOf } from "../../message-of.ts";
import {
  NetworkError,
  type Address,
  type DialledConnection,
  type DialOptions,
  type FramedConnection,
  type FramedDialOptions,
  type FramedListenOptions,
  type Listener,
  type ListenOptions,
  type Network,
  type Service,
  type Session,
} from "../../network.ts";
import { patienceLeftMs } from "../../traffic.ts";
import { Connection, peerName } from "./connection.ts";
import { DialledSocket, type SocketFactory } from "./dialled-socket.ts";
import type { DialledSession } from "./dialled-stream.ts";
import { FramedListener } from "./framed-listener.ts";
import { GrpcListener } from "./grpc-listener.ts";
import { loadGrpc } from "./grpc.ts";
import { findHostClients, type IsHostClient } from "./host-clients.ts";
import { waitAtMost } from "./wait-at-most.ts";

/** How long `close` waits for the stream of a closed session that makes no progress. */
const CLOSE_TIMEOUT_MS = 1000;
/** How long a connection may still take after its dial has stopped waiting. */
const SLOW_CONNECT_TIMEOUT_MS = 30_000;

/**
 * The network of this machine. Sessions are bidirectional gRPC streams. They share a connection if they have the same peer, TLS server
 * name, maximum message size (grpc-js sets it per channel) and `lane`. A lane is a name by which callers keep bulk data apart from
 * heartbeats.
 */
export class GrpcNetwork implements Network {
  readonly hostName = hostname();
  /** The connections on which new sessions are opened. */
  readonly #connections = new Map<string, Connection>();
  /** All connections, including those that get no new sessions. */
  readonly #open = new Set<Connection>();
  /** The keys that have a connection which is still being made although its dial has stopped waiting. */
  readonly #slowKeys = new Set<string>();
  readonly #sockets = new Set<DialledSocket>();
  readonly #findHostClients: typeof findHostClients;
  readonly #socketFactory: SocketFactory | undefined;
  readonly #hostClientLookup = new AbortController();
  #closed = false;

  /** @param socketFactory opens the connections of {@link dialFramed} */
  constructor(findClients = findHostClients, socketFactory?: SocketFactory) {
    this.#socketFactory = socketFactory;
    this.#findHostClients = findClients;
  }

  /** Opens a session with a service of the peer, on an existing connection if one is usable. */
  async dial(peer: Address, service: string, options: DialOptions): Promise<Session> {
    const grpc = await loadGrpc();
    if (this.#closed) throw closedError(peer);
    const { tls, maxFrameBytes, lane = "" } = options;
    const tlsKeys = tls?.keys() ?? null;
    const key = [peerName(peer), maxFrameBytes, lane, tls === undefined ? "" : `tls ${tls.serverName ?? ""}`].join(" ");
    let connection = this.#connections.get(key);
    // A connection is replaced if it is retired (gets no new sessions), has ended, is at its limit of streams, or has outdated TLS keys.
    if (connection === undefined || connection.isRetired || connection.isLost || connection.isFull || connection.keys !== tlsKeys) {
      connection?.retire();
      const opened: Connection = new Connection(grpc, peer, options, tlsKeys, {
        onGivenUp: () => this.#keepConnecting(key, opened),
        onClosed: () => {
          this.#open.delete(opened);
          if (this.#connections.get(key) === opened) this.#connections.delete(key);
        },
      });
      connection = opened;
      this.#open.add(opened);
      this.#connections.set(key, opened);
    }
    return connection.dial(service, options);
  }

  /**
   * Dials have short deadlines, so that a dead peer is soon passed over and a healed network is soon noticed. Where connecting is slower
   * than that, none would ever succeed. So one abandoned connection goes on beside the new attempts, and a later dial finds it ready.
   */
  #keepConnecting(key: string, slow: Connection): void {
    if (this.#slowKeys.has(key)) return;
    this.#slowKeys.add(key);
    slow.keepConnecting(SLOW_CONNECT_TIMEOUT_MS, () => {
      this.#slowKeys.delete(key);
      const current = this.#connections.get(key);
      if (slow.isRetired || current === slow) return;
      if (current?.isReady === true) return slow.retire();
      current?.retire();
      this.#connections.set(key, slow);
    });
  }

  async dialFramed(peer: Address, options: FramedDialOptions): Promise<DialledConnection> {
    if (this.#closed) throw closedError(peer);
    if (options.signal.aborted) throw dialAbortedError(peerName(peer), options.signal);
    const socket = new DialledSocket(peer, options, this.#socketFactory);
    this.#sockets.add(socket);
    void socket.socketClosed.then(() => this.#sockets.delete(socket));
    await socket.connected;
    return socket;
  }

  /** Checks whether a TCP connection to the peer can be opened, and closes it at once. */
  probe(peer: Address, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(dialAbortedError(peerName(peer), signal));
      const socket = net.connect(peer.port, peer.host);
      const finish = (settle: () => void): void => {
        signal.removeEventListener("abort", onAbort);
        socket.destroy();
        settle();
      };
      const onAbort = (): void => finish(() => reject(dialAbortedError(peerName(peer), signal)));
      signal.addEventListener("abort", onAbort, { once: true });
      socket.once("connect", () => finish(resolve));
      socket.on("error", (error: NodeJS.ErrnoException) => {
        // A host name with several addresses counts as refused only if every address refuses; the AggregateError has the code of the first.
        const errors: NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
        const kind = errors.every(({ code }) => code === "ECONNREFUSED") ? "refused" : "unreachable";
        finish(() =>
          reject(
            new NetworkError({
              kind,
              ...(error.code === undefined ? {} : { code: error.code }),
              message: `${peerName(peer)} cannot be reached: ${messageOf(error)}`,
            }),
          ),
        );
      });
    });
  }

  async listen(at: Address, services: readonly Service[], options: ListenOptions): Promise<Listener> {
    return GrpcListener.listen(await loadGrpc(), at, services, options);
  }

  /** Accepts TCP connections that carry length-prefixed messages, as in Kafka's protocol. */
  listenFramed(at: Address, accept: (connection: FramedConnection) => void, options: FramedListenOptions): Promise<Listener> {
    // In a container, the listener must recognize clients that run on the container's host, because they reach it at localhost. That takes
    // a DNS lookup. Listening does not wait for the lookup: the container engine answers long before the first client connects.
    let isHostClient: IsHostClient = () => false;
    void this.#findHostClients(this.#hostClientLookup.signal).then((found) => (isHostClient = found));
    return FramedListener.listen(at, accept, options, (host) => isHostClient(host));
  }

  /** Aborts all dialled sessions at once. To their peers it looks as if this process had been killed. */
  destroy(): void {
    this.#closed = true;
    this.#hostClientLookup.abort();
    for (const socket of this.#sockets) socket.close({ code: "DESTROYED", message: "this network is closed" });
    for (const connection of this.#open) connection.close();
    this.#open.clear();
    this.#connections.clear();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#hostClientLookup.abort();
    for (const socket of this.#sockets) socket.close();
    const streams = [...this.#open].flatMap((connection) => [...connection.streams]);
    await Promise.all(streams.map(closeGracefully));
    for (const connection of this.#open) connection.close();
    this.#open.clear();
    this.#connections.clear();
  }
}

/** Closes a session, and waits for its stream to end, as long as the peer confirms that the last messages are arriving. */
async function closeGracefully({ session, streamClosed }: DialledSession): Promise<void> {
  session.close();
  const waitMs = patienceLeftMs(session.traffic, CLOSE_TIMEOUT_MS, 0);
  for (let receipts = -1; receipts < session.receiptCount;) {
    receipts = session.receiptCount;
    await waitAtMost(waitMs, streamClosed);
    if (session.hasFailed) return;
  }
}

function closedError(peer: Address): NetworkError {
  return new NetworkError({ kind: "closed-here", message: `cannot dial ${peerName(peer)}: this network is closed` });
}
