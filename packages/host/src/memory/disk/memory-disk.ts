import assert from "node:assert";
import {
  type Clock,
  delay,
  type DirectoryLock,
  type Disk,
  DiskError,
  type DiskFile,
  ManualClock,
  type OpenMode,
  SeededRandom,
} from "@ottla/runtime";
import { FileNode, type KeepUnsynced } from "./file-node.ts";
import { MemoryFile } from "./memory-file.ts";
import { lockDirectory, checkRename } from "./names.ts";
import { OperationLog, type DiskOperation, type LoggedOperation } from "./operation-log.ts";
import { DiskContent, type DirectoryNode, type DurableNames } from "./disk-content.ts";

/**
 * Called before each operation; `n` counts from 1. A returned DiskError makes the operation fail without effect; `crash` cuts the power
 * during it.
 */
export type DiskFault = (operation: DiskOperation, path: string, n: number) => void | DiskError | "crash";

export interface MemoryDiskOptions {
  readonly clock?: Clock;
  readonly random?: SeededRandom;
  readonly capacityBytes?: number;
  /** Which kind of sync makes a change of directory entries durable; by default a directory sync, as in POSIX. */
  readonly durableNames?: DurableNames | undefined;
}

/** A copy of a whole disk. */
export interface DiskSnapshot {
  readonly content: DiskContent;
}

/** The error code of all operations after a crash. */
const POWER_LOST_CODE = "EIO";

/**
 * A simulated disk with a page cache. Content survives a power failure after `sync`, directory entries after `syncDirectory`. After a crash
 * this object fails every call; `revive` returns the disk for the next start.
 */
export class MemoryDisk implements Disk {
  /** Decides for each operation whether it fails. */
  fault: DiskFault | null = null;
  /** Which unsynced changes survive when `fault` cuts the power. */
  keepAtFault: KeepUnsynced = "random";
  /** Syncs succeed without making anything durable, like a disk that ignores flush commands. */
  ignoreSyncs = false;
  /** The duration of operations in virtual time. */
  latencyMs: number | ((operation: DiskOperation, path: string) => number) = 0;
  /**
   * Called when `fault` cuts the power. The simulated host replaces this callback, so that the whole machine crashes and not only the disk.
   */
  onPowerCut: (keep: KeepUnsynced) => void = (keep) => this.crash({ keep });
  readonly #clock: Clock;
  readonly #content: DiskContent;
  readonly #log = new OperationLog();
  #injectedFailures: { readonly operation: DiskOperation; readonly code: string }[] = [];
  #hang: { readonly affects: (operation: DiskOperation) => boolean; readonly waiting: (() => void)[] } | null = null;
  #dead = false;

  constructor(options: MemoryDiskOptions = {}, content?: DiskContent) {
    this.#clock = options.clock ?? new ManualClock();
    this.#content =
      content ?? new DiskContent(options.random ?? new SeededRandom(1), options.capacityBytes ?? 2 ** 40, options.durableNames);
  }

  /** The number of operations so far, of one kind or of all. */
  count(operation?: DiskOperation): number {
    return this.#log.count(operation);
  }

  /** The last operations, oldest first. */
  get operations(): readonly LoggedOperation[] {
    return this.#log.latest;
  }

  /** Makes the next operation of this kind fail with `code`. Several calls make several operations fail. */
  failNext(operation: DiskOperation, code: string): void {
    this.#injectedFailures.push({ operation, code });
  }

  /** Flips a bit of a file, as a failing disk does without an error. */
  flipBit(path: string, offset: number, bit = 0): void {
    const node = this.#content.find(path);
    assert(node?.kind === "file", `there is no file ${path} to damage`);
    assert(offset < node.cached.size, `cannot flip a bit of byte ${offset} of ${path}, which has ${node.cached.size}`);
    node.flipBit(offset, bit);
  }

