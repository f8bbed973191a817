import { AdaptiveWindow, type Transfer } from "@ottla/runtime";

/** The most bytes that the buffers of the OS and of HTTP/2 usually hold for one connection. */
const MAX_BUFFERED_BYTES = 8 << 20;
/** The size of a request that bypasses a full window. It crosses the slowest supported link in well under a second. */
export const BYPASS_BYTES = 64 << 10;

/**
 * Limits the bytes of a producer's requests to one broker to what the link carries in a moment.
 *
 * The wait for a slow follower does not shrink the window, or the follower would keep up with what is left and stay in the ISR. But the
 * requests that wait fill it. So that they do not hold up the partitions whose replicas work, one small request at a time may bypass a full
 * window, with partitions that have nothing in flight.
 */
export class ProduceWindow {
  #window = newWindow();
  readonly #transfers = new Set<Transfer>();
  /** The bytes that were sent with `acks: 0` since the last response, and may still be on their way. */
  #postedBytes = 0;
  /** The requests in flight that have bypassed the window, oldest first. They stay out of its measurements, which need an empty link. */
  #bypasses: Transfer[] = [];

  get limitBytes(): number {
    return this.#window.limitBytes;
  }

  /** A generous time for everything in flight to reach the broker. */
  get transferMs(): number {
    const bypassBytes = this.#bypasses.reduce((sum, { bytes }) => sum + bytes, 0);
    return this.#window.transferMs(this.#window.inFlightBytes + bypassBytes + this.#postedBytes);
  }

  get isFull(): boolean {
    return this.#window.roomBytes <= 0;
  }

  /** How long the next request must wait. A bypass that has had time enough to cross the link probably waits for a follower too. */
  waitMs(nowMs: number): number {
    const bypass = this.#bypasses.at(-1);
    return this.isFull && bypass !== undefined ? Math.max(0, Math.ceil(bypass.startedMs + this.transferMs - nowMs)) : 0;
  }

  begin(bytes: number, nowMs: number): Transfer {
    if (this.isFull) {
      const bypass = { bytes, startedMs: nowMs, bytesAhead: 0, deliveredBefore: 0 };
      this.#bypasses.push(bypass);
      return bypass;
    }
    const transfer = this.#window.begin(bytes, nowMs);
    this.#transfers.add(transfer);
    return transfer;
  }

  onPosted(bytes: number): void {
    this.#postedBytes = Math.min(MAX_BUFFERED_BYTES, this.#postedBytes + bytes);
  }

  /** @param heldMs how long the broker has waited for its disk and its followers; 0 from Apache Kafka, which does not say */
  onResponse(transfer: Transfer, nowMs: number, heldMs: number): void {
    this.#postedBytes = 0;
    if (this.#transfers.delete(transfer)) this.#window.complete(transfer, nowMs, transfer.bytes, heldMs);
    else this.#bypasses = this.#bypasses.filter((each) => each !== transfer);
  }

  /** The link may have become much slower than the measured rate, so the window begins anew. */
  onFailed(transfer: Transfer): void {
    if (!this.#transfers.has(transfer) && !this.#bypasses.includes(transfer)) return;
    this.#transfers.clear();
    this.#bypasses = [];
    this.#window = newWindow();
  }
}

/** The window needs no maximum of its own, because the sender limits the number of requests in flight. */
function newWindow(): AdaptiveWindow {
  return new AdaptiveWindow({ maxBytes: Number.POSITIVE_INFINITY, completesInRounds: true });
}
