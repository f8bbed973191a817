import { type Disk, getOrCreate, MemoryDisk } from "@ottla/host";
import { tryReadBatchHeader } from "@ottla/protocol";
import type { DiskObserver } from "../machine/machine-disk.ts";
import { CompactedFiles } from "./compacted-files.ts";
import { isJournalFile, JournalCopies } from "./journal-copies.ts";
import { batchesOfWrite, ReplicaLog, type WrittenBatch } from "./replica-log.ts";

const NEW_IDENTITY_FILE = "/log/directory.id.tmp";
const FORMAT_VERSION_AT = 8;
/** These match the path of a segment file and of a log's directory. The group is the name of the log: topic id, dash and partition. */
const SEGMENT = /\/log\/([0-9a-f]{32}-\d+)\/\d{20}\.log$/;
const LOG_DIRECTORY = /\/log\/([0-9a-f]{32}-\d+)$/;

/** How batches were removed: from the end of a log (`tail`), with the whole log (`directory`), or because their write failed. */
export type Removal = "tail" | "directory" | "failed write";

/** Observes changes in the logs of one machine. `log` is the topic id in hexadecimal digits, a dash and the partition. */
export interface LogObserver {
  appended(log: string, added: readonly WrittenBatch[]): void;
  /** Batches were removed, from the end of a log or with the whole log. Removals by compaction are reported by `onCompacted`. */
  onBatchesRemoved(log: string, removed: readonly WrittenBatch[], how: Removal): void;
  /** The directory of a log was removed. */
  onDirectoryRemoved(log: string): void;
  /**
   * Called twice for a compacted segment that covers these offsets: when it is synced, and when it replaces the segments that it was made
   * from.
   */
  onCompacted(log: string, fromOffset: number, untilOffset: number): void;
  /** Batches became durable, or are no longer durable. */
  onSynced(log: string): void;
  /** A sync of a file succeeded after an earlier one had failed (S1 of docs/internals/invariants.md). */
  syncedAfterFailure(log: string, path: string): void;
  /** The replay of the write journal has written a batch that must not come back (S5 of docs/internals/invariants.md). */
  onWrongReplay?(log: string, batch: WrittenBatch, why: string): void;
  /** A segment was given bytes that are no batch, such as those of a released buffer (S3 of docs/internals/invariants.md). */
  onUnreadableWrite?(path: string, position: number): void;
  /** The write journal was written in a directory that builds without the journal would open (S6 of docs/internals/invariants.md). */
  onUnmarkedJournal?(path: string): void;
}

/** For a cluster whose logs are not checked. */
export const unobserved: LogObserver = {
  appended: () => {},
  onBatchesRemoved: () => {},
  onDirectoryRemoved: () => {},
  onCompacted: () => {},
  onSynced: () => {},
  syncedAfterFailure: () => {},
};

/** The content of all replicas on one machine, as observed at its disk and not as the node reports it. */
export class ReplicaLogs implements DiskObserver {
  readonly logs = new Map<string, ReplicaLog>();
  readonly journal = new JournalCopies(this.logs);
  readonly #observer: LogObserver;
  /** The `.cleaned` files that compaction writes, until each is renamed to replace the segments that it was made from. */
  readonly #compacted = new CompactedFiles();
  /** The batches that each sync in progress will make durable. Two syncs of one file can end in either order. */
  readonly #syncing = new Map<object, WrittenBatch[]>();
  readonly #failedSyncs = new Set<string>();
  /** Whether the identity file that was written last has a version that builds without the write journal reject. */
  #isMarkedAsJournaled = false;
  /** The files of the journal that a starting node has not emptied yet. While there are any, writes to segments are its replay. */
  readonly #unreplayed = new Set<string>();
  /** From a power failure until the end of the replay: the bytes of each log's segments, by path. Replay fills their holes in any order. */
  #segmentBytes: Map<string, Map<string, Uint8Array>> | null = null;
  /** The batches that were removed from a log and not appended again, by {@link keyOf}. */
  readonly #removedBatches = new Set<string>();

