import type { Codecs, ProcessMemory, Random, Timer } from "@ottla/host";
import { type CompactionResult, CompactionStoppedError, dropSpareTable, Pace } from "@ottla/log";
import { type BrokerSettings, brokerSettings } from "@ottla/settings";
import type { Partition } from "../partition.ts";
import type { PartitionTaskOptions } from "../partitions.ts";

/** After checking this many partitions, the compactor yields to the event loop. */
const CHECKED_AT_ONCE = 200;
/** Length of the random salt for hashing record keys during a compaction. */
const SECRET_BYTES = 8;
/** A pause between two rounds is divided into steps of this length, so that a change of log.cleaner.backoff.ms takes effect soon. */
const PAUSE_STEP_MS = 5_000;
/** A smaller map is not worth the pause of a garbage collection. */
const WORTH_COLLECTING_BYTES = 4 << 20;

export interface CompactorOptions extends PartitionTaskOptions {
  readonly random: Random;
  readonly codecs: Codecs;
  /** The offset from which consumer groups still need the tombstones of a partition. Never rejects. */
  neededTombstonesFrom(partition: Partition, signal: AbortSignal): Promise<number>;
  readonly memory?: ProcessMemory | undefined;
  /** The default of log.cleaner.dedupe.buffer.size for this node's memory. */
  readonly defaultMapBytes: number;
}

/** Statistics of compaction since the broker started. */
export interface CompactionCounts {
  readonly compactions: number;
  readonly readBytes: number;
  readonly freedBytes: number;
  /** The largest dirty ratio of a log at the last check, from 0 to 1. */
  readonly maxDirtyRatio: number;
}

/** Compacts the logs of all partitions that need it, one at a time, the one with the highest dirty ratio first. */
export class Compactor {
  readonly #options: CompactorOptions;
  #timer: Timer | null = null;
  #running: Promise<void> = Promise.resolve();
  /** Throttles the I/O of the running compaction; null if none is running. */
  #pace: Pace | null = null;
  readonly #stopping = new AbortController();
  #counts: CompactionCounts = { compactions: 0, readBytes: 0, freedBytes: 0, maxDirtyRatio: 0 };

  constructor(options: CompactorOptions) {
    this.#options = options;
    this.#scheduleRound();
  }

