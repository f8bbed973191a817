import type { Attributes, Frame, PeerCertificate, Service, Session } from "./network.ts";
import { WINDOW_BYTES } from "./send-window.ts";
import { WindowedSession } from "./windowed-session.ts";

/** Carries the messages of one direction, by calling each `deliver` in order. The wire of a simulated network may delay or drop them. */
export type Wire = (deliver: () => void) => void;

/**
 * Creates both ends of a session within this process. It behaves like a remote session: frames are ordered, copied, and limited by a
 * flow-control window.
 * @param requestAttributes the headers that the dialling side sends and the accepting side reads
 * @param responseAttributes the headers that the accepting side sends and the dialling side reads
 * @param peers the name of each side, which the other side sees as its `peer`
 */
export function createSessionPair(
  service: string,
  requestAttributes: Attributes,
  responseAttributes: Attributes,
  peers: { dialling: string; accepting: string },
): [dialling: Session, accepting: Session] {
  const direct: Wire = (deliver) => deliver();
  const dialling = new PairedSession(service, peers.accepting, "dialling", direct, Infinity);
  const accepting = new PairedSession(service, peers.dialling, "accepting", direct, Infinity);
  dialling.attributes = responseAttributes;
  accepting.attributes = requestAttributes;
  connect(dialling, accepting);
  return [dialling, accepting];
}

/** Opens a session with a service of this process, as `Network.dial` does with a remote service. */
export async function dialWithin(
  service: Service,
  attributes: Attributes,
  peers: { dialling: string; accepting: string },
): Promise<Session> {
  // The service returns its attributes only once it has the session, so this object is filled in afterwards.
  const responseAttributes: Record<string, string> = {};
  const [dialling, accepting] = createSessionPair(service.name, attributes, responseAttributes, peers);
  Object.assign(responseAttributes, await service.accept(accepting));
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
  onFrame(frame: Uint8Array): void {
    if (this.endReason !== null) return;
    if (frame.byteLength <= this.#maxFrameBytes) return this.inbox.push(frame);
    const message = `Received message larger than max (${frame.byteLength} vs ${this.#maxFrameBytes})`;
    // As with gRPC, the dialling side gets RESOURCE_EXHAUSTED and the accepting side a reset, whichever of them sent the frame.
    const reasons = { dialling: { kind: "rejected", code: "RESOURCE_EXHAUSTED", message }, accepting: { kind: "reset", message } } as const;
    this.end(reasons[this.#side]);
    this.#wire(() => this.other?.end(reasons[this.#side === "dialling" ? "accepting" : "dialling"]));
  }

  /** Called with the number of bytes that the reader on the other side has consumed. The window opens again by that much. */
  onWindowUpdate(bytes: number): void {
    this.window.onWindowUpdate(bytes);
  }

  protected transmit(frame: Frame): Promise<void> {
    const copy = concatParts(frame);
    const sending = this.window.add(copy.byteLength, { buffersInUse: false });
    this.#wire(() => this.other?.onFrame(copy));
    return this.window.waitUntilInWindow(sending);
  }

  /**
   * Called when the reader on this side has consumed bytes. As in HTTP/2, they are reported to the sender in large steps: once they add up
   * to a quarter of the window. The unreported rest is too small to fill the window, so it cannot block the sender.
   */
  protected onConsumed(bytes: number): void {
    const reported = (this.#unreported += bytes);
    if (reported < WINDOW_BYTES / 4) return;
    this.#unreported = 0;
    this.#wire(() => this.other?.onWindowUpdate(reported));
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
