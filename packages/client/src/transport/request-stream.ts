import { type Clock, type Frame, messageOf, patienceLeftMs, type Session, type Timer, type Traffic } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import { ClosedError, connectionError } from "../errors.ts";
import { type RequestOptions, PendingRequests, type PendingRequest, type Progress } from "./pending-requests.ts";

/** More than a broker sends over gRPC: the largest batch (64 MiB) and the fields around it. */
export const MAX_FRAME_BYTES = 68 * 1024 * 1024;

/** A gRPC session, or a connection that carries Kafka's messages. */
type Stream = Pick<Session, "send" | "frames" | "closed" | "close" | "traffic"> & Partial<Pick<Session, "attributes">>;

export interface RequestStreamOptions<A> {
  /** The name of the broker in error messages, such as `broker 1 (localhost:9093)`. */
  readonly broker: string;
  readonly clock: Clock;
  /** @param onProgress to be called after each step of connecting
   * @throws ConnectionError */
  readonly dial: (onProgress: () => void) => Promise<Stream>;
  /** The round trip to the broker as far as it is known, for the time in which the stream is not open. */
  readonly roundTripMs: () => number;
  /** Called when the stream has been opened. */
  readonly onOpen: (traffic: Traffic) => void;
  readonly decode: (frame: Uint8Array) => A;
  /** Called for each frame from the broker, before it is decoded. */
  readonly onFrame: () => void;
  /** Called when a request begins to wait for its answer. */
  readonly onRequest: () => void;
  /**
   * Called when the stream broke.
   * @param wasResponsive false if the broker never sent a frame on the stream, or if the stream was closed because the broker had fallen
   *   silent
   * @param lostResponses whether requests were still in flight
   */
  readonly onBroken: (wasResponsive: boolean, lostResponses: boolean) => void;
}

/**
 * One stream to one broker. Matches responses to requests by correlation id. It opens at the first request, and again after it broke. `A`
 * is the type of a decoded response.
 */
export class RequestStream<A extends { correlationId: number }> {
  readonly #options: RequestStreamOptions<A>;
  readonly #pending: PendingRequests<A>;
  #session: Stream | null = null;
  #opening: Promise<void> | null = null;
  /** One function for all requests, so that none needs a closure of its own. */
  readonly #onTimeout = (id: number, request: PendingRequest<A>): void => this.#timedOut(id, request);
  /** The monotonic time of the last step of connecting. */
  #connectStepMs = Number.NEGATIVE_INFINITY;
  #closed = false;
  /** The requests that wait for the end of a pause; null if there is none. */
  #pause: { readonly untilMs: number; readonly timer: Timer; readonly held: (() => void)[] } | null = null;
  #maxRequestBytes = Number.POSITIVE_INFINITY;

  constructor(options: RequestStreamOptions<A>) {
    this.#options = options;
    this.#pending = new PendingRequests(options.clock, () => this.#session?.traffic ?? this.#connectProgress);
  }

  get isOpen(): boolean {
    return this.#session !== null;
  }

  /** The time since bytes last moved on the stream; Infinity while it is not open. */
  get silentMs(): number {
    return this.#session?.traffic.silentMs ?? Number.POSITIVE_INFINITY;
  }

  get hasPendingRequests(): boolean {
    return !this.#pending.isEmpty;
  }

  get pendingCount(): number {
    return this.#pending.count;
  }

  /** The broker's `grpc.max.message.bytes` when the stream was last opened; Infinity before that. */
  get maxRequestBytes(): number {
    return this.#maxRequestBytes;
  }

  /**
   * Each request says how long the broker may be silent before it is suspected to be down. Returns the most by which that time is exceeded
   * for a pending request: negative if it is not exceeded yet, null without pending requests.
   * @param progress that of all streams to the broker
   */
  overdueMs(nowMs: number, progress: Progress): number | null {
    return this.#pending.overdueMs(nowMs, progress);
  }

