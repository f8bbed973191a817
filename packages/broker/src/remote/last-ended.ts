import { LogDamagedError } from "@ottla/log";
import { readEndMarker } from "@ottla/protocol";
import type { ChainWriter } from "@ottla/remote";
import type { Replica } from "../partition/replica.ts";

/**
 * Finds `lastEnded` of the transactions that are open at the end of an upload, for a later refill (see `TransactionNumbers`).
 * @returns the numbers by producer id; none for a transaction whose marker the leader has lost
 * @throws errors of the log, except for damage
 */
export async function findLastEnded(
  { log, producers }: Replica,
  { open, endOffset }: Pick<ChainWriter, "open" | "endOffset">,
): Promise<Map<number, number>> {
  const found = new Map<number, number>();
  if (open.length === 0 || !producers.matchesLog) return found;
  for (const { producerId, lastEnded } of producers.transactionsOpenBefore(endOffset)) found.set(producerId, lastEnded);

  // The others have ended since, and their own markers have their numbers.
  const ended = new Set(open.flatMap(({ producerId, lastEnded }) => (lastEnded !== undefined || found.has(producerId) ? [] : producerId)));
  if (ended.size === 0 || endOffset < log.startOffset) return found;
  await log.whenWritten(log.endOffset);
  try {
    for await (const { header, bytes } of log.batches(endOffset)) {
      const marker = header.isControl && ended.has(header.producerId) ? readEndMarker(header, bytes) : null;
      if (marker === null) continue;
      // A marker that begins a new epoch has number 0. It ends the last transaction of the old one, which needs no number to be told apart.
      found.set(header.producerId, Math.max(0, marker.number - 1));
      ended.delete(header.producerId);
      if (ended.size === 0) break;
    }
  } catch (error) {
    // Damage in later records must not hold up the upload of these.
    if (!(error instanceof LogDamagedError)) throw error;
  }
  return found;
}
