import type { Clock, Logger, Timer } from "@ottla/host";
import { Limiter } from "@ottla/host";
import type { Tiering } from "../../tiered/tiering.ts";
import type { Leader } from "../leader/leader.ts";
import type { Partition } from "../partition.ts";
import type { Partitions } from "../partitions.ts";

/** After checking this many partitions, there is a pause for other work. */
const PARTITIONS_PER_BATCH = 100;
const PAUSE_MS = 10;
/** Limit on the partitions that delete segments at the same time. Each of them waits for its followers. */
const DELETING_MAX = 16;

interface RetentionListener {
  /** Called before each check of all partitions. */
  onCheck(): void;
  /** Called after each check of all partitions with those that have lost records, if any have. It must not reject. */
  onDeleted(partitions: readonly Partition[]): Promise<void>;
}

/** Applies retention.ms and retention.bytes to all partitions, a few at a time, every `intervalMs`. */
export class Retention {
  readonly #clock: Clock;
  readonly #partitions: Partitions;
  readonly #tiering: Tiering;
  readonly #intervalMs: number;
  readonly #logger: Logger;
  readonly #listener: RetentionListener;
  /** The partitions that have lost records since `onDeleted` was last called. */
  readonly #shortened = new Set<Partition>();
  #isReporting = false;
  readonly #slots = new Limiter(DELETING_MAX);
  #timer: Timer | null = null;
  #running: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(clock: Clock, partitions: Partitions, tiering: Tiering, intervalMs: number, logger: Logger, listener: RetentionListener) {
    this.#listener = listener;
    this.#clock = clock;
    this.#partitions = partitions;
    this.#tiering = tiering;
    this.#intervalMs = intervalMs;
    this.#logger = logger;
    this.#scheduleSweep();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    await this.#running;
  }

  #scheduleSweep(): void {
    if (this.#stopped) return;
    this.#timer = this.#clock.after(this.#intervalMs, () => {
      this.#listener.onCheck();
      this.#sweep(this.#partitions.all().toReversed());
    });
  }

  /** Applies retention to the next batch of partitions, and schedules the rest.
   * @param left the partitions still to check; they are taken from the end of the list */
  #sweep(left: Partition[]): void {
    const batch = left.splice(-PARTITIONS_PER_BATCH);
    this.#running = Promise.all(batch.map((partition) => this.#slots.run(() => this.#applyRetention(partition)))).then(() => {
      if (this.#stopped) return;
      if (left.length > 0) return void (this.#timer = this.#clock.after(PAUSE_MS, () => this.#sweep(left)));
      this.#reportDeletions();
      this.#scheduleSweep();
    });
  }

  /** Retention does not wait for the report, which may depend on the controllers. */
  #reportDeletions(): void {
    if (this.#isReporting || this.#shortened.size === 0) return;
    this.#isReporting = true;
    void this.#listener.onDeleted([...this.#shortened]).finally(() => (this.#isReporting = false));
    this.#shortened.clear();
  }

  async #applyRetention(partition: Partition): Promise<void> {
    if (this.#stopped) return;
    // The sweep does not wait for the object store.
    if (partition.leader?.mayBeTiered === true)
      this.#tiering.startRetention(partition, () => {
        this.#shortened.add(partition);
        if (!this.#stopped) this.#reportDeletions();
      });
    try {
      const deleted = await partition.applyRetention(this.#clock.wallMs());
      if (deleted === 0) return;
      this.#shortened.add(partition);
      this.#logger.info(
        { topic: partition.topicName, partition: partition.index, segments: deleted, startOffset: partition.log.startOffset },
        `Retention deleted ${deleted} segments of partition ${partition.index} of topic ${partition.topicName}`,
      );
    } catch (error) {
      this.#logger.error(
        { topic: partition.topicName, partition: partition.index, err: error },
        `Cannot apply retention to partition ${partition.index} of topic ${partition.topicName}; trying again at the next check`,
      );
    }
  }
}

/** Deletes a leader's segments that have passed retention.ms or retention.bytes and are below the high watermark. The default
 * retention.ms spares what a share group has not finished.
 * @param isLeading whether the replica still leads
 * @returns the number of deleted segments */
export async function deleteExpiredSegments(leader: Leader, nowMs: number, isLeading: () => boolean): Promise<number> {
  const { replica, deletions } = leader;
  const { log, producers, environment } = replica;
  if (nowMs < replica.settings.retentionPausedUntilMs) return 0;
  const expiredTo = log.startAfterRetention(nowMs, replica.highWatermark);
  if (expiredTo <= log.startOffset) return 0;
  const heldFrom = await environment.shareHolds.heldFrom(leader, expiredTo);
  if (!isLeading()) return 0;
  // Only batches that a producer snapshot covers may be deleted, or a restart would lose their producers' sequence numbers.
  // So save a snapshot first, if there is something to delete.
  if (log.startAfterRetention(nowMs, expiredTo, heldFrom) > Math.max(log.startOffset, producers.snapshotOffset)) await producers.save();
  const start = log.startAfterRetention(nowMs, Math.min(expiredTo, producers.snapshotOffset), heldFrom);
  if (start <= log.startOffset) return 0;
  if (environment.backup !== null) await environment.backup.release(leader, start);
  if (leader.mayBeTiered) return 0;
  // The followers delete first. Otherwise, after a failover, the new leader could return records that consumers already know to be deleted.
  await deletions.deleteAtFollowers(start);
  if (!isLeading()) return 0;
  const { deletedSegments } = await log.applyRetention(nowMs, start);
  return deletedSegments;
}
