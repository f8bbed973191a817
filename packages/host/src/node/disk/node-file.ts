import fs from "node:fs";
import { promisify } from "node:util";
import { DiskError, type DiskFile } from "@ottla/runtime";
import { diskError } from "./errors.ts";
import type { HangGuard } from "./hang-guard.ts";
import { idleMs, type LatencyTracker } from "./latency-tracker.ts";
import { syncThreads } from "./sync-threads.ts";
import type { UncachedReads } from "./uncached-reads.ts";

const pool = {
  read: promisify(fs.read),
  writev: promisify((fd: number, parts: Uint8Array[], at: number, done: (error: Error | null, bytes: number) => void) =>
    fs.writev(fd, parts, at, done),
  ),
  fstat: promisify(fs.fstat),
  ftruncate: promisify(fs.ftruncate),
  fdatasync: promisify((fd: number, done: fs.NoParamCallback) => fs.fdatasync(fd, done)),
  close: promisify(fs.close),
};

/** Writes up to this size may be synchronous. Larger ones would block the event loop even with a fast disk. */
const SYNC_WRITE_BYTES = 4 << 20;
/** The same for reads, and for those that all seem to come from the page cache. */
const SYNC_READ_BYTES = 64 << 10;
const SYNC_CACHED_READ_BYTES = 1 << 20;
/** IOV_MAX of Linux: how many buffers one writev call accepts. */
const PARTS_PER_CALL = 1024;

/** The latencies of a disk, shared by all its files. */
export interface LatencyTrackers {
  readonly read: LatencyTracker;
  readonly write: LatencyTracker;
  readonly hangs: HangGuard;
}

/**
 * An open file of the real file system. Small reads and writes run synchronously while the disk is fast; other operations use the thread
 * pool.
 */
export class NodeFile implements DiskFile {
  readonly path: string;
  readonly #fd: number;
  readonly #latencies: LatencyTrackers;
  readonly #background: boolean;
  readonly #closesQuickly: boolean;
  readonly #uncached: UncachedReads | undefined;
  /** The writes that have not ended yet. */
  readonly #writes = new Set<{ readonly from: number; readonly until: number; readonly done: Promise<void> }>();
  #inFlight = 0;
  #closing = false;
  /**
   * Wakes `close` when the last operation in flight is done. `close` must wait, or such an operation could hit another file that reuses the
   * descriptor.
   */
  #onIdle: (() => void) | null = null;

  /**
   * @param background true to run reads and writes always on the thread pool, so that they never block the event loop
   * @param closesQuickly true to close the file synchronously while the disk is fast
   * @param uncached does the reads of a file that was opened with O_DIRECT
   */
  constructor(
    path: string,
    fd: number,
    latencies: LatencyTrackers,
    { background, closesQuickly, uncached }: { background: boolean; closesQuickly: boolean; uncached?: UncachedReads },
  ) {
    this.#closesQuickly = closesQuickly;
    this.path = path;
    this.#fd = fd;
    this.#latencies = latencies;
    this.#background = background;
    this.#uncached = uncached;
  }

  size(): Promise<number> {
    return this.#inPool("size", async () => (await pool.fstat(this.#fd)).size);
  }

  read(into: Uint8Array, position: number): Promise<number> {
    const uncached = this.#uncached;
    if (uncached !== undefined) return this.#inPool("read", () => uncached.read(this.#fd, this.path, into, position));
    const latency = this.#latencies.read;
    if (into.byteLength <= (latency.isSteady ? SYNC_CACHED_READ_BYTES : SYNC_READ_BYTES) && this.#mayBlock(latency))
      return this.#runNow("read", () => timed(latency, into.byteLength, () => readAllSync(this.#fd, into, position)));
    return this.#inPool("read", async () => {
      const record = startPoolTiming(latency, into.byteLength);
      let done = 0;
      while (done < into.byteLength) {
        const { bytesRead } = await pool.read(this.#fd, into, done, into.byteLength - done, position + done);
        if (bytesRead === 0) break;
        done += bytesRead;
      }
      record();
      return done;
    });
  }