  constructor(observer: LogObserver) {
    this.#observer = observer;
  }

  wrote(path: string, position: number, parts: readonly Uint8Array[]): void {
    this.#compacted.onWrite(path, position, parts);
    if (path.endsWith(NEW_IDENTITY_FILE)) this.#isMarkedAsJournaled = Buffer.concat(parts).readUInt32BE(FORMAT_VERSION_AT) >= 2;
    if (isJournalFile(path) && !this.#isMarkedAsJournaled) this.#observer.onUnmarkedJournal?.(path);
    if (isJournalFile(path)) return this.journal.onWrite(path, position, parts);
    const name = logOf(path);
    if (name === null) return;
    if (this.#unreplayed.size > 0) return this.#onReplayed(name, path, position, parts);
    if (parts.some((part) => part.length > 0 && tryReadBatchHeader(part) === null))
      return this.#observer.onUnreadableWrite?.(path, position);
    const { added, replaced } = this.#log(name).write(path, position, parts);
    if (this.#removedBatches.size > 0) for (const batch of added) this.#removedBatches.delete(keyOf(batch));
    if (replaced.length > 0) this.#observer.onBatchesRemoved(name, replaced, "tail");
    if (added.length > 0) this.#observer.appended(name, added);
  }

  writeFailed(path: string, position: number): void {
    if (isJournalFile(path)) this.journal.onWriteFailed(path, position);
    // A failed replay removes nothing: the node does not start, and the next one repeats it.
    else if (this.#unreplayed.size === 0) this.#truncate(path, position, "failed write");
  }

  truncated(path: string, size: number): void {
    if (!isJournalFile(path)) return this.#truncate(path, size);
    for (const name of this.journal.onEmptied(path)) this.#observer.onSynced(name);
    this.#unreplayed.delete(path);
    if (this.#unreplayed.size === 0) this.#segmentBytes = null;
  }

  syncBegun(path: string, sync: object = this): void {
    if (isJournalFile(path)) return this.journal.onSyncBegun(path, sync);
    const name = logOf(path);
    if (name !== null) this.#syncing.set(sync, this.#log(name).unsyncedBatches(path));
  }

  synced(path: string, sync: object = this): void {
    if (isJournalFile(path)) {
      // A sync may overlap one that fails, but then makes nothing durable.
      if (this.#failedSyncs.has(path)) return;
      for (const name of this.journal.onSynced(path, sync)) this.#observer.onSynced(name);
      return;
    }
    const compacted = this.#compacted.onSync(path);
    if (compacted !== null) return this.#reportCompacted(compacted);
    const name = logOf(path);
    const batches = this.#syncing.get(sync);
    this.#syncing.delete(sync);
    if (name !== null && this.#failedSyncs.has(path)) this.#observer.syncedAfterFailure(name, path);
    if (name === null || batches === undefined || batches.length === 0) return;
    for (const batch of batches) [batch.durable, batch.isOnlyInJournal] = [true, false];
    this.#observer.onSynced(name);
  }

  syncFailed(path: string): void {
    this.#failedSyncs.add(path);
  }

  removed(path: string): void {
    // Compaction removes the old segments before it renames the `.cleaned` file. Their records are in that file, so their removal is
    // ignored here.
    const isReplaced = logOf(path) !== null && this.#isInCleanedFile(path);
    if (!isReplaced) this.#remove(path);
  }

  renamed(from: string, to: string): void {
    const name = logOf(to);
    const compacted = name === null ? null : this.#compacted.take(from);
    // Unless a `.cleaned` file becomes a segment, a rename counts as the removal of `from`.
    if (name === null || compacted === null) return this.#remove(from);
    this.#log(name).replace(compacted);
    this.#reportCompacted(compacted);
  }

  /** Called when the process ended but the machine kept running, so that written data is still there. */
  onProcessKilled(): void {
    this.#syncing.clear();
    this.#failedSyncs.clear();
  }

  /** Called just before a process starts, to find out whether it will replay the journal. */
  async beforeStart(disk: Disk, directory: string): Promise<void> {
    this.journal.forgetIds();
    this.#unreplayed.clear();
    for (const name of (await disk.exists(directory)) ? await disk.list(directory) : []) {
      const path = `${directory}/${name}`;
      if (isJournalFile(path) && (await contentOf(disk, path)).length > 0) this.#unreplayed.add(path);
    }
    if (this.#unreplayed.size === 0) this.#segmentBytes = null;
  }

  /**
   * Reads the logs on a disk after a power failure. Everything that survived is durable. A batch that was synced in its segment counts
   * as present even if the simulator has corrupted it since.
   * @param former the logs before the power failure
   */
  async loadFromDisk(disk: Disk, directory: string, former: ReadonlyMap<string, ReplicaLog> = new Map(this.logs)): Promise<void> {
    this.#forgetFiles();
    const segmentBytes = (this.#segmentBytes = new Map<string, Map<string, Uint8Array>>());
    if (!(await disk.exists(directory))) return;
    for (const name of await disk.list(directory)) {
      if (!/^[0-9a-f]{32}-\d+$/.test(name)) continue;
      const files = await disk.list(`${directory}/${name}`);
      // First, tracks each `.cleaned` file as if it had just been written and synced. `onSync` ignores all other files.
      for (const file of files) {
        const path = `${directory}/${name}/${file}`;
        if (file.endsWith(".cleaned")) this.#compacted.onWrite(path, 0, [await contentOf(disk, path)]);
        this.#compacted.onSync(path);
      }
      const segments = new Map<string, Uint8Array>();
      for (const path of files.map((file) => `${directory}/${name}/${file}`))
        if (path.endsWith(".log")) segments.set(path, await contentOf(disk, path));
      segmentBytes.set(name, segments);
      this.#loadLog(name, segments, former.get(name), true);
    }
  }

  /** Reads the segments in order, up to the first gap in the offsets. */
  #loadLog(name: string, segments: ReadonlyMap<string, Uint8Array>, former: ReplicaLog | undefined, durable: boolean): void {
    const log = new ReplicaLog();
    this.logs.set(name, log);
    for (const [index, [path, bytes]] of [...segments].sort(([a], [b]) => baseOf(a) - baseOf(b)).entries()) {
      // A first segment that was never synced can be lost whole. That is a gap too, and not a later start.
      const mayBegin = index === 0 || baseOf(path) <= (former?.durableOffset ?? 0);
      const continuesLog = (): boolean => (log.batches.length === 0 ? mayBegin : baseOf(path) === log.endOffset);
      // Compaction leaves a gap if the power fails after it has removed old segments but before it has renamed the `.cleaned` file. That
      // file fills the gap.
      if (!continuesLog()) for (const batches of this.#compacted.batchesIn(path.slice(0, path.lastIndexOf("/")))) log.replace(batches);
      // Of the removals, a later one may be lost although an earlier one is kept.
      if (baseOf(path) < log.endOffset && this.#isInCleanedFile(path)) continue;
      if (!continuesLog()) break;
      // `loadSegment` stops at invalid bytes, which a failed write may have left at the end of a segment. The next segment can still
      // continue the log.
      log.loadSegment(path, bytes, former, durable);
    }
  }

  #onReplayed(name: string, path: string, position: number, parts: readonly Uint8Array[]): void {
    const log = this.#log(name);
    for (const batch of batchesOfWrite(path, position, parts)) {
      const other = log.overwrittenBy(batch);
      if (other !== undefined) this.#observer.onWrongReplay?.(name, batch, `over offset ${other.baseOffset} of epoch ${other.leaderEpoch}`);
      else if (this.#removedBatches.has(keyOf(batch))) this.#observer.onWrongReplay?.(name, batch, "after it was removed");
    }
    // Without a power failure, the segments have all these batches already.
    if (this.#segmentBytes === null) return;
    const segments = this.#segmentBytes.get(name) ?? new Map<string, Uint8Array>();
    const former = segments.get(path) ?? new Uint8Array(0);
    const written = Buffer.concat(parts);
    const bytes = new Uint8Array(Math.max(former.length, position + written.length));
    bytes.set(former);
    bytes.set(written, position);
    this.#segmentBytes.set(name, segments.set(path, bytes));
    this.#loadLog(name, segments, log, false);
  }

  /** Returns the logs as a disk snapshot taken now would contain them. Pass it to {@link loadFromDisk} when the snapshot is restored. */
  copy(): ReadonlyMap<string, ReplicaLog> {
    return new Map(Array.from(this.logs, ([name, log]) => [name, log.copy()]));
  }

  /** Forgets everything, after the disk was replaced by an empty one. */
  clear(): void {
    this.#forgetFiles();
    this.#removedBatches.clear();
  }

  /** Frees memory in a long run. A replay that brings back one of these batches is then not noticed. */
  forgetRemovedBatches(): void {
    this.#removedBatches.clear();
  }

  #forgetFiles(): void {
    this.logs.clear();
    this.journal.clear();
    this.#segmentBytes = null;
    this.#compacted.clear();
    this.#syncing.clear();
    this.#failedSyncs.clear();
  }

  /** Called when a file or directory is no longer there under this name. */
  #remove(path: string): void {
    this.#failedSyncs.delete(path);
    this.#compacted.remove(path);
    const directory = LOG_DIRECTORY.exec(path)?.[1];
    if (directory !== undefined) this.#drop(directory);
    else this.#truncate(path, 0);
  }

  /** Whether a synced `.cleaned` file begins before the base offset of the segment at `path`, and reaches that offset. */
  #isInCleanedFile(path: string): boolean {
    const base = baseOf(path);
    return this.#compacted
      .batchesIn(path.slice(0, path.lastIndexOf("/")))
      .some((batches) => (batches[0]?.baseOffset ?? base) < base && base <= (batches.at(-1)?.lastOffset ?? -1));
  }

  #reportCompacted(batches: readonly WrittenBatch[]): void {
    const [first, last] = [batches[0], batches.at(-1)];
    const name = first === undefined ? null : logOf(first.path);
    if (first !== undefined && last !== undefined && name !== null) this.#observer.onCompacted(name, first.baseOffset, last.lastOffset + 1);
  }

  #truncate(path: string, size: number, how: Removal = "tail"): void {
    const name = logOf(path);
    const removed = name === null ? [] : this.#log(name).truncate(path, size);
    for (const batch of removed) this.#removedBatches.add(keyOf(batch));
    // A failed write explains only the loss of unsynced batches. If a durable one is removed too, the removal is reported as "tail".
    if (name !== null && removed.length > 0)
      this.#observer.onBatchesRemoved(name, removed, removed.some(({ durable }) => durable) ? "tail" : how);
  }

  #drop(name: string): void {
    const log = this.logs.get(name);
    if (log === undefined) return;
    this.logs.delete(name);
    if (log.batches.length > 0) this.#observer.onBatchesRemoved(name, log.batches, "directory");
    this.#observer.onDirectoryRemoved(name);
  }

  #log(name: string): ReplicaLog {
    return getOrCreate(this.logs, name, () => new ReplicaLog());
  }
}

/** The log that a segment file belongs to; null for any other file. */
function logOf(path: string): string | null {
  return SEGMENT.exec(path)?.[1] ?? null;
}

function keyOf({ path, position, leaderEpoch, crc }: WrittenBatch): string {
  return `${path} ${position} ${leaderEpoch} ${crc}`;
}

/** The base offset in the name of a segment. */
function baseOf(path: string): number {
  // The name is 20 digits followed by ".log".
  return Number(path.slice(-24, -4));
}

async function contentOf(disk: Disk, path: string): Promise<Uint8Array> {
  const file = await disk.open(path, "read");
  const bytes = new Uint8Array(await file.size());
  await file.read(bytes, 0).catch((error: unknown) => {
    // Unlike the node, the checks see what a bad sector holds.
    const node = disk instanceof MemoryDisk && !disk.dead ? disk.content.find(path) : null;
    if (node?.kind !== "file") throw error;
    node.cached.read(bytes, 0);
  });
  await file.close();
  return bytes;
}
