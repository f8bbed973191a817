import { type Gap, type Log, LogDamagedError } from "@ottla/log";
import type { BatchHeader } from "@ottla/protocol";

export type GapOffsets = Pick<Gap, "from" | "until" | "accepted">;

export interface LogVisitor {
  onBatch(header: BatchHeader, bytes: Uint8Array): void;
  onGap(gap: GapOffsets): void;
  /** Ends the walk after a batch. */
  isDone?(): boolean;
}

/** Visits the batches of a log from an offset to its end, and the gaps between them. */
export async function walkLog(log: Log, start: number, visitor: LogVisitor): Promise<void> {
  let from = start;
  // Reads skip the offsets that an operator has given up.
  const skipTo = (until: number, accepted = true): void => {
    if (until <= from) return;
    visitor.onGap({ from, until, accepted });
    from = until;
  };
  while (from < log.endOffset) {
    try {
      const { endOffset } = log;
      for await (const { header, bytes } of log.batches(from)) {
        skipTo(header.baseOffset);
        from = header.lastOffset + 1;
        visitor.onBatch(header, bytes);
        if (visitor.isDone?.() === true) return;
      }
      skipTo(endOffset);
    } catch (error) {
      if (!(error instanceof LogDamagedError)) throw error;
      skipTo(error.from);
      skipTo(error.until, false);
    }
  }
}

/** A quick test. If it is false, no offset from `from` on was given up. */
export function mayHaveGivenUp(log: Log, from: number): boolean {
  return from < log.sparseTo || log.hasAcceptedGapFrom(from);
}
