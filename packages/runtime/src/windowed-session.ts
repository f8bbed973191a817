import { FrameQueue } from "./frame-queue.ts";
import { type Attributes, type Frame, NetworkError, type PeerCertificate, type Reason, type Session } from "./network.ts";
import { SendWindow } from "./send-window.ts";
import type { Traffic } from "./traffic.ts";

/**
 * Base class of sessions (bidirectional message streams). It has the parts that do not depend on the transport: the flow-control window,
 * the inbox of received frames, and the reason why the session ended.
 */
export abstract class WindowedSession implements Session {
  readonly service: string;
  readonly peer: string;
  abstract readonly attributes: Attributes;
  abstract readonly certificate: PeerCertificate | null;
  abstract readonly traffic: Traffic;
  readonly closed: Promise<Reason>;
  protected readonly inbox = new FrameQueue((bytes) => this.onConsumed(bytes));
  protected readonly window = new SendWindow();
  /** Why the session has ended; null while it is open. */
  protected endReason: Reason | null = null;
  readonly #resolveClosed: (reason: Reason) => void;

  constructor(service: string, peer: string) {
    this.service = service;
    this.peer = peer;
    let resolveClosed: (reason: Reason) => void = () => {};
    this.closed = new Promise((resolve) => {
      resolveClosed = resolve;
    });
    this.#resolveClosed = resolveClosed;
  }

  get frames(): AsyncIterable<Uint8Array> {
    return this.inbox;
  }

  send(frame: Frame): Promise<void> {
    return this.endReason === null ? this.transmit(frame) : Promise.reject(new NetworkError(this.endReason));
  }

  close(reason?: { code: string; message: string }): void {
    if (this.endReason !== null) return;
    if (reason === undefined) this.window.finish();
    this.inbox.discard();
    this.end({ kind: "closed-here", message: `the session with ${this.peer} was closed here` });
    this.sendClose(reason);
  }

  /** Ends this side of the session; only the first call has an effect. Frames that have arrived can still be read. */
  end(reason: Reason): void {
    if (this.endReason !== null) return;
    this.endReason = reason;
    this.inbox.end();
    this.window.fail(reason);
    this.#resolveClosed(reason);
  }

  /** Sends a frame and resolves once the window has room for the next one. */
  protected abstract transmit(frame: Frame): Promise<void>;

  /** Called when the reader has taken `bytes` out of the inbox. */
  protected abstract onConsumed(bytes: number): void;

  /** Tells the other side that this one has closed the session.
   * @param reason undefined for a graceful close */
  protected abstract sendClose(reason: { code: string; message: string } | undefined): void;
}
