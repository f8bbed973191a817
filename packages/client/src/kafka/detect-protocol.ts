import {
  abortable,
  type Address,
  deadline,
  DETECTION_CLIENT_ID,
  type DialledConnection,
  NetworkError,
  onAbort,
  type Reason,
} from "@ottla/runtime";
import { explainNoAnswer } from "./connection/dial-errors.ts";
import { dial, negotiate, type Target } from "./connection/dial.ts";
import type { Protocol } from "../transport/transport.ts";

/** The preface of an HTTP/2 client, with an empty SETTINGS frame (RFC 9113 §3.4). */
const HTTP2_PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0", "latin1");
/** Enough for a gRPC server to answer, and one byte too little for Kafka to read a length, so neither logs a warning. */
const HARMLESS_GREETING = HTTP2_PREFACE.subarray(0, 3);
/** How long a gRPC server gets to answer, in addition to the time that connecting has taken. */
const SILENCE_MS = 100;
/** The same for the last question, which only an address that is not a working broker gets. */
const LAST_SILENCE_MS = 1_000;

/**
 * Finds out which protocol an address speaks, without credentials. Only an answer decides: ALPN or a SETTINGS frame for gRPC, an ApiVersions
 * response for Kafka. Silence and closed connections only lead to the next question.
 * @param others the client's other bootstrap addresses. If one of them speaks gRPC, that is the result: the list names listeners of both
 *   kinds, and gRPC offers more
 * @throws NetworkError, or ProtocolError if a retry cannot help
 */
export async function detectProtocol(options: Omit<Target, "clientId">, others: readonly Address[]): Promise<Protocol> {
  const done = new AbortController();
  const stopListening = onAbort(options.signal, () => done.abort(options.signal.reason));
  const target = { ...options, clientId: DETECTION_CLIENT_ID, signal: done.signal };
  try {
    return await new Questions(target).ask(others);
  } catch (error) {
    if (error instanceof NetworkError && isHttp2(error.reason)) return "grpc";
    throw await explainNoAnswer(target, error);
  } finally {
    stopListening();
    done.abort();
  }
}

/** The connections of one detection. They are closed when the signal of the target aborts. */
class Questions {
  readonly #target: Target;
  /** Resolves as soon as any connection has an answer in HTTP/2, however late. */
  readonly #grpc: Promise<"grpc">;
  #onHttp2 = (): void => {};

  constructor(target: Target) {
    this.#target = target;
    this.#grpc = new Promise((resolve) => (this.#onHttp2 = () => resolve("grpc")));
  }

  async ask(others: readonly Address[]): Promise<Protocol> {
    const target = this.#target;
    const { clock } = target.host;
    const startedMs = clock.monotonicMs();
    await this.#greet(target.address, HARMLESS_GREETING);
    const connectMs = clock.monotonicMs() - startedMs;
    const halfMs = (SILENCE_MS + connectMs) / 2;
    if (await this.#hearsHttp2Within(halfMs)) return "grpc";
    for (const address of others) this.#greet(address, HARMLESS_GREETING).catch(() => {});
    if (await this.#hearsHttp2Within(halfMs)) return "grpc";
    try {
      return await Promise.race([this.#grpc, this.#askForVersions()]);
    } catch (error) {
      if (!(error instanceof NetworkError) || isHttp2(error.reason) || target.signal.aborted) throw error;
      // A proxy that serves both versions of HTTP waits for the whole preface.
      const last = await this.#greet(target.address, HTTP2_PREFACE).catch(() => null);
      if (last !== null && (await this.#hearsHttp2Within(LAST_SILENCE_MS + connectMs, last))) return "grpc";
      throw error;
    }
  }

  async #askForVersions(): Promise<"kafka"> {
    (await negotiate(this.#target)).close();
    return "kafka";
  }

  /** Null if the TLS handshake has already shown whether the server speaks HTTP/2. */
  async #greet(address: Address, greeting: Uint8Array): Promise<DialledConnection | null> {
    const { signal } = this.#target;
    // A connection to another address says nothing about this one.
    const onProgress = address === this.#target.address ? this.#target.onProgress : () => {};
    try {
      const connection = await dial({ ...this.#target, address, onProgress }, { greeting, offerHttp2: true });
      if (signal.aborted) connection.close();
      else onAbort(signal, () => connection.close());
      void connection.closed.then((reason) => isHttp2(reason) && this.#onHttp2());
      return connection;
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error;
      if (isHttp2(error.reason)) this.#onHttp2();
      else if (error.reason.tls?.code !== "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL") throw error;
      return null;
    }
  }

  /** @param connection its end ends the wait too */
  async #hearsHttp2Within(waitMs: number, connection?: DialledConnection): Promise<boolean> {
    const { host, signal, onProgress } = this.#target;
    const limit = deadline(host.clock, waitMs, "Waiting for HTTP/2", signal);
    const answers = [this.#grpc.then(() => true), ...(connection === undefined ? [] : [connection.closed.then(isHttp2)])];
    const heard = await abortable(Promise.race(answers), limit.signal).catch(() => false);
    limit.cancel();
    // The wait was this client's choice, so it must not use up the time for the next step.
    onProgress();
    return heard;
  }
}

function isHttp2({ code }: Reason): boolean {
  return code === "HTTP2";
}
