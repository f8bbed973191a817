import { strict as assert } from "node:assert";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { Http2Server, Http2Session, ServerHttp2Session } from "node:http2";
import net from "node:net";
import type { ConnectionInjector, Server, ServerInterceptingCallInterface } from "@grpc/grpc-js";
import { type Address, DETECTION_CLIENT_ID, type Listener, type ListenOptions, type PeerCertificate, type Service } from "../../network.ts";
import { type AcceptedConnection, acceptStream } from "./accepted-stream.ts";
import { cannotListen } from "./cannot-listen.ts";
import { type Listening, listenAt } from "./listen-at.ts";
import { acceptedHttp2Stream } from "./grpc-framing.ts";
import type { GrpcSession } from "./grpc-session.ts";
import { Keepalive } from "./keepalive.ts";
import { type GrowthBudget, ReceiveWindow } from "./receive-window.ts";
import { IDLE_CONNECTION_MS, SERVER_WINDOW_BYTES, SERVER_WINDOW_GROWTH_BYTES, STREAMS_PER_CONNECTION, type Grpc } from "./grpc.ts";
import { HANDSHAKE_LIMITS, Handshakes, peerAddressOf } from "./tls/handshakes.ts";
import { peerCertificate } from "./tls/peer-certificate.ts";
import { waitAtMost } from "./wait-at-most.ts";

/**
 * How many connections are accepted in addition to `maxSessions`, so that a full listener can still answer health checks and tell clients
 * why they are refused. Any further connection is dropped.
 */
const SPARE_CONNECTIONS = 64;
/**
 * A closed session still delivers its last messages. A peer that takes less than {@link UNREAD_CLOSE_PROGRESS_BYTES} of them in this time
 * loses its connection, because grpc-js has no other way to drop unsent messages of a stream.
 */
const UNREAD_CLOSE_TIMEOUT_MS = 5000;
const UNREAD_CLOSE_PROGRESS_BYTES = 32_768;

/** RFC 9113. Importing it from node:http2 would cost every client of Kafka 3 MiB. */
const HTTP2_INTERNAL_ERROR = 2;

/** How a request of HTTP/1.1 begins, such as one of a browser. */
const HTTP_1 = /^(?:GET|HEAD|POST|PUT|DELETE|OPTIONS|PATCH) /;
/** How long a connection may stay open before the client sends its first bytes. */
const FIRST_BYTES_TIMEOUT_MS = 10_000;
const WRONG_PORT_RESPONSE =
  "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\nThis port serves gRPC, for programs that use Ottla (grpc.listeners, 9093 by default). The console and the HTTP API are at http.listeners, port 9094 by default.\n";

/** A gRPC server that turns each bidirectional stream into a session of one of its services. */
export class GrpcListener implements Listener {
  readonly #grpc: Grpc;
  readonly #options: ListenOptions;
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  /**
   * The TCP server that accepts connections and passes them to grpc-js. The server of grpc-js would hide listen errors and has no
   * connection limit.
   */
  readonly #acceptor = net.createServer();
  /** The open sessions, each with a promise that resolves when its gRPC stream has closed, which is later than the end of the session. */
  readonly #sessions = new Map<GrpcSession, Promise<void>>();
  readonly #connections = new Map<Http2Session, AcceptedConnection>();
  readonly #windowGrowth: GrowthBudget;
  /** The open sockets by peer address. */
  readonly #sockets = new Map<string, net.Socket>();
  readonly #handshakes: Handshakes | null;
  #listening: Listening | null = null;
  #closing = false;
  #address: Address;

