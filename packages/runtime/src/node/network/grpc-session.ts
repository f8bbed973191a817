import type { Http2Stream } from "node:http2";
import type { Attributes, Frame, PeerCertificate } from "../../network.ts";
import { WINDOW_BYTES } from "../../send-window.ts";
import { TrafficMeter } from "../../traffic.ts";
import { WindowedSession } from "../../windowed-session.ts";
import { plainClock } from "../clock.ts";
import { PREFIX_BYTES } from "./grpc-framing.ts";
import type { Keepalive } from "./keepalive.ts";
import { MessageParts } from "./message-parts.ts";
import type { ReceiveWindow } from "./receive-window.ts";

/**
 * The attribute (gRPC metadata key) with which the dialling side offers receipts, and the accepting side agrees. A receipt is a message
 * that consists of the session's close token. It tells the sender of bulk data that its bytes are arriving.
 */
export const RECEIPTS_ATTRIBUTE = "ottla-receipts";

/** What the sessions of one HTTP/2 connection share. */
export interface SharedConnection {
  readonly keepalive: Keepalive;
  readonly window: ReceiveWindow;
}

export interface StreamFields {
  readonly http2: Http2Stream;
  /** Null if the connection ended before the session began. */
  readonly connection: SharedConnection | null;
  /** The session's close token, which is also the message of a receipt; null on the accepting side of a session without receipts. */
  readonly token: Buffer | null;
  /** Whether the peer knows receipts. */
  readonly hasReceipts: boolean;
}

/** One bidirectional gRPC stream, seen from either end. */
export interface Stream extends StreamFields {
  /** Requests the next message; it arrives in `onMessage`. */
  read(): void;
  /** Sends one message. `written` is called when the message has left this process, and never if the stream breaks before that. */
  write(message: MessageParts, written: () => void): void;
  /** Half-closes the stream after the messages that were written. */
  finish(): void;
  /** Closes the stream with an error after the messages that were written. */
  fail(reason: { code: string; message: string }): void;
}

/**
 * A session on top of a gRPC stream. It stops reading from the stream while {@link WINDOW_BYTES} of received messages are unread. The base
 * class provides `inbox` (the received messages), `window` (flow control for sending) and `endReason` (why the session has ended; null
 * while it is open).
 */
export class GrpcSession extends WindowedSession {
  readonly certificate: PeerCertificate | null;
  readonly attributes: Attributes;
  readonly traffic: TrafficMeter;
  /** How many receipts the peer has sent. */
  receiptCount = 0;
  /** Whether this side has closed the session with an error. Nobody then waits for the delivery of its last messages. */
  hasFailed = false;
  readonly #stream: Stream;
  /** The bytes of all messages that were sent, of those that have left this process whole, and of those that have left it in part too. */
  #queuedBytes = 0;
  #writtenBytes = 0;
  #sentBytes = 0;
  /** The connection's `sentBytes` when `#sentBytes` was last updated. */
  #connectionSentBytes = 0;
  /** A message was requested and has not arrived. */
  #reading = false;

  constructor(service: string, peer: string, attributes: Attributes, stream: Stream, certificate: PeerCertificate | null) {
    super(service, peer);
    this.attributes = attributes;
    this.#stream = stream;
    this.certificate = certificate;
    const sentBytes = (): number => this.#updateSentBytes();
    this.traffic = new TrafficMeter(plainClock, {
      get sentBytes() {
        return sentBytes();
      },
      get roundTripMs() {
        return stream.connection?.keepalive.roundTripMs ?? 0;
      },
      get isDeaf() {
        return stream.connection?.keepalive.isDeaf ?? false;
      },
    });
  }

  /** Starts reading. Call it once the session is accepted. */
  start(): void {
    this.#stream.http2.on("data", ({ length }: Buffer) => this.#onData(length));
    this.#requestNextMessage();
  }

  /** Called with the message that `read` requested. It is a Buffer, whose `slice` makes no copy, so readers get a plain Uint8Array. */
  onMessage({ buffer, byteOffset, byteLength }: Uint8Array): void {
    this.#reading = false;
    const frame = new Uint8Array(buffer, byteOffset, byteLength);
    // Also without `hasReceipts`, because a proxy may have dropped only the header with which the peer has agreed.
    const { token } = this.#stream;
    if (token?.length === byteLength && token.equals(frame)) this.receiptCount++;
    else if (this.endReason === null) this.inbox.push(frame);
    this.#requestNextMessage();
  }

  /** Called when the peer has half-closed the stream: it sends no more messages, but still reads. */
  peerHalfClosed(): void {
    this.inbox.end();
  }

  protected transmit(frame: Frame): Promise<void> {
    // On the dialling side grpc-js copies the frame's parts only later, after its asynchronous filters. Until then the message counts as
    // held, so that `send` does not resolve and the sender does not change the parts.
    const message = new MessageParts(frame, () => this.window.release(sending));
    const { length } = message;
    const sending = this.window.add(length, { buffersInUse: true });
    this.#queuedBytes += PREFIX_BYTES + length;
    this.#stream.write(message, () => {
      this.#writtenBytes += PREFIX_BYTES + length;
      this.window.onWindowUpdate(length);
    });
    return this.window.waitUntilInWindow(sending);
  }

  /** Called when the reader has taken messages out of the inbox, which makes room for more. */
  protected onConsumed(): void {
    this.#requestNextMessage();
  }

  protected sendClose(reason: { code: string; message: string } | undefined): void {
    this.hasFailed = reason !== undefined;
    if (reason === undefined) this.#stream.finish();
    else this.#stream.fail(reason);
    // Messages that still arrive are dropped, but they must be read to get to the end of the stream.
    this.#requestNextMessage();
  }

  #onData(bytes: number): void {
    const { connection, token, hasReceipts } = this.#stream;
    this.traffic.onReceived(bytes);
    // A peer without receipts keeps its window: it needs its pings acknowledged in time, and they would wait behind more of its data.
    if (!hasReceipts || token === null) return;
    connection?.window.onReceived(bytes, plainClock.monotonicMs(), connection.keepalive);
    if (this.endReason === null && this.traffic.takeReceipt()) this.#stream.write(new MessageParts([token], () => {}), () => {});
  }

  /** HTTP/2 reports only whole writes. Until then, a message advances with the bytes that its connection sends. */
  #updateSentBytes(): number {
    const connectionSentBytes = Math.max(this.#connectionSentBytes, this.#stream.connection?.keepalive.sentBytes ?? 0);
    const advanced = this.#sentBytes + connectionSentBytes - this.#connectionSentBytes;
    this.#connectionSentBytes = connectionSentBytes;
    this.#sentBytes = Math.max(this.#writtenBytes, Math.min(this.#queuedBytes, advanced));
    return this.#sentBytes;
  }

  #requestNextMessage(): void {
    if (this.#reading || this.inbox.bytes >= WINDOW_BYTES) return;
    this.#reading = true;
    this.#stream.read();
  }
}
