import type { IncomingMessage } from "node:http";
import type { Readable, Transform } from "node:stream";
import { onAbort } from "@ottla/host";
import { createDecoder, isCompressed } from "./content-coding.ts";

/**
 * The decompressed body of a request, for one reader. Destroying it leaves the connection open, which still has to carry the response. It
 * is no stream, because setting one up costs more than parsing a small body.
 */
export class RequestBody implements AsyncIterableIterator<Buffer, undefined> {
  readonly #request: IncomingMessage;
  readonly #decoder: Transform | null;
  readonly #source: Readable;
  readonly #removeAbortListener: () => void;
  /** What has arrived and has not been read. The source is paused while that is more than its high-water mark. */
  #chunks: Buffer[] = [];
  #bytes = 0;
  #hasEnded = false;
  #failure: { readonly error: unknown } | null = null;
  #wake: (() => void) | null = null;

  /** @param signal destroys the body with its reason, because the rest of it may take hours to arrive
   * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE; the signal's reason if it has already aborted */
  constructor(request: IncomingMessage, signal: AbortSignal) {
    signal.throwIfAborted();
    const fail = (error: unknown): void => this.destroy(error);
    this.#request = request.on("error", fail);
    const coding = request.headers["content-encoding"] ?? "";
    this.#decoder = isCompressed(coding) ? createDecoder(coding) : null;
    this.#source = this.#decoder === null ? request : request.pipe(this.#decoder).on("error", fail);
    this.#source.on("data", (chunk: Buffer) => this.#add(chunk));
    this.#source.on("end", () => {
      this.#hasEnded = true;
      this.#wake?.();
    });
    this.#removeAbortListener = onAbort(signal, () => this.destroy(signal.reason));
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Buffer, undefined>> {
    if (this.#bytes === 0 && !this.#hasEnded && this.#failure === null) await new Promise<void>((resolve) => (this.#wake = resolve));
    if (this.#failure !== null) throw this.#failure.error;
    if (this.#bytes === 0) return this.return();
    const chunks = this.#chunks;
    const value = chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks);
    this.#chunks = [];
    this.#bytes = 0;
    if (this.#source.isPaused()) this.#source.resume();
    return { done: false, value };
  }

  return(): Promise<IteratorReturnResult<undefined>> {
    this.destroy();
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Unless the whole body has been read, its reader gets an error, so that it never takes a part of the body for the whole. */
  destroy(error?: unknown): void {
    if (this.#failure !== null) return;
    this.#removeAbortListener();
    if (!this.#hasEnded || this.#bytes > 0) this.#failure = { error: error ?? new Error("The body of the request was closed") };
    this.#chunks = [];
    this.#wake?.();
    if (this.#decoder !== null) {
      this.#request.unpipe(this.#decoder);
      this.#decoder.destroy();
    }
    // Some clients read the response only after they have sent everything, so the rest of the body is read and dropped.
    if (!this.#request.readableEnded) this.#request.resume();
  }

  #add(chunk: Buffer): void {
    if (this.#failure !== null || chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes >= this.#source.readableHighWaterMark) this.#source.pause();
    this.#wake?.();
  }
}
