/** A ring buffer for bytes. Its memory is reused, so that the data in it cause no garbage collection. Data must be released oldest first.
 *
 * Bytes are numbered by a counter that never wraps around: the byte with the number n is at position n modulo the size. */
export class Ring {
  readonly #memory: Uint8Array;
  /** The number of the next free byte. Bytes that were skipped when the buffer wrapped around count too. */
  #taken = 0;
  /** All bytes below this number are free again. */
  #released = 0;

  /** The operating system assigns the memory page by page, so an unused part costs nothing. */
  constructor(sizeBytes: number) {
    this.#memory = new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer);
  }

  /** Copies bytes into the buffer.
   * @returns the copy, and the number to release it with; null if there is no contiguous free space */
  copy(bytes: Uint8Array): { readonly bytes: Uint8Array; readonly end: number } | null {
    const { length: size } = this.#memory;
    // An empty buffer starts again at position 0, so that all of its memory is contiguous.
    if (this.#released === this.#taken) this.#released = this.#taken = Math.ceil(this.#taken / size) * size;
    const untilEnd = size - (this.#taken % size);
    const start = bytes.length > untilEnd ? this.#taken + untilEnd : this.#taken;
    const end = start + bytes.length;
    if (end - this.#released > size) return null;
    this.#taken = end;
    this.#memory.set(bytes, start % size);
    return { bytes: this.view(end, bytes.length), end };
  }

  /** The bytes of a copy that is not released yet. */
  view(end: number, length: number): Uint8Array {
    const position = (end - length) % this.#memory.length;
    return this.#memory.subarray(position, position + length);
  }

  /** Releases everything that was copied up to `end`, which {@link copy} has returned. It may be overwritten from now on. */
  releaseUpTo(end: number): void {
    this.#released = end;
  }
}
