import { type Clock, onAbort, patienceLeftMs, type Traffic } from "@ottla/runtime";

const MAX_CORRELATION_ID = 2 ** 31 - 1;
/**
 * A broker that sends nothing for this long while a request waits is suspected to be down. A long poll adds its maximum wait time to this.
 */
export const SUSPECT_AFTER_MS = 1_000;
/** A smaller message crosses any supported link in a moment, so it does not explain why another one is late. */
const BULK_BYTES = 8_192;

/** What a timeout needs to know of a stream, or of all streams to a broker. */
export type Progress = Pick<Traffic, "silentMs" | "roundTripMs">;

/** Adds to a time limit what {@link patienceLeftMs} allows for the round trips of a link. */
export function withRoundTrips(limitMs: number, roundTripMs: number): number {
  return Math.round(patienceLeftMs({ silentMs: 0, roundTripMs }, limitMs));
}

export interface RequestOptions {
  /**
   * How long the request may wait without progress. Each step of opening the stream is progress, and so are bytes that move on it. A
   * distant broker gets its round trips on top, and one that throttles the client gets the time of its pauses.
   */
  readonly timeoutMs: number;
  /**
   * Extra time for sending this request and those ahead of it to a broker that does not confirm bytes while they arrive. It extends the
   * timeout, but not the time after which the broker is suspected to be down.
   */
  readonly transferMs?: number | undefined;
  /** The monotonic time at which the caller's own deadline ends. The request times out then, even if bytes still move. */
  readonly untilMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The name of the request in error messages, such as `Fetch`. */
  readonly what: string;
  /** {@link SUSPECT_AFTER_MS} by default. */
  readonly suspectAfterMs?: number | undefined;
  /** Called when this request has been written, and flow control allows writing the next one. */
  readonly onWritten?: () => void;
}

export interface PendingRequest<A> {
  readonly options: RequestOptions;
  readonly resolve: (answer: A) => void;
  readonly reject: (error: unknown) => void;
  readonly startedMs: number;
  /** Whether the request may have reached the broker. */
  sent: boolean;
  /** The size of the request; 0 until it is sent. */
  bytes: number;
  /** The monotonic time before which silence does not count: that of the call, of sending, or of the end of a long upload. */
  sinceMs: number;
  /** Whether the broker has responded to a later request. That proves that this one has arrived. */
  isOvertaken: boolean;
  /** Whether its time ran out because the broker throttles the client. */
  isThrottled: boolean;
  /** Cancels the timeout and removes the abort listener. */
  cleanUp: () => void;
}

/** The requests on one stream that have no answer yet, by correlation id and in the order of their calls. */
export class PendingRequests<A> {
  readonly #clock: Clock;
  readonly #traffic: () => Progress & Pick<Traffic, "receivedBytes">;
  readonly #requests = new Map<number, PendingRequest<A>>();
  #correlationId = 0;
  /** The monotonic time at which the last pause ends, and the sum of all pauses until then. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #pausesMs = 0;
  /** The stream's `receivedBytes` at the last response. More bytes belong to a response that is still arriving. */
  #receivedBytesAtResponse = 0;
  /** The monotonic time of the last large response. */
  #bulkResponseMs = Number.NEGATIVE_INFINITY;
  /** The `startedMs` of the newest request that has had its response. */
  #newestAnsweredMs = Number.NEGATIVE_INFINITY;

  /** @param traffic that of the stream, or the progress of connecting while the stream is not open */
  constructor(clock: Clock, traffic: () => Progress & Pick<Traffic, "receivedBytes">) {
    this.#clock = clock;
    this.#traffic = traffic;
  }

  [Symbol.iterator](): IterableIterator<[number, PendingRequest<A>]> {
    return this.#requests.entries();
  }

