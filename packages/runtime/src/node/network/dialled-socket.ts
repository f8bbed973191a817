import net from "node:net";
import { Duplex } from "node:stream";
import tls from "node:tls";
import { dialAbortedError } from "../../aborted.ts";
import { FrameAssembler, invalidLength, noMemoryFor, unlimitedBudget } from "../../frame-assembler.ts";
import { FrameQueue } from "../../frame-queue.ts";
import { messageOf } from "../../message-of.ts";
import {
  type Address,
  dialFailureTexts,
  type DialledConnection,
  type DialTls,
  type Frame,
  type FramedDialOptions,
  NetworkError,
  type Reason,
  speaksHttp2Error,
  type TlsKeys,
} from "../../network.ts";
import { onAbort } from "../../on-abort.ts";
import { TrafficMeter } from "../../traffic.ts";
import { plainClock } from "../clock.ts";
import { peerName } from "./connection.ts";
import { FrameWriter } from "./frame-writer.ts";
import { canReadIntoBuffers, scratch } from "./read-buffers.ts";
import { certifiedConnection } from "./tls/certified-connection.ts";
import { handshakeFailure } from "./tls/failures.ts";
import { secureContext } from "./tls/secure-context.ts";
import { isTrusted } from "./tls/trusted.ts";

/** The socket is paused while this many bytes of received messages wait for the reader of `frames`. */
const MAX_UNREAD_BYTES = 1 << 20;
/** How long the socket stays open at most after `close`, to deliver what has been sent. */
const LINGER_MS = 2000;
/** Shorter than the time after which load balancers and NAT gateways forget a silent connection. */
const KEEPALIVE_MS = 60_000;

/** Opens a connection of `node:net` or `node:tls`, and calls `onConnect` once it can be used. */
export type SocketFactory = (address: Address, onConnect: () => void) => net.Socket;

/** An outgoing TCP or TLS connection that carries length-prefixed messages. */
export class DialledSocket implements DialledConnection {
  /** Rejects with a `NetworkError` if the connection cannot be opened. */
  readonly connected: Promise<void>;
  readonly closed: Promise<Reason>;
  /** Resolves when the socket itself is closed, which may be later than `closed`. */
  readonly socketClosed: Promise<void>;
  readonly traffic: TrafficMeter;
  readonly #peer: string;
  readonly #socket: net.Socket;
  readonly #writer: FrameWriter;
  readonly #assembler: FrameAssembler;
  readonly #queue = new FrameQueue(() => this.#onTaken());
  readonly #options: FramedDialOptions;
  #phase: "connecting" | "handshaking" | "open" = "connecting";
  #hasReceived = false;
  #paused = false;
  /** How many more messages were sent than received. */
  #unanswered = 0;
  /** When a message was sent while no other was unanswered; null once a byte has arrived since. */
  #askedMs: number | null = null;
  #ended: Reason | null = null;
  #resolveClosed: (reason: Reason) => void = () => {};

