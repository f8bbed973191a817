import { LogDamagedError } from "@ottla/log";
import { readEndMarker } from "@ottla/protocol";
import type { ChainWriter } from "@ottla/remote";
import type { Replica } from "../partition/replica.ts";
import { isNumberUnknown } from "../transactions/unknown-number.ts";

/**
 * Finds `lastEnded` of the transactions that are open at the end of an upload, for a later refill (see `TransactionNumbers`).
 * @returns the numbers by producer id; none where the leader cannot tell
 * @throws errors of the log, except for damage
 */
export async function findLastEnded(
  replica: Replica,
  { open, endOffset }: Pick<ChainWriter, "open" | "endOffset">,
): Promise<Map<number, number>> {
  const { log, producers } = replica;
  const found = new Map<number, number>();
  const wanted = new Set(open.flatMap(({ producerId, lastEnded }) => (lastEnded === undefined ? producerId : [])));
  if (wanted.size === 0 || !producers.matchesLog) return found;
  const stillOpen = producers.transactionsOpenBefore(endOffset).filter(({ producerId }) => wanted.delete(producerId));
  const unknown = await Promise.all(stillOpen.map(({ producerId }) => isNumberUnknown(replica, producerId)));
  for (const [at, { producerId, lastEnded }] of stillOpen.entries()) if (unknown[at] === false) found.set(producerId, lastEnded);

  // The others have ended since, and their own markers have their numbers.
  if (wanted.size === 0 || endOffset < log.startOffset) return found;
  await log.whenWritten(log.endOffset);
  try {
    for await (const { header, bytes } of log.batches(endOffset)) {
      const marker = header.isControl && wanted.has(header.producerId) ? readEndMarker(header, bytes) : null;
      if (marker === null) continue;
      // A marker that begins a new epoch has number 0. A commit then ends the old epoch's only transaction, but an abort may end any.
      if (marker.number > 0 || marker.committed) found.set(header.producerId, Math.max(0, marker.number - 1));
      wanted.delete(header.producerId);
      if (wanted.size === 0) break;
    }
  } catch (error) {
    // Damage in later records must not hold up the upload of these.
    if (!(error instanceof LogDamagedError)) throw error;
  }
  return found;
}
