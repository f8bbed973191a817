import { type pb, ProtocolError } from "@ottla/protocol";
import { maxBatchBytes } from "@ottla/settings";

/** Reassembles a batch that the leader sends in chunks because it is too large for one replication frame. */
export class BatchReassembler {
  #batch: { readonly baseOffset: number; readonly bytes: Uint8Array; filled: number } | null = null;

  /** Discards an incomplete batch. */
  drop(): void {
    this.#batch = null;
  }

  /** Adds a chunk.
   * @returns the batch once it is complete, otherwise null
   * @throws ProtocolError CORRUPT_MESSAGE for a chunk that does not follow the one before */
  addChunk({ chunkAt, chunkOf, baseOffset }: pb.DataPart, bytes: Uint8Array, partition: string): Uint8Array | null {
    // The limit is maxBatchBytes, which applies to all topics, and not this topic's max.message.bytes: that may have been higher when the
    // batch was appended.
    if (chunkAt === 0 && chunkOf <= maxBatchBytes) this.#batch = { baseOffset, bytes: new Uint8Array(chunkOf), filled: 0 };
    const batch = this.#batch;
    if (batch === null || batch.baseOffset !== baseOffset || batch.filled !== chunkAt || chunkAt + bytes.length > batch.bytes.length) {
      throw new ProtocolError(
        "CORRUPT_MESSAGE",
        `Cannot reassemble a batch of ${chunkOf} bytes for ${partition}: the chunk with bytes ${chunkAt} to ${chunkAt + bytes.length} does not follow the previous chunk, or the batch exceeds the limit of ${maxBatchBytes} bytes`,
      );
    }
    batch.bytes.set(bytes, chunkAt);
    batch.filled += bytes.length;
    if (batch.filled < batch.bytes.length) return null;
    this.#batch = null;
    return batch.bytes;
  }
}
