import type { Clock } from "../clock.ts";

/** A fault that a test injects into the simulated network, in the direction from one machine to another. */
export interface NetworkFault {
  /** The delay of every message, and of both directions of an attempt to connect. */
  readonly delayMs?: number | (() => number);
  /** While true, messages in this direction are held back; they are all delivered when the stall ends. */
  readonly stalled?: boolean;
  /** New sessions (connections) and probes (checks whether something listens) are refused, as if the port were closed. */
  readonly refused?: boolean;
}

/**
 * One direction of a session in the simulated network. Messages keep their order whatever the delays, and wait while the network is
 * stalled.
 */
export class MemoryWire {
  readonly #clock: Clock;
  readonly #fault: () => NetworkFault;
  #waiting: (() => void)[] = [];
  #cut = false;
  #releasing = false;
  /** When the last message that was sent is due to arrive. No later message may arrive before it. */
  #lastDueMs = 0;

  constructor(clock: Clock, fault: () => NetworkFault) {
    this.#clock = clock;
    this.#fault = fault;
  }

  /** Sends one message: calls `deliver` when the message arrives. */
  carry(deliver: () => void): void {
    const { delayMs = 0 } = this.#fault();
    const nowMs = this.#clock.monotonicMs();
    this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + (typeof delayMs === "number" ? delayMs : delayMs()));
    if (this.#lastDueMs <= nowMs) this.#arrive(deliver);
    else this.#clock.after(this.#lastDueMs - nowMs, () => this.#arrive(deliver));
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
    return this.#fault().stalled === true;
  }

  #arrive(deliver: () => void): void {
    if (this.#cut) return;
    if (this.#waiting.length === 0 && !this.#stalled) return deliver();
    this.#waiting.push(deliver);
    this.release();
  }
}