  private constructor(grpc: Grpc, at: Address, services: readonly Service[], options: ListenOptions) {
    this.#grpc = grpc;
    this.#address = at;
    this.#options = options;
    this.#windowGrowth = { bytes: options.windowGrowthBytes ?? SERVER_WINDOW_GROWTH_BYTES };
    this.#server = new grpc.Server({
      "grpc.max_receive_message_length": options.maxFrameBytes,
      "grpc.max_send_message_length": -1,
      "grpc.max_connection_idle_ms": IDLE_CONNECTION_MS,
      "grpc.max_concurrent_streams": STREAMS_PER_CONNECTION,
      "grpc.enable_channelz": 0,
      interceptors: [this.#interceptor(new Map(services.map((service) => [`/${service.name}`, service])))],
    });
    // The methods are registered only so that grpc-js accepts their paths. The interceptor serves the calls, so the handlers are empty.
    const identity = (message: Buffer): Buffer => message;
    for (const service of services) this.#server.register(`/${service.name}`, () => {}, identity, identity, "bidi");
    this.#injector = this.#server.createConnectionInjector(grpc.ServerCredentials.createInsecure());
    for (const http2 of http2Servers(this.#server)) {
      http2.on("session", (connection) => this.#connected(connection));
      endFailedCalls(http2, options.onFailed);
    }
    // TLS ends here, with the ALPN protocol "h2". grpc-js gets the decrypted socket, which is why its credentials above are insecure.
    this.#handshakes = options.tls ? new Handshakes(options.tls, "h2", (socket) => this.#injector.injectConnection(socket)) : null;
    // With TLS, there is also room for the connections that are still in their handshake.
    this.#acceptor.maxConnections = options.maxSessions + SPARE_CONNECTIONS + (options.tls ? HANDSHAKE_LIMITS.maxInProgress : 0);
    this.#acceptor.on("connection", (socket) => this.#accepted(socket));
  }

  static async listen(grpc: Grpc, at: Address, services: readonly Service[], options: ListenOptions): Promise<GrpcListener> {
    const listener = new GrpcListener(grpc, at, services, options);
    await listener.#bind(at);
    return listener;
  }

  get address(): Address {
    return this.#address;
  }

  async close(graceMs: number): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    const stopped = this.#listening?.close();
    this.#handshakes?.close();
    if (graceMs > 0 && this.#sessions.size > 0) await waitAtMost(graceMs, this.#drain());
    this.#server.forceShutdown();
    for (const socket of this.#sockets.values()) socket.destroy();
    await stopped;
  }

  #accepted(socket: net.Socket): void {
    const { gate } = this.#options;
    const peer = peerAddressOf(socket);
    if (gate?.tryOpen(peer) === false) return void socket.destroy();
    socket.setNoDelay(true);
    this.#sockets.set(peer, socket);
    socket.on("close", () => {
      this.#sockets.delete(peer);
      gate?.onClosed();
    });
    if (this.#handshakes === null) this.#routeByFirstBytes(socket);
    else this.#handshakes.begin(socket);
  }

  /**
   * Passes a connection on to grpc-js once its first bytes have arrived. An HTTP/1.1 client gets a "wrong port" response instead, because
   * it could not read the HTTP/2 frames of grpc-js.
   */
  #routeByFirstBytes(socket: net.Socket): void {
    socket.on("error", () => {});
    socket.setTimeout(FIRST_BYTES_TIMEOUT_MS, () => socket.destroy());
    socket.once("readable", () => {
      const head: unknown = socket.read();
      // The client has closed the connection without sending anything, as a probe does.
      if (!(head instanceof Buffer)) return void socket.destroy();
      // The client gets its answer on another connection, which this listener was slow to serve.
      if (head[0] === 0 && head.includes(DETECTION_CLIENT_ID)) return void socket.destroy();
      if (HTTP_1.test(head.toString("latin1", 0, 8))) {
        this.#options.onForeignProtocol?.(peerAddressOf(socket));
        return void socket.end(WRONG_PORT_RESPONSE, () => socket.destroy());
      }
      socket.setTimeout(0);
      socket.removeAllListeners("timeout");
      socket.unshift(head);
      this.#injector.injectConnection(socket);
    });
  }

  #connected(connection: ServerHttp2Session): void {
    const peer = peerAddressOf(connection.socket);
    const socket = this.#sockets.get(peer);
    // grpc-js sets the window only for clients. With HTTP/2's default a producer waits after every 64 KiB, which halves its throughput.
    const window = new ReceiveWindow(connection, SERVER_WINDOW_BYTES, this.#windowGrowth);
    window.announce();
    const keepalive = new Keepalive(connection, {
      guessedRoundTripMs: 0,
      expectsReceipts: () => accepted.sendsReceipts,
      onTimeout() {
        connection.destroy();
        // The connection alone would keep its socket open until the peer has taken what was written.
        socket?.destroy();
      },
    });
    const accepted: AcceptedConnection = { keepalive, window, sendsReceipts: false };
    this.#connections.set(connection, accepted);
    connection.once("close", () => {
      this.#connections.delete(connection);
      window.release();
    });
    connection.on("error", (error: NodeJS.ErrnoException) => {
      if (error.errno === BAD_CLIENT_MAGIC) this.#options.onForeignProtocol?.(peer);
    });
  }

  /**
   * Destroys the peer's socket if the stream of a closed session neither closes nor delivers for {@link UNREAD_CLOSE_TIMEOUT_MS}. A peer
   * that may pause is spared until the listener closes; if it dies, the keepalive ends its connection.
   */
  #destroySocketUnless(streamClosed: Promise<void>, { peer, traffic }: GrpcSession, { peerMayPause }: Service): void {
    let { sentBytes } = traffic;
    const timer = setInterval(() => {
      const hasDelivered = traffic.sentBytes - sentBytes >= UNREAD_CLOSE_PROGRESS_BYTES;
      ({ sentBytes } = traffic);
      if (!hasDelivered && (!peerMayPause || this.#closing)) this.#sockets.get(peer)?.destroy();
    }, UNREAD_CLOSE_TIMEOUT_MS);
    void streamClosed.then(() => clearInterval(timer));
  }

  /**
   * Waits for all streams and then closes the connections. `tryShutdown` of grpc-js cannot be used: it does not wait for
   * streams, and the keepalive pings mistake a closing connection for a broken one.
   */
  async #drain(): Promise<void> {
    await Promise.all(this.#sessions.values());
    const connections = [...this.#connections.keys()];
    const closed = connections.map((connection) => once(connection, "close"));
    for (const connection of connections) connection.close();
    await Promise.allSettled(closed);
  }

  async #bind(at: Address): Promise<void> {
    try {
      this.#listening = await listenAt(this.#acceptor, at);
    } catch (error) {
      this.#server.forceShutdown();
      throw cannotListen(at, error as NodeJS.ErrnoException);
    }
    this.#address = { host: at.host, port: this.#listening.port };
  }

  /**
   * Builds a grpc-js interceptor that takes over each call and turns it into a session. An ordinary handler would get the call as Node.js
   * streams, which read 16 messages ahead, whatever their size, and send one at a time.
   */
  #interceptor(services: ReadonlyMap<string, Service>) {
    const open = (path: string, call: ServerInterceptingCallInterface): void => {
      const service = services.get(path);
      if (service === undefined) {
        call.start({ onReceiveMetadata() {}, onReceiveMessage() {}, onReceiveHalfClose() {}, onCancel() {} });
        call.sendStatus({ code: this.#grpc.status.UNIMPLEMENTED, details: `there is no ${path} here` });
        return;
      }
      const { session: connection } = acceptedHttp2Stream(call);
      acceptStream(
        this.#grpc,
        call,
        service,
        certificateOf(call),
        () => this.#refusal(service),
        (connection && this.#connections.get(connection)) ?? null,
        (session, streamClosed) => {
          this.#sessions.set(session, streamClosed);
          void streamClosed.then(() => this.#sessions.delete(session));
          void session.closed.then(() => this.#destroySocketUnless(streamClosed, session, service));
        },
      );
    };
    // grpc-js calls `start` on the object that the interceptor returns. This `start` does not call `super.start`, so the call never reaches
    // its handler.
    class SessionCall extends this.#grpc.ServerInterceptingCall {
      readonly #path: string;
      readonly #call: ServerInterceptingCallInterface;

      constructor(path: string, call: ServerInterceptingCallInterface) {
        super(call);
        this.#path = path;
        this.#call = call;
      }

      override start(): void {
        open(this.#path, this.#call);
      }
    }
    return (method: { path: string }, call: ServerInterceptingCallInterface) => new SessionCall(method.path, call);
  }

  /**
   * The error with which a new session of this service is refused; null if it is accepted. Health checks (`forProbes`) may exceed
   * `maxSessions`.
   */
  #refusal({ forProbes }: Service): { code: string; message: string } | null {
    const { maxSessions, gate } = this.#options;
    const at = `${this.#address.host}:${this.#address.port}`;
    if (this.#closing) return { code: "UNAVAILABLE", message: `${at} is shutting down` };
    const whyOverfull = forProbes ? null : gate?.whyOverfull();
    if (whyOverfull) return { code: "RESOURCE_EXHAUSTED", message: `${at} refuses new clients: ${whyOverfull}` };
    if (this.#sessions.size < maxSessions + (forProbes ? SPARE_CONNECTIONS : 0)) return null;
    return {
      code: "RESOURCE_EXHAUSTED",
      message: `${at} has ${maxSessions} sessions, which is its limit; close some or raise max.connections`,
    };
  }
}

/**
 * The certificate that the client presented on the connection of this call. It is not looked up by the client's address, because two
 * clients behind one gateway can have the same address and port if they dial different addresses of this machine.
 */
function certificateOf(call: ServerInterceptingCallInterface): PeerCertificate | null {
  const certificate = call.getAuthContext().sslPeerCertificate;
  return certificate === undefined ? null : peerCertificate(new X509Certificate(certificate.raw));
}

/** The error number of nghttp2 for a connection that does not begin with the HTTP/2 preface. */
const BAD_CLIENT_MAGIC = -903;

/**
 * Catches errors that grpc-js throws when it accepts a call, such as one that the client has already cancelled. They are thrown in an event
 * handler, where they would end the process.
 */
function endFailedCalls(server: Http2Server, onFailed: ListenOptions["onFailed"]): void {
  const grpcListeners = server.listeners("stream");
  server.removeAllListeners("stream");
  server.on("stream", (stream, ...call) => {
    try {
      for (const listener of grpcListeners) listener.call(server, stream, ...call);
    } catch (error) {
      // An error for a stream that is already destroyed, as after a cancellation, is expected and not reported.
      if (!stream.destroyed) onFailed?.(error);
      stream.close(HTTP2_INTERNAL_ERROR);
    }
  });
}

/** The HTTP/2 servers inside grpc-js, which has no public API for them. */
function http2Servers(server: Server): Iterable<Http2Server> {
  const servers: unknown = Reflect.get(server, "http2Servers");
  assert(servers instanceof Map, "This version of grpc-js is not supported: its server has no `http2Servers` map");
  return servers.keys() as Iterable<Http2Server>;
}
