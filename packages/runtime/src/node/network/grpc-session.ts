import type { Attributes, Frame, PeerCertificate } from "../../network.ts";
import { WINDOW_BYTES } from "../../send-window.ts";
import { WindowedSession } from "../../windowed-session.ts";
import { MessageParts } from "./message-parts.ts";

/** One bidirectional gRPC stream, seen from either end. */
export interface Stream {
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
  readonly #stream: Stream;
  /** A message was requested and has not arrived. */
  #reading = false;

  constructor(service: string, peer: string, attributes: Attributes, stream: Stream, certificate: PeerCertificate | null) {
    super(service, peer);
    this.attributes = attributes;
    this.#stream = stream;
    this.certificate = certificate;
  }

  /** Starts reading. Call it once the session is accepted. */
  start(): void {
    this.#requestNextMessage();
  }

  /** Called with the message that `read` requested. It is a Buffer, whose `slice` makes no copy, so readers get a plain Uint8Array. */
  onMessage({ buffer, byteOffset, byteLength }: Uint8Array): void {
    this.#reading = false;
    if (this.endReason === null) this.inbox.push(new Uint8Array(buffer, byteOffset, byteLength));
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
    this.#stream.write(message, () => this.window.onWindowUpdate(length));
    return this.window.waitUntilInWindow(sending);
  }

  /** Called when the reader has taken messages out of the inbox, which makes room for more. */
  protected onConsumed(): void {
    this.#requestNextMessage();
  }

  protected sendClose(reason: { code: string; message: string } | undefined): void {
    if (reason === undefined) this.#stream.finish();
    else this.#stream.fail(reason);
    // Messages that still arrive are dropped, but they must be read to get to the end of the stream.
    this.#requestNextMessage();
  }

  #requestNextMessage(): void {
    if (this.#reading || this.inbox.bytes >= WINDOW_BYTES) return;
    this.#reading = true;
    this.#stream.read();
  }
}
