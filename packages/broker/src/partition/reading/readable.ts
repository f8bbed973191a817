/** Whether a reader gets all records below the high watermark, or only those below the last stable offset, without aborted ones. */
export type Isolation = "read_uncommitted" | "read_committed";

/** How far a partition can be read in one leader epoch. */
export interface ReadableRange {
  readonly epoch: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
}

/** The numbers of the isolation levels in a request. Kafka's protocol and ours use the same ones. */
export const READ_UNCOMMITTED = 0;
export const READ_COMMITTED = 1;

export function isolationOf(level: number): Isolation {
  return level === READ_COMMITTED ? "read_committed" : "read_uncommitted";
}

/** The offset up to which a reader with this isolation level may read, exclusive. */
export function readableEnd({ highWatermark, lastStableOffset }: Omit<ReadableRange, "epoch">, isolation: Isolation): number {
  return isolation === "read_committed" ? lastStableOffset : highWatermark;
}
