import { releaseBuffer, takeBuffer } from "@ottla/host";

/**
 * Owns the reused buffers into which a fetch reads its records (ADR 0006). Fresh ones would cause a full garbage collection for every
 * 64 MiB that consumers read.
 */
export class FetchBuffers {
  /** Those of the partitions that have been read. */
  #kept: Uint8Array[] = [];
  /** Those of the partition that is being read. */
  #taken: Uint8Array[] = [];

  readonly allocate = (bytes: number): Uint8Array => {
    const buffer = takeBuffer(bytes);
    this.#taken.push(buffer);
    return buffer;
  };

  /** Call this when a partition has been read. It releases what was read in vain, which no memory budget counts. */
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
