import { BoundedMap } from "@ottla/host";

/** The limit of a connection never falls below this size. */
const FETCH_MIN_BYTES = 64 << 10;
/** The limit rises to at most this multiple of the last response, because buffers on the way make a short write look quick. */
const GROWTH_MAX = 2;
/**
 * A response should leave the socket within this time. It holds memory until then, and must reach its client well before the 30 s after
 * which Kafka's clients time out.
 */
const WRITE_TARGET_MS = 2500;
const REMEMBERED_CLIENTS_MAX = 1000;

/**
 * The last limit of each client whose link has been slow. A client that times out in the middle of a response connects again, and would
 * time out forever if each connection began without a limit.
 */
export type SlowClients = Map<string, number>;

export function newSlowClients(): SlowClients {
  return new BoundedMap(REMEMBERED_CLIENTS_MAX);
}

/**
 * How many bytes of records one connection gets in a response (ADR 0031). There is no limit until a response has been slow to leave the
 * socket. The time between two fetches does not count, because it is mostly the client's own work.
 */
export class FetchSize {
  readonly #slowClients: SlowClients;
  readonly #clientKey: () => string;
  /** Null until the connection's first fetch, when the client's id is known. */
  #limitBytes: number | null = null;

  /** @param clientKey returns what identifies the client across connections. A Kafka client names itself only with its requests */
  constructor(slowClients: SlowClients, clientKey: () => string) {
    this.#slowClients = slowClients;
    this.#clientKey = clientKey;
  }

  /** The setting fetch.max.bytes and the request's own limits apply on top of this. */
  get limitBytes(): number {
    return (this.#limitBytes ??= this.#slowClients.get(this.#clientKey()) ?? Infinity);
  }

  /** Call this when the response to a fetch has left the socket, or when its connection has ended before that.
   * @param sentBytes all bytes that the connection has sent since the response was ready */
  onWriteEnded(sentBytes: number, elapsedMs: number): void {
    const fittingBytes = Math.floor(sentBytes * Math.min(GROWTH_MAX, WRITE_TARGET_MS / Math.max(1, elapsedMs)));
    // A quick response shows only that the link carries at least that much: there may have been no more records.
    const limitBytes = Math.max(elapsedMs > WRITE_TARGET_MS ? FETCH_MIN_BYTES : this.limitBytes, fittingBytes);
    if (limitBytes === this.limitBytes) return;
    this.#limitBytes = limitBytes;
    this.#slowClients.set(this.#clientKey(), limitBytes);
  }
}
