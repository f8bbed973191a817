/** More than any server accepts. A larger size shows that the stream does not speak Kafka's protocol. */
const MAX_FRAME_BYTES = 256 * 1024 * 1024;

/** Splits a stream into frames: a size in 4 bytes, big-endian, then as many bytes. */
export class FrameSplitter {
  #parts: Uint8Array[] = [];
  #bytes = 0;
  #broken = false;

  /** Whether the stream does not speak Kafka's protocol. */
  get broken(): boolean {
    return this.#broken;
  }

  /** @returns the frames that `chunk` completes, without their sizes */
  push(chunk: Uint8Array): Uint8Array[] {
    if (this.#broken) return [];
    this.#parts.push(chunk);
    this.#bytes += chunk.length;
    const frames: Uint8Array[] = [];
    for (let size = this.#size(); size !== null && this.#bytes >= 4 + size; size = this.#size()) {
      const all = this.#joined();
      frames.push(all.subarray(4, 4 + size));
      this.#parts = [all.subarray(4 + size)];
      this.#bytes -= 4 + size;
    }
    return frames;
  }

  /** The bytes of a frame that is not complete yet. */
  partialFrame(): Uint8Array {
    return this.#joined();
  }

  /** The size of the next frame; null if its 4 bytes have not all arrived, or if it is impossible, which marks the stream as broken. */
  #size(): number | null {
    if (this.#bytes < 4) return null;
    const first = this.#parts[0];
    const all = first !== undefined && first.length >= 4 ? first : this.#joined();
    const size = new DataView(all.buffer, all.byteOffset).getInt32(0);
    if (size >= 0 && size <= MAX_FRAME_BYTES) return size;
    this.#broken = true;
    return null;
  }

  #joined(): Uint8Array {
    const [first] = this.#parts;
    if (this.#parts.length === 1 && first) return first;
    const all = Buffer.concat(this.#parts);
    this.#parts = [all];
    return all;
  }
}
