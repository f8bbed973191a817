import { canReadIntoBuffers, type Frame } from "@ottla/host";
import type { Transport } from "./client-protocol.ts";
import type { StallDetector } from "./client-watch.ts";
import type { PendingRequest } from "./pending-request.ts";
import type { SharedByClients } from "./shared-by-clients.ts";

export interface AnswerQueueOptions {
  readonly transport: Transport;
  /** Whether answers are sent in the order of the requests. Otherwise each is sent as soon as it is ready. */
  readonly inOrder: boolean;
  /** Detects a client that has stopped reading its answers. */
  readonly stallDetector: StallDetector;
  readonly shared: SharedByClients;
  /** Called when the client has read an answer, when the answer is dropped, or when a request that gets no answer has finished. */
  readonly onRequestDone: (request: PendingRequest) => void;
}

/** Sends the answers of one connection, in the order of the requests if its protocol demands that. */
export class AnswerQueue {
  readonly #options: AnswerQueueOptions;
  /** The unanswered requests in the order of arrival, if they are answered in that order. */
  readonly #unanswered: PendingRequest[] = [];

  constructor(options: AnswerQueueOptions) {
    this.#options = options;
  }

  /** Call this when a request is started. */
  add(request: PendingRequest): void {
    if (this.#options.inOrder) this.#unanswered.push(request);
  }

  /** Resolves when all earlier requests are answered; null if they already are, or if answers are not sent in order. */
  whenEarlierAnswered(request: PendingRequest): Promise<void> | null {
    const first = this.#unanswered[0] ?? request;
    return first === request ? null : new Promise((resolve) => (request.onTurn = resolve));
  }

  /**
   * Call this with the answer of a request, or null if it has none. With `inOrder` the answer is held back until all earlier ones are sent.
   */
  submitAnswer(request: PendingRequest, answer: Frame | null): void {
    request.releaseSlot(); // it no longer counts against the limit of concurrent requests
    if (!this.#options.inOrder) return this.#send(request, answer);
    request.answer = answer;
    this.#sendReady();
  }

  /**
   * Sends the answers that are ready, up to the first request that is still unanswered, and resolves that request's
   * {@link whenEarlierAnswered}.
   */
  #sendReady(): void {
    const unanswered = this.#unanswered;
    // `answer` is undefined while the request runs, and null for a finished request that gets no answer.
    for (let first = unanswered[0]; first?.answer !== undefined; first = unanswered[0]) {
      unanswered.shift();
      this.#send(first, first.answer);
    }
    unanswered[0]?.onTurn?.();
  }

  /** Sends an answer. For a request without one (null), this only updates the metrics and calls `onRequestDone`. */
  #send(request: PendingRequest, answer: Frame | null): void {
    const { transport, stallDetector, shared, onRequestDone } = this.#options;
    const { clock, metrics } = shared;
    const nowMs = clock.monotonicMs();
    // The name is empty if the request could not be decoded.
    if (request.name !== "") metrics.answered(request.name, nowMs - request.arrivedMs);
    if (answer === null) return onRequestDone(request);
    let bytes = 0;
    for (const { length } of answer) bytes += length;
    request.chargeForAnswer(bytes);
    const isFetch = request.name === "Fetch" || request.name === "ShareFetch";
    const sentBefore = isFetch ? transport.traffic.sentBytes : 0;
    stallDetector.answerReady(nowMs, bytes);
    const sent = (): void => {
      const sentMs = clock.monotonicMs();
      if (isFetch) request.context.fetchSize.onWriteEnded(transport.traffic.sentBytes - sentBefore, sentMs - nowMs);
      stallDetector.answerRead(sentMs, bytes);
      onRequestDone(request);
    };
    const written = (): void => {
      // Only Node.js is known to report a write when the socket is done with its memory.
      request.isAnswerUnused = canReadIntoBuffers;
      sent();
    };
    // An answer to a disconnected client is dropped.
    transport.send(answer).then(written, sent);
  }
}
