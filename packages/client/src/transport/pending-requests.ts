import { type Clock, onAbort } from "@ottla/runtime";

const MAX_CORRELATION_ID = 2 ** 31 - 1;
/**
 * A broker that sends nothing for this long while a request waits is suspected to be down. A long poll adds its maximum wait time to this.
 */
export const SUSPECT_AFTER_MS = 1_000;

export interface RequestOptions {
  /** How long to wait for the response, including the time to open the stream. */
  readonly timeoutMs: number;
  /** The monotonic time at which the caller's own timeout ends. A broker's throttling extends `timeoutMs` at most until then. */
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
  /** Whether its time ran out because the broker throttles the client. */
  isThrottled: boolean;
  /** Cancels the timeout and removes the abort listener. */
  cleanUp: () => void;
}

/** The requests on one stream that have no answer yet, by correlation id and in the order of their calls. */
export class PendingRequests<A> {
  readonly #clock: Clock;
  readonly #requests = new Map<number, PendingRequest<A>>();
  #correlationId = 0;
  /** The monotonic time at which the last pause ends, and the sum of all pauses until then. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #pausesMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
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
    const { signal } = options;
    this.#correlationId = this.#correlationId === MAX_CORRELATION_ID ? 1 : this.#correlationId + 1;
    const id = this.#correlationId;
    const request: PendingRequest<A> = {
      options,
      resolve,
      reject,
      startedMs: this.#clock.monotonicMs(),
      sent: false,
      isThrottled: false,
      cleanUp: () => {},
    };
    let countedPausesMs = this.#pausesMs - Math.max(0, this.#pausedUntilMs - request.startedMs);
    const onTimer = (): void => {
      const owedMs = this.#pausesMs - countedPausesMs;
      const extraMs = Math.min(owedMs, (options.untilMs ?? Number.POSITIVE_INFINITY) - this.#clock.monotonicMs());
      if (extraMs <= 0) {
        request.isThrottled = owedMs > 0 || this.#pausedUntilMs > this.#clock.monotonicMs();
        return timedOut(id, request);
      }
      countedPausesMs = this.#pausesMs;
      timer = this.#clock.after(extraMs, onTimer);
    };
    let timer = this.#clock.after(options.timeoutMs, onTimer);
    const stopListening = signal === undefined ? null : onAbort(signal, () => this.fail(id, request, signal.reason));
    request.cleanUp = () => {
      timer.cancel();
      stopListening?.();
    };
    this.#requests.set(id, request);
    return id;
  }

  /** The broker does not read requests before this monotonic time. The wait counts neither against `timeoutMs` nor as silence. */
  pauseUntil(untilMs: number): void {
    this.#pausesMs += Math.max(0, untilMs - Math.max(this.#pausedUntilMs, this.#clock.monotonicMs()));
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, untilMs);
  }

  get isEmpty(): boolean {
    return this.#requests.size === 0;
  }

  get(id: number): PendingRequest<A> | undefined {
    return this.#requests.get(id);
  }

  /** Removes the request and resolves it. An answer that comes after the timeout is ignored. */
  complete(id: number, answer: A): void {
    const request = this.#requests.get(id);
    if (request === undefined) return;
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
   * @param lastFrameMs the monotonic time of the last frame from the broker
   */
  overdueMs(nowMs: number, lastFrameMs: number): number | null {
    let overdueMs: number | null = null;
    for (const { startedMs, options } of this.#requests.values()) {
      const { suspectAfterMs = SUSPECT_AFTER_MS } = options;
      const silentMs = nowMs - Math.max(startedMs, lastFrameMs, this.#pausedUntilMs);
      overdueMs = Math.max(overdueMs ?? Number.NEGATIVE_INFINITY, silentMs - suspectAfterMs);
      // Stop at the first request with the default `suspectAfterMs`. No caller sets a shorter one, so no later request can be more overdue.
      if (suspectAfterMs <= SUSPECT_AFTER_MS) break;
    }
    return overdueMs;
  }
}
