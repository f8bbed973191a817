import type { Clock } from "./clock.ts";
import type { Attributes, Frame, PeerCertificate, Service, Session } from "./network.ts";
import { WINDOW_BYTES } from "./send-window.ts";
import { TrafficMeter, type TrafficSource } from "./traffic.ts";
import { WindowedSession } from "./windowed-session.ts";

/** Carries the messages of one direction. The wire of a simulated network may delay or drop them. */
export interface Wire extends TrafficSource {
  /**
   * Calls `deliver` when the message has arrived, in the order of the calls.
   * @param onPart called with the size of each part that arrives before the last one, if the wire splits the message
   */
  carry(deliver: () => void, bytes?: number, onPart?: (bytes: number) => void): void;
}

class DirectWire implements Wire {
  readonly roundTripMs = 0;
  sentBytes = 0;

  carry(deliver: () => void, bytes = 0): void {
    this.sentBytes += bytes;
    deliver();
  }
}

/**
 * Creates both ends of a session within this process. It behaves like a remote session: frames are ordered, copied, and limited by a
 * flow-control window.
 * @param requestAttributes the headers that the dialling side sends and the accepting side reads
 * @param responseAttributes the headers that the accepting side sends and the dialling side reads
 * @param peers the name of each side, which the other side sees as its `peer`
 * @param clock measures `traffic.silentMs`, which otherwise stays Infinity
 */
export function createSessionPair(
  service: string,
  requestAttributes: Attributes,
  responseAttributes: Attributes,
  peers: { dialling: string; accepting: string },
  clock: Clock | null = null,
): [dialling: Session, accepting: Session] {
  const dialling = new PairedSession(service, peers.accepting, "dialling", { wire: new DirectWire(), clock, maxFrameBytes: Infinity });
  const accepting = new PairedSession(service, peers.dialling, "accepting", { wire: new DirectWire(), clock, maxFrameBytes: Infinity });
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
  clock: Clock | null = null,
): Promise<Session> {
  // The service returns its attributes only once it has the session, so this object is filled in afterwards.
  const responseAttributes: Record<string, string> = {};
  const [dialling, accepting] = createSessionPair(service.name, attributes, responseAttributes, peers, clock);
  Object.assign(responseAttributes, await service.accept(accepting));
  return dialling;
}

export function connect(one: PairedSession, other: PairedSession): void {
  one.other = other;
  other.other = one;
}

export interface SessionEnd {
  /** Delivers what this end sends. */
  readonly wire: Wire;
  readonly clock: Clock | null;
  /** A larger frame that arrives here ends the session. */
  readonly maxFrameBytes: number;
  /** Whether this end confirms the parts of a message while they arrive, as a gRPC session does and a TCP connection does not. */
  readonly sendsReceipts?: boolean;
}

/** One end of a session within this process. Set `attributes` and `other` before handing it out. */
export class PairedSession extends WindowedSession {
  readonly certificate: PeerCertificate | null = null;
  readonly traffic: TrafficMeter;
  attributes: Attributes = {};
  other: PairedSession | null = null;
  readonly #side: "dialling" | "accepting";
  readonly #wire: Wire;
  readonly #maxFrameBytes: number;
  readonly #sendsReceipts: boolean;
  /** How much of the next frame has arrived. */
  #partialBytes = 0;
  /** Bytes that the reader has consumed and that have not been reported to the other side yet. */
  #unreported = 0;

  constructor(
    service: string,
    peer: string,
    side: "dialling" | "accepting",
    { wire, clock, maxFrameBytes, sendsReceipts = false }: SessionEnd,
  ) {
    super(service, peer);
    this.#side = side;
    this.#wire = wire;
    this.#maxFrameBytes = maxFrameBytes;
    this.#sendsReceipts = sendsReceipts;
    this.traffic = new TrafficMeter(clock, wire);
  }

  /** Called when a part of the next frame arrives. */
  onPart(bytes: number): void {
    if (this.endReason !== null) return;
    this.#partialBytes += bytes;
    this.#count(bytes);
  }

  /** Called when a frame of the other side arrives. */
  onFrame(frame: Uint8Array): void {
    if (this.endReason !== null) return;
    this.#count(frame.byteLength - this.#partialBytes);
    this.#partialBytes = 0;
    if (frame.byteLength <= this.#maxFrameBytes) return this.inbox.push(frame);
    const message = `Received message larger than max (${frame.byteLength} vs ${this.#maxFrameBytes})`;
    // As with gRPC, the dialling side gets RESOURCE_EXHAUSTED and the accepting side a reset, whichever of them sent the frame.
    const reasons = { dialling: { kind: "rejected", code: "RESOURCE_EXHAUSTED", message }, accepting: { kind: "reset", message } } as const;
    this.end(reasons[this.#side]);
    this.#wire.carry(() => this.other?.end(reasons[this.#side === "dialling" ? "accepting" : "dialling"]));
  }

  /** Called with the number of bytes that the reader on the other side has consumed. The window opens again by that much. */
  onWindowUpdate(bytes: number): void {
    this.window.onWindowUpdate(bytes);
  }

  protected transmit(frame: Frame): Promise<void> {
    const copy = concatParts(frame);
    const sending = this.window.add(copy.byteLength, { buffersInUse: false });
    this.#wire.carry(
      () => this.other?.onFrame(copy),
      copy.byteLength,
      (bytes) => this.other?.onPart(bytes),
    );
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
    this.#wire.carry(() => this.other?.onWindowUpdate(reported));
  }

  protected sendClose(reason: { code: string; message: string } | undefined): void {
    this.#wire.carry(() => {
      const other = this.other;
      if (other === null) return;
      other.end(reason === undefined ? { kind: "finished", message: `${other.peer} closed the session` } : { kind: "rejected", ...reason });
    });
  }

  #count(bytes: number): void {
    this.traffic.onReceived(bytes);
    if (this.#sendsReceipts && this.traffic.takeReceipt()) this.#wire.carry(() => this.other?.traffic.onReceived(0));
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