  /**
   * Makes the pages of 4 KiB with these bytes fail every read with EIO, as bad sectors do. A page recovers when all of it is overwritten or
   * truncated away.
   */
  makeUnreadable(path: string, offset: number, bytes = 1): void {
    const node = this.#content.find(path);
    assert(node?.kind === "file", `there is no file ${path} to damage`);
    assert(offset < node.cached.size, `cannot make byte ${offset} of ${path} unreadable, which has ${node.cached.size}`);
    node.makeUnreadable(offset, bytes);
  }

  /** Undoes {@link makeUnreadable} for all files. */
  makeReadable(): void {
    const visit = ({ cached }: DirectoryNode): void => cached.forEach((node) => (node.kind === "file" ? node.makeReadable() : visit(node)));
    visit(this.#content.root);
  }

  /** Simulates another program that uses up all free space. Files that are removed afterwards free their space. */
  fill(): void {
    this.#content.otherProgramsBytes += this.#content.freeBytes;
  }

  /** Frees the space that {@link fill} has used up. */
  unfill(): void {
    this.#content.otherProgramsBytes = 0;
  }

  /**
   * Keeps operations from finishing until {@link resume}, a crash or a kill, as a stalled cloud volume does.
   * @param affects which operations hang; by default the syncs, because the page cache serves the others
   */
  hang(affects = (operation: DiskOperation): boolean => operation.startsWith("sync")): void {
    this.#hang = { affects, waiting: this.#hang?.waiting ?? [] };
  }

  resume(): void {
    for (const finish of this.#hang?.waiting ?? []) finish();
    this.#hang = null;
  }

  /** Copies the present content of the disk, for {@link restoreSnapshot}. */
  takeSnapshot(): DiskSnapshot {
    return { content: this.#content.copy(new SeededRandom(1)) };
  }

  /** Replaces the content of the disk by an older copy, like an operator restoring a backup. No file may be open. */
  restoreSnapshot({ content }: DiskSnapshot): void {
    this.#content.restore(content);
  }

  /** Simulates a power failure. This disk and its files fail every call from now on. */
  crash(options: { keep?: KeepUnsynced } = {}): void {
    if (this.#dead) return;
    this.#dead = true;
    this.#content.crash(options.keep ?? "none");
    this.resume();
  }

  /** Simulates a killed process. This disk and its files fail every call from now on; unsynced data stay in the page cache. */
  kill(): void {
    if (this.#dead) return;
    this.#dead = true;
    this.#content.killed();
    this.resume();
  }

  /** Returns the disk for the next start of the machine. */
  revive(clock: Clock): MemoryDisk {
    assert(this.#dead, "a disk can be revived only after a crash or kill");
    const next = new MemoryDisk({ clock }, this.#content);
    next.ignoreSyncs = this.ignoreSyncs;
    next.latencyMs = this.latencyMs;
    return next;
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    return this.perform("open", path, () => {
      const entry = this.#content.entryLocation("open", path);
      const found = entry.parent.cached.get(entry.name);
      if (found?.kind === "directory") throw new DiskError("open", path, "EISDIR");
      if (found !== undefined && mode === "create-new") throw new DiskError("open", path, "EEXIST");
      if (found === undefined && (mode === "read" || mode === "write")) throw new DiskError("open", path, "ENOENT");
      const node = found ?? new FileNode();
      if (found === undefined) this.#content.link(entry, node);
      return new MemoryFile(path, mode, node, this, this.#content);
    });
  }

  exists(path: string): Promise<boolean> {
    return this.perform("exists", path, () => this.#content.find(path) !== null);
  }

  list(directory: string): Promise<string[]> {
    return this.perform("list", directory, () => [...this.#content.directory("list", directory).cached.keys()].sort());
  }

  makeDirectory(path: string): Promise<void> {
    return this.perform("makeDirectory", path, () => {
      this.#content.makeDirectory(path);
    });
  }

  remove(path: string): Promise<void> {
    return this.perform("remove", path, () => {
      const entry = this.#content.entryLocation("remove", path);
      const node = entry.parent.cached.get(entry.name);
      if (node === undefined) throw new DiskError("remove", path, "ENOENT");
      if (node.kind === "directory") throw new DiskError("remove", path, "EISDIR");
      this.#content.unlink(entry);
    });
  }

  removeDirectory(path: string): Promise<void> {
    return this.perform("removeDirectory", path, () => {
      const node = this.#content.find(path);
      if (node === null) return;
      // `durableNames: "files"` models NTFS, where a directory with an open file cannot be removed.
      if (this.#content.durableNames === "files" && this.#content.isOpen(node)) throw new DiskError("removeDirectory", path, "ENOTEMPTY");
      this.#content.unlink(this.#content.entryLocation("removeDirectory", path));
    });
  }

  rename(from: string, to: string): Promise<void> {
    return this.perform("rename", from, () => {
      const { source, target, node } = checkRename(this.#content, from, to);
      this.#content.move(source, target, node);
    });
  }

  syncDirectory(path: string): Promise<void> {
    let directory: DirectoryNode | null = null;
    return this.perform(
      "syncDirectory",
      path,
      () => {
        directory = this.#content.directory("syncDirectory", path);
      },
      () => {
        if (directory !== null && !this.ignoreSyncs) this.#content.directorySynced(directory);
      },
    );
  }

  space(path: string): Promise<{ freeBytes: number; totalBytes: number }> {
    return this.perform("space", path, () => {
      if (this.#content.find(path) === null) throw new DiskError("space", path, "ENOENT");
      const { capacityBytes, freeBytes } = this.#content;
      return { freeBytes, totalBytes: capacityBytes };
    });
  }

  lock(path: string): Promise<DirectoryLock> {
    return this.perform("lock", path, () => {
      return lockDirectory(this.#content, path, () => this.#dead);
    });
  }

  /** Performs one operation with its faults and latency. Also used by the files and stores on this disk.
   * @param begin runs at once and returns the result; a `crash` fault cuts the power right after it
   * @param finish runs after the latency, and only if there was no crash or kill meanwhile. A sync makes its data durable here */
  async perform<T>(operation: DiskOperation, path: string, begin: () => T, finish: () => void = () => {}): Promise<T> {
    if (this.#dead) throw new DiskError(operation, path, POWER_LOST_CODE);
    const fault = this.#logAndFindFault(operation, path);
    if (fault instanceof DiskError) throw fault;
    let result: T;
    try {
      result = begin();
    } catch (error) {
      // Finding out that a file is missing takes the disk too.
      if (this.#hang?.affects(operation) === true) await this.#untilResumed();
      throw error;
    }
    if (fault === "crash") this.onPowerCut(this.keepAtFault);
    const latencyMs = typeof this.latencyMs === "number" ? this.latencyMs : this.latencyMs(operation, path);
    if (latencyMs > 0 && !this.#dead) await delay(this.#clock, latencyMs);
    else await Promise.resolve();
    if (this.#hang?.affects(operation) === true) await this.#untilResumed();
    if (this.#dead) throw new DiskError(operation, path, POWER_LOST_CODE);
    finish();
    return result;
  }

  /** Whether the machine has crashed or the process was killed. */
  get dead(): boolean {
    return this.#dead;
  }

  /** The content of the disk, for `MemoryStores`. */
  get content(): DiskContent {
    return this.#content;
  }

  #untilResumed(): Promise<void> {
    return new Promise((resolve) => this.#hang?.waiting.push(resolve));
  }

  #logAndFindFault(operation: DiskOperation, path: string): void | DiskError | "crash" {
    const n = this.#log.add(operation, path);
    const failing = this.#injectedFailures.findIndex((one) => one.operation === operation);
    if (failing >= 0) {
      const [fault] = this.#injectedFailures.splice(failing, 1);
      if (fault !== undefined) return new DiskError(operation, path, fault.code);
    }
    return this.fault?.(operation, path, n);
  }
}
