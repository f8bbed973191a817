import type { Clock, Timer } from "@ottla/runtime";
import type { BrokerConnection } from "./broker-connection.ts";

const CHECK_INTERVAL_MS = 250;

/**
 * Calls `onSuspect` when a broker seems to be down, because it has not responded to a request for too long. Runs only while requests are in
 * flight.
 */
export class FailureDetector {
  readonly #clock: Clock;
  readonly #connections: () => Iterable<BrokerConnection>;
  readonly #onSuspect: () => void;
  #timer: Timer | null = null;
  #closed = false;

  constructor(clock: Clock, connections: () => Iterable<BrokerConnection>, onSuspect: () => void) {
    this.#clock = clock;
    this.#connections = connections;
    this.#onSuspect = onSuspect;
  }

  /** Schedules the next check, unless one is scheduled. Called for each new request. */
  start(): void {
    if (this.#timer !== null || this.#closed) return;
    this.#timer = this.#clock.after(CHECK_INTERVAL_MS, () => {
      this.#timer = null;
      const busy = [...this.#connections()].filter((connection) => connection.hasPendingRequests);
      if (busy.length === 0) return;
      if (busy.some((connection) => connection.suspect)) this.#onSuspect();
      this.start();
    });
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }
}
