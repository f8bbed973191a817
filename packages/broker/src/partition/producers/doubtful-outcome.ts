import type { Logger } from "@ottla/host";
import type { Gap } from "@ottla/log";
import type { pb } from "@ottla/protocol";
import type { Producers } from "./producers.ts";

/** Tells the operator about a transaction for which T1 cannot be proven. */
export function reportDoubtfulOutcome(
  logger: Logger,
  partition: string,
  { producerId, firstOffset }: Pick<pb.TransactionStart, "producerId" | "firstOffset">,
  why: string,
): void {
  logger.error(
    { partition, producerId, firstOffset },
    `The transaction of producer ${producerId} at offset ${firstOffset} of ${partition} may get another outcome than in its other partitions: ${why}. Compare it with the application's results`,
  );
}

/** For a state that skips offsets. If a transaction's marker was among them, the producer's next marker ends it. */
export function passGap(logger: Logger, partition: string, producers: Producers, gap: Pick<Gap, "from" | "until">): void {
  const { undecided } = producers.transactions;
  producers.forgetNumbers();
  const why = `offsets ${gap.from} to ${gap.until - 1} cannot be read, and its end marker may be among them`;
  for (const transaction of undecided) if (transaction.endOffset === -1) reportDoubtfulOutcome(logger, partition, transaction, why);
}
