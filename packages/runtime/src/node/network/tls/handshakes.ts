import type net from "node:net";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import tls from "node:tls";
import { Limiter } from "../../../limiter.ts";
import { messageOf } from "../../../message-of.ts";
import type { ListenTls, PeerCertificate, TlsKeys } from "../../../network.ts";
import { certifiedConnection } from "./certified-connection.ts";
import { whyHandshakeFailed } from "./failures.ts";
import { peerCertificate } from "./peer-certificate.ts";
import { contextOptions } from "./secure-context.ts";
import { isTrusted } from "./trusted.ts";

export interface HandshakeLimits {
  /** How long a client may take to send its first byte, and then to finish the TLS handshake once this side has begun it. */
  readonly timeoutMs: number;
  /**
   * How many handshakes may be in progress. When another one begins, the oldest connection is closed, because it has most likely stalled.
   * This keeps clients that never finish their handshake from locking others out.
   */
  readonly maxInProgress: number;
}

export const HANDSHAKE_LIMITS: HandshakeLimits = { timeoutMs: 10_000, maxInProgress: 2000 };

/** The first byte of every TLS connection. */
const HANDSHAKE_RECORD = 0x16;

/** The answer to HTTP without TLS. A browser would otherwise show an empty page. */
const NEEDS_HTTPS =
  "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\nThis port is encrypted: its address begins with https://\n";

interface PendingHandshake {
  readonly socket: net.Socket;
  timer: NodeJS.Timeout;
}

/** Hands a connection to the listener, which serves it.
 * @param certificate null for a client that presents no certificate */
export type Admit = (socket: net.Socket, certificate: PeerCertificate | null) => void;

/**
 * Performs the TLS handshake on accepted connections, for any listener. In the reasons that it reports to `onFailed`, "it" is the client.
 */
export class Handshakes {
  readonly #tls: ListenTls;
  readonly #admit: Admit;
  readonly #limits: HandshakeLimits;
  /** Never listens. It performs the handshake on the sockets that are passed to it as "connection" events. */
  readonly #server: tls.Server;
  readonly #isHttp: boolean;
  /** The connections whose handshake is in progress, by the client's `address:port`; the oldest come first. */
  readonly #pending = new Map<string, PendingHandshake>();
  /**
   * Begins one handshake in each turn of the event loop, which is also the rate at which Node.js accepts connections. A handshake takes
   * milliseconds of the thread that sends the node's heartbeats, so a thousand in one turn would cause an election.
   */
  readonly #turns = new Limiter(1);
  /**
   * The keys that `#server` has now; null before the first handshake. The listener's keys can be replaced at any time, so each handshake
   * compares them.
   */
  #keys: TlsKeys | null = null;

