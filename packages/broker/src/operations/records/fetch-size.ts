/** The limit of a connection's first response, and the least that the limit falls to. */
const FETCH_MIN_BYTES = 64 << 10;
/** The limit rises to at most this multiple of the last response, because a short burst says little about a link. */
const GROWTH_MAX = 4;
/** A response should leave the process within this time, because it holds memory until then. */
const WRITE_TARGET_MS = 2500;
/**
 * The broker sizes a response so that the client's next fetch should arrive within this time. That is far below the 30 s after which
 * Kafka's clients time out.
 */
const RETURN_TARGET_MS = 5000;

interface MeasuredResponse {
  readonly bytes: number;
  readonly readyMs: number;
  /** How long the response took to leave the process; null until it has. */
  writeMs: number | null;
  /** How long after the response the client's next fetch came; null until it has. */
  returnMs: number | null;
}

/**
 * How many bytes of records one connection gets in a response. The limit begins small and follows what the client takes in a few seconds.
 *
 * The broker gets no acknowledgement for a response, so it measures two durations. The duration of the write shows a slow link directly,
 * unless the buffers of the operating system or of a proxy take the whole response. The time until the next fetch includes the link in any
 * case, but also the client's own work. So the time that the client needs even for the smallest response does not lower the limit: a
 * consumer that spends a minute on each response, whatever its size, gets large responses. `AdaptiveWindow` would take such a consumer for
 * a slow link.
 */
export class FetchSize {
  #limitBytes = FETCH_MIN_BYTES;
  /** The part of the time until the next fetch that a smaller response would not save: the round trip, and the client's own work. */
  #fixedMs = 0;
  /** One response is measured at a time. */
  #measured: MeasuredResponse | null = null;

  /** The setting fetch.max.bytes and the request's own limits apply on top of this. */
  get limitBytes(): number {
    return this.#limitBytes;
  }

  /** Call this when the response to a fetch is passed to the transport.
   * @returns a function to call when the response has left the process; null if this response is not measured */
  onResponse(bytes: number, readyMs: number): ((nowMs: number) => void) | null {
    // The time of a small response says nothing about the bandwidth.
    if (this.#measured !== null || bytes < FETCH_MIN_BYTES / 2) return null;
    const measured: MeasuredResponse = { bytes, readyMs, writeMs: null, returnMs: null };
    this.#measured = measured;
    return (nowMs) => {
      measured.writeMs = nowMs - readyMs;
      this.#adjust(measured);
    };
  }

  /** Call this when a fetch begins. */
  onFetch(nowMs: number): void {
    const measured = this.#measured;
    if (measured === null) return;
    measured.returnMs ??= nowMs - measured.readyMs;
    this.#adjust(measured);
  }

  #adjust({ bytes, writeMs, returnMs }: MeasuredResponse): void {
    if (writeMs === null || returnMs === null) return;
    this.#measured = null;
    const limit = this.#limitBytes;
    const afterWriteMs = Math.max(0, returnMs - writeMs);
    this.#fixedMs = limit === FETCH_MIN_BYTES ? afterWriteMs : Math.min(this.#fixedMs, afterWriteMs);
    // Twice the fixed time, so that the limit can double while the size makes no difference to the client.
    const byReturn = (RETURN_TARGET_MS + 2 * this.#fixedMs) / Math.max(1, returnMs);
    // A late fetch at most halves the limit, because the client may only have paused.
    const factor = Math.min(GROWTH_MAX, WRITE_TARGET_MS / Math.max(1, writeMs), Math.max(1 / 2, byReturn));
    // A response may be below the limit because there were no more records, or above it because its first batch is returned whole.
    const next = factor >= 1 ? Math.max(limit, bytes * factor) : Math.min(limit, bytes) * factor;
    this.#limitBytes = Math.max(FETCH_MIN_BYTES, Math.floor(next));
  }
}
