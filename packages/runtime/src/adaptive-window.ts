import { SLOWEST_BYTES_PER_MS } from "./traffic.ts";

/** How long data may wait in the queues of a link, and so how long it delays a heartbeat behind it. */
const MOMENT_MS = 250;
/** The same for messages that travel side by side. */
const SIDE_BY_SIDE_MS = 1_000;
/**
 * How long a message may take if no other is in flight. The link is idle for a round trip between two such messages, so they must take
 * several round trips to keep it busy.
 */
const SINGLE_MESSAGE_MS = 2_500;
/** The window grows to at most this multiple of the bytes that the link has just carried. */
const MAX_GROWTH = 4;
/** Crosses the slowest supported link in well under a second. */
const DEFAULT_MIN_BYTES = 64 << 10;
/** A link may suddenly have to be shared, so a transfer gets this many times as long as the measured rate says. */
const TRANSFER_TIME_FACTOR = 3;

/** A message in flight. */
export interface Transfer {
  readonly bytes: number;
  readonly startedMs: number;
  /** The bytes that were in flight before this message. */
  readonly bytesAhead: number;
  /** The bytes that the window had seen delivered when this message was sent. */
  readonly deliveredBefore: number;
}

interface AdaptiveWindowOptions {
  readonly minBytes?: number;
  readonly maxBytes: number;
  /**
   * Whether the peer completes messages in rounds, as with a sync of its disk. A message that just misses a round then takes twice as long
   * as the quickest one, which must not look like a full link.
   */
  readonly completesInRounds?: boolean;
  /**
   * Whether each message has a connection of its own. Such messages share the link and end together, after which it is idle for a round
   * trip, so they must take longer to keep it busy.
   */
  readonly travelsSideBySide?: boolean;
}

/**
 * Limits the bytes in flight to what a link carries in a moment (ADR 0031). It begins small, and follows the rate at which messages
 * complete. Send while {@link roomBytes} is positive, and end each transfer once, with {@link complete} or {@link abandon}.
 */
export class AdaptiveWindow {
  readonly #minBytes: number;
  readonly #maxBytes: number;
  /** A message may take longer than `#latencyMs` by this multiple of `#latencyMs`, or by {@link MOMENT_MS} if that is more. */
  readonly #slack: number;
  readonly #momentMs: number;
  #limitBytes: number;
  #inFlightBytes = 0;
  #deliveredBytes = 0;
  /** How long a message takes that waits behind no other: the round trip, and the time that the peer needs for it. */
  #latencyMs = Infinity;
  #bytesPerMs = SLOWEST_BYTES_PER_MS;

  constructor({ minBytes = DEFAULT_MIN_BYTES, maxBytes, completesInRounds = false, travelsSideBySide = false }: AdaptiveWindowOptions) {
    this.#slack = completesInRounds ? 2 : 0.5;
    this.#momentMs = travelsSideBySide ? SIDE_BY_SIDE_MS : MOMENT_MS;
    this.#minBytes = Math.min(minBytes, maxBytes);
    this.#maxBytes = maxBytes;
    this.#limitBytes = this.#minBytes;
  }

  get limitBytes(): number {
    return this.#limitBytes;
  }

  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  /** Negative after a message that was larger than the room. */
  get roomBytes(): number {
    return this.#limitBytes - this.#inFlightBytes;
  }

  /** @param bytes the size of the message, or for a fetch the most that it may return */
  begin(bytes: number, nowMs: number): Transfer {
    const transfer = { bytes, startedMs: nowMs, bytesAhead: this.#inFlightBytes, deliveredBefore: this.#deliveredBytes };
    this.#inFlightBytes += bytes;
    return transfer;
  }

  /** Call this when the message is acknowledged, or its response has arrived.
   * @param bytes the bytes that were really transferred
   * @param heldMs the part of the time in which the message was not on the link, because one side was busy with something else */
  complete(transfer: Transfer, nowMs: number, bytes = transfer.bytes, heldMs = 0): void {
    const wasAlone = transfer.bytesAhead === 0 && this.#inFlightBytes === transfer.bytes;
    this.#inFlightBytes -= transfer.bytes;
    this.#deliveredBytes += bytes;
    const totalMs = Math.max(1, nowMs - transfer.startedMs);
    const elapsedMs = Math.max(1, totalMs - heldMs);
    // A message with little data ahead of it measures the latency anew. Otherwise a peer that has become slower would look like a full
    // link, and the window would stay at its minimum for good.
    const hasQueued = transfer.bytesAhead + bytes > this.#minBytes;
    const isAtMinimum = this.#limitBytes === this.#minBytes && transfer.bytesAhead === 0;
    this.#latencyMs = hasQueued && !isAtMinimum ? Math.min(this.#latencyMs, elapsedMs) : elapsedMs;
    const allowedMs = Math.max(this.#latencyMs + Math.max(this.#momentMs, this.#slack * this.#latencyMs), wasAlone ? SINGLE_MESSAGE_MS : 0);
    const carriedBytes = this.#deliveredBytes - transfer.deliveredBefore;
    const fittingBytes = Math.floor(Math.min((carriedBytes / elapsedMs) * allowedMs, MAX_GROWTH * carriedBytes));
    // A message that was quick shows only that the link carries at least that much: the sender may have had little to send.
    const isLate = elapsedMs > allowedMs;
    const limitBytes = isLate ? Math.min(this.#limitBytes, fittingBytes) : Math.max(this.#limitBytes, fittingBytes);
    this.#limitBytes = Math.min(this.#maxBytes, Math.max(this.#minBytes, limitBytes));
    // This rate is for timeouts, which must allow for the peer's waits too.
    this.#bytesPerMs = Math.max(SLOWEST_BYTES_PER_MS, carriedBytes / totalMs, totalMs > allowedMs ? 0 : this.#bytesPerMs);
  }

  /** Call this for a message that has failed, or whose duration says nothing about the link, such as a long poll. */
  abandon(transfer: Transfer): void {
    this.#inFlightBytes -= transfer.bytes;
  }

  /** A generous time for sending these bytes, for a peer that does not confirm them while they arrive. */
  transferMs(bytes: number): number {
    return bytes / Math.max(SLOWEST_BYTES_PER_MS, this.#bytesPerMs / TRANSFER_TIME_FACTOR);
  }
}
