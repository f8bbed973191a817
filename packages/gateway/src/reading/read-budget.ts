import { ProtocolError } from "@ottla/protocol";
import { FairShares } from "../fair-shares.ts";

/** Each reader may take this much besides, so that readers of ordinary batches are never rejected. */
const FREE_BYTES = 8 << 20;

/** The memory that the decompressed batches of one user's readers in this thread may take. By default it fits four of the largest. */
let held = new FairShares(256 << 20);

export function limitHeldBatches(bytes: number): void {
  if (bytes !== held.limit) held = new FairShares(bytes);
}

/**
 * Counts decompressed batches until the result is disposed. A small batch may expand to 64 MiB, and a slow reader keeps it for as long as
 * it likes. For that reason a reader that finds no room is rejected instead of waiting.
 * @throws ProtocolError BROKER_NOT_AVAILABLE if other readers have taken the memory
 */
export function holdBatches(owner: string, bytes: number): Disposable {
  const counted = Math.max(0, bytes - FREE_BYTES);
  // A batch that exceeds the whole budget can still be read, by one reader at a time.
  if (counted > 0 && held.owners > 0 && !held.hasRoom(owner, counted))
    throw new ProtocolError(
      "BROKER_NOT_AVAILABLE",
      `This node holds at most ${held.limit} bytes of large batches for a user's readers, less while other users read some, and has no room for ${bytes} more; try again, or ask another node`,
    );
  return held.hold(owner, counted);
}