  /** @throws ConnectionError */
  connect(): Promise<void> {
    if (this.#session !== null) return Promise.resolve();
    if (this.#closed) return Promise.reject(new ClosedError(`connect to ${this.#options.broker}`, "this client"));
    this.#opening ??= this.#connect().finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  /** Sends a request, in the order of the calls, and resolves with its answer.
   * @param encode builds the frame for the given correlation id
   * @throws ConnectionError; ProtocolError MESSAGE_TOO_LARGE above {@link maxRequestBytes}; or the reason of the signal */
  request(encode: (correlationId: number) => Frame, options: RequestOptions): Promise<A> {
    if (options.signal?.aborted) return Promise.reject(options.signal.reason);
    return new Promise((resolve, reject) => {
      const id = this.#pending.add(options, { resolve, reject }, this.#onTimeout);
      this.#options.onRequest();
      if (this.#session !== null) this.#transmit(id, encode);
      else {
        this.connect().then(
          () => this.#transmit(id, encode),
          (error: unknown) => this.#fail(id, error),
        );
      }
    });
  }

  /** Sends a request that gets no answer, on an open stream. Resolves once flow control allows the next one. */
  async post(frame: Frame): Promise<void> {
    const { broker } = this.#options;
    if (this.#session === null) throw connectionError(broker, `The stream to ${broker} is not open`, { sent: false });
    try {
      await this.#session.send(frame);
    } catch (cause) {
      throw connectionError(broker, `The stream to ${broker} broke: ${messageOf(cause)}`, { sent: true, cause });
    }
  }

  /** Holds back new requests, and extends the timeouts of all. */
  pause(durationMs: number): void {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + durationMs;
    if (this.#closed || untilMs <= (this.#pause?.untilMs ?? 0)) return;
    this.#pending.pauseUntil(untilMs);
    this.#pause?.timer.cancel();
    const held = this.#pause?.held ?? [];
    const timer = clock.after(durationMs, () => {
      this.#pause = null;
      for (const send of held) send();
    });
    this.#pause = { untilMs, timer, held };
  }

  /** Closes the stream unless a request waits. The next request opens it again. */
  disconnectIfIdle(): void {
    if (!this.#pending.isEmpty) return;
    const session = this.#session;
    this.#session = null;
    session?.close();
  }

  close(): void {
    this.#closed = true;
    this.#pause?.timer.cancel();
    const session = this.#session;
    this.#session = null;
    // After an orderly close the network would go on uploading requests that are reported as failed below.
    session?.close(this.#pending.hasLargeRequest ? { code: "CANCELLED", message: "the client was closed" } : undefined);
    for (const [id, request] of this.#pending) {
      this.#pending.fail(
        id,
        request,
        connectionError(this.#options.broker, `${request.options.what}: the client was closed before ${this.#options.broker} answered`, {
          sent: request.sent,
        }),
      );
    }
  }

  get #connectProgress(): Progress & Pick<Traffic, "receivedBytes"> {
    const { clock, roundTripMs } = this.#options;
    return { silentMs: clock.monotonicMs() - this.#connectStepMs, roundTripMs: roundTripMs(), receivedBytes: 0 };
  }

  async #connect(): Promise<void> {
    const { clock, dial, onOpen } = this.#options;
    const session = await dial(() => (this.#connectStepMs = clock.monotonicMs()));
    if (this.#closed) return session.close();
    this.#session = session;
    onOpen(session.traffic);
    this.#maxRequestBytes = Number(session.attributes?.["ottla-max-message-bytes"]) || Number.POSITIVE_INFINITY;
    void this.#read(session);
  }

  async #read(session: Stream): Promise<void> {
    let hadFrames = false;
    try {
      for await (const frame of session.frames) {
        hadFrames = true;
        this.#options.onFrame();
        const answer = this.#options.decode(frame);
        this.#pending.complete(answer.correlationId, answer, frame.byteLength);
      }
      const reason = await session.closed;
      this.#onBroken(session, reason.message, { wasResponsive: hadFrames, code: reason.code });
    } catch (error) {
      session.close({ code: "INVALID_REQUEST", message: messageOf(error) });
      this.#onBroken(session, messageOf(error), { wasResponsive: hadFrames });
    }
  }

  /** Fails the requests that were sent on a broken stream, and calls the option `onBroken`.
   * @param options.code the code with which the stream was closed, if there is one
   * @param options.lostResponses true if the caller has already failed a request that was in flight */
  #onBroken(
    session: Stream,
    why: string,
    { wasResponsive, code, lostResponses = false }: { wasResponsive: boolean; code?: string | undefined; lostResponses?: boolean },
  ): void {
    if (this.#session !== session) return;
    this.#session = null;
    const { broker } = this.#options;
    let lost = lostResponses;
    for (const [id, request] of this.#pending) {
      if (!request.sent) continue;
      lost = true;
      this.#pending.fail(
        id,
        request,
        connectionError(broker, `${request.options.what}: the stream to ${broker} ended before the answer came: ${why}`, {
          sent: true,
          reason: code,
        }),
      );
    }
    this.#options.onBroken(wasResponsive, lost);
  }

  #transmit(id: number, encode: (correlationId: number) => Frame): void {
    const session = this.#session;
    const { broker } = this.#options;
    const request = this.#pending.get(id);
    if (request === undefined) return;
    if (this.#pause !== null) return void this.#pause.held.push(() => this.#transmit(id, encode));
    const { what, onWritten } = request.options;
    if (session === null) return this.#fail(id, connectionError(broker, `${what}: the stream to ${broker} broke again`, { sent: false }));
    try {
      const frame = encode(id);
      const bytes = frame.reduce((sum, part) => sum + part.length, 0);
      this.#checkSize(what, bytes);
      this.#pending.onSent(request, bytes);
      // A failed write needs no handling here: the session then ends, which rejects all its requests.
      session.send(frame).then(onWritten, () => {});
    } catch (error) {
      this.#fail(id, error);
    }
  }

  /** The broker would close the stream at a request that is too large, and so fail all other requests on it, again with each retry. */
  #checkSize(what: string, bytes: number): void {
    if (bytes <= this.#maxRequestBytes) return;
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `${what}: the request has ${bytes} bytes, but ${this.#options.broker} accepts at most ${this.#maxRequestBytes}; put fewer items into one request, or raise the broker's grpc.max.message.bytes`,
      { notAppended: true },
    );
  }

  #timedOut(id: number, request: PendingRequest<A>): void {
    const { broker } = this.#options;
    const { what, timeoutMs } = request.options;
    const silent = request.sent && !request.isThrottled && this.#hasStalledDuring(request);
    const problem = request.sent ? "got no answer from" : "could not be sent to";
    const when = request.isThrottled ? "in time: it throttles this client, which exceeds its quota" : `within ${Math.round(timeoutMs)} ms`;
    this.#pending.fail(
      id,
      request,
      connectionError(broker, `${what}: ${problem} ${broker} ${when}`, {
        sent: request.sent,
        error: "REQUEST_TIMED_OUT",
      }),
    );
    // The broker is probably frozen or cut off. Close the stream, so that the next request dials again: that either reaches the broker or
    // may fail sooner than another timeout.
    if (silent && this.#session !== null) {
      const session = this.#session;
      session.close({ code: "REQUEST_TIMED_OUT", message: `no frame for ${Math.round(timeoutMs)} ms` });
      this.#onBroken(session, `it sent nothing for ${Math.round(timeoutMs)} ms`, { wasResponsive: false, lostResponses: true });
    }
  }

  /** The caller's deadline may end a request early. A stream is then kept if bytes have moved, or if no response could have arrived yet. */
  #hasStalledDuring({ sinceMs, options }: PendingRequest<A>): boolean {
    if (this.#session === null) return false;
    const { traffic } = this.#session;
    const waitedMs = this.#options.clock.monotonicMs() - sinceMs;
    const hasMoved = traffic.silentMs < waitedMs;
    return patienceLeftMs(traffic, hasMoved ? options.timeoutMs : 0, waitedMs) < 1;
  }

  #fail(id: number, error: unknown): void {
    const request = this.#pending.get(id);
    if (request !== undefined) this.#pending.fail(id, request, error);
  }
}
