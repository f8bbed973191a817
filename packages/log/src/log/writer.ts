import { DiskError } from "@ottla/host";
import { invariantBroken } from "@ottla/protocol";
import type { OpenFile } from "../directory/open-files.ts";
import { isDiskFull, LogFailedError } from "../errors.ts";
import { headerCrcOf } from "../segment/verify.ts";
import type { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import { checkSize, openSegment } from "./segment-files.ts";
import { type CompletedWrite, Syncer } from "./syncer.ts";
import { OffsetWaiters } from "./waiters.ts";

/**
 * While fewer bytes than this are pending, a write waits for the running sync of its file. Writing during a sync raises the latency: with 5
 * 000 small requests a second the 99th percentile was 115-160 ms instead of 11.5 ms. With more data pending, throughput is more important.
 */
const WAIT_FOR_SYNC_BYTES = 256 << 10;

/** Consecutive batches of one segment that are written with one call. */
interface Group {
  readonly segment: Segment;
  readonly batches: Uint8Array[];
  bytes: number;
  endOffset: number;
  maxTimestamp: number;
  unguardedFile: CompletedWrite["unguardedFile"];
}

/** Writes appended batches to the segment files. One write runs at a time; batches that arrive meanwhile are written together. */
export class Writer {
  readonly #core: LogCore;
  readonly syncer: Syncer;
  readonly #writtenWaiters = new OffsetWaiters();
  #groups: Group[] = [];
  #pendingBytes = 0;
  #writing: Promise<void> | null = null;
  /** Scheduled to run after the current turn of the event loop, so that all appends of that turn are written together. */
  readonly #startAfterTurn = (): void => this.#start();

  /** @param onSealed called when the last batch of a segment that is no longer the active one has been written */
  constructor(core: LogCore, onSealed: (segment: Segment) => void) {
    this.#core = core;
    this.#onSealed = onSealed;
    core.fail = (failure) => this.#fail(failure);
    this.syncer = new Syncer(core, () => this.#start());
  }

  readonly #onSealed: (segment: Segment) => void;

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  add(segment: Segment, batch: Uint8Array, endOffset: number, maxTimestamp: number): void {
    const last = this.#groups.at(-1);
    if (last !== undefined && last.segment === segment) {
      last.batches.push(batch);
      last.bytes += batch.length;
      last.endOffset = endOffset;
      last.maxTimestamp = Math.max(last.maxTimestamp, maxTimestamp);
    } else {
      this.#groups.push({ segment, batches: [batch], bytes: batch.length, endOffset, maxTimestamp, unguardedFile: null });
    }
    this.#pendingBytes += batch.length;
    if (this.#writing === null) this.#core.resources.turn.add(this.#startAfterTurn);
  }

  whenWritten(offset: number): Promise<void> {
    if (this.#core.failure !== null) return Promise.reject(this.#core.failure);
    return offset <= this.#core.writtenOffset ? Promise.resolve() : this.#writtenWaiters.wait(offset);
  }

  /** Resolves once nothing is pending and no write or sync is running. */
  async idle(): Promise<void> {
    while (this.#groups.length > 0 || this.#writing !== null || this.syncer.busy) {
      this.#start();
      await this.#writing;
      await this.syncer.idle();
    }
  }

  #start(): void {
    if (this.#writing !== null || this.#groups.length === 0) return;
    if (this.#mustWaitForSync()) return;
    this.#writing = this.#writeGroups();
  }

  async #writeGroups(): Promise<void> {
    try {
      do {
        const group = this.#groups.shift() as Group;
        try {
          await this.#write(group);
        } catch (error) {
          await this.#writeFailed(group, error);
        }
        // If the log has failed meanwhile, the waiting callers got that error, and even a successful write does not count. Reopening the log
        // truncates its bytes. If the process restarts first, recovery may keep them.
        if (this.#core.failure === null) this.#completeWrite(group);
      } while (this.#groups.length > 0 && !this.#mustWaitForSync());
    } finally {
      this.#writing = null;
    }
  }

  #mustWaitForSync(): boolean {
    const next = this.#groups[0];
    if (next === undefined || this.#pendingBytes >= WAIT_FOR_SYNC_BYTES || !this.syncer.isSyncing(next.segment)) return false;
    // A write for the journal does not depend on that sync, which may be a trim's and take long.
    return !this.syncer.mayJournal(next.bytes);
  }

  async #write(group: Group): Promise<void> {
    const { segment } = group;
    const { resources } = this.#core;
    const open = resources.files.acquireIfOpen(this.#core.filePath(segment)) ?? (await openSegment(this.#core, segment));
    try {
      if (!segment.sizeChecked) await checkSize(open, segment);
      const write = (): Promise<void> => open.file.write(group.batches, segment.writtenBytes);
      try {
        // If the disk is full, `withReserve` frees disk space that was set aside in advance, and repeats the write.
        await (resources.appendsMayUseReserve ? resources.space.withReserve(write) : write());
      } catch (error) {
        await this.#undoWrite(open, segment);
        throw error;
      }
      // With more partitions than open files, a sync before each close would be a sync for each write.
      if (this.syncer.mayJournal(group.bytes)) group.unguardedFile = open;
      else open.unsynced = true;
    } finally {
      resources.files.release(open);
    }
  }

  /** A part of a failed write may be in the file, which must end with the last batch that counts as written. */
  async #undoWrite(open: OpenFile, { writtenBytes }: Segment): Promise<void> {
    await open.file
      .truncate(writtenBytes)
      .catch((cause: unknown) =>
        this.#core.resources.logger.warn(
          { err: cause, path: open.path, bytes: writtenBytes },
          "Cannot truncate the file after a failed write; the next recovery will truncate it",
        ),
      );
    // The truncation needs a sync too. Until then, a power failure may bring the truncated bytes back.
    open.unsynced = true;
  }

  #completeWrite(group: Group): void {
    const core = this.#core;
    const { segment } = group;
    const last = group.batches.at(-1) ?? invariantBroken(`a write of log ${core.name} has no batches`);
    segment.writtenBytes += group.bytes;
    segment.writtenMaxTimestamp = Math.max(segment.writtenMaxTimestamp, group.maxTimestamp);
    this.#pendingBytes -= group.bytes;
    core.writtenOffset = group.endOffset;
    core.cached.writtenOffset = group.endOffset;
    core.resources.cache.trim();
    // `space` tracks the free space of the disk.
    core.resources.space.onBytesWritten(group.bytes);
    this.syncer.onWritten(group, {
      offset: group.endOffset,
      segmentBase: segment.base,
      position: segment.writtenBytes,
      headerCrc: headerCrcOf(last),
    });
    if (segment !== core.active && segment.sizeBytes === segment.writtenBytes) this.#onSealed(segment);
    this.#writtenWaiters.advance(group.endOffset);
    core.notifyProgress();
  }

  async #writeFailed(group: Group, error: unknown): Promise<void> {
    const { path, resources } = this.#core;
    const code = error instanceof DiskError ? error.code : "EIO";
    await resources.space.poll();
    const free = isDiskFull(error) ? `; ${resources.space.space.freeBytes} bytes are free. Free more space; appends then resume` : "";
    const text = `Cannot append ${group.bytes} bytes to ${path}: ${code}${free}. The log refuses appends until the cause is fixed; its records can be read`;
    this.#fail(new LogFailedError(text, code, error));
  }

  /** Makes the log refuse appends. Batches that were not written are removed from it, and nothing more is acknowledged. */
  #fail(failure: LogFailedError): void {
    const core = this.#core;
    if (core.failure !== null) return;
    core.failure = failure;
    core.resources.logger.error({ err: failure, log: core.name }, "The log refuses appends after a failed write or sync");
    this.#groups = [];
    this.#pendingBytes = 0;
    dropUnwritten(core);
    this.#writtenWaiters.fail(failure);
    this.syncer.fail(failure);
    core.notifyProgress();
  }
}

/** Removes the batches that were appended and not written. */
export function dropUnwritten(core: LogCore): void {
  while (core.segments.length > 1 && core.active.base > core.writtenOffset) core.segments.pop();
  const { active } = core;
  if (active.sizeBytes !== active.writtenBytes) active.index?.truncateTo(active.writtenBytes);
  active.sizeBytes = active.writtenBytes;
  active.endOffset = core.writtenOffset;
  active.maxTimestamp = active.writtenMaxTimestamp;
  core.epochs.forgetBeyond(core.writtenOffset);
  core.resources.cache.truncateTo(core.cached, core.writtenOffset);
  // A read in progress may include removed batches. It notices that `version` has changed, and retries.
  core.version++;
}
