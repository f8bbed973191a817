import { AdaptiveWindow, type ByteRange, type Clock, type ObjectStore, type Timer } from "@ottla/host";
import { type BlobReader, blobReader } from "./blobs.ts";

/** A blob of at most this size, such as a manifest, is requested immediately. No request for a larger blob asks for less. */
const MIN_REQUEST_BYTES = 64 * 1024;
/** A store limits the rate of each connection, so the window (the bytes that may be in flight) is spread over this many requests. */
const REQUESTS_PER_WINDOW = 16;
/** If the window is full and no response arrives for at least this long, one more request is sent, in case the requests in flight hang. */
const MIN_BLOCKED_MS = 1000;

interface Download {
  readonly key: string;
  readonly range: ByteRange;
  readonly signal: AbortSignal;
  readonly isAwaited: () => boolean;
  readonly resolve: (bytes: Uint8Array) => void;
  readonly reject: (error: unknown) => void;
  /** The responses so far, each at the index of its request. */
  readonly parts: Uint8Array[];
  requestedBytes: number;
  requestCount: number;
  responseCount: number;
}

/**
 * Downloads blobs in ranges, and limits the bytes in flight to what the link to the store can deliver in a short time (ADR 0031). So on a
 * slow link the blobs arrive one after the other, and a blob that a reader waits for overtakes the blobs that are read ahead. This class
 * has no memory limit, so its callers need one.
 */
export class PacedDownloads {
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #window = new AdaptiveWindow({ minBytes: MIN_REQUEST_BYTES, maxBytes: Infinity });
  /** The downloads that have a range left to request, the oldest first. */
  readonly #waiting = new Set<Download>();
  #timer: Timer | null = null;

  constructor(store: ObjectStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Like {@link blobReader}. If the signal aborts, a queued download fails only when its turn comes.
   * @param isAwaited whether somebody is waiting for this reader's blobs. It is called again before each request
   */
  reader(signal: AbortSignal, isAwaited = (): boolean => true): BlobReader {
    const store = this.#store;
    const get = (key: string, range: ByteRange | null): Promise<Uint8Array> =>
      range === null || range.length <= MIN_REQUEST_BYTES
        ? store.get(key, range, signal)
        : new Promise((resolve, reject) => {
            const counts = { requestedBytes: 0, requestCount: 0, responseCount: 0 };
            this.#waiting.add({ key, range, signal, isAwaited, resolve, reject, parts: [], ...counts });
            this.#fillWindow();
          });
    return blobReader({ url: store.url, get }, signal);
  }

  #fillWindow(): void {
    const window = this.#window;
    while (window.roomBytes > 0 && this.#waiting.size > 0) this.#requestNext();
    if (this.#waiting.size === 0) return this.#cancelTimer();
    // If no response arrives in time, one more request is sent, so that a request that hangs does not stop all readers.
    this.#timer ??= this.#clock.after(Math.max(MIN_BLOCKED_MS, window.transferMs(window.inFlightBytes)), () => {
      this.#timer = null;
      this.#requestNext();
      this.#fillWindow();
    });
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #requestNext(): void {
    const waiting = [...this.#waiting];
    const download = waiting.find(({ isAwaited }) => isAwaited()) ?? waiting[0];
    if (download !== undefined) void this.#request(download);
  }

  async #request(download: Download): Promise<void> {
    const { key, range, signal, parts } = download;
    const window = this.#window;
    const wantedBytes = Math.max(MIN_REQUEST_BYTES, Math.ceil(window.limitBytes / REQUESTS_PER_WINDOW));
    const leftBytes = range.length - download.requestedBytes;
    const position = range.position + download.requestedBytes;
    const length = leftBytes < wantedBytes + MIN_REQUEST_BYTES ? leftBytes : wantedBytes;
    const index = download.requestCount++;
    download.requestedBytes += length;
    if (length === leftBytes) this.#waiting.delete(download);
    const transfer = window.begin(length, this.#clock.monotonicMs());
    try {
      const part = await this.#store.get(key, { position, length }, signal);
      window.complete(transfer, this.#clock.monotonicMs(), part.length);
      parts[index] = part;
      if (++download.responseCount === download.requestCount && download.requestedBytes === range.length)
        download.resolve(parts.length === 1 ? part : Buffer.concat(parts));
    } catch (error) {
      window.abandon(transfer);
      this.#waiting.delete(download);
      download.reject(error);
    }
    this.#cancelTimer();
    this.#fillWindow();
  }
}