  readSync(into: Uint8Array, position: number): number {
    if (this.#closing) throw new DiskError("read", this.path, "EBADF");
    try {
      return readAllSync(this.#fd, into, position);
    } catch (error) {
      throw diskError("read", this.path, error);
    }
  }

  write(parts: readonly Uint8Array[], position: number): Promise<void> {
    const bytes = parts.reduce((sum, part) => sum + part.byteLength, 0);
    if (this.#writes.size === 0 && this.#mayBlockToWrite(bytes) && this.#latencies.hangs.hasJustAnswered)
      return this.#runNow("write", () => this.#writeNow(parts, position, bytes));
    // Writes take different ways to the disk, and a later one must not be overwritten by an earlier one.
    const earlier = [...this.#writes].filter(({ from, until }) => from < position + bytes && position < until).map(({ done }) => done);
    const done = this.#inPool("write", async () => {
      if (earlier.length > 0) await Promise.allSettled(earlier);
      await this.#writeWhenSafe(parts, position, bytes);
    }).finally(() => this.#writes.delete(write));
    const write = { from: position, until: position + bytes, done };
    this.#writes.add(write);
    return done;
  }

  truncate(size: number): Promise<void> {
    return this.#inPool("truncate", () => pool.ftruncate(this.#fd, size));
  }

  sync(): Promise<void> {
    return this.#inPool("sync", () => this.#latencies.hangs.watchSync(syncThreads.run(() => pool.fdatasync(this.#fd))));
  }

  async close(): Promise<void> {
    if (this.#closing) throw new DiskError("close", this.path, "EBADF");
    this.#closing = true;
    if (this.#inFlight > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    try {
      const latency = this.#latencies.write;
      // Closing a deleted file frees its blocks, which takes long for a large one.
      if (this.#closesQuickly && this.#mayBlock(latency) && fs.fstatSync(this.#fd).nlink > 0)
        timed(latency, 0, () => fs.closeSync(this.#fd));
      else await pool.close(this.#fd);
    } catch (error) {
      throw diskError("close", this.path, error);
    }
  }

  #mayBlock(latency: LatencyTracker): boolean {
    return !this.#background && latency.isFast && this.#latencies.hangs.allowsBlocking;
  }

  #mayBlockToWrite(bytes: number): boolean {
    return bytes <= SYNC_WRITE_BYTES && this.#mayBlock(this.#latencies.write);
  }

  async #writeWhenSafe(parts: readonly Uint8Array[], position: number, bytes: number): Promise<void> {
    const { hangs } = this.#latencies;
    const inPool = (): Promise<void> => syncThreads.run(() => this.#writeInPool(parts, position, bytes));
    while (this.#mayBlockToWrite(bytes)) {
      if (hangs.hasJustAnswered) return this.#writeNow(parts, position, bytes);
      const { nextAnswer } = hangs;
      if (nextAnswer === null) return hangs.probe(inPool);
      await nextAnswer;
    }
    return inPool();
  }

  #writeNow(parts: readonly Uint8Array[], position: number, bytes: number): void {
    const first = parts[0];
    timed(this.#latencies.write, bytes, () =>
      parts.length === 1 && first !== undefined ? writeAllSync(this.#fd, first, position) : writeAllPartsSync(this.#fd, parts, position),
    );
    this.#latencies.hangs.onAnswered();
  }

  async #writeInPool(parts: readonly Uint8Array[], position: number, bytes: number): Promise<void> {
    const record = startPoolTiming(this.#latencies.write, bytes);
    let at = position;
    let remaining = parts;
    while (remaining.length > 0) {
      const bytesWritten = await pool.writev(this.#fd, remaining.slice(0, PARTS_PER_CALL), at);
      at += bytesWritten;
      remaining = remainingParts(remaining, bytesWritten);
    }
    record();
  }

  #runNow<T>(operation: string, run: () => T): Promise<T> {
    if (this.#closing) return Promise.reject(new DiskError(operation, this.path, "EBADF"));
    try {
      return Promise.resolve(run());
    } catch (error) {
      return Promise.reject(diskError(operation, this.path, error));
    }
  }

  async #inPool<T>(operation: string, run: () => Promise<T>): Promise<T> {
    if (this.#closing) throw new DiskError(operation, this.path, "EBADF");
    this.#inFlight += 1;
    try {
      return await run();
    } catch (error) {
      throw diskError(operation, this.path, error);
    } finally {
      this.#inFlight -= 1;
      if (this.#inFlight === 0) this.#onIdle?.();
    }
  }
}

export function timed<T>(latency: LatencyTracker, bytes: number, run: () => T): T {
  const startedMs = performance.now();
  try {
    return run();
  } finally {
    latency.recordBlocking(startedMs, performance.now(), bytes);
  }
}

function startPoolTiming(latency: LatencyTracker, bytes: number): () => void {
  const [startedMs, idleBeforeMs] = [performance.now(), idleMs()];
  return () => {
    const endedMs = performance.now();
    latency.recordInPool(startedMs, endedMs, bytes, endedMs - startedMs - (idleMs() - idleBeforeMs));
  };
}

function readAllSync(fd: number, into: Uint8Array, position: number): number {
  let done = 0;
  while (done < into.byteLength) {
    const read = fs.readSync(fd, into, done, into.byteLength - done, position + done);
    if (read === 0) break;
    done += read;
  }
  return done;
}

function writeAllSync(fd: number, part: Uint8Array, position: number): void {
  let done = 0;
  while (done < part.byteLength) done += fs.writeSync(fd, part, done, part.byteLength - done, position + done);
}

function writeAllPartsSync(fd: number, parts: readonly Uint8Array[], position: number): void {
  let at = position;
  let remaining = parts;
  while (remaining.length > 0) {
    const written = fs.writevSync(fd, remaining.slice(0, PARTS_PER_CALL), at);
    at += written;
    remaining = remainingParts(remaining, written);
  }
}

/** The parts that remain after a write that wrote only `written` bytes. */
function remainingParts(parts: readonly Uint8Array[], written: number): Uint8Array[] {
  let skip = written;
  let index = 0;
  for (const part of parts) {
    if (part.byteLength > skip) break;
    skip -= part.byteLength;
    index += 1;
  }
  const remaining = parts.slice(index);
  const first = remaining[0];
  if (first !== undefined && skip > 0) remaining[0] = first.subarray(skip);
  return remaining;
}
