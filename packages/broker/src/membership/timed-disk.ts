import type { Clock, Disk, DiskFile, OpenMode, OpenOptions } from "@ottla/host";
import type { pb } from "@ottla/protocol";

/** The disk of the broker's logs, with a measurement of how long its syncs take. */
export class TimedDisk implements Disk {
  readonly #disk: Disk;
  readonly #clock: Clock;
  /** What has happened since the last call of {@link takeSample}. */
  #interval = { syncs: 0, totalSyncMs: 0, writtenBytes: 0 };
  /** The mean time of the syncs in the last interval that had any. */
  #meanSyncMs = 0;
  /** The opens, writes and syncs in progress, oldest first. A disk that hangs in the first two never gets to a sync. */
  readonly #running = new Set<{ readonly beganMs: number }>();
  #lastSyncEndedMs = -Infinity;

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  /** The mean time of the latest syncs, or how long the broker has been waiting for the disk if that is longer. */
  get syncMs(): number {
    return Math.max(this.#meanSyncMs, this.waitMs);
  }

  /** How long the broker has been waiting for the disk; 0 while no operation is in progress. */
  get waitMs(): number {
    const [oldest] = this.#running;
    // One large file may take long on a disk that finishes other syncs meanwhile.
    return oldest === undefined ? 0 : this.#clock.monotonicMs() - Math.max(oldest.beganMs, this.#lastSyncEndedMs);
  }

  /** Ends an interval of the measurement, and begins the next. */
  takeSample(): Pick<pb.HealthReport, "syncMs" | "writtenBytes"> {
    const { syncs, totalSyncMs, writtenBytes } = this.#interval;
    this.#interval = { syncs: 0, totalSyncMs: 0, writtenBytes: 0 };
    if (syncs > 0) this.#meanSyncMs = totalSyncMs / syncs;
    return { syncMs: syncs === 0 && this.#running.size === 0 ? undefined : Math.round(this.syncMs), writtenBytes };
  }

  async open(path: string, mode: OpenMode, options?: OpenOptions): Promise<DiskFile> {
    const file = await this.#track(this.#disk.open(path, mode, options));
    return new TimedFile(file, this);
  }

  /** For {@link TimedFile}. */
  trackWrite(write: Promise<void>, parts: readonly Uint8Array[]): Promise<void> {
    for (const part of parts) this.#interval.writtenBytes += part.length;
    return this.#track(write);
  }

  /** For {@link TimedFile}. */
  trackSync(sync: Promise<void>): Promise<void> {
    return this.#track(sync, (beganMs) => {
      this.#lastSyncEndedMs = this.#clock.monotonicMs();
      this.#interval.syncs++;
      this.#interval.totalSyncMs += this.#lastSyncEndedMs - beganMs;
    });
  }

  syncDirectory(path: string): Promise<void> {
    return this.#track(this.#disk.syncDirectory(path));
  }

  readonly exists: Disk["exists"] = (path) => this.#disk.exists(path);
  readonly list: Disk["list"] = (directory) => this.#disk.list(directory);
  readonly makeDirectory: Disk["makeDirectory"] = (path, options) => this.#disk.makeDirectory(path, options);
  readonly remove: Disk["remove"] = (path) => this.#disk.remove(path);
  readonly removeDirectory: Disk["removeDirectory"] = (path) => this.#disk.removeDirectory(path);
  readonly rename: Disk["rename"] = (from, to) => this.#disk.rename(from, to);
  readonly space: Disk["space"] = (path) => this.#disk.space(path);
  readonly lock: Disk["lock"] = (directory) => this.#disk.lock(directory);

  /** Returns the operation's own promise, so that the measurement does not delay its caller. */
  #track<T>(operation: Promise<T>, onEnded?: (beganMs: number) => void): Promise<T> {
    const running = { beganMs: this.#clock.monotonicMs() };
    this.#running.add(running);
    const end = (): void => {
      this.#running.delete(running);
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
    return this.#file.size();
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#file.read(into, position);
  }

  readSync(into: Uint8Array, position: number): number {
    return this.#file.readSync(into, position);
  }

  truncate(size: number): Promise<void> {
    return this.#file.truncate(size);
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
