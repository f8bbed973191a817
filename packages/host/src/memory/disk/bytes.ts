const MIN_CAPACITY_BYTES = 4096;

/** The content of a simulated file. Gaps read as zeros. Copies share their memory until one of them changes. */
export class Bytes {
  /** Bytes beyond the buffer are zero, so a file of zeros, such as reserved space, takes no memory. */
  #buffer = new Uint8Array(0);
  #size = 0;
  #shared = false;

  get size(): number {
    return this.#size;
  }

  write(data: Uint8Array, at: number): void {
    if (at < this.#buffer.byteLength || !isZero(data)) {
      this.#reserve(at + data.byteLength);
      this.#buffer.set(data, at);
    }
    this.#size = Math.max(this.#size, at + data.byteLength);
  }

  read(into: Uint8Array, at: number): number {
    const length = Math.max(0, Math.min(into.byteLength, this.#size - at));
    const stored = this.#buffer.subarray(at, at + length);
    into.set(stored);
    into.fill(0, stored.byteLength, length);
    return length;
  }

  resize(size: number): void {
    if (size < this.#size) {
      this.#reserve(size);
      this.#buffer.fill(0, size, this.#size);
    }
    this.#size = size;
  }

  flipBit(at: number, bit: number): void {
    this.#reserve(this.#size);
    this.#buffer[at] = (this.#buffer[at] ?? 0) ^ (1 << bit);
  }

  copyFrom(other: Bytes): void {
    this.#buffer = other.#buffer;
    this.#size = other.#size;
    this.#shared = other.#shared = true;
  }

  /** Makes the buffer writable up to `size`: grows it if it is too small, and copies it if it is shared. */
  #reserve(size: number): void {
    if (!this.#shared && size <= this.#buffer.byteLength) return;
    const grown = new Uint8Array(
      size <= this.#buffer.byteLength ? this.#buffer.byteLength : Math.max(size, 2 * this.#buffer.byteLength, MIN_CAPACITY_BYTES),
    );
    grown.set(this.#buffer.subarray(0, this.#size));
    this.#buffer = grown;
    this.#shared = false;
  }
}

export function isZero(data: Uint8Array): boolean {
  // All bytes are zero if the first one is and each equals the one before it.
  return data[0] === 0 && Buffer.compare(data.subarray(1), data.subarray(0, -1)) === 0;
}
