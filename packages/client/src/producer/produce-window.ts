import { AdaptiveWindow, type Transfer } from "@ottla/runtime";

/** The most bytes that the buffers of the OS and of HTTP/2 usually hold for one connection. */
const MAX_BUFFERED_BYTES = 8 << 20;

/** Limits the bytes of a producer's requests to one broker to what the link carries in a moment. */
export class ProduceWindow {
  #window = newWindow();
  readonly #transfers = new Set<Transfer>();
  /** The bytes that were sent with `acks: 0` since the last response, and may still be on their way. */
  #postedBytes = 0;

  get limitBytes(): number {
    return this.#window.limitBytes;
  }

  /** A generous time for everything in flight to reach the broker. */
  get transferMs(): number {
    return this.#window.transferMs(this.#window.inFlightBytes + this.#postedBytes);
  }

  /**
   * A request that has had time enough to cross the link takes no room. It probably waits for a follower, and must not hold up the
   * partitions whose replicas work.
   */
  hasRoom(nowMs: number): boolean {
    let { roomBytes } = this.#window;
    if (roomBytes > 0) return true;
    const arrivedIfBeforeMs = nowMs - this.transferMs;
    for (const { startedMs, bytes } of this.#transfers) if (startedMs < arrivedIfBeforeMs) roomBytes += bytes;
    return roomBytes > 0;
  }

  begin(bytes: number, nowMs: number): Transfer {
    const transfer = this.#window.begin(bytes, nowMs);
    this.#transfers.add(transfer);
    return transfer;
  }

  onPosted(bytes: number): void {
    this.#postedBytes = Math.min(MAX_BUFFERED_BYTES, this.#postedBytes + bytes);
  }

  onResponse(transfer: Transfer, nowMs: number): void {
    this.#postedBytes = 0;
    if (this.#transfers.delete(transfer)) this.#window.complete(transfer, nowMs);
  }

  /** The link may have become much slower than the measured rate, so the window begins anew. */
  onFailed(transfer: Transfer): void {
    if (!this.#transfers.has(transfer)) return;
    this.#transfers.clear();
    this.#window = newWindow();
  }
}

/** The sender's limit of requests bounds the window from above. */
function newWindow(): AdaptiveWindow {
  return new AdaptiveWindow({ maxBytes: Number.POSITIVE_INFINITY, completesInRounds: true });
}
