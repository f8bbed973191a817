import type { Clock, Disk, DiskFile, OpenMode, OpenOptions } from "@ottla/host";
import type { pb } from "@ottla/protocol";

/** Operations in progress, oldest first. */
type Operations = Set<{ readonly beganMs: number }>;

/** The disk of the broker's logs, with a measurement of how long its syncs take. */
export class TimedDisk implements Disk {
  readonly #disk: Disk;
  readonly #clock: Clock;
  /** What has happened since the last call of {@link takeSample}. */
  #interval = { syncs: 0, totalSyncMs: 0, writtenBytes: 0 };
  /** The mean time of the syncs in the last interval that had any. */
  #meanSyncMs = 0;
  /** The opens, writes and syncs in progress, oldest first. A disk that hangs in the first two never gets to a sync. */
  readonly #running: Operations = new Set();
  /**
   * All other operations in progress. A disk can hang in any of them before the first write, but some take long on a sound disk, such as the
   * removal of a large log. So they count only while no sync finishes: their wait makes the controller ask for probes, which decide.
   */
  readonly #others: Operations = new Set();
  /** The running measurements of the free space, which also count among the other operations. */
  readonly #measurements: Operations = new Set();
  #intervalBeganMs = -Infinity;
  #lastSyncEndedMs = -Infinity;

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  /** The mean time of the latest syncs, or how long the broker has been waiting for the disk if that is longer. */
  get syncMs(): number {
    return Math.max(this.#meanSyncMs, this.waitMs);
  }

  /** How long the broker has been waiting for the disk; 0 while no open, write or sync is in progress. */
  get waitMs(): number {
    return this.#waitMsOf(this.#running);
  }

  /** How long a measurement of the free space has been waiting. An idle broker writes nothing, so this shows that its disk hangs. */
  get spaceWaitMs(): number {
    return this.#waitMsOf(this.#measurements);
  }

  /** Ends an interval of the measurement, and begins the next. */
  takeSample(): Pick<pb.HealthReport, "syncMs" | "writtenBytes"> {
    const { syncs, totalSyncMs, writtenBytes } = this.#interval;
    const [oldestOther] = this.#others;
    const isStalled = syncs === 0 && oldestOther !== undefined && oldestOther.beganMs <= this.#intervalBeganMs;
    this.#interval = { syncs: 0, totalSyncMs: 0, writtenBytes: 0 };
    this.#intervalBeganMs = this.#clock.monotonicMs();
    if (syncs > 0) this.#meanSyncMs = totalSyncMs / syncs;
    if (isStalled) return { syncMs: Math.round(Math.max(this.syncMs, this.#waitMsOf(this.#others))), writtenBytes };
    return { syncMs: syncs === 0 && this.#running.size === 0 ? undefined : Math.round(this.syncMs), writtenBytes };
  }

  async open(path: string, mode: OpenMode, options?: OpenOptions): Promise<DiskFile> {
    const file = await this.#track(this.#running, this.#disk.open(path, mode, options));
    return new TimedFile(file, this);
  }

  /** For {@link TimedFile}. */
  trackWrite(write: Promise<void>, parts: readonly Uint8Array[]): Promise<void> {
    for (const part of parts) this.#interval.writtenBytes += part.length;
    return this.#track(this.#running, write);
  }

  /** For {@link TimedFile}. */
  trackSync(sync: Promise<void>): Promise<void> {
    return this.#track(this.#running, sync, (beganMs) => {
      this.#lastSyncEndedMs = this.#clock.monotonicMs();
      this.#interval.syncs++;
      this.#interval.totalSyncMs += this.#lastSyncEndedMs - beganMs;
    });
  }

  /** For {@link TimedFile}, and for the operations below. */
  trackOther<T>(operation: Promise<T>): Promise<T> {
    return this.#track(this.#others, operation);
  }

  syncDirectory(path: string): Promise<void> {
    return this.#track(this.#running, this.#disk.syncDirectory(path));
  }

  readonly exists: Disk["exists"] = (path) => this.trackOther(this.#disk.exists(path));
  readonly list: Disk["list"] = (directory) => this.trackOther(this.#disk.list(directory));
  readonly makeDirectory: Disk["makeDirectory"] = (path, options) => this.trackOther(this.#disk.makeDirectory(path, options));
  readonly remove: Disk["remove"] = (path) => this.trackOther(this.#disk.remove(path));
  readonly removeDirectory: Disk["removeDirectory"] = (path) => this.trackOther(this.#disk.removeDirectory(path));
  readonly rename: Disk["rename"] = (from, to) => this.trackOther(this.#disk.rename(from, to));
  readonly space: Disk["space"] = (path) => this.#track(this.#measurements, this.trackOther(this.#disk.space(path)));
  readonly lock: Disk["lock"] = (directory) => this.trackOther(this.#disk.lock(directory));

  #waitMsOf([oldest]: Operations): number {
    // One large file may take long on a disk that finishes other syncs meanwhile.
    return oldest === undefined ? 0 : this.#clock.monotonicMs() - Math.max(oldest.beganMs, this.#lastSyncEndedMs);
  }

  /** Returns the operation's own promise, so that the measurement does not delay its caller. */
  #track<T>(operations: Operations, operation: Promise<T>, onEnded?: (beganMs: number) => void): Promise<T> {
    const running = { beganMs: this.#clock.monotonicMs() };
    operations.add(running);
    const end = (): void => {
      operations.delete(running);
      onEnded?.(running.beganMs);
    };
    operation.then(end, end);
    return operation;
  }
}

class TimedFile implements DiskFile {
  readonly path: string;
  readonly #file: DiskFile;
  readonly #disk: TimedDisk;

  constructor(file: DiskFile, disk: TimedDisk) {
    this.path = file.path;
    this.#file = file;
    this.#disk = disk;
  }

  write(parts: readonly Uint8Array[], position: number): Promise<void> {
    return this.#disk.trackWrite(this.#file.write(parts, position), parts);
  }

  sync(): Promise<void> {
    return this.#disk.trackSync(this.#file.sync());
  }

  size(): Promise<number> {
    return this.#disk.trackOther(this.#file.size());
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#disk.trackOther(this.#file.read(into, position));
  }

  readSync(into: Uint8Array, position: number): number {
    return this.#file.readSync(into, position);
  }

  truncate(size: number): Promise<void> {
    return this.#disk.trackOther(this.#file.truncate(size));
  }

  close(): Promise<void> {
    return this.#disk.trackOther(this.#file.close());
  }
}