  /** Adds a request, which stays until it is answered or fails. An abort of its signal fails it.
   * @param timedOut called when the timeout expires. The timeout alone does not fail the request: `timedOut` must call {@link fail}
   * @returns the correlation id */
  add(
    options: RequestOptions,
    { resolve, reject }: Pick<PendingRequest<A>, "resolve" | "reject">,
    timedOut: (id: number, request: PendingRequest<A>) => void,
  ): number {
    const { signal, timeoutMs, transferMs = 0, untilMs = Number.POSITIVE_INFINITY } = options;
    const startedMs = this.#clock.monotonicMs();
    this.#correlationId = this.#correlationId === MAX_CORRELATION_ID ? 1 : this.#correlationId + 1;
    const id = this.#correlationId;
    const request: PendingRequest<A> = {
      options,
      resolve,
      reject,
      startedMs,
      sent: false,
      bytes: 0,
      sinceMs: startedMs,
      isOvertaken: false,
      isThrottled: false,
      cleanUp: () => {},
    };
    let countedPausesMs = this.#pausesMs - Math.max(0, this.#pausedUntilMs - request.startedMs);
    const onTimer = (): void => {
      const owedMs = this.#pausesMs - countedPausesMs;
      const extraMs = Math.min(Math.max(owedMs, this.#patienceLeftMs(request)), untilMs - this.#clock.monotonicMs());
      // Timers are not more precise than a millisecond.
      if (extraMs < 1) {
        request.isThrottled = owedMs > 0 || this.#pausedUntilMs > this.#clock.monotonicMs();
        return timedOut(id, request);
      }
      countedPausesMs = this.#pausesMs;
      timer = this.#clock.after(extraMs, onTimer);
    };
    let timer = this.#clock.after(Math.max(0, Math.min(timeoutMs + transferMs, untilMs - startedMs)), onTimer);
    const stopListening = signal === undefined ? null : onAbort(signal, () => this.fail(id, request, signal.reason));
    request.cleanUp = () => {
      timer.cancel();
      stopListening?.();
    };
    this.#requests.set(id, request);
    return id;
  }

  onSent(request: PendingRequest<A>, bytes: number): void {
    request.sent = true;
    request.bytes = bytes;
    request.sinceMs = this.#clock.monotonicMs();
  }

  /** The broker does not read requests before this monotonic time. The wait counts neither against `timeoutMs` nor as silence. */
  pauseUntil(untilMs: number): void {
    this.#pausesMs += Math.max(0, untilMs - Math.max(this.#pausedUntilMs, this.#clock.monotonicMs()));
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, untilMs);
  }

  get isEmpty(): boolean {
    return this.#requests.size === 0;
  }

  get count(): number {
    return this.#requests.size;
  }

  get hasLargeRequest(): boolean {
    return [...this.#requests.values()].some(({ bytes }) => bytes >= BULK_BYTES);
  }

  get(id: number): PendingRequest<A> | undefined {
    return this.#requests.get(id);
  }

  /** Removes the request and resolves it. An answer that comes after the timeout is ignored.
   * @param bytes the size of the answer */
  complete(id: number, answer: A, bytes: number): void {
    this.#receivedBytesAtResponse = this.#traffic().receivedBytes;
    if (bytes >= BULK_BYTES) this.#bulkResponseMs = this.#clock.monotonicMs();
    const request = this.#requests.get(id);
    if (request === undefined) return;
    this.#markOvertakenBy(request);
    this.#requests.delete(id);
    request.cleanUp();
    request.resolve(answer);
  }

  /** Removes the request and rejects it, unless that has happened already. */
  fail(id: number, request: PendingRequest<A>, error: unknown): void {
    if (this.#requests.get(id) !== request) return;
    this.#requests.delete(id);
    request.cleanUp();
    request.reject(error);
  }

  /**
   * By how much the most overdue request is overdue. A request is overdue once the broker has been silent for its `suspectAfterMs` while it
   * waits. Negative if no request is overdue yet; null without pending requests.
   * @param progress that of all streams to the broker
   */
  overdueMs(nowMs: number, progress: Progress): number | null {
    let overdueMs: number | null = null;
    for (const { startedMs, options } of this.#requests.values()) {
      const { suspectAfterMs = SUSPECT_AFTER_MS } = options;
      const waitedMs = nowMs - Math.max(startedMs, this.#pausedUntilMs);
      overdueMs = Math.max(overdueMs ?? Number.NEGATIVE_INFINITY, -patienceLeftMs(progress, suspectAfterMs, waitedMs));
      // Stop at the first request with the default `suspectAfterMs`. No caller sets a shorter one, so no later request can be more overdue.
      if (suspectAfterMs <= SUSPECT_AFTER_MS) break;
    }
    return overdueMs;
  }

  #markOvertakenBy(answered: PendingRequest<A>): void {
    // The requests ahead of an older one were marked when the newest had its response.
    if (answered.startedMs < this.#newestAnsweredMs) return;
    this.#newestAnsweredMs = answered.startedMs;
    let uploadedBytes = 0;
    for (const request of this.#requests.values()) {
      if (request === answered) return;
      if (request.isOvertaken) continue;
      request.isOvertaken = true;
      uploadedBytes += request.bytes;
      if (uploadedBytes >= BULK_BYTES) request.sinceMs = this.#clock.monotonicMs();
    }
  }

  /**
   * Until a request is overtaken, all bytes that move are its own or ahead of it. Afterwards only large responses can delay its response,
   * so a request that the broker ignores times out although the broker responds to others.
   */
  #patienceLeftMs({ options: { timeoutMs, transferMs = 0 }, sinceMs, isOvertaken }: PendingRequest<A>): number {
    const traffic = this.#traffic();
    const nowMs = this.#clock.monotonicMs();
    if (!isOvertaken) return patienceLeftMs(traffic, timeoutMs + transferMs, nowMs - sinceMs);
    // A response that was sent in time would have arrived before the response to a request that began after its timeout.
    const isIgnored = this.#newestAnsweredMs > sinceMs + timeoutMs;
    const isReceiving = traffic.receivedBytes > this.#receivedBytesAtResponse;
    const silentMs = isIgnored ? Number.POSITIVE_INFINITY : isReceiving ? traffic.silentMs : nowMs - this.#bulkResponseMs;
    return patienceLeftMs({ silentMs, roundTripMs: traffic.roundTripMs }, timeoutMs, nowMs - sinceMs);
  }
}