  constructor(address: Address, options: FramedDialOptions, socketFactory?: SocketFactory) {
    const { maxFrameBytes, signal } = options;
    this.#peer = peerName(address);
    this.#options = options;
    this.closed = new Promise((resolve) => (this.#resolveClosed = resolve));
    this.#assembler = new FrameAssembler(scratch, {
      maxFrameBytes,
      budget: unlimitedBudget,
      onFrame: (frame) => this.#queue.push(frame),
      onGroup: (group) => this.#queue.pushGroup(group),
      onMalformed: (head) => this.#abort({ kind: "closed-here", code: "MALFORMED", message: invalidLength(head, maxFrameBytes) }),
      onNoMemory: (bytes) => this.close({ code: "MALFORMED", message: noMemoryFor(bytes) }),
      onWaiting() {},
      onResumed() {},
    });
    let onOpen = (): void => {};
    const socket = this.#open(address, socketFactory, () => onOpen());
    this.#socket = socket;
    this.#writer = new FrameWriter(socket, () => this.#ended);
    this.traffic = new TrafficMeter(plainClock, this.#writer);
    const removeAbortListener = onAbort(signal, () => this.#abort(dialAbortedError(this.#peer, signal).reason));
    this.connected = new Promise<void>((resolve, reject) => {
      void this.closed.then((reason) => reject(new NetworkError(reason)));
      onOpen = () => {
        removeAbortListener();
        this.#phase = "open";
        // A factory may return a stream of a tunnel, and chooses its own keep-alive time.
        if (socket instanceof net.Socket) socket.setNoDelay(true);
        if (socketFactory === undefined) socket.setKeepAlive(true, KEEPALIVE_MS);
        if (options.greeting !== undefined) socket.write(options.greeting);
        options.onProgress?.();
        resolve();
      };
    });
    socket.on("error", (error: NodeJS.ErrnoException) => this.#abort(this.#reasonOf(error)));
    socket.on("end", () => {
      // During a TLS handshake an error follows, which says more.
      if (this.#phase === "open") this.#abort({ kind: "finished", message: `${this.#peer} closed the connection` });
    });
    this.socketClosed = new Promise((resolve) => {
      socket.on("close", () => {
        removeAbortListener();
        this.#end({ kind: "reset", message: `the connection to ${this.#peer} broke` });
        resolve();
      });
    });
  }

  get frames(): AsyncIterable<Uint8Array> {
    return this.#queue;
  }

  send(frame: Frame): Promise<void> {
    if (this.#ended !== null) return Promise.reject(new NetworkError(this.#ended));
    if (this.#unanswered++ === 0) this.#askedMs = plainClock.monotonicMs();
    return this.#writer.write(frame);
  }

  close(reason?: { code: string; message: string }): void {
    this.#queue.discard();
    if (reason !== undefined) return this.#abort({ kind: "closed-here", ...reason });
    if (this.#ended !== null) return;
    const closedHere: Reason = { kind: "closed-here", message: `the connection to ${this.#peer} was closed here` };
    if (this.#phase !== "open") return this.#abort(closedHere);
    this.#end(closedHere);
    // This side does not wait for the peer to close too: Kafka does not read from a connection while it holds back a response.
    const socket = this.#socket;
    const timer = setTimeout(() => socket.destroy(), LINGER_MS);
    socket.once("close", () => clearTimeout(timer));
    socket.end(() => socket.destroy());
  }

  #open(address: Address, socketFactory: SocketFactory | undefined, onOpen: () => void): net.Socket {
    const { tls } = this.#options;
    if (socketFactory === undefined) return tls === undefined ? this.#connect(address, onOpen) : this.#connectTls(address, tls, onOpen);
    let onConnect = (): void => {};
    // A factory may call back before it returns, or although it has failed.
    const socket = socketFactory({ ...address }, () => queueMicrotask(() => onConnect()));
    if (!(socket instanceof Duplex) || socket.destroyed)
      throw new TypeError("socketFactory must return a new socket immediately; it may connect that socket later");
    onConnect = () => {
      // A late `connect` revives a socket that was destroyed here.
      if (this.#ended !== null) return void socket.destroy();
      if (this.#phase === "open") return;
      // Earlier data is for the factory, such as the response of a proxy.
      socket.on("data", (bytes: Uint8Array) => this.#copy(bytes)).resume();
      onOpen();
    };
    return socket;
  }

  #connect({ host, port }: Address, onOpen: () => void): net.Socket {
    return this.#reading((how) => net.connect({ host, port, ...how }, onOpen));
  }

  /** Opens a socket that reads directly into the buffer of the incoming message, which saves a copy and a buffer for each read. */
  #reading<Socket extends net.Socket>(connect: (how: { readonly onread?: net.OnReadOpts }) => Socket): Socket {
    if (!canReadIntoBuffers) return connect({}).on("data", (bytes: Uint8Array) => this.#copy(bytes));
    const onread = {
      buffer: () => this.#assembler.readBuffer,
      callback: (bytes: number, into: Uint8Array): boolean => {
        if (!this.#hasReceived) this.#checkFirstBytes(into.subarray(0, bytes));
        this.#count(bytes);
        this.#assembler.bytesRead(bytes, into);
        this.#updateReading();
        return true;
      },
    };
    return connect({ onread });
  }

  #connectTls({ host, port }: Address, { serverName = host, keys: currentKeys, onCertified }: DialTls, onOpen: () => void): net.Socket {
    const keys: TlsKeys = currentKeys();
    const options: tls.ConnectionOptions = {
      host,
      port,
      ...(net.isIP(serverName) === 0 ? { servername: serverName } : {}),
      checkServerIdentity: (_host, certificate) => tls.checkServerIdentity(serverName, certificate),
      secureContext: secureContext(keys),
      ...(this.#options.offerHttp2 === true ? { ALPNProtocols: ["h2"] } : {}),
    };
    const socket = this.#reading((how) => tls.connect({ ...options, ...how }));
    socket.once("connect", () => {
      this.#phase = "handshaking";
      this.#options.onProgress?.();
    });
    socket.once("secureConnect", () => {
      if (!isTrusted(socket, keys)) this.#abort(handshakeFailure(this.#peer, "UNABLE_TO_GET_ISSUER_CERT"));
      else if (socket.alpnProtocol === "h2") this.#abort(speaksHttp2Error(this.#peer).reason);
      else {
        onCertified?.(certifiedConnection(socket, this.#peer));
        onOpen();
      }
    });
    return socket;
  }

  #copy(bytes: Uint8Array): void {
    if (!this.#hasReceived) this.#checkFirstBytes(bytes);
    if (this.#ended !== null) return;
    this.#count(bytes.length);
    this.#assembler.copyFrom(bytes);
    this.#updateReading();
  }

  /** The round trip is the time of the quickest response. The time to connect would be too short behind a local proxy or tunnel. */
  #count(bytes: number): void {
    this.traffic.onReceived(bytes);
    if (this.#askedMs === null) return;
    this.#writer.roundTripMs = Math.min(this.#writer.roundTripMs || Infinity, plainClock.monotonicMs() - this.#askedMs);
    this.#askedMs = null;
  }

  #onTaken(): void {
    this.#unanswered--;
    this.#updateReading();
  }

  #checkFirstBytes(head: Uint8Array): void {
    this.#hasReceived = true;
    const foreign = this.#options.recognizeForeign?.(head) ?? null;
    if (foreign !== null) this.close(foreign);
  }

  #reasonOf(error: NodeJS.ErrnoException): Reason {
    // With TLS 1.3 the peer checks this side's certificate after this side has finished the handshake.
    const isAlert = !this.#hasReceived && error.code?.startsWith("ERR_SSL_") === true;
    if (this.#phase === "handshaking" || isAlert) return handshakeFailure(this.#peer, error);
    const code = error.code === undefined ? {} : { code: error.code };
    if (this.#phase === "open") return { kind: "reset", ...code, message: `the connection to ${this.#peer} broke: ${error.message}` };
    // A host name with several addresses counts as refused only if every address refuses.
    const errors: NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
    return errors.every((each) => each.code === "ECONNREFUSED")
      ? { kind: "refused", ...code, ...dialFailureTexts(this.#peer, "refuses connections: nothing listens there") }
      : { kind: "unreachable", ...code, ...dialFailureTexts(this.#peer, `cannot be reached: ${messageOf(error)}`) };
  }

  #abort(reason: Reason): void {
    this.#end(reason);
    this.#socket.destroy();
  }

  #end(reason: Reason): void {
    if (this.#ended !== null) return;
    this.#ended = reason;
    this.#assembler.end();
    this.#queue.end();
    this.#resolveClosed(reason);
  }

  #updateReading(): void {
    const pause = this.#queue.bytes >= MAX_UNREAD_BYTES;
    if (pause === this.#paused || this.#ended !== null) return;
    this.#paused = pause;
    if (pause) this.#socket.pause();
    else this.#socket.resume();
  }
}
