import type { MessagePort } from "node:worker_threads";
import { type Attributes, NetworkError, type Frame, type PeerCertificate, type Reason } from "../../network.ts";
import { WINDOW_BYTES } from "../../send-window.ts";
import { concatParts } from "../../session-pair.ts";
import { TrafficMeter } from "../../traffic.ts";
import { WindowedSession } from "../../windowed-session.ts";
import { plainClock } from "../clock.ts";

type PortMessage =
  | { readonly kind: "accepted"; readonly attributes: Attributes }
  | { readonly kind: "frame"; readonly frame: Uint8Array }
  /** Flow control: the receiver has consumed this many more bytes. */
  | { readonly kind: "taken"; readonly bytes: number }
  | { readonly kind: "end"; readonly reason: Reason };

/**
 * One end of a session between two threads of this process. It has a message port of its own, and behaves like a session with another
 * machine.
 */
export class PortSession extends WindowedSession {
  readonly certificate: PeerCertificate | null = null;
  attributes: Attributes;
  /** Resolves when the other side has accepted the session.
   * @throws NetworkError */
  readonly accepted: Promise<void>;
  readonly #port: MessagePort;
  readonly #sent = { sentBytes: 0, roundTripMs: 0 };
  readonly traffic: TrafficMeter = new TrafficMeter(plainClock, this.#sent);
  #onAccepted: () => void = () => {};
  /** Bytes that the reader has consumed and that have not been reported to the other side yet. */
  #unreported = 0;

  constructor(port: MessagePort, service: string, peer: string, attributes: Attributes) {
    super(service, peer);
    this.#port = port;
    this.attributes = attributes;
    const accepted = new Promise<null>((resolve) => {
      this.#onAccepted = () => resolve(null);
    });
    this.accepted = Promise.race([accepted, this.closed]).then((reason) => {
      if (reason !== null) throw new NetworkError(reason);
    });
    // Only the dialling side awaits `accepted`. On the accepting side its rejection would be unhandled.
    this.accepted.catch(() => {});
    port.on("message", (message: PortMessage) => this.#received(message));
    port.on("close", () => this.end({ kind: "reset", message: `${peer} has ended` }));
  }

  accept(attributes: Attributes): void {
    this.#post({ kind: "accepted", attributes });
  }

  refuse(reason: Reason): void {
    this.end(reason);
    this.#post({ kind: "end", reason });
    this.#port.close();
  }

  protected async transmit(frame: Frame): Promise<void> {
    const copy = concatParts(frame);
    // `false`: the transport does not hold on to the sender's buffers, because it sends a copy.
    const sending = this.window.add(copy.byteLength, { buffersInUse: false });
    this.#sent.sentBytes += copy.byteLength;
    this.#post({ kind: "frame", frame: copy }, [copy.buffer]);
    await this.window.waitUntilInWindow(sending);
  }

  protected onConsumed(bytes: number): void {
    this.#unreported += bytes;
    if (this.#unreported < WINDOW_BYTES / 4) return;
    this.#post({ kind: "taken", bytes: this.#unreported });
    this.#unreported = 0;
  }

  protected sendClose(reason: { code: string; message: string } | undefined): void {
    const peerReason: Reason =
      reason === undefined ? { kind: "finished", message: "the other thread closed the session" } : { kind: "rejected", ...reason };
    this.#post({ kind: "end", reason: peerReason });
    // Messages posted before the port is closed are still delivered.
    this.#port.close();
  }

  /** @param moved buffers that are transferred to the other thread instead of being copied */
  #post(message: PortMessage, moved: ArrayBuffer[] = []): void {
    this.#port.postMessage(message, moved);
  }

  #received(message: PortMessage): void {
    switch (message.kind) {
      case "accepted":
        this.attributes = message.attributes;
        return this.#onAccepted();
      case "frame":
        this.traffic.onReceived(message.frame.byteLength);
        return this.inbox.push(message.frame);
      case "taken":
        return this.window.onWindowUpdate(message.bytes);
      case "end":
        this.end(message.reason);
        this.#port.close();
    }
  }
}
