import type { Clock, Disk, Logger, Timer } from "@ottla/host";
import { resolveMinFreeBytes } from "@ottla/protocol";
import { isDiskFull } from "../errors.ts";
import { Reserve, RESERVE_BYTES, RESERVE_PARTS } from "./reserve.ts";

const MIB = 1 << 20;
const POLL_MS = 5_000;
/** The pause between two measurements while the space is low, or a part of the reserve is missing. */
const FAST_POLL_MS = 500;

export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** The value of log.min.free.bytes, with its automatic default resolved. */
  readonly limitBytes: number;
  /** Whether the free space is below the limit. Appends should be refused meanwhile. */
  readonly low: boolean;
  /**
   * Whether the free space has fallen below a second threshold of a few MB; see {@link fullBelow}. Stays true until `low` is false again.
   * Meanwhile even followers should not append: deleting data involves writes too, and the last free bytes are kept for those.
   */
  readonly full: boolean;
}

export interface FreeSpaceOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly directory: string;
  readonly minFreeBytes: number;
  readonly logger: Logger;
}

/**
 * Watches the free space of the file system, and keeps a {@link Reserve}: a file whose space is released, part by part, when the disk is
 * full.
 */
export class FreeSpace {
  readonly #options: FreeSpaceOptions;
  readonly #reserve: Reserve;
  #space: DiskSpace = { freeBytes: 0, totalBytes: 0, limitBytes: 0, low: false, full: false };
  #timer: Timer | null = null;
  #polling: Promise<void> | null = null;
  #bytesSincePoll = 0;
  #hasWarnedOfFullDisk = false;
  #closed = false;

  private constructor(options: FreeSpaceOptions, reserve: Reserve) {
    this.#options = options;
    this.#reserve = reserve;
  }

  static async open(options: FreeSpaceOptions): Promise<FreeSpace> {
    const watch = new FreeSpace(options, await Reserve.open(options.disk, options.directory));
    await watch.#measure();
    watch.#schedulePoll();
    return watch;
  }

  get space(): DiskSpace {
    return this.#space;
  }

  /** Measures the free space now. Concurrent calls share one measurement. */
  poll(): Promise<void> {
    this.#polling ??= this.#pollNow().finally(() => (this.#polling = null));
    return this.#polling;
  }

  /** Counts written bytes, and measures again before they can take the free space below the next threshold (`low` or `full`). */
  onBytesWritten(bytes: number): void {
    this.#bytesSincePoll += bytes;
    const { freeBytes, limitBytes, low, full } = this.#space;
    // Measure again when half of the space above the next threshold has been written. The minimums prevent constant measuring close to a
    // threshold.
    const pollAfterBytes = low ? Math.max(MIB / 8, (freeBytes - fullBelow(limitBytes)) / 2) : Math.max(MIB, (freeBytes - limitBytes) / 2);
    if (!full && this.#bytesSincePoll >= pollAfterBytes) void this.poll();
  }

  /**
   * Measures how many bytes compaction may write. Normally that is the free space above the limit, so that compaction does not cause
   * appends to be refused. While they are refused anyway, it is half of the free space.
   */
  async spareBytes(): Promise<number> {
    await this.poll();
    const { freeBytes, limitBytes, low } = this.#space;
    return low ? freeBytes / 2 : freeBytes - limitBytes;
  }

  /**
   * Runs a write that is needed to free space. If the disk is full, the write is repeated after a part of the reserve was released, until
   * it succeeds or the reserve is used up.
   */
  async withReserve<T>(write: () => Promise<T>): Promise<T> {
    // Count the attempts, because the reserve may never run out: when a disk quota is exceeded, the file system still reports free space,
    // so polling keeps refilling the reserve.
    for (let left = RESERVE_PARTS; ; left--) {
      try {
        return await write();
      } catch (error) {
        if (!isDiskFull(error) || left === 0 || !(await this.#reserve.releasePart())) throw error;
        this.#onDiskFull();
      }
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await this.#polling;
  }

  async #pollNow(): Promise<void> {
    this.#timer?.cancel();
    try {
      await this.#measure();
      if (!this.#reserve.isFullyAllocated && !this.#closed) await this.#fillReserve();
    } catch (error) {
      this.#options.logger.warn(
        { err: error, path: this.#options.directory },
        "Cannot measure the free space; the last known value is used",
      );
    }
    this.#schedulePoll();
  }

  async #measure(): Promise<void> {
    const { disk, directory, minFreeBytes, logger } = this.#options;
    this.#bytesSincePoll = 0;
    const { freeBytes, totalBytes } = await disk.space(directory);
    const limitBytes = resolveMinFreeBytes(minFreeBytes, totalBytes);
    const low = freeBytes < limitBytes;
    if (low !== this.#space.low)
      logger.warn(
        { path: directory, freeBytes, limitBytes },
        low
          ? `The disk is almost full: ${freeBytes} bytes are free at ${directory}, and log.min.free.bytes is ${limitBytes}. Brokers refuse writes from producers below that limit. Grow the disk, or run \`ottla cluster status\` to see which topics fill it`
          : `The disk has enough space again: ${freeBytes} bytes are free at ${directory}`,
      );
    const full = freeBytes < fullBelow(limitBytes) || (this.#space.full && low);
    this.#space = { freeBytes, totalBytes, limitBytes, low, full };
  }

  #schedulePoll(): void {
    if (this.#closed) return;
    this.#timer = this.#options.clock.after(
      this.#space.low || !this.#reserve.isFullyAllocated ? FAST_POLL_MS : POLL_MS,
      () => void this.poll(),
    );
  }

  async #fillReserve(): Promise<void> {
    // Refill only with room to spare, so that the refill itself does not bring the free space down to the limit.
    if (this.#space.freeBytes < this.#space.limitBytes + 2 * RESERVE_BYTES) return;
    await this.#reserve.fill();
    this.#hasWarnedOfFullDisk = false;
  }

  #onDiskFull(): void {
    void this.poll();
    if (this.#hasWarnedOfFullDisk) return;
    this.#hasWarnedOfFullDisk = true;
    this.#options.logger.warn(
      { path: this.#options.directory },
      "The disk is full. The node now uses the space that it kept in reserve, so that topics and records can still be deleted. Grow the disk, or run `ottla cluster status` to see which topics fill it",
    );
  }
}

/** The free space below which a disk counts as full. */
function fullBelow(limitBytes: number): number {
  return Math.min(limitBytes, RESERVE_BYTES);
}
