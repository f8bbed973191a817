import type { Traffic } from "./traffic.ts";

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Compares hosts as text: two names of one machine are different addresses. */
export function isSameAddress(one: Address, other: Address): boolean {
  return one.host === other.host && one.port === other.port;
}

/** One message as a list of parts, so that a sender need not join them. The receiver gets them as a single array. */
export type Frame = readonly Uint8Array[];

/** Key-value pairs that the dialling side sends before the first frame: who it is and which node it expects to reach. */
export type Attributes = Readonly<Record<string, string>>;

/** Why a session ended, or could not be opened.
 * - `finished`: the peer closed it without an error.
 * - `rejected`: the peer refused it or closed it with an error, whose `code` and `message` are given here.
 * - `closed-here`: this side closed it, or stopped dialling.
 * - `reset`: the connection broke. With the code ETIMEDOUT the peer stopped answering, and its process may still be running.
 * - `refused`: nothing listens at the address.
 * - `unreachable`: no connection could be made for another reason.
 * - `timeout`: the deadline of the dial has passed. */
export interface Reason {
  readonly kind: "finished" | "closed-here" | "reset" | "unreachable" | "refused" | "timeout" | "rejected";
  readonly code?: string;
  readonly message: string;
  /** If dialling failed: the message without the peer's address, such as "refuses connections", for a caller that names the peer itself. */
  readonly symptom?: string;
  /** With the codes `NO_TLS` and `TLS_FAILED`. */
  readonly tls?: TlsFailure;
}

/** The two texts of a {@link Reason} why a peer could not be dialled. */
export function dialFailureTexts(peer: string, symptom: string): Pick<Reason, "message" | "symptom"> {
  return { message: `${peer} ${symptom}`, symptom };
}

/** The error of `dialFramed` for a peer that speaks HTTP/2. */
export function speaksHttp2Error(peer: string): NetworkError {
  return new NetworkError({ kind: "unreachable", code: "HTTP2", ...dialFailureTexts(peer, "speaks HTTP/2") });
}

/** Why a TLS connection could not be made. */
export interface TlsFailure {
  /** The error code of OpenSSL or Node.js; `CLOSED_AFTER_HANDSHAKE` if the peer closed the connection without giving a reason. */
  readonly code: string;
  readonly message: string;
}

/** The error with which `dial` and `probe` reject, and `send` on a session that has ended. */
export class NetworkError extends Error {
  readonly reason: Reason;

  constructor(reason: Reason) {
    super(reason.message);
    this.name = "NetworkError";
    this.reason = reason;
  }
}

/** The error with which a service refuses to open a session. */
export function sessionRejection(code: string, message: string): NetworkError {
  return new NetworkError({ kind: "rejected", code, message });
}

/** The certificate and key of one side of a TLS connection, and the authorities that it trusts. */
export interface TlsKeys {
  /** Certificate chain and private key in PEM. */
  readonly cert?: string;
  readonly key?: string;
  /** Certificate chain and private key in PKCS#12, instead of `cert` and `key`. */
  readonly pfx?: Uint8Array;
  readonly passphrase?: string;
  /** The certificates of the trusted certificate authorities (CAs), in PEM. Defaults to the built-in CAs of Node.js. */
  readonly ca?: string;
  /**
   * Certificate revocation lists (CRLs) in PEM, one per string. If any are given, every CA in a peer's chain needs a CRL, or the peer is
   * refused.
   */
  readonly crls?: readonly string[];
  readonly minVersion?: "TLSv1.2" | "TLSv1.3";
  readonly maxVersion?: "TLSv1.2" | "TLSv1.3";
  /** Cipher suites by their names in OpenSSL. */
  readonly ciphers?: string;
}

/** An open connection whose peer has presented a certificate. */
export interface CertifiedConnection {
  readonly peer: string;
  /** The peer's certificate, followed by the intermediate CA certificates, in DER. */
  readonly certificates: readonly Uint8Array[];
  /** Resolves when the connection has ended; never rejects. */
  readonly closed: Promise<void>;
  /** Aborts the connection at once. */
  destroy(): void;
}

