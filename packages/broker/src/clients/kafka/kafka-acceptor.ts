import type { Clock, FramedConnection, FramedListenOptions, MemoryBudget, Logger, Timer } from "@ottla/host";
import type { NodeConfig } from "@ottla/settings";
import { Budget } from "../../budget.ts";
import { ClientWarnings } from "../../client-warnings.ts";

/**
 * A connection that arrives while the broker starts waits for at most this long. Startup is usually faster. Afterwards the connection is
 * closed, so that the client can try another broker.
 */
const WAIT_MAX_MS = 3000;

/** The first four bytes of an HTTP/1 request, for each method. */
const HTTP1_START = /^(?:GET |POST|PUT |HEAD|DELE|OPTI|PATC|CONN|TRAC)/;
const HTTP2_START = "PRI ";

/**
 * The response to clients that speak HTTP. A gRPC client would retry forever if the connection were just closed, but an HTTP/1.1 response
 * makes it fail. A browser shows the text.
 */
const WRONG_LISTENER_RESPONSE = Buffer.from(
  "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nThis is a listener for Kafka's clients (listeners). Ottla's own clients use grpc.listeners, health and metrics are at http.listeners.\n",
);

export interface KafkaAcceptorOptions {
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly logger: Logger;
}

export type ServeConnection = (listener: string, connection: FramedConnection) => void | Promise<void>;

/**
 * Accepts the connections of Kafka clients. It is created before the broker, so that a port that is in use stops the node before anything
 * else is started, and so that the ports are known when the broker registers.
 */
export class KafkaAcceptor implements FramedListenOptions {
  readonly maxFrameBytes: number;
  readonly maxConnections: number;
  /** Memory for all large requests that are being received. */
  readonly arrivingBytes: Budget;
  /** Logs warnings about clients. The first argument of `warn` is a kind, and each kind is rate-limited separately. */
  readonly clientWarnings: ClientWarnings;
  readonly #maxPerAddress: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Null until the broker is ready and has called {@link serve}. */
  #onConnection: ServeConnection | null = null;
  #openCount = 0;
  /** How many connections are open from each address. */
  readonly #openFrom = new Map<string, number>();
  /** Connections that arrived before the broker was ready. */
  readonly #waiting = new Map<FramedConnection, { listener: string; timer: Timer }>();

  constructor({ config, clock, logger }: KafkaAcceptorOptions) {
    this.maxFrameBytes = config.socketRequestMaxBytes;
    this.maxConnections = config.maxConnections;
    this.#maxPerAddress = config.maxConnectionsPerIp;
    this.arrivingBytes = new Budget(Math.ceil(config.queuedMaxRequestBytes / 2));
    this.clientWarnings = new ClientWarnings(clock, logger);
    this.#clock = clock;
    this.#logger = logger;
  }

  /** The listener takes the size of a large request from this budget before it allocates memory for the request. */
  get largeFrameBudget(): MemoryBudget {
    return this.arrivingBytes;
  }

  /** Called by the listener with the first bytes of data that is not a Kafka request. Returns the reason for closing the connection, worded
   * to follow "The client", such as "speaks SSH". */
  describeMalformed(head: Uint8Array): string {
    return describeOtherProtocol(head, this.maxFrameBytes);
  }

  /** What the listener sends before it closes a connection whose data is not a Kafka request; null to send nothing. */
  malformedReply(head: Uint8Array): Uint8Array | null {
    return responseIfHttp(head);
  }

  onConnectionLimit(peer: string): void {
    this.clientWarnings.warn(
      "full",
      { peer },
      `Refused Kafka client ${peer}: ${this.maxConnections} connections are open, which is the limit; close some or raise max.connections`,
    );
  }

