import { DiskError, type DiskFile, type OpenMode } from "@ottla/runtime";
import type { FileNode } from "./file-node.ts";
import type { MemoryDisk } from "./memory-disk.ts";
import type { DiskContent, NameChange } from "./disk-content.ts";

/**
 * An open file of a {@link MemoryDisk}. Writes go to the simulated page cache, and `sync` makes them durable.
 *
 * Operations run through `MemoryDisk.perform`, which injects faults. It calls its first callback, waits for the simulated latency, and then
 * calls the second, if there is one. The disk is `dead` once its machine has crashed or its process was killed.
 */
export class MemoryFile implements DiskFile {
  readonly path: string;
  readonly #disk: MemoryDisk;
  /** The state of the whole disk: its files, their open handles and the used space. */
  readonly #content: DiskContent;
  /** The file itself, like an inode: its content in the page cache (`cached`), its durable content and its unsynced changes. */
  readonly #node: FileNode;
  readonly #mode: OpenMode;
  #closed = false;

  constructor(path: string, mode: OpenMode, node: FileNode, disk: MemoryDisk, content: DiskContent) {
    this.path = path;
    this.#mode = mode;
    this.#node = node;
    this.#disk = disk;
    this.#content = content;
    content.open.set(node, (content.open.get(node) ?? 0) + 1);
  }

  size(): Promise<number> {
    return this.#disk.perform("size", this.path, () => {
      this.#checkHandle("size");
      return this.#node.cached.size;
    });
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#disk.perform("read", this.path, () => this.readSync(into, position));
  }

  readSync(into: Uint8Array, position: number): number {
    if (this.#disk.dead || this.#node.isUnreadable(position, into.byteLength)) throw new DiskError("read", this.path, "EIO");
    this.#checkHandle("read");
    return this.#node.cached.read(into, position);
  }

  async write(parts: readonly Uint8Array[], position: number): Promise<void> {
    const data = joined(parts);
    try {
      await this.#writeOrFail(data, position);
    } catch (error) {
      // A write that failed with EIO may have written any part of the data.
      if (!this.#disk.dead && error instanceof DiskError && error.code === "EIO")
        this.#put(data.subarray(0, this.#content.random.below(data.byteLength + 1)), position);
      throw error;
    }
  }

  #writeOrFail(data: Uint8Array, position: number): Promise<void> {
    return this.#disk.perform("write", this.path, () => {
      this.#checkHandle("write", true);
      const growth = position + data.byteLength - this.#node.cached.size;
      const missing = growth - this.#content.freeBytes;
      if (missing <= 0) return this.#put(data, position);
      // A full disk stores the part that fits before the write fails.
      if (missing < data.byteLength) this.#put(data.subarray(0, data.byteLength - missing), position);
      throw new DiskError("write", this.path, "ENOSPC");
    });
  }

  truncate(size: number): Promise<void> {
    return this.#disk.perform("truncate", this.path, () => {
      this.#checkHandle("truncate", true);
      this.#content.usedBytes += size - this.#node.cached.size;
      this.#node.resize(size);
    });
  }

  async sync(): Promise<void> {
    // A sync covers only the changes that were made before it began, not those made while it waits.
    let changes = 0;
    // On a disk that simulates NTFS, a sync of the file also makes its creation or last rename durable. On other disks this stays null.
    let lastNameChange: NameChange | null = null;
    try {
      await this.#disk.perform(
        "sync",
        this.path,
        () => {
          this.#checkHandle("sync");
          changes = this.#node.changeCount;
          lastNameChange = this.#content.lastChange(this.#node);
        },
        () => {
          if (this.#disk.ignoreSyncs) return;
          this.#node.commit(changes);
          this.#content.commitUpTo(lastNameChange);
        },
      );
    } catch (error) {
      // As on Linux, the unsynced changes never reach the disk after a failed sync.
      if (!this.#closed && !this.#disk.dead) this.#node.abandon();
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#disk.perform("close", this.path, () => {
      this.#checkHandle("close");
      this.#closed = true;
      const openHandles = (this.#content.open.get(this.#node) ?? 1) - 1;
      if (openHandles === 0) this.#content.open.delete(this.#node);
      else this.#content.open.set(this.#node, openHandles);
    });
  }

  #put(data: Uint8Array, position: number): void {
    this.#content.usedBytes += Math.max(0, position + data.byteLength - this.#node.cached.size);
    this.#node.write(data, position);
  }

  #checkHandle(operation: string, isWrite = false): void {
    if (this.#closed || (isWrite && this.#mode === "read")) throw new DiskError(operation, this.path, "EBADF");
  }
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const first = parts[0];
  if (parts.length === 1 && first !== undefined) return first;
  const data = new Uint8Array(parts.reduce((sum, part) => sum + part.byteLength, 0));
  let at = 0;
  for (const part of parts) {
    data.set(part, at);
    at += part.byteLength;
  }
  return data;
}
