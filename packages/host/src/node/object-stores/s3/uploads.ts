import { AdaptiveWindow, type Clock, delay } from "@ottla/runtime";
import type { HttpResponse } from "./exchange.ts";

/** A smaller upload crosses the slowest supported link in a moment. */
const MIN_WATCHED_BYTES = 64 * 1024;
/** The server is pinged this many times within the limit on silence, so that a ping has at least half of that time for its response. */
const PINGS_PER_IDLE_TIME = 4;

/**
 * Tells a slow upload from a stalled one. S3 does not confirm bytes while they arrive, and the operating system accepts megabytes at once,
 * so a healthy upload on a slow link seems silent for minutes. That silence is excused while the server answers pings, and while the
 * bytes may still be on their way at the rate of earlier uploads.
 */
export class Uploads {
  readonly #clock: Clock;
  readonly #pingEveryMs: number;
  readonly #ping: (signal: AbortSignal) => Promise<boolean>;
  /** Only measures the rate. The callers limit how much they upload at once. */
  #window = new AdaptiveWindow({ maxBytes: Infinity });

  /** @param ping resolves to whether the server has responded, and never rejects */
  constructor(clock: Clock, idleMs: number, ping: (signal: AbortSignal) => Promise<boolean>) {
    this.#clock = clock;
    this.#pingEveryMs = idleMs / PINGS_PER_IDLE_TIME;
    this.#ping = ping;
  }

  /** @param onProgress called when the upload has moved, or its silence is excused
   * @param send sends the request, and calls its argument whenever bytes have moved */
  async run(bytes: number, onProgress: () => void, send: (onMoved: () => void) => Promise<HttpResponse>): Promise<HttpResponse> {
    if (bytes < MIN_WATCHED_BYTES) return send(onProgress);
    const clock = this.#clock;
    const window = this.#window;
    let movedMs = clock.monotonicMs();
    let isOverdue = false;
    const ended = new AbortController();
    const excuseSilence = async (): Promise<void> => {
      for (;;) {
        await delay(clock, this.#pingEveryMs, ended.signal);
        const silentMs = clock.monotonicMs() - movedMs;
        isOverdue = silentMs > window.transferMs(window.inFlightBytes);
        if (silentMs >= this.#pingEveryMs && !isOverdue && (await this.#ping(ended.signal))) onProgress();
      }
    };
    // It rejects when the upload has ended.
    excuseSilence().catch(() => {});
    const transfer = window.begin(bytes, movedMs);
    let response: HttpResponse | undefined;
    try {
      return (response = await send(() => {
        movedMs = clock.monotonicMs();
        onProgress();
      }));
    } finally {
      ended.abort();
      // A server may reject an upload without reading it.
      if (response !== undefined && response.status < 300) window.complete(transfer, clock.monotonicMs());
      else window.abandon(transfer);
      // The link may have become much slower, and then every further attempt would be overdue too.
      if (response === undefined && isOverdue) this.#window = new AdaptiveWindow({ maxBytes: Infinity });
    }
  }
}
