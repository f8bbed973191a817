import type { TopicPartition } from "../../records.ts";
import type { Cursor } from "./partition.ts";
import type { Partitions } from "./partitions.ts";

/** Decides which partitions a consumer reads: those that the program names, or those that its group gives it. */
export interface PartitionSource {
  /** The partitions that the consumer reads now, with their positions and fetched records. */
  readonly partitions: Partitions;
  /** Whether the partitions have been found. */
  readonly hasStarted: boolean;
  /** Finds the partitions, unless that is done already. */
  start(): Promise<void>;
  /**
   * Waits for the next records. Calls `start` first if necessary.
   * @returns decoded records of one partition, with the index of the next one to deliver; null at the end, or when the signal has aborted
   */
  next(signal?: AbortSignal): Promise<Cursor | null>;
  /** Pauses or resumes the chosen partitions, or all. */
  pause(chosen: readonly TopicPartition[] | undefined, paused: boolean): void;
}
