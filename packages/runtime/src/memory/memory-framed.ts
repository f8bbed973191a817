import { FrameAssembler, noMemoryFor } from "../frame-assembler.ts";
import { FrameQueue } from "../frame-queue.ts";
import {
  NetworkError,
  type Address,
  type Frame,
  type FramedConnection,
  type FramedListenOptions,
  type PeerCertificate,
  type Reason,
  type Session,
} from "../network.ts";
import { concatParts } from "../session-pair.ts";
import type { Traffic } from "../traffic.ts";

/** The simulated network has only sessions: connections that carry whole messages to a named service.
 * A session with this service name stands in for a raw TCP byte stream. */
export const BYTE_STREAM_SERVICE = "bytes";

/** Reading the byte stream pauses while this many received bytes wait to be taken from `frames`. */
const MAX_UNREAD_BYTES = 65_536;

/** A larger message is sent in pieces, so that its receiver sees it arrive and its sender waits for a receiver that does not read. */
const PIECE_BYTES = 65_536;

type FramingOptions = Pick<FramedListenOptions, "maxFrameBytes" | "largeFrameBudget" | "describeMalformed">;

/** A connection with length-prefixed messages on top of a simulated byte stream. */
export class MemoryFramedConnection implements FramedConnection {
  readonly certificate: PeerCertificate | null = null;
  readonly peer: string;
  readonly local: Address;
  readonly remote: Address;
  readonly traffic: Traffic;
  readonly closed: Promise<Reason>;
  readonly #session: Session;
  readonly #assembler: FrameAssembler;
  readonly #queue: FrameQueue;
  readonly #scratch = new Uint8Array(65_536);
  #localCloseReason: Reason | null = null;
  #waitsForMemory = false;
  /** Resumes reading the byte stream after a pause. */
  #wakeReader: (() => void) | null = null;

  constructor(session: Session, local: Address, options: FramingOptions) {
    this.#session = session;
    this.peer = session.peer;
    this.traffic = session.traffic;
    this.local = local;
    this.remote = { host: session.peer, port: 0 };
    this.#queue = new FrameQueue(() => this.#wakeReader?.());
    this.#assembler = new FrameAssembler(this.#scratch, {
      maxFrameBytes: options.maxFrameBytes,
      budget: this.#queue.onDemand(options.largeFrameBudget),
      // `onFrame` gets a message that took several reads; `onGroup` gets the messages that arrived complete with one read.
      onFrame: (frame) => this.#queue.push(frame),
      onGroup: (group) => this.#queue.pushGroup(group),
      onMalformed: (head) => this.#abort({ kind: "closed-here", code: "MALFORMED", message: options.describeMalformed(head) }),
      onNoMemory: (bytes) => this.#abort({ kind: "closed-here", code: "MALFORMED", message: noMemoryFor(bytes) }),
      onWaiting: () => (this.#waitsForMemory = true),
      onResumed: () => {
        this.#waitsForMemory = false;
        this.#wakeReader?.();
      },
    });
    this.closed = session.closed.then((reason) => this.#localCloseReason ?? reason);
    void session.closed.then(() => this.#wakeReader?.());
    void this.#read();
  }

  get frames(): AsyncIterable<Uint8Array> {
    return this.#queue;
  }

  get #isPaused(): boolean {
    return this.#waitsForMemory || this.#queue.bytes >= MAX_UNREAD_BYTES;
  }

  /** The size of the partly received message and how much of it has arrived; null between messages and while reading is paused. */
  get arriving(): { readonly bytes: number; readonly received: number } | null {
    return this.#isPaused ? null : this.#assembler.partialFrame;
  }

  send(frame: Frame): Promise<void> {
    if (this.#localCloseReason !== null) return Promise.reject(new NetworkError(this.#localCloseReason));
    let bytes = 0;
    for (const part of frame) bytes += part.byteLength;
    const size = new Uint8Array(4);
    new DataView(size.buffer).setInt32(0, bytes);
    if (bytes <= PIECE_BYTES) return this.#session.send([size, ...frame]);
    const whole = concatParts([size, ...frame]);
    const pieces: Promise<void>[] = [];
    for (let at = 0; at < whole.length; at += PIECE_BYTES) pieces.push(this.#session.send([whole.subarray(at, at + PIECE_BYTES)]));
    return Promise.all(pieces).then(() => {});
  }

  limitFrames(bytes: number): void {
    this.#assembler.maxFrameBytes = bytes;
  }

  close(reason?: { code: string; message: string }): void {
    if (reason !== undefined) return this.#abort({ kind: "closed-here", ...reason });
    this.#close({ kind: "closed-here", message: `the connection to ${this.peer} was closed here` }, () => this.#session.close());
  }

  /** Closes the connection at once; messages in flight are lost. */
  #abort(reason: Reason & { readonly code: string }): void {
    this.#close(reason, () => this.#session.close(reason));
  }

  #close(reason: Reason, closeSession: () => void): void {
    if (this.#localCloseReason !== null) return;
    this.#localCloseReason = reason;
    this.#assembler.end();
    this.#wakeReader?.();
    this.#queue.discard();
    closeSession();
  }

  /**
   * Feeds the byte stream to the assembler as a socket would: copies as much as fits into its read buffer, and then reports the byte count.
   */
  async #read(): Promise<void> {
    for await (const bytes of this.#session.frames) {
      for (let at = 0; at < bytes.byteLength && this.#localCloseReason === null;) {
        while (this.#isPaused && this.#localCloseReason === null) await new Promise<void>((resolve) => (this.#wakeReader = resolve));
        const { readBuffer: target } = this.#assembler;
        const chunk = bytes.subarray(at, at + target.byteLength);
        target.set(chunk);
        this.#assembler.bytesRead(chunk.byteLength, target);
        at += chunk.byteLength;
      }
    }
    this.#assembler.end();
    this.#queue.end();
  }
}
