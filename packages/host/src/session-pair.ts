import type { Attributes, Frame, PeerCertificate, Service, Session } from "./network.ts";
import { WINDOW_BYTES } from "./send-window.ts";
import { WindowedSession } from "./windowed-session.ts";

/** Carries the messages of one direction, by calling each `deliver` in order. The wire of a simulated network may delay or drop them. */
export type Wire = (deliver: () => void) => void;

/** Creates both ends of a session within this process. It behaves like a remote session: frames are ordered, copied, and limited by a flow-control window.
 * @param dialled the attributes that the accepting side reads
 * @param accepted the attributes that the dialling side reads */
export function createSessionPair(
  service: string,
  dialled: Attributes,
  accepted: Attributes,
  peers: { dialling: string; accepting: string },
): [dialling: Session, accepting: Session] {
  const direct: Wire = (deliver) => deliver();
  const dialling = new PairedSession(service, peers.accepting, "dialling", direct, Infinity);
  const accepting = new PairedSession(service, peers.dialling, "accepting", direct, Infinity);
  dialling.attributes = accepted;
  accepting.attributes = dialled;
  connect(dialling, accepting);
  return [dialling, accepting];
}

/** Opens a session with a service of this process, as `Network.dial` does with a remote service. */
export async function dialWithin(
  service: Service,
  attributes: Attributes,
  peers: { dialling: string; accepting: string },
): Promise<Session> {
  const accepted: Record<string, string> = {};
  const [dialling, accepting] = createSessionPair(service.name, attributes, accepted, peers);
  Object.assign(accepted, await service.accept(accepting));
  return dialling;
}

export function connect(one: PairedSession, other: PairedSession): void {
  one.other = other;
  other.other = one;
}

/** One end of a session within this process. Set `attributes` and `other` before handing it out. */
export class PairedSession extends WindowedSession {
  readonly certificate: PeerCertificate | null = null;
  attributes: Attributes = {};
  other: PairedSession | null = null;
  readonly #side: "dialling" | "accepting";
  readonly #wire: Wire;
  readonly #maxFrameBytes: number;
  /** Bytes that the reader has consumed and that have not been reported to the other side yet. */
  #unreported = 0;

  /** @param wire delivers what this side sends
   * @param maxFrameBytes a larger frame that arrives here ends the session */
  constructor(service: string, peer: string, side: "dialling" | "accepting", wire: Wire, maxFrameBytes: number) {
    super(service, peer);
    this.#side = side;
    this.#wire = wire;
    this.#maxFrameBytes = maxFrameBytes;
  }

  /** Called when a frame of the other side arrives. */
  received(frame: Uint8Array): void {
    if (this.ended !== null) return;
    if (frame.byteLength <= this.#maxFrameBytes) return this.inbox.push(frame);
    const message = `Received message larger than max (${frame.byteLength} vs ${this.#maxFrameBytes})`;
    // As with gRPC, the dialling side gets RESOURCE_EXHAUSTED and the accepting side a reset, whichever of them sent the frame.
    const reasons = { dialling: { kind: "rejected", code: "RESOURCE_EXHAUSTED", message }, accepting: { kind: "reset", message } } as const;
    this.end(reasons[this.#side]);
    this.#wire(() => this.other?.end(reasons[this.#side === "dialling" ? "accepting" : "dialling"]));
  }

  /** Called with the number of bytes that the reader on the other side has consumed. The window opens again by that much. */
  consumed(bytes: number): void {
    this.window.consumed(bytes);
  }

  protected transmit(frame: Frame): Promise<void> {
    const copy = concatParts(frame);
    const readsSendersBuffers = false; // the frame was copied, so the sender may reuse its buffers
    const sending = this.window.add(copy.byteLength, readsSendersBuffers);
    this.#wire(() => this.other?.received(copy));
    return this.window.waitUntilInWindow(sending);
  }

  /** As in HTTP/2, consumed bytes are reported in large steps. Less than a quarter of the window can stay unreported, so a sender never blocks forever. */
  protected onConsumed(bytes: number): void {
    const reported = (this.#unreported += bytes);
    if (reported < WINDOW_BYTES / 4) return;
    this.#unreported = 0;
    this.#wire(() => this.other?.consumed(reported));
  }

  protected sendClose(reason: { code: string; message: string } | undefined): void {
    this.#wire(() => {
      const other = this.other;
      if (other === null) return;
      other.end(reason === undefined ? { kind: "finished", message: `${other.peer} closed the session` } : { kind: "rejected", ...reason });
    });
  }
}

/** Copies the parts of a frame into one new array. */
export function concatParts(frame: Frame): Uint8Array<ArrayBuffer> {
  let length = 0;
  for (const part of frame) length += part.byteLength;
  const joined = new Uint8Array(length);
  let at = 0;
  for (const part of frame) {
    joined.set(part, at);
    at += part.byteLength;
  }
  return joined;
}
