import type { Logger } from "@ottla/host";
import type { pb } from "@ottla/protocol";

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
