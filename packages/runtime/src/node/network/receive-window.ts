import type { Http2Session } from "node:http2";

/** Lets a link with a round trip of 80 ms carry about 50 MB/s. */
const MAX_WINDOW_BYTES = 8 << 20;
/** With a shorter round trip the initial window does not slow the sender, and a ping measures mostly how busy the two processes are. */
const MIN_ROUND_TRIP_MS = 10;
/**
 * HTTP/2 opens a window again when half of it is used, so a window that limits the sender is used up every two round trips. It is doubled
 * if that takes less than this many.
 */
const LIMITING_ROUND_TRIPS = 4;

type Connection = Pick<Http2Session, "settings" | "setLocalWindowSize" | "destroyed" | "closed">;

/** The bytes by which the windows of several connections may still grow. */
export interface GrowthBudget {
  bytes: number;
}

/**
 * The flow-control window with which an HTTP/2 connection, and each of its streams, receives. A stream whose reader pauses buffers a whole
 * window, so the window grows only on a long link where it limits the sender.
 */
export class ReceiveWindow {
  readonly #connection: Connection;
  readonly #budget: GrowthBudget;
  readonly #firstBytes: number;
  #bytes: number;
  /** What has arrived since `#sinceMs`. */
  #receivedBytes = 0;
  #sinceMs = 0;

  constructor(connection: Connection, bytes: number, budget: GrowthBudget) {
    this.#connection = connection;
    this.#budget = budget;
    this.#firstBytes = this.#bytes = bytes;
  }

  /** Tells the peer the size of the window. */
  announce(): void {
    this.#connection.settings({ initialWindowSize: this.#bytes });
    this.#connection.setLocalWindowSize(this.#bytes);
  }

  onReceived(bytes: number, nowMs: number, link: { readonly roundTripMs: number }): void {
    if (this.#receivedBytes === 0) this.#sinceMs = nowMs;
    this.#receivedBytes += bytes;
    if (this.#receivedBytes < this.#bytes) return;
    this.#receivedBytes = 0;
    const { roundTripMs } = link;
    if (roundTripMs < MIN_ROUND_TRIP_MS || nowMs - this.#sinceMs >= LIMITING_ROUND_TRIPS * roundTripMs) return;
    const growth = Math.min(this.#bytes, MAX_WINDOW_BYTES - this.#bytes);
    if (growth <= 0 || growth > this.#budget.bytes || this.#connection.destroyed || this.#connection.closed) return;
    this.#budget.bytes -= growth;
    this.#bytes += growth;
    this.announce();
  }

  /** Call this once, when the connection has ended. */
  release(): void {
    this.#budget.bytes += this.#bytes - this.#firstBytes;
  }
}