/** How a listener speaks TLS. */
export interface ListenTls {
  /** Called for each new connection, so that renewed keys take effect without a restart. Returns the same object until the keys change. */
  keys(): TlsKeys;
  /**
   * Called with each connection whose peer presents a certificate, so that the connection can be closed if the certificate is revoked
   * later.
   */
  onCertified?(connection: CertifiedConnection): void;
  /** Whether clients are asked for a certificate. A certificate that no trusted CA has signed is always refused. */
  readonly clientCertificate: "none" | "requested" | "required";
  /** Whether plaintext connections are accepted too, while clients or nodes migrate to TLS. */
  readonly plainToo: boolean;
  /** Called when a handshake has failed, with the reason and how to fix it. */
  onFailed(peer: string, why: string): void;
}

/** How a connection to a peer speaks TLS. */
export interface DialTls {
  keys(): TlsKeys;
  /** As for {@link ListenTls}. */
  onCertified?(connection: CertifiedConnection): void;
  /** The host name to verify in the peer's certificate; by default the host that is dialled. */
  readonly serverName?: string;
}

/** Who the peer is according to its certificate, which a trusted authority has signed. */
export interface PeerCertificate {
  /** The distinguished name as in RFC 2253: `CN=alice,OU=payments,O=Example`. */
  readonly subject: string;
  /**
   * The distinguished name in the form that Java and therefore Kafka use, with OIDs for less common attributes, such as
   * `1.2.840.113549.1.9.1` for `emailAddress`.
   */
  readonly javaName: string;
  /** Such as `DNS:node-1.example`, `URI:urn:ottla:node:1`. */
  readonly alternativeNames: readonly string[];
}

/**
 * A bidirectional stream of messages between two nodes. Messages arrive in order and exactly once. When the session breaks, the last ones
 * may be lost, and the sender cannot tell how many.
 */
export interface Session {
  /** The name of the service, such as `ottla.v1.Client/Produce`. */
  readonly service: string;
  /** The attributes that the peer sent: on the accepting side those passed to `dial`, on the dialling side those that `accept` returned. */
  readonly attributes: Attributes;
  /** The name or address of the peer, for logs and error messages. */
  readonly peer: string;
  /** Null for a peer without a certificate. */
  readonly certificate: PeerCertificate | null;
  /**
   * Sends one message. Resolves once it fits into the flow-control window. The dialling side must not change the parts until then. The
   * accepting side may reuse them right after the call, because its `send` copies them. Rejects with {@link NetworkError} when the session
   * has ended.
   */
  send(frame: Frame): Promise<void>;
  /**
   * The messages of the peer; can be iterated once. Unread messages slow the peer down. The iteration ends with the session, and `closed`
   * tells why. On the accepting side it also ends when a third-party gRPC client half-closes the stream: that client still expects answers,
   * until `close` is called.
   */
  readonly frames: AsyncIterable<Uint8Array>;
  readonly traffic: Traffic;
  /** Resolves when the session has ended; never rejects. */
  readonly closed: Promise<Reason>;
  /**
   * Closes the session gracefully: messages already sent are still delivered. If a reason is given, the peer sees the session as
   * `rejected`. Idempotent.
   */
  close(reason?: { code: string; message: string }): void;
}

export interface Listener {
  /** The address it listens on. For port 0 it names the port that the system picked. */
  readonly address: Address;
  /** Stops accepting at once, waits up to `graceMs` for open connections to end, then aborts those that are left. */
  close(graceMs: number): Promise<void>;
}

export interface Service {
  readonly name: string;
  /**
   * True for a health check service: its sessions are accepted even when the listener has reached `maxSessions`. Otherwise a probe would
   * mistake a busy node for a dead one.
   */
  readonly forProbes?: boolean;
  /**
   * True if a peer applies backpressure by not reading. The last messages of a closed session then wait for it as long as it answers pings.
   * Otherwise a peer that does not take them loses its connection.
   */
  readonly peerMayPause?: boolean;
  /**
   * Called for each new session. Returns the attributes that are sent to the dialling side, or throws {@link NetworkError} to refuse the
   * session. Return a promise to delay the answer until the client is authenticated.
   */
  accept(session: Session): Attributes | Promise<Attributes>;
}

