import { releaseBuffer, takeBuffer } from "@ottla/host";

/**
 * Owns the reused buffers into which a fetch reads its records (ADR 0006). Fresh ones would cause a full garbage collection for every
 * 64 MiB that consumers read.
 */
export class FetchBuffers {
  /** The buffers that hold records of the response. */
  #kept: Uint8Array[] = [];
  /** The buffers that were allocated for the partition that is being read now. */
  #taken: Uint8Array[] = [];

  readonly allocate = (bytes: number): Uint8Array => {
    const buffer = takeBuffer(bytes);
    this.#taken.push(buffer);
    return buffer;
  };

  /** Call this when a partition has been read. Buffers that hold none of its `records` return to the pool at once,
   * because the fetch's memory reservation covers only the response. */
  keepFor(records: readonly Uint8Array[]): void {
    if (this.#taken.length === 0) return;
    for (const buffer of this.#taken)
      if (records.some((part) => part.buffer === buffer.buffer)) this.#kept.push(buffer);
      else releaseBuffer(buffer);
    this.#taken = [];
  }

  /** Call this once nothing reads the records any more. If that is in doubt, leave the buffers to the garbage collector. */
  release(): void {
    for (const buffer of this.#kept) releaseBuffer(buffer);
    this.#kept = [];
  }
}
