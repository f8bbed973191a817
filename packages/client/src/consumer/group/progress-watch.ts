import type { Clock, Logger, Timer } from "@ottla/runtime";
import type { Partition } from "../partition.ts";
import type { Partitions } from "../partitions.ts";
import type { GroupSettings } from "./settings.ts";

/** The longest time between two checks. */
const MAX_INTERVAL_MS = 10_000;

export interface ProgressWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly group: GroupSettings;
  readonly partitions: Partitions;
  /** Called when no `for await` loop or `consumer.run` has read from the consumer for `rebalanceTimeoutMs`. */
  readonly onNoReader: () => void;
}

/**
 * Detects a group member that holds partitions but makes no progress: either no `for await` loop or `run` reads from it, or a callback
 * never returns.
 */
export class ProgressWatch {
  readonly #options: ProgressWatchOptions;
  /**
   * For each partition with a record in progress: the offset after its last processed record, and since when that offset has not changed.
   */
  readonly #inProgress = new Map<Partition, { readonly processed: number; readonly sinceMs: number; reported: boolean }>();
  #timer: Timer | null = null;
  #noReaderSinceMs: number | null = null;
  /** Whether a loop or `run` is active. */
  isReaderActive = false;

  constructor(options: ProgressWatchOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, group } = this.#options;
    this.#timer?.cancel();
    this.#timer = clock.after(Math.min(MAX_INTERVAL_MS, group.rebalanceTimeoutMs / 4), () => {
      this.start();
      this.#check(clock.monotonicMs());
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#noReaderSinceMs = null;
    this.#inProgress.clear();
  }

  #check(nowMs: number): void {
    const { group, partitions, onNoReader } = this.#options;
    this.#noReaderSinceMs = this.isReaderActive ? null : (this.#noReaderSinceMs ?? nowMs);
    if (this.#noReaderSinceMs !== null && nowMs - this.#noReaderSinceMs >= group.rebalanceTimeoutMs) return onNoReader();
    for (const partition of this.#inProgress.keys()) if (!partition.processing.isActive) this.#inProgress.delete(partition);
    for (const partition of partitions.all.filter(({ processing }) => processing.isActive)) this.#checkRecord(partition, nowMs);
  }

  #checkRecord(partition: Partition, nowMs: number): void {
    const { logger, group } = this.#options;
    const { processed, label } = partition;
    const seen = this.#inProgress.get(partition);
    if (seen?.processed !== processed) this.#inProgress.set(partition, { processed, sinceMs: nowMs, reported: false });
    else if (!seen.reported && nowMs - seen.sinceMs >= group.rebalanceTimeoutMs) {
      seen.reported = true;
      const what = `the record of ${label} at offset ${processed} has been in progress for more than ${group.rebalanceTimeoutMs} ms`;
      logger.error({ group: group.group, partition: label, offset: processed }, `${what}: its callback may be stuck`);
    }
  }
}
