import { ProtocolError } from "@ottla/protocol";

/** Each reader may take this much besides, so that readers of ordinary batches are never rejected. */
const FREE_BYTES = 8 << 20;

/** The memory that the decompressed batches of all readers in this thread may take together. By default it fits four of the largest. */
let totalBytes = 256 << 20;
let heldBytes = 0;

export function limitHeldBatches(bytes: number): void {
  totalBytes = bytes;
}

/**
 * Counts decompressed batches until the result is disposed. A small batch may expand to 64 MiB, and a slow reader keeps it for as long as
 * it likes. For that reason a reader that finds no room is rejected instead of waiting.
 * @throws ProtocolError BROKER_NOT_AVAILABLE if other readers have taken the memory
 */
export function holdBatches(bytes: number): Disposable {
  const counted = Math.max(0, bytes - FREE_BYTES);
  // A batch that exceeds the whole budget can still be read, by one reader at a time.
  if (counted > 0 && heldBytes > 0 && heldBytes + counted > totalBytes)
    throw new ProtocolError(
      "BROKER_NOT_AVAILABLE",
      `This node holds at most ${totalBytes} bytes of large batches for its readers, and has no room for ${bytes} more; try again, or ask another node`,
    );
  heldBytes += counted;
  return { [Symbol.dispose]: () => void (heldBytes -= counted) };
}