/** Limits the TCP connections of several listeners together, from before their TLS handshakes. A simulated network has none to count. */
export interface SocketGate {
  /** Counts a new connection; returns false if it must be closed instead. */
  tryOpen(peer: string): boolean;
  onClosed(): void;
  /** Why new sessions are refused, while connections beyond the limit are open that were admitted only to be told so; otherwise null. */
  whyOverfull(): string | null;
}

export interface ListenOptions {
  /** A larger message ends its session with RESOURCE_EXHAUSTED. */
  readonly maxFrameBytes: number;
  readonly maxSessions: number;
  readonly gate?: SocketGate | undefined;
  /** How much the receive windows of all connections may grow together on long links; 128 MiB by default. */
  readonly windowGrowthBytes?: number;
  /** Omit for plaintext connections. */
  readonly tls?: ListenTls;
  /** Called when a connection was closed because the peer does not speak HTTP/2, such as a Kafka client at the gRPC port. */
  readonly onForeignProtocol?: (peer: string) => void;
  /** Called with an unexpected error of one call, which has ended only that call. */
  readonly onFailed?: (error: unknown) => void;
}

/** A TCP connection that carries length-prefixed messages (int32, big-endian), as the Kafka protocol does. */
export interface FramedConnection {
  /** The address of the client, for logs and error messages. */
  readonly peer: string;
  /**
   * The address that the client dialled, as far as this machine can tell. Usually that is the local address of the connection. If this
   * process runs in a container and the client on the container's host, it is `localhost`, because that client can reach only the published
   * ports.
   */
  readonly local: Address;
  readonly remote: Address;
  /** Null for a client without a certificate. */
  readonly certificate: PeerCertificate | null;
  /**
   * Sends one message with its length prefix. Resolves once the operating system has taken it; a client that does not read delays that. The
   * parts are not copied, so do not change them until then. Rejects with {@link NetworkError} when the connection has ended.
   */
  send(frame: Frame): Promise<void>;
  /**
   * The messages of the client without their length prefix; can be iterated once. Each array belongs to the reader. While several messages
   * are unread, nothing more is read from the socket, and a large message is read only once the reader asks for it. The iteration ends with
   * the connection, and `closed` tells why.
   */
  readonly frames: AsyncIterable<Uint8Array>;
  /**
   * The size of the message that is being received and how much of it has arrived, for timeouts of slow clients. Null between two messages,
   * and while this side does not read because other messages are unread or the memory budget is used up.
   */
  readonly arriving: { readonly bytes: number; readonly received: number } | null;
  readonly traffic: Traffic;
  /** Resolves when the connection has ended; never rejects. */
  readonly closed: Promise<Reason>;
  /** Sets the maximum size of further incoming messages, in place of the listener's `maxFrameBytes`. */
  limitFrames(bytes: number): void;
  /**
   * Closes the connection and drops unread messages. Without a reason, messages already sent are delivered first. With a reason, the
   * connection is aborted at once; the reason appears in {@link closed} and is not sent to the client. Idempotent.
   */
  close(reason?: { code: string; message: string }): void;
}

/**
 * A budget of bytes that all connections share for large messages. A connection that waits for its share is not read from meanwhile. A
 * message larger than `limit` takes the whole budget.
 */
export interface MemoryBudget {
  readonly limit: number;
  /** @returns the bytes taken, or null if the budget does not have them now */
  tryTake(bytes: number): number | null;
  /** Waits until the budget has the bytes, and resolves to the bytes taken. */
  take(bytes: number, signal: AbortSignal): Promise<number>;
  /** Returns bytes to the budget. */
  give(bytes: number): void;
}

export interface FramedListenOptions {
  /** A length prefix above this limit, or below 0, ends the connection before any memory is allocated. */
  readonly maxFrameBytes: number;
  readonly maxConnections: number;
  readonly gate?: SocketGate | undefined;
  /** Omit for plaintext connections. */
  readonly tls?: ListenTls;
  /**
   * The budget for messages above {@link LARGE_FRAME_BYTES}, taken before memory is allocated, and only once the reader of `frames`
   * asks for the message. The reader releases its bytes with `give`.
   */
  readonly largeFrameBudget: MemoryBudget;
  /**
   * Called with the first bytes of data that is not a valid message. Returns a description, such as "an HTTP request", as the reason for
   * closing.
   */
  describeMalformed(head: Uint8Array): string;
  /**
   * Returns a reply in the protocol that a malformed message appears to use, such as an HTTP error, to send before the connection is
   * closed; null for none.
   */
  readonly malformedReply?: (head: Uint8Array) => Uint8Array | null;
  /** Called when a connection is refused because there are already `maxConnections`. */
  onConnectionLimit(peer: string): void;
}

