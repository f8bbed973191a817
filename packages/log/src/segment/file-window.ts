import type { ReadableFile } from "./unreadable.ts";

/** The size of the buffer, unless a caller asks for more at once. */
export const WINDOW_BYTES = 1 << 20;

/** Reads a file from front to back through one buffer. The next call of `readAt` may overwrite a returned view. */
export class FileWindow {
  readonly #file: ReadableFile;
  /** The position at which reading ends. */
  readonly limit: number;
  #buffer = new Uint8Array(0);
  /** The position in the file of the buffer's first byte. */
  #position = 0;
  /** How many bytes of the buffer are filled. */
  #length = 0;

  constructor(file: ReadableFile, limit: number) {
    this.#file = file;
    this.limit = limit;
  }

  /** Returns the bytes if they are in the buffer, else null. */
  peek(position: number, length: number): Uint8Array | null {
    const at = position - this.#position;
    return at >= 0 && at + length <= this.#length ? this.#buffer.subarray(at, at + length) : null;
  }

  /** Reads the bytes. Returns null if the file ends before them. */
  async readAt(position: number, length: number): Promise<Uint8Array | null> {
    if (position + length > this.limit) return null;
    const buffered = this.peek(position, length);
    if (buffered !== null) return buffered;
    const wanted = Math.min(Math.max(length, WINDOW_BYTES), this.limit - position);
    if (this.#buffer.length < wanted) this.#buffer = new Uint8Array(wanted);
    // The read overwrites the buffer, so the buffer counts as empty until the read has succeeded.
    this.#length = 0;
    this.#length = await this.#file.read(this.#buffer.subarray(0, wanted), position);
    this.#position = position;
    return this.peek(position, length);
  }
}
