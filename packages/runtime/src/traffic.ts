// The rule for every transport: a peer has stalled when no bytes have moved for some time, not when a message takes long (ADR 0031).
import type { Clock } from "./clock.ts";

/** What has moved on one session or connection. Pings do not count. */
export interface Traffic {
  /** All bytes that have arrived, including those of an incomplete message. */
  readonly receivedBytes: number;
  /** The bytes that have left this process. They do not prove that the peer lives, because the operating system buffers megabytes. */
  readonly sentBytes: number;
  /**
   * The time since the peer last showed progress: one of its bytes arrived, or it confirmed our bytes with a receipt. Infinity before
   * the first byte.
   */
  readonly silentMs: number;
  /** The round trip of the link. It is 0 while it is unknown, and on the accepting side of Kafka's protocol, which has no pings. */
  readonly roundTripMs: number;
}

/** One round trip is for the response. The other is for a packet that was lost and sent again. */
const ALLOWED_ROUND_TRIPS = 2;
/** A longer round trip is that of a peer that was paused, not that of a link. */
export const MAX_ROUND_TRIP_MS = 2_000;
/** The lowest rate that is ever assumed for a link: a tenth of that of the slowest supported one. */
export const SLOWEST_BYTES_PER_MS = 10;

/**
 * How much longer the peer may stay silent. It has stalled if the result is 0 or less.
 * @param limitMs the silence that the caller tolerates from a peer nearby. A distant peer gets two round trips more
 * @param waitedMs how long the caller has been waiting. Silence before that does not count
 */
export function patienceLeftMs(traffic: Pick<Traffic, "silentMs" | "roundTripMs">, limitMs: number, waitedMs = Infinity): number {
  return limitMs + ALLOWED_ROUND_TRIPS * Math.min(traffic.roundTripMs, MAX_ROUND_TRIP_MS) - Math.min(traffic.silentMs, waitedMs);
}

/** A receiver confirms bulk data this often, so that its sender can tell a slow link from a dead peer. */
const RECEIPT_INTERVAL_MS = 250;
/** Fewer bytes cross any supported link in a moment, so heartbeats and other small messages cause no receipts. */
const RECEIPT_MIN_BYTES = 4096;

/** What only the transport can tell about its stream. */
export type TrafficSource = Pick<Traffic, "sentBytes" | "roundTripMs"> & {
  /** Whether the transport does not read at the moment, so that it would not see the peer's bytes. */
  readonly isDeaf?: boolean;
};

/** The operating system takes a blocked write within a few round trips. So many are not counted as silence while a transport is deaf. */
const DEAF_ROUND_TRIPS = 8;

/** Counts what arrives on a stream. Each transport has one for each stream, and hands it out as its {@link Traffic}. */
export class TrafficMeter implements Traffic {
  receivedBytes = 0;
  readonly #clock: Pick<Clock, "monotonicMs"> | null;
  readonly #source: TrafficSource;
  #progressMs = Number.NEGATIVE_INFINITY;
  #receiptMs = Number.NEGATIVE_INFINITY;
  #confirmedBytes = 0;

  /** @param clock without one, `silentMs` stays Infinity */
  constructor(clock: Pick<Clock, "monotonicMs"> | null, source: TrafficSource) {
    this.#clock = clock;
    this.#source = source;
  }

  get sentBytes(): number {
    return this.#source.sentBytes;
  }

  get roundTripMs(): number {
    return this.#source.roundTripMs;
  }

  get silentMs(): number {
    if (this.#clock === null) return Infinity;
    const unheardMs = this.#source.isDeaf === true ? DEAF_ROUND_TRIPS * Math.min(this.roundTripMs, MAX_ROUND_TRIP_MS) : 0;
    return Math.max(0, this.#clock.monotonicMs() - this.#progressMs - unheardMs);
  }

  /** Call this with each piece of a message that arrives, and with 0 for a receipt. */
  onReceived(bytes: number): void {
    this.receivedBytes += bytes;
    if (this.#clock !== null) this.#progressMs = this.#clock.monotonicMs();
  }

  /** Call this after {@link onReceived}. If it returns true, the transport must send a receipt. */
  takeReceipt(): boolean {
    if (this.receivedBytes - this.#confirmedBytes < RECEIPT_MIN_BYTES || this.#progressMs - this.#receiptMs < RECEIPT_INTERVAL_MS)
      return false;
    this.#confirmedBytes = this.receivedBytes;
    this.#receiptMs = this.#progressMs;
    return true;
  }
}
