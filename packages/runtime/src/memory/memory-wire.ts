import type { Clock } from "../clock.ts";
import { Fifo } from "../fifo.ts";
import type { Wire } from "../session-pair.ts";
import type { Bottleneck } from "./bottleneck.ts";

const MIN_TRANSMISSION_MS = 0.001;

/** A fault that a test injects into the simulated network, in the direction from one machine to another. */
export interface NetworkFault {
  /** The delay of every message, and of both directions of an attempt to connect. */
  readonly delayMs?: number | (() => number);
  /** The bandwidth, which all connections in this direction share. Unlimited by default. */
  readonly bytesPerSecond?: number;
  /** With a bandwidth: how many bytes the link queues. A full queue delays the messages of every connection. 64 KiB by default. */
  readonly queueBytes?: number;
  /** While true, messages in this direction are held back; they are all delivered when the stall ends. */
  readonly stalled?: boolean;
  /** New sessions (connections) and probes (checks whether something listens) are refused, as if the port were closed. */
  readonly refused?: boolean;
}

/** The way from one simulated machine to another. */
export interface Route {
  readonly clock: Clock;
  readonly bottleneck: Bottleneck;
  fault(): NetworkFault;
}

/**
 * One direction of a session in the simulated network. Messages keep their order whatever the delays, and wait while the network is
 * stalled.
 */
export class MemoryWire implements Wire {
  /** The bytes that the link has taken from the sender. */
  sentBytes = 0;
  /** The wire of the other direction. */
  reverse: MemoryWire | null = null;
  readonly #clock: Clock;
  readonly #route: Route;
  readonly #connection: unknown;
  readonly #inFlight = new Fifo<() => void>();
  #waiting: (() => void)[] = [];
  #cut = false;
  #releasing = false;
  /** When the last message that was sent is due to arrive. No later message may arrive before it. */
  #lastDueMs = 0;
  #lastDelayMs = 0;

  /** @param connection the same value for the wires of sessions that share a TCP connection, and so wait behind each other */
  constructor(route: Route, connection?: string) {
    this.#clock = route.clock;
    this.#route = route;
    this.#connection = connection ?? this;
  }

  get roundTripMs(): number {
    return this.#delayMs + (this.reverse === null ? 0 : this.reverse.#delayMs);
  }

  carry(deliver: () => void, bytes = 0, onPart?: (bytes: number) => void): void {
    const { bottleneck } = this.#route;
    if (!bottleneck.limits(this.#connection)) {
      this.sentBytes += bytes;
      return this.#travel(deliver, 0);
    }
    const message = {
      unsentBytes: bytes,
      isDropped: () => this.#cut,
      onPacket: (packetBytes: number, transmittedInMs: number) => {
        this.sentBytes += packetBytes;
        // Never at once: the receiver might send a reply while the bottleneck is still choosing packets.
        this.#travel(message.unsentBytes === 0 ? deliver : () => onPart?.(packetBytes), Math.max(transmittedInMs, MIN_TRANSMISSION_MS));
      },
    };
    bottleneck.add(this.#connection, message);
  }

  /** Delivers the waiting messages if the network is no longer stalled, each in an event of its own. */
  release(): void {
    if (this.#releasing || this.#cut || this.#waiting.length === 0 || this.#stalled) return;
    this.#releasing = true;
    this.#clock.soon(() => {
      this.#releasing = false;
      if (this.#cut || this.#stalled) return;
      this.#waiting.shift()?.();
      this.release();
    });
  }

  /** Drops the messages in flight and all later ones. */
  cut(): void {
    this.#cut = true;
    this.#waiting = [];
  }

  get #stalled(): boolean {
    return this.#route.fault().stalled === true;
  }

  /** A random delay is not drawn here, because looking at the traffic must not change a seeded run. */
  get #delayMs(): number {
    const { delayMs = 0 } = this.#route.fault();
    return typeof delayMs === "number" ? delayMs : this.#lastDelayMs;
  }

  #travel(deliver: () => void, transmittedInMs: number): void {
    const { delayMs = 0 } = this.#route.fault();
    const nowMs = this.#clock.monotonicMs();
    this.#lastDelayMs = typeof delayMs === "number" ? delayMs : delayMs();
    this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + transmittedInMs + this.#lastDelayMs);
    if (this.#lastDueMs <= nowMs && this.#inFlight.length === 0) return this.#arrive(deliver);
    // Each timer delivers the oldest message, because rounding may swap two timers that are due at the same time.
    this.#inFlight.push(deliver);
    this.#clock.after(this.#lastDueMs - nowMs, () => this.#arrive(this.#inFlight.shift() ?? deliver));
  }

  #arrive(deliver: () => void): void {
    if (this.#cut) return;
    if (this.#waiting.length === 0 && !this.#stalled) return deliver();
    this.#waiting.push(deliver);
    this.release();
  }
}