  /**
   * @param protocol the protocol inside TLS, by its ALPN name; null for a protocol that has no ALPN name
   * @param admit called with each connection that may be served: an encrypted one, or a plaintext one if `options.plainToo` is set. The
   * first bytes of a plaintext connection have been read and put back.
   */
  constructor(options: ListenTls, protocol: "h2" | "http/1.1" | null, admit: Admit, limits = HANDSHAKE_LIMITS) {
    this.#tls = options;
    this.#admit = admit;
    this.#limits = limits;
    this.#isHttp = protocol === "http/1.1";
    this.#server = tls.createServer({
      requestCert: options.clientCertificate !== "none",
      // Certificates are checked in #secured, which can tell why one is refused.
      rejectUnauthorized: false,
      // Longer than the timer of `begin`, which therefore fires first.
      handshakeTimeout: 2 * limits.timeoutMs,
      ...(protocol === null ? {} : { ALPNProtocols: [protocol] }),
    });
    this.#server.on("secureConnection", (socket) => this.#closeOnError(socket, () => this.#secured(socket)));
    this.#server.on("tlsClientError", (error, socket) => {
      // A client that just disconnects, as a health probe does, is not reported as a failure.
      if ((error as NodeJS.ErrnoException).code === "ECONNRESET") this.#removePending(peerAddressOf(socket));
      else this.#refuse(peerAddressOf(socket), whyHandshakeFailed(error));
    });
  }

  /** Takes over a new connection: starts its timeout, and waits for its first byte, which shows whether the client speaks TLS.
   * @param socket a connection from which nothing has been read */
  begin(socket: net.Socket): void {
    const peer = peerAddressOf(socket);
    const { maxInProgress } = this.#limits;
    const [oldest] = this.#pending.keys();
    if (oldest !== undefined && this.#pending.size >= maxInProgress)
      this.#refuse(
        oldest,
        `it had the oldest unfinished TLS handshake when the limit of ${maxInProgress} concurrent handshakes was reached`,
      );
    this.#pending.set(peer, { socket, timer: this.#startTimer(peer) });
    socket.on("error", () => {});
    socket.once("close", () => {
      // A newer connection may have the same address and port by now; its entry must stay.
      if (this.#pending.get(peer)?.socket === socket) this.#removePending(peer);
    });
    socket.once("readable", () => {
      const head: unknown = socket.read();
      // The client has closed the connection without sending anything, as a health probe does. Close this side too: a socket that a server
      // of node:http has accepted would stay half-open.
      if (!(head instanceof Uint8Array)) return void socket.destroy();
      socket.unshift(head);
      if (head[0] === HANDSHAKE_RECORD) this.#waitForTurn(peer, socket);
      else this.#closeOnError(socket, () => this.#handlePlaintext(peer, socket));
    });
  }

  #startTimer(peer: string): NodeJS.Timeout {
    const { timeoutMs } = this.#limits;
    return setTimeout(() => this.#refuse(peer, `it did not finish the TLS handshake within ${timeoutMs} ms`), timeoutMs);
  }

  /** Queues a handshake behind the others. The node causes this wait, so the client's timeout is suspended meanwhile. */
  #waitForTurn(peer: string, socket: net.Socket): void {
    const pending = this.#pending.get(peer);
    if (pending?.socket !== socket) return;
    clearTimeout(pending.timer);
    void this.#turns.run(async () => {
      if (socket.destroyed) return;
      pending.timer = this.#startTimer(peer);
      this.#closeOnError(socket, () => this.#beginHandshake(peer, socket));
      await yieldToEventLoop();
    });
  }

  /**
   * Runs `proceed`, and closes the connection if that throws, for example because of an odd certificate. Uncaught in an event handler, the
   * error would end the process.
   */
  #closeOnError(socket: net.Socket, proceed: () => void): void {
    const peer = peerAddressOf(socket);
    try {
      proceed();
    } catch (error) {
      this.#removePending(peer);
      socket.destroy();
      this.#tls.onFailed(peer, `it cannot be served, because of an unexpected error: ${messageOf(error)}`);
    }
  }

  /** Aborts the connections whose handshake is in progress. */
  close(): void {
    for (const peer of this.#pending.keys()) this.#removePending(peer)?.socket.destroy();
  }

  #beginHandshake(peer: string, socket: net.Socket): void {
    const keys = this.#tls.keys();
    try {
      if (keys !== this.#keys) this.#server.setSecureContext(contextOptions(keys));
      this.#keys = keys;
    } catch (error) {
      return this.#refuse(peer, `the certificate of this side cannot be used: ${messageOf(error)}`);
    }
    this.#server.emit("connection", socket);
  }

  /** Admits or refuses a client that does not speak TLS. */
  #handlePlaintext(peer: string, socket: net.Socket): void {
    if (this.#tls.plainToo) {
      this.#removePending(peer);
      this.#admit(socket, null);
    } else this.#refuse(peer, "it does not speak TLS, which this listener requires", this.#isHttp ? NEEDS_HTTPS : "");
  }

  /** Called when a handshake has succeeded. Checks the client's certificate, and admits or refuses the connection. */
  #secured(socket: tls.TLSSocket): void {
    const peer = peerAddressOf(socket);
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined && this.#tls.clientCertificate === "required")
      return this.#refuse(peer, "it presents no certificate, but this listener requires one (ssl.client.auth)");
    if (certificate !== undefined && !socket.authorized) return this.#refuse(peer, whyHandshakeFailed(socket.authorizationError));
    // OpenSSL also trusts the CAs in this side's own PKCS#12 file, so `isTrusted` checks that the certificate chains to a configured CA.
    if (certificate !== undefined && this.#keys !== null && !isTrusted(socket, this.#keys))
      return this.#refuse(peer, whyHandshakeFailed("UNABLE_TO_GET_ISSUER_CERT"));
    // The connection is no longer pending if it was closed or refused meanwhile.
    if (this.#removePending(peer) === null) return;
    if (certificate === undefined) return this.#admit(socket, null);
    // The listener keeps track of the connection, to close it if its certificate is revoked later.
    this.#tls.onCertified?.(certifiedConnection(socket, peer));
    if (!socket.destroyed) this.#admit(socket, peerCertificate(certificate));
  }

  /** Closes a connection whose handshake is in progress, and reports why.
   * @param answer a response that is sent without TLS before the connection is closed */
  #refuse(peer: string, why: string, answer = ""): void {
    const pending = this.#removePending(peer);
    if (pending === null) return;
    if (answer === "") pending.socket.destroy();
    else pending.socket.end(answer, () => pending.socket.destroy());
    this.#tls.onFailed(peer, why);
  }

  /** Removes and returns the pending handshake of this peer; null if there is none. */
  #removePending(peer: string): PendingHandshake | null {
    const pending = this.#pending.get(peer);
    if (pending === undefined) return null;
    clearTimeout(pending.timer);
    this.#pending.delete(peer);
    return pending;
  }
}

/** The address of the other side, in the form in which grpc-js reports it too. */
export function peerAddressOf({ remoteAddress, remotePort }: Pick<net.Socket, "remoteAddress" | "remotePort">): string {
  return `${remoteAddress}:${remotePort}`;
}
