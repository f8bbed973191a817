import type { Http2Session } from "node:http2";
import { MAX_ROUND_TRIP_MS, SLOWEST_BYTES_PER_MS } from "../../traffic.ts";
import { bytesTakenBySystem, hasBlockedWrite } from "./socket-progress.ts";

/** The time from the acknowledgement of one ping to the next ping. */
const PING_INTERVAL_MS = 2000;
/** A peer is dead if nothing at all arrives from it for this long while a ping is unanswered. */
const SILENCE_MS = 2000;
/**
 * A distant peer gets this many round trips more. Other connections may fill the link's queue, where the ping then waits or is lost, and
 * TCP takes several such round trips to send it again. Failovers do not wait for this limit.
 */
const ALLOWED_ROUND_TRIPS = 10;
/** Assumed until the first ping is acknowledged: the round trip of the edge link. */
const UNKNOWN_ROUND_TRIP_MS = 600;
/** Silence is counted in checks, not on the clock, so that a pause of this process does not count against the peer. */
const CHECK_INTERVAL_MS = 500;
/** Node.js rejects further pings while this many are unanswered. */
const MAX_UNANSWERED_PINGS = 10;
/** The round trip is the quickest of this many pings. The others may have waited behind data. */
const ROUND_TRIP_SAMPLES = 3;
/** A peer without receipts may be silent while it receives our data. It gets time for that data at `SLOWEST_BYTES_PER_MS`, up to this limit. */
const MAX_TRANSFER_MS = 30_000;
/** More than pings and heartbeats bring between two checks. */
const BULK_BYTES = 4096;

export interface KeepaliveOptions {
  /** Used until the first ping is acknowledged. */
  readonly guessedRoundTripMs: number;
  /** Whether a peer that receives our data is known to confirm it. Other gRPC clients send no receipts. */
  expectsReceipts(): boolean;
  /** Must destroy the connection. */
  onTimeout(): void;
}

/**
 * Notices that the peer of an HTTP/2 connection has vanished or is frozen. It replaces the keepalive of grpc-js, which accepts only the
 * acknowledgement of its ping. On a slow link that waits behind the data, so here every byte that arrives answers a ping.
 */
export class Keepalive {
  /** Whether the connection was destroyed because the peer was silent. */
  hasTimedOut = false;
  readonly #connection: Http2Session;
  readonly #options: KeepaliveOptions;
  #roundTripsMs: number[] = [];
  #timer: NodeJS.Timeout | undefined;
  #unansweredPings = 0;
  #silentMs = 0;
  /** For how long the operating system has taken nothing of a blocked write. */
  #blockedMs = 0;
  /** The counters of the socket at the last check. */
  #checked = { bytesRead: 0, sentBytes: 0 };
  /** How many bytes were written before the last ping that the peer has acknowledged, and so have reached the peer. */
  #confirmedBytes = 0;

  constructor(connection: Http2Session, options: KeepaliveOptions) {
    this.#connection = connection;
    this.#options = options;
    connection.once("close", () => clearTimeout(this.#timer));
    this.#beginRound();
  }

  get roundTripMs(): number {
    return this.#roundTripsMs.length === 0 ? this.#options.guessedRoundTripMs : Math.min(...this.#roundTripsMs);
  }

  /** The bytes of all streams that the operating system has taken; 0 once the connection has ended. */
  get sentBytes(): number {
    return this.#isOpen ? bytesTakenBySystem(this.#connection.socket) : 0;
  }

  /** Node.js does not read an HTTP/2 connection while a write waits for room. Receipts and acknowledgements stay unseen until then. */
  get isDeaf(): boolean {
    return this.#isOpen && hasBlockedWrite(this.#connection.socket);
  }

  get #isOpen(): boolean {
    return !this.#connection.destroyed;
  }

  #beginRound(): void {
    if (!this.#isOpen) return;
    this.#silentMs = 0;
    this.#checked = { bytesRead: this.#connection.socket.bytesRead, sentBytes: this.sentBytes };
    this.#ping();
    this.#after(CHECK_INTERVAL_MS, () => this.#check());
  }

  #ping(): void {
    const { sentBytes } = this;
    this.#unansweredPings++;
    this.#connection.ping((error, durationMs) => {
      this.#unansweredPings--;
      if (error !== null) return;
      this.#confirmedBytes = sentBytes;
      this.#roundTripsMs = [...this.#roundTripsMs, durationMs].slice(-ROUND_TRIP_SAMPLES);
      this.#silentMs = 0;
      if (this.#unansweredPings === 0) this.#after(PING_INTERVAL_MS, () => this.#beginRound());
    });
  }

  #check(): void {
    if (!this.#isOpen) return;
    const { bytesRead } = this.#connection.socket;
    const { sentBytes } = this;
    const before = this.#checked;
    this.#checked = { bytesRead, sentBytes };
    const { isDeaf } = this;
    // The system makes room in large steps, which are many seconds apart after the bandwidth has dropped.
    this.#blockedMs = isDeaf && sentBytes === before.sentBytes ? this.#blockedMs + CHECK_INTERVAL_MS : 0;
    if (bytesRead > before.bytesRead) this.#silentMs = 0;
    else if (!isDeaf || this.#blockedMs > MAX_TRANSFER_MS) this.#silentMs += CHECK_INTERVAL_MS;
    const transferMs = this.#options.expectsReceipts()
      ? 0
      : Math.min(MAX_TRANSFER_MS, (sentBytes - this.#confirmedBytes) / SLOWEST_BYTES_PER_MS);
    const roundTripMs = this.#roundTripsMs.length === 0 ? Math.max(this.roundTripMs, UNKNOWN_ROUND_TRIP_MS) : this.roundTripMs;
    const leftMs = SILENCE_MS + transferMs + ALLOWED_ROUND_TRIPS * Math.min(roundTripMs, MAX_ROUND_TRIP_MS) - this.#silentMs;
    if (leftMs < CHECK_INTERVAL_MS / 2) {
      this.hasTimedOut = true;
      return this.#options.onTimeout();
    }
    // The peer's own ping may be waiting behind the data that it sends us, so it needs other bytes from us to see that we are alive.
    // We send no receipts on a stream that we read slowly, so we send a ping instead.
    const owesReceipt = bytesRead - before.bytesRead >= BULK_BYTES && sentBytes === before.sentBytes;
    if (owesReceipt && this.#unansweredPings < MAX_UNANSWERED_PINGS) this.#ping();
    this.#after(CHECK_INTERVAL_MS, () => this.#check());
  }

  #after(delayMs: number, run: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(run, delayMs).unref();
  }
}
