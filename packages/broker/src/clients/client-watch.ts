import { LARGE_FRAME_BYTES } from "@ottla/host";
import type { Transport } from "./client-protocol.ts";

/** A connection is closed when a response or an unfinished request has made no progress for this long. */
const STALL_MAX_MS = 30_000;
/** Replaces {@link STALL_MAX_MS} while other clients wait for memory that this client holds. */
export const OTHERS_WAIT_MAX_MS = 5_000;
/** Progress is a whole message or this many bytes, so that a byte now and then does not keep a connection open. */
const PROGRESS_BYTES = 8 << 10;
/**
 * A client with fewer bytes of unread responses keeps {@link STALL_MAX_MS} while others wait. A client on a slow link holds at most one
 * batch of about 1 MB, and needs the time: Linux takes more bytes only when a third of the socket's buffer is free, which can take long.
 */
const LITTLE_MEMORY_BYTES = 1536 << 10;

/** What waits for a client. */
export interface Waiting {
  /** Whether other clients wait for memory for their responses. */
  readonly responses: boolean;
  /** Whether other clients wait for memory for their requests. */
  readonly requests: boolean;
  readonly shutdown: boolean;
}

/** When one direction of a connection last made progress. */
class Progress {
  lastMs: number;
  #bytes = 0;

  constructor(nowMs: number) {
    this.lastMs = nowMs;
  }

  /** @param bytes all bytes that have moved in this direction */
  update(nowMs: number, bytes: number): void {
    if (bytes - this.#bytes < PROGRESS_BYTES) return;
    this.#bytes = bytes;
    this.lastMs = nowMs;
  }
}

/** Notices a client that does not read its responses, or that stops in the middle of a request. A slow client is neither. */
export class StallDetector {
  readonly #transport: Pick<Transport, "arriving" | "traffic">;
  readonly #sending: Progress;
  readonly #receiving: Progress;
  #unreadBytes = 0;
  /** When a check first saw an unfinished request; null if there was none at the last check. */
  #arrivingSinceMs: number | null = null;

  constructor(transport: Pick<Transport, "arriving" | "traffic">, nowMs: number) {
    this.#transport = transport;
    this.#sending = new Progress(nowMs);
    this.#receiving = new Progress(nowMs);
  }

  /** When a request or a response last made progress. */
  get lastActiveMs(): number {
    return Math.max(this.#sending.lastMs, this.#receiving.lastMs);
  }

  requestArrived(nowMs: number): void {
    this.#receiving.lastMs = nowMs;
  }

  answerReady(nowMs: number, bytes: number): void {
    if (this.#unreadBytes === 0) this.#sending.lastMs = nowMs;
    this.#unreadBytes += bytes;
  }

  answerRead(nowMs: number, bytes: number): void {
    this.#unreadBytes -= bytes;
    this.#sending.lastMs = nowMs;
  }

  /** Call this about once a second.
   * @returns why the connection is to be closed, else null */
  whyStalled(nowMs: number, waiting: Waiting): string | null {
    const { traffic } = this.#transport;
    this.#sending.update(nowMs, traffic.sentBytes);
    this.#receiving.update(nowMs, traffic.receivedBytes);
    return this.#whyNotReading(nowMs, waiting) ?? this.#whyNotSending(nowMs, waiting);
  }

  #whyNotReading(nowMs: number, { responses, shutdown }: Waiting): string | null {
    const stalledMs = nowMs - this.#sending.lastMs;
    const delaysOthers = shutdown || (responses && this.#unreadBytes >= LITTLE_MEMORY_BYTES);
    if (this.#unreadBytes === 0 || stalledMs < (delaysOthers ? OTHERS_WAIT_MAX_MS : STALL_MAX_MS)) return null;
    return `it read no response for ${Math.round(stalledMs / 1000)} s`;
  }

  #whyNotSending(nowMs: number, { requests }: Waiting): string | null {
    const { arriving = null } = this.#transport;
    this.#arrivingSinceMs = arriving === null ? null : (this.#arrivingSinceMs ?? nowMs);
    if (arriving === null || this.#arrivingSinceMs === null) return null;
    const stalledMs = nowMs - Math.max(this.#arrivingSinceMs, this.#receiving.lastMs);
    const delaysOthers = requests && arriving.bytes > LARGE_FRAME_BYTES;
    if (stalledMs < (delaysOthers ? OTHERS_WAIT_MAX_MS : STALL_MAX_MS)) return null;
    return `its request stopped arriving after ${arriving.received} of ${arriving.bytes} bytes`;
  }
}