  /**
   * Takes a new connection. Refuses it if a limit is reached; otherwise passes it to the broker, or lets it wait until {@link serve} is
   * called.
   */
  accept(listener: string, connection: FramedConnection): void {
    // Each listener limits its own connections; this limits those of all listeners together.
    if (this.#openCount >= this.maxConnections) {
      this.onConnectionLimit(connection.peer);
      return connection.close({ code: "TOO_MANY_CONNECTIONS", message: "too many connections" });
    }
    const { host } = connection.remote;
    const openFromHost = this.#openFrom.get(host) ?? 0;
    if (openFromHost >= this.#maxPerAddress) {
      this.clientWarnings.warn(
        "full of one address",
        { peer: connection.peer },
        `Refused Kafka client ${connection.peer}: ${openFromHost} connections from ${host} are open, which is the limit; close some or raise max.connections.per.ip`,
      );
      return connection.close({ code: "TOO_MANY_CONNECTIONS", message: "too many connections from one address" });
    }
    this.#openCount++;
    this.#openFrom.set(host, openFromHost + 1);
    void connection.closed.then(({ code, message }) => {
      this.#openCount--;
      this.#countClosed(host);
      // If the connection was still waiting for the broker to start, `close` drops the requests that it has buffered.
      if (this.#stopWaiting(connection)) connection.close();
      if (code === "MALFORMED") {
        const { peer } = connection;
        // The beginning of the message is the kind of the warning, so that each wrong protocol is rate-limited separately.
        this.clientWarnings.warn(
          `malformed ${message.slice(0, 20)}`,
          { peer, listener },
          `The client at ${peer}, connected to listener ${listener}, ${message}`,
        );
      }
    });
    if (this.#onConnection !== null) return void this.#handOver(this.#onConnection, listener, connection);
    this.#waiting.set(connection, { listener, timer: this.#clock.after(WAIT_MAX_MS, () => connection.close()) });
  }

  /** Passes all connections to `onConnection`, first those that already wait. */
  serve(onConnection: ServeConnection): void {
    this.#onConnection = onConnection;
    for (const [connection, { listener }] of this.#waiting) {
      this.#stopWaiting(connection);
      void this.#handOver(onConnection, listener, connection);
    }
  }

  /**
   * Passes a connection to the broker, and closes it if serving it throws. Uncaught, the error would be an unhandled rejection, which ends
   * the process.
   */
  async #handOver(onConnection: ServeConnection, listener: string, connection: FramedConnection): Promise<void> {
    try {
      await onConnection(listener, connection);
    } catch (error) {
      const { peer } = connection;
      this.#logger.error({ err: error, peer, listener }, `Closed the connection of Kafka client ${peer}, which cannot be served`);
      connection.close({ code: "INTERNAL", message: "the connection cannot be served" });
    }
  }

  #countClosed(host: string): void {
    const left = (this.#openFrom.get(host) ?? 1) - 1;
    if (left === 0) this.#openFrom.delete(host);
    else this.#openFrom.set(host, left);
  }

  /** @returns whether the connection was waiting for the broker to start */
  #stopWaiting(connection: FramedConnection): boolean {
    this.#waiting.get(connection)?.timer.cancel();
    return this.#waiting.delete(connection);
  }
}

/** The response to a client whose first bytes are HTTP; null for any other. */
function responseIfHttp(head: Uint8Array): Uint8Array | null {
  const text = String.fromCharCode(...head.subarray(0, 24));
  return text.startsWith(HTTP2_START) || HTTP1_START.test(text) ? WRONG_LISTENER_RESPONSE : null;
}

/** Describes, for the log, a client whose first bytes are not Kafka's protocol. */
function describeOtherProtocol(head: Uint8Array, maxBytes: number): string {
  const text = String.fromCharCode(...head.subarray(0, 24));
  if (text.startsWith(HTTP2_START)) return "speaks HTTP/2, as gRPC clients do: connect it to the address in grpc.listeners";
  if (HTTP1_START.test(text)) return "speaks HTTP: health and metrics are served at http.listeners";
  // A TLS handshake record begins with its type, 0x16, and the major version, 3.
  if (head[0] === 0x16 && head[1] === 3)
    return "speaks TLS, and this listener does not: set security.protocol=PLAINTEXT on the client, or add an SSL listener to this node (listeners)";
  if (text.startsWith("SSH-")) return "speaks SSH";
  const size = head.length < 4 ? 0 : new DataView(head.buffer, head.byteOffset, head.byteLength).getInt32(0);
  // A size of 1 GiB or more is not plausible for a Kafka request.
  if (size > maxBytes && size < 1 << 30)
    return `sends a request of ${size} bytes or no Kafka request at all; socket.request.max.bytes allows ${maxBytes}`;
  return `does not speak Kafka's protocol: read as a Kafka request, it has ${size} bytes`;
}
