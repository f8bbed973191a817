import type { Logger } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { Replica } from "../partition/replica.ts";

/**
 * Whether a producer's open transaction counts as its first, although its first batch in the log continues a sequence. The log has missed
 * the earlier batches, and perhaps end markers with them. Never rejects.
 */
export async function isNumberUnknown({ log, producers }: Replica, producerId: number): Promise<boolean> {
  const firstOffset = producers.openSince(producerId);
  if (producers.hasEnded(producerId) || firstOffset < log.startOffset) return false;
  // A log that cannot be read is reported by its own reader.
  const first = await log
    .headers(firstOffset)
    .next()
    .catch(() => null);
  return (first?.value?.baseSequence ?? 0) > 0;
}

/** For an open transaction whose number is lost with its producer's previous end marker. */
export function reportUnknownNumber(
  logger: Logger,
  partition: string,
  { producerId, firstOffset }: Pick<pb.TransactionStart, "producerId" | "firstOffset">,
): void {
  logger.error(
    { partition, producerId, firstOffset },
    `The transaction of producer ${producerId} at offset ${firstOffset} of ${partition} may get another outcome than in its other partitions: the records that tell which transaction it is are gone. Compare it with the application's results`,
  );
}
