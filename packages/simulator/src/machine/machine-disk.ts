import type { Disk, DiskFile, OpenMode } from "@ottla/host";
import type { MachineClock } from "./machine-clock.ts";

/** Observes what a node does to its files. Its methods are called in the order of the operations. */
export interface DiskObserver {
  wrote(path: string, position: number, parts: readonly Uint8Array[]): void;
  /** A write failed. Any part of it may be on disk. */
  writeFailed(path: string, position: number): void;
  truncated(path: string, size: number): void;
  /** @param sync identifies this sync, because those of one file may overlap and end in any order */
  syncBegun(path: string, sync?: object): void;
  synced(path: string, sync?: object): void;
  syncFailed(path: string): void;
  /** A file was removed, or a directory with everything in it. */
  removed(path: string): void;
  renamed(from: string, to: string): void;
}

/** The disk as a node sees it. Operations complete only while the machine is not frozen, and all changes are reported to an observer. */
export class MachineDisk implements Disk {
  readonly #disk: Disk;
  readonly #clock: MachineClock;
  readonly #observer: DiskObserver;
  readonly #hasCrashed: () => boolean;

  /** @param hasCrashed whether the machine has lost its power, or the process was killed */
  constructor(disk: Disk, { clock, observer, hasCrashed }: { clock: MachineClock; observer: DiskObserver; hasCrashed: () => boolean }) {
    this.#disk = disk;
    this.#clock = clock;
    this.#observer = observer;
    this.#hasCrashed = hasCrashed;
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    return this.#whenThawed(this.#disk.open(path, mode).then((file) => this.#file(file)));
  }

  exists(path: string): Promise<boolean> {
    return this.#whenThawed(this.#disk.exists(path));
  }

  list(directory: string): Promise<string[]> {
    return this.#whenThawed(this.#disk.list(directory));
  }

  makeDirectory(path: string): Promise<void> {
    return this.#whenThawed(this.#disk.makeDirectory(path));
  }

  remove(path: string): Promise<void> {
    return this.#whenThawed(this.#disk.remove(path).then(() => this.#observer.removed(path)));
  }

  removeDirectory(path: string): Promise<void> {
    return this.#whenThawed(this.#disk.removeDirectory(path).then(() => this.#observer.removed(path)));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#whenThawed(this.#disk.rename(from, to).then(() => this.#observer.renamed(from, to)));
  }

  syncDirectory(path: string): Promise<void> {
    return this.#whenThawed(this.#disk.syncDirectory(path));
  }

  space(path: string): Promise<{ freeBytes: number; totalBytes: number }> {
    return this.#whenThawed(this.#disk.space(path));
  }

  lock(directory: string): ReturnType<Disk["lock"]> {
    return this.#whenThawed(this.#disk.lock(directory));
  }

  #file(file: DiskFile): DiskFile {
    const { path } = file;
    const observer = this.#observer;
    const write = async (parts: readonly Uint8Array[], position: number): Promise<void> => {
      observer.wrote(path, position, parts);
      try {
        await file.write(parts, position);
      } catch (error) {
        // A write that fails because of a crash is not reported. What has survived is read from the disk when the node starts again.
        if (!this.#hasCrashed()) observer.writeFailed(path, position);
        throw error;
      }
    };
    const sync = async (): Promise<void> => {
      const id = {};
      // The code of a killed process may still run for a moment. Its syncs all fail, which says nothing about the next process's file.
      if (!this.#hasCrashed()) observer.syncBegun(path, id);
      try {
        await file.sync();
      } catch (error) {
        if (!this.#hasCrashed()) observer.syncFailed(path);
        throw error;
      }
      observer.synced(path, id);
    };
    return {
      path,
      size: () => this.#whenThawed(file.size()),
      read: (into, position) => this.#whenThawed(file.read(into, position)),
      readSync: (into, position) => file.readSync(into, position),
      write: (parts, position) => this.#whenThawed(write(parts, position)),
      truncate: (size) => this.#whenThawed(file.truncate(size).then(() => observer.truncated(path, size))),
      sync: () => this.#whenThawed(sync()),
      close: () => this.#whenThawed(file.close()),
    };
  }

  /** Delays the result of an operation while the machine is frozen. */
  async #whenThawed<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } finally {
      const { whenResumed } = this.#clock;
      if (whenResumed !== null) await whenResumed;
    }
  }
}
