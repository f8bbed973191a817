import {
  type Address,
  delay,
  type DialledConnection,
  type Frame,
  type Logger,
  messageOf,
  NetworkError,
  type Reason,
  type Runtime,
  stallDeadline,
} from "@ottla/runtime";
import type { Sasl } from "../../transport/sasl-options.ts";
import type { ApiVersions } from "./api-versions.ts";
import { type Exchange, prepareExchange } from "./mechanisms.ts";
import { isOwnResponse, OwnRequests } from "./own-requests.ts";
import { authenticate, type SaslSession } from "./sasl.ts";

/** A session is renewed after this share of its lifetime. The rest is for the requests that are still on their way. */
const RENEW_AFTER_PERCENT = { min: 70, spread: 10 };
/** Kafka refuses a re-authentication within one second of the previous one. */
const MIN_INTERVAL_MS = 1_100;
/** The exchange fails after this long without progress. It may wait much longer behind responses that are still arriving. */
const MAX_SILENCE_MS = 30_000;

export interface ReauthenticationOptions {
  readonly host: Runtime;
  readonly logger: Logger;
  readonly label: string;
  readonly clientId: string;
  readonly versions: ApiVersions;
  readonly address: Address;
  readonly mechanism: string;
  readonly secret: Sasl["secret"];
}

/**
 * A connection whose SASL session expires (KIP-368). The first request that is sent late in the session starts a re-authentication, so an
 * idle connection costs nothing: brokers let an expired session be renewed too. The exchange queues behind the requests in flight, and new
 * requests are held back until it has finished, because the broker would take them for a part of it.
 */
export class ReauthenticatingConnection implements DialledConnection {
  readonly versions: ApiVersions;
  readonly closed: Promise<Reason>;
  readonly frames: AsyncIterable<Uint8Array>;
  readonly traffic: DialledConnection["traffic"];
  readonly #inner: DialledConnection;
  readonly #options: ReauthenticationOptions;
  readonly #ended = new AbortController();
  #renewAtMs = 0;
  #expiresMs = 0;
  #renewedMs = Number.NEGATIVE_INFINITY;
  /** Sends the requests that wait for the re-authentication; null while none is in progress. */
  #held: (() => void)[] | null = null;
  #onOwnResponse: ((frame: Uint8Array | undefined) => void) | null = null;

  constructor(inner: DialledConnection, session: SaslSession, options: ReauthenticationOptions) {
    this.#inner = inner;
    this.#options = options;
    this.versions = options.versions;
    this.traffic = inner.traffic;
    this.closed = inner.closed;
    this.frames = this.#othersResponses();
    this.#begin(session);
    void inner.closed.then((reason) => this.#ended.abort(new NetworkError(reason)));
  }

  send(frame: Frame): Promise<void> {
    if (this.#held === null) {
      if (this.#options.host.clock.monotonicMs() < this.#renewAtMs || this.#ended.signal.aborted) return this.#inner.send(frame);
      this.#held = [];
      void this.#renew().then(() => this.#release());
    }
    const held = this.#held;
    return new Promise((resolve) => held.push(() => resolve(this.#inner.send(frame))));
  }

  close(reason?: { code: string; message: string }): void {
    this.#inner.close(reason);
  }

  async *#othersResponses(): AsyncGenerator<Uint8Array, void> {
    for await (const frame of this.#inner.frames) {
      const onOwnResponse = this.#onOwnResponse;
      if (onOwnResponse === null || !isOwnResponse(frame)) yield frame;
      else {
        this.#onOwnResponse = null;
        onOwnResponse(frame);
      }
    }
  }

  #begin({ startedMs, lifetimeMs }: SaslSession): void {
    const percent = RENEW_AFTER_PERCENT.min + this.#options.host.random.below(RENEW_AFTER_PERCENT.spread);
    this.#renewAtMs = startedMs + (lifetimeMs * percent) / 100;
    this.#expiresMs = startedMs + lifetimeMs;
  }

  /** Never rejects: a failure closes the connection, and the next one reports it if it lasts. */
  async #renew(): Promise<void> {
    const { host, label, clientId, versions, mechanism } = this.#options;
    const { clock } = host;
    const limit = stallDeadline(clock, MAX_SILENCE_MS, "Re-authentication", this.#ended.signal);
    limit.watch(this.traffic);
    const nextResponse = (): Promise<Uint8Array | undefined> => new Promise((resolve) => (this.#onOwnResponse = resolve));
    const own = new OwnRequests(this.#inner, nextResponse, { clientId, signal: limit.signal, onProgress: () => limit.onProgress() });
    try {
      const tooEarlyMs = this.#renewedMs + MIN_INTERVAL_MS - clock.monotonicMs();
      if (tooEarlyMs > 0) await delay(clock, tooEarlyMs, limit.signal);
      const exchange = await this.#prepare(own);
      if (exchange === null) return;
      this.#begin(await authenticate(own, { clock, versions, mechanism }, exchange));
      this.#renewedMs = clock.monotonicMs();
    } catch (error) {
      this.#inner.close({ code: "REAUTHENTICATION_FAILED", message: `cannot re-authenticate with ${label}: ${messageOf(error)}` });
    } finally {
      limit.cancel();
    }
  }

  /** Null if the token function has failed, and the session has time left for another attempt. */
  async #prepare(own: OwnRequests): Promise<Exchange | null> {
    const { host, logger, label, mechanism, secret } = this.#options;
    try {
      return await own.wait("The token function", prepareExchange(this.#options, mechanism, secret));
    } catch (error) {
      const nowMs = host.clock.monotonicMs();
      const leftMs = this.#expiresMs - nowMs;
      if (leftMs < 2 * MIN_INTERVAL_MS || this.#ended.signal.aborted) throw error;
      logger.warn({ broker: label, error: messageOf(error) }, "cannot get a new token; using the previous one meanwhile");
      this.#renewAtMs = nowMs + leftMs / 4;
      return null;
    }
  }

  #release(): void {
    const held = this.#held ?? [];
    this.#held = null;
    for (const send of held) send();
  }
}
