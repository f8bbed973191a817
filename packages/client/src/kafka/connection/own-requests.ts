import { type DialledConnection, NetworkError, onAbort } from "@ottla/runtime";
import { kafka } from "@ottla/protocol";
import type { DialLimits } from "../../transport/transport.ts";

/** The requests of the connection layer go out one at a time, so one id is enough. All other requests have ids above 0. */
const OWN_CORRELATION_ID = -1;

/** Whether a response answers a request of {@link OwnRequests}. */
export function isOwnResponse(frame: Uint8Array): boolean {
  return frame[0] === 0xff && frame[1] === 0xff && frame[2] === 0xff && frame[3] === 0xff;
}

/** Sends the requests that set up a connection or renew its session, one at a time. */
export class OwnRequests {
  readonly #connection: Pick<DialledConnection, "send" | "closed">;
  readonly #clientId: string;
  readonly #signal: AbortSignal;
  readonly #onProgress: () => void;
  readonly #nextResponse: () => Promise<Uint8Array | undefined>;

  /** @param nextResponse resolves to undefined once the connection has ended */
  constructor(
    connection: Pick<DialledConnection, "send" | "closed">,
    nextResponse: () => Promise<Uint8Array | undefined>,
    { clientId, signal, onProgress }: DialLimits & { readonly clientId: string },
  ) {
    this.#connection = connection;
    this.#nextResponse = nextResponse;
    this.#clientId = clientId;
    this.#signal = signal;
    this.#onProgress = onProgress;
  }

  /** @throws NetworkError, MalformedFrame */
  async request<Request, Response>(api: kafka.Api<unknown, never, Request, Response>, version: number, body: Request): Promise<Response> {
    return kafka.decodeResponse(api, version, await this.exchange(api, version, body)).body;
  }

  /** Like {@link request}, but returns the response undecoded. */
  async exchange<Request>(api: kafka.Api<unknown, never, Request>, version: number, body: Request): Promise<Uint8Array> {
    const request = kafka.encodeRequest(api, version, { correlationId: OWN_CORRELATION_ID, clientId: this.#clientId }, body);
    const response = this.#nextResponse();
    // If sending fails, the connection ends, and `closed` says why.
    this.#connection.send(request).catch(() => {});
    const frame = await this.wait(api.name, response);
    if (frame === undefined) throw new NetworkError(await this.wait(api.name, this.#connection.closed));
    if (!isOwnResponse(frame)) throw new kafka.MalformedFrame(`the response to ${api.name} has another correlation id`);
    this.#onProgress();
    return frame;
  }

  /** Waits for a step of the exchange.
   * @throws NetworkError if the signal aborts first */
  wait<T>(what: string, step: Promise<T>): Promise<T> {
    const signal = this.#signal;
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        const timedOut = signal.reason instanceof Error && signal.reason.name === "TimeoutError";
        reject(new NetworkError({ kind: timedOut ? "timeout" : "closed-here", message: `${what} did not complete in time` }));
      };
      if (signal.aborted) giveUp();
      step.then(resolve, reject).finally(onAbort(signal, giveUp));
    });
  }
}