/** Messages up to this size do not count against the {@link MemoryBudget}. */
export const LARGE_FRAME_BYTES = 65_536;

export interface DialOptions {
  readonly attributes: Attributes;
  readonly maxFrameBytes: number;
  readonly signal: AbortSignal;
  /** Omit for a plaintext connection. */
  readonly tls?: DialTls;
  /**
   * A name that groups sessions: sessions to one peer share a TCP connection only if they have the same lane. Bulk data gets a lane of its
   * own, so that it does not delay heartbeats.
   */
  readonly lane?: string;
  /** Whether large messages arrive in reused buffers, as they do on the accepting side. The reader gives them back with `releaseBuffer`. */
  readonly reusesBuffers?: boolean;
  /** Called after each step of connecting, such as the TLS handshake, so that a deadline can allow for a distant peer. */
  readonly onProgress?: (() => void) | undefined;
}

/** The dialling side of a {@link FramedConnection}. */
export type DialledConnection = Pick<FramedConnection, "send" | "frames" | "traffic" | "closed" | "close">;

/** The client id of the Kafka request with which a client finds out what an address speaks. A gRPC listener does not warn about it. */
export const DETECTION_CLIENT_ID = "ottla-protocol-detection";

export interface FramedDialOptions {
  /** A length prefix above this limit, or below 0, ends the connection with the code `MALFORMED` before any memory is allocated. */
  readonly maxFrameBytes: number;
  /** Ends the wait for the connection. It has no effect on a connection that is open. */
  readonly signal: AbortSignal;
  /** Omit for a plaintext connection. */
  readonly tls?: DialTls;
  /**
   * Called with the first bytes that the peer sends. If they belong to another protocol, returns the reason with which the connection ends.
   */
  readonly recognizeForeign?: (head: Uint8Array) => { readonly code: string; readonly message: string } | null;
  /** Offers HTTP/2 in the TLS handshake (ALPN). The dial fails with the code `HTTP2` if the peer chooses it. */
  readonly offerHttp2?: boolean;
  /** Sent first and without a length prefix, to find out which protocol the peer speaks. */
  readonly greeting?: Uint8Array;
  /** As for {@link DialOptions}. */
  readonly onProgress?: (() => void) | undefined;
}

/**
 * The network as a node or client uses it: sessions (gRPC streams) between nodes and clients, and length-prefixed TCP connections for the
 * Kafka protocol. There is a real and a simulated implementation.
 */
export interface Network {
  /** The host name of this machine. */
  readonly hostName: string;
  /** Opens a session. Resolves when the peer has accepted it.
   * @throws NetworkError refused, unreachable, timeout or rejected */
  dial(peer: Address, service: string, options: DialOptions): Promise<Session>;
  /** Opens a connection that carries length-prefixed messages. A client whose network lacks this method can speak only gRPC.
   * @throws NetworkError refused, unreachable or timeout */
  dialFramed?(peer: Address, options: FramedDialOptions): Promise<DialledConnection>;
  /** Checks whether a TCP connection to the peer can be opened, and closes it at once. */
  probe(peer: Address, signal: AbortSignal): Promise<void>;
  /** @throws NetworkError whose message names the address, when it is in use or not an address of this machine */
  listen(at: Address, services: readonly Service[], options: ListenOptions): Promise<Listener>;
  /** Accepts connections that carry length-prefixed messages.
   * @throws NetworkError whose message names the address, when it is in use or not an address of this machine */
  listenFramed(at: Address, accept: (connection: FramedConnection) => void, options: FramedListenOptions): Promise<Listener>;
  /** Closes the sessions and connections that this network dialled, and the connections that `dial` keeps for reuse. */
  close(): Promise<void>;
}
