import { ProtocolError } from "@ottla/protocol";

/** The memory that the decompressed batches of all readers in one thread may take together. It fits four of the largest. */
const TOTAL_BYTES = 256 << 20;
/** Each reader may take this much besides, so that readers of ordinary batches are never rejected. */
const FREE_BYTES = 8 << 20;

let heldBytes = 0;

/**
 * Counts decompressed batches until the result is disposed. A small batch may expand to 64 MiB, and a slow reader keeps it for as long as
 * it likes. For that reason a reader that finds no room is rejected instead of waiting.
 * @throws ProtocolError BROKER_NOT_AVAILABLE if other readers have taken the memory
 */
export function holdBatches(bytes: number): Disposable {
  const counted = Math.max(0, bytes - FREE_BYTES);
  if (heldBytes + counted > TOTAL_BYTES)
    throw new ProtocolError(
      "BROKER_NOT_AVAILABLE",
      `This node holds at most ${TOTAL_BYTES} bytes of large batches for its readers, and has no room for ${bytes} more; try again, or ask another node`,
    );
  heldBytes += counted;
  return { [Symbol.dispose]: () => void (heldBytes -= counted) };
}