  get counts(): CompactionCounts {
    return this.#counts;
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new Error("the broker is shutting down"));
    this.#timer?.cancel();
    this.#pace?.stop();
    await this.#running;
  }

  get #stopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  get #settings(): BrokerSettings {
    const { image, nodeId, defaultMapBytes } = this.#options;
    const planned = ["log.cleaner.dedupe.buffer.size", String(defaultMapBytes)] as const;
    return brokerSettings(new Map([planned, ...image.brokerDefaults(), ...image.brokerConfigs(nodeId)]));
  }

  /** Schedules the next round.
   * @param pausedMs how much of the pause between two rounds has already passed */
  #scheduleRound(pausedMs = 0): void {
    if (this.#stopped) return;
    const leftMs = Math.max(0, this.#settings.logCleanerBackoffMs - pausedMs);
    this.#timer = this.#options.clock.after(Math.min(leftMs, PAUSE_STEP_MS), () => {
      if (leftMs > PAUSE_STEP_MS) this.#scheduleRound(pausedMs + PAUSE_STEP_MS);
      else this.#running = this.#round().finally(() => this.#scheduleRound());
    });
  }

  /** Compacts until no log needs it. A log whose compaction fails is tried again in the next round. */
  async #round(): Promise<void> {
    await this.#sealOverdueSegments();
    const skipped = new Set<Partition>();
    for (let isIdle = true; ; isIdle = false) {
      const dirty = await this.#dirtyPartitions(skipped);
      // An idle node collects no garbage by itself, and so would keep the memory of the map for good.
      if (dirty.length === 0 && isIdle && dropSpareTable() >= WORTH_COLLECTING_BYTES) this.#options.memory?.collectGarbage();
      if (dirty.length === 0) return;
      for (const partition of dirty) {
        if (this.#stopped) return;
        // Check again, because compacting the earlier logs took time. A null ratio means that this log no longer needs compaction.
        if (partition.dirtyRatio(this.#options.clock.wallMs()) === null) continue;
        if (!(await this.#compact(partition))) skipped.add(partition);
      }
    }
  }

  /**
   * Closes the active segments that are older than max.compaction.lag.ms. Compaction skips the active segment, and normally an append
   * closes it, so a quiet partition would never be compacted.
   */
  async #sealOverdueSegments(): Promise<void> {
    const { partitions, clock, logger } = this.#options;
    for (const partition of partitions.all()) {
      if (this.#stopped) return;
      if (!partition.mayCompact || clock.wallMs() - partition.log.unsealedSinceMs <= partition.settings.maxCompactionLagMs) continue;
      await partition.log.sealSegments().catch((error: unknown) => {
        const name = nameOf(partition);
        logger.error({ partition: name, err: error }, `Cannot roll a new segment to compact the log of ${name}; trying again later`);
      });
    }
  }

  /** The partitions that need compaction, the one with the highest dirty ratio first. */
  async #dirtyPartitions(except: ReadonlySet<Partition>): Promise<Partition[]> {
    const { partitions, clock } = this.#options;
    const found: { partition: Partition; ratio: number }[] = [];
    for (const [at, partition] of partitions.all().entries()) {
      if (at % CHECKED_AT_ONCE === CHECKED_AT_ONCE - 1) await new Promise<void>((resolve) => clock.soon(resolve));
      if (this.#stopped) return [];
      const ratio = except.has(partition) ? null : partition.dirtyRatio(clock.wallMs());
      if (ratio !== null) found.push({ partition, ratio });
    }
    found.sort((a, b) => b.ratio - a.ratio);
    this.#counts = { ...this.#counts, maxDirtyRatio: found[0]?.ratio ?? 0 };
    return found.map(({ partition }) => partition);
  }

  /**
   * @returns false if there was nothing to compact, or the compaction failed or was stopped. The log is then skipped for the rest of the
   *   round.
   */
  async #compact(partition: Partition): Promise<boolean> {
    const keepsTombstonesFrom = await this.#options.neededTombstonesFrom(partition, this.#stopping.signal);
    if (this.#stopped || !partition.mayCompact) return false;
    const { clock, random, codecs, logger } = this.#options;
    const { logCleanerDedupeBufferSize: mapBytes } = this.#settings;
    const pace = new Pace(clock, () => this.#settings.logCleanerIoMaxBytesPerSecond);
    this.#pace = pace;
    const begunMs = clock.monotonicMs();
    const name = nameOf(partition);
    try {
      const done = await partition.compact(clock.wallMs(), {
        mapBytes,
        secret: random.bytes(SECRET_BYTES),
        codecs,
        pace,
        keepsTombstonesFrom,
      });
      if (done === null) return false;
      this.#recordCompaction(name, done, clock.monotonicMs() - begunMs);
      return true;
    } catch (error) {
      if (!(error instanceof CompactionStoppedError))
        logger.error({ partition: name, err: error }, `Cannot compact the log of ${name}, which keeps its old records; trying again later`);
      return false;
    } finally {
      this.#pace = null;
    }
  }

  #recordCompaction(partition: string, { from, until, formerBytes, bytes, readBytes }: CompactionResult, tookMs: number): void {
    const { compactions, freedBytes } = this.#counts;
    this.#counts = {
      ...this.#counts,
      compactions: compactions + 1,
      readBytes: this.#counts.readBytes + readBytes,
      freedBytes: freedBytes + formerBytes - bytes,
    };
    this.#options.logger.info(
      { partition, from, until, formerBytes, bytes, tookMs: Math.round(tookMs) },
      `Compacted the log of ${partition} up to offset ${until}: ${formerBytes} bytes became ${bytes}`,
    );
  }
}

function nameOf({ index, topicName }: Partition): string {
  return `partition ${index} of topic ${topicName}`;
}
