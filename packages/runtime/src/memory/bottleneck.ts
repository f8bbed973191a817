import type { Clock, Timer } from "../clock.ts";
import { Fifo } from "../fifo.ts";
import type { NetworkFault } from "./memory-wire.ts";

/** A packet has the bytes of this much time, within the limits below. Smaller packets would only cost the simulation events. */
const PACKET_MS = 20;
const MIN_PACKET_BYTES = 1500;
const MAX_PACKET_BYTES = 65_536;
const DEFAULT_QUEUE_BYTES = 65_536;

/** A message that waits in its sender's buffer. */
export interface OutgoingMessage {
  unsentBytes: number;
  isDropped(): boolean;
  /** Called for each packet, with the time until the link has transmitted it. `unsentBytes` is 0 for the last one. */
  onPacket(bytes: number, transmittedInMs: number): void;
}

/**
 * The bandwidth from one simulated machine to another. The messages of one connection leave in order. Connections take turns in putting
 * packets into the link's queue, and a full queue makes them wait, as TCP would after a loss.
 */
export class Bottleneck {
  /** All that was put into the queue, whether it has arrived or not. */
  transmittedBytes = 0;
  readonly #clock: Clock;
  readonly #fault: () => NetworkFault;
  /** The connections that have unsent messages, in the order of their turns. */
  readonly #waiting = new Map<unknown, Fifo<OutgoingMessage>>();
  /** When the link will have transmitted the packets in its queue. */
  #freeAtMs = 0;
  #timer: Timer | null = null;

  constructor(clock: Clock, fault: () => NetworkFault) {
    this.#clock = clock;
    this.#fault = fault;
  }

  /** Whether a message of this connection has to pass through {@link add}. */
  limits(connection: unknown): boolean {
    return this.#fault().bytesPerSecond !== undefined || this.#waiting.has(connection);
  }

  /** @param connection any value that is the same for the messages of one connection */
  add(connection: unknown, message: OutgoingMessage): void {
    const messages = this.#waiting.get(connection) ?? new Fifo();
    messages.push(message);
    this.#waiting.set(connection, messages);
    if (this.#timer === null) this.transmit();
  }

  /** Fills the link's queue. Call this after the fault has changed. */
  transmit(): void {
    this.#timer?.cancel();
    this.#timer = null;
    const { bytesPerSecond = Infinity, queueBytes = DEFAULT_QUEUE_BYTES, stalled } = this.#fault();
    if (stalled === true) return;
    const bytesPerMs = bytesPerSecond / 1000;
    const packetBytes = Math.min(MAX_PACKET_BYTES, Math.max(MIN_PACKET_BYTES, Math.floor(bytesPerMs * PACKET_MS)));
    const nowMs = this.#clock.monotonicMs();
    // A connection that is added again comes up again in this loop, after the others.
    for (const [connection, messages] of this.#waiting) {
      const queuedMs = Math.max(0, this.#freeAtMs - nowMs);
      const roomInMs = queuedMs - queueBytes / bytesPerMs;
      if (roomInMs > 0 && bytesPerMs !== Infinity) {
        this.#timer = this.#clock.after(Math.ceil(roomInMs), () => this.transmit());
        return;
      }
      this.#waiting.delete(connection);
      const message = messages.first;
      if (message === undefined) continue;
      if (message.isDropped()) messages.shift();
      else {
        const bytes = Math.min(message.unsentBytes, packetBytes);
        message.unsentBytes -= bytes;
        this.transmittedBytes += bytes;
        if (message.unsentBytes === 0) messages.shift();
        this.#freeAtMs = nowMs + queuedMs + bytes / bytesPerMs;
        message.onPacket(bytes, this.#freeAtMs - nowMs);
      }
      if (messages.length > 0) this.#waiting.set(connection, messages);
    }
  }
}
