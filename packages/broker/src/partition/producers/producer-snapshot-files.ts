import { DiskError, type Disk, type Logger, replaceFile, withFile } from "@ottla/host";
import type { Log, LogDirectory } from "@ottla/log";
import { formatRange } from "@ottla/protocol";
import { decodeProducerSnapshot, encodeProducerSnapshot, verifyProducerSnapshot } from "./producer-snapshot.ts";
import type { Producers } from "./producers.ts";
import { hasChanged } from "./unseen-gaps.ts";
import { type GapOffsets, walkLog } from "./walk-log.ts";

/** If the newest snapshot is damaged, the one before it is used, so that the whole log need not be read. */
const SNAPSHOTS_KEPT = 2;
const SUFFIX = ".snapshot";
const TEMPORARY = ".tmp";

/** The producers' state that results from the batches below `offset`. */
export interface Snapshot {
  readonly offset: number;
  readonly producers: Producers;
}

/** The files with snapshots of a partition's producers. They are in the directory of the log, beside its segments. */
export class ProducerSnapshotFiles {
  readonly #disk: Disk;
  readonly #directory: Pick<LogDirectory, "withReserve">;
  readonly #logger: Logger;
  /** Returns the empty state into which a snapshot is read. */
  readonly #newProducers: () => Producers;
  /** The offset of the newest snapshot on the disk; -1 for none. */
  #newestOffset = -1;
  #writing: Promise<void> | null = null;

  constructor(disk: Disk, directory: Pick<LogDirectory, "withReserve">, logger: Logger, newProducers: () => Producers) {
    this.#disk = disk;
    this.#directory = directory;
    this.#logger = logger;
    this.#newProducers = newProducers;
  }

  /** A snapshot on the disk covers all batches below this offset, so the log may delete them. */
  get snapshotOffset(): number {
    return Math.max(0, this.#newestOffset);
  }

  /** Loads the producers' state at the log end: reads the newest intact snapshot, and replays the batches after it.
   * @returns the state, and the number of replayed batches, which decides when the next snapshot is written */
  async load(log: Log, nowMs: number): Promise<{ producers: Producers; batchesRead: number }> {
    await this.#writing?.catch(() => {});
    this.#newestOffset = -1;
    const { producers, offset } = await this.#newest(log);
    // Below `tombstonesRemovedTo`, compaction has removed the end markers of transactions. If the snapshot is below that offset, the replay
    // could miss the marker of a transaction that is open in the snapshot, and would leave it open forever. So forget those transactions.
    // They have all ended, because compaction never passes an open transaction.
    if (offset < log.tombstonesRemovedTo) producers.transactions.forgetUndecided();
    let batchesRead = 0;
    await walkLog(log, Math.max(offset, log.startOffset), {
      onGap: (gap) => this.passGap(log, producers, gap),
      onBatch(header, bytes) {
        batchesRead++;
        // The log does not record when the batch was appended. Using the current time ensures that no producer expires too early.
        producers.replayOld(header, bytes, nowMs);
      },
    });
    return { producers, batchesRead };
  }

  /**
   * Advances the producer state past a gap, which is a range of offsets that the log cannot read. If an operator has given the gap up, a
   * transaction that is open at the gap gets the outcome of its producer's next marker. `GapMarkers` makes that correct: before a gap is
   * given up, it writes a marker for each transaction that would otherwise get a wrong outcome. Earlier releases wrote no markers for gaps,
   * and a gap does not record which release gave it up, so the node can only log a warning.
   */
  passGap(log: Log, producers: Producers, gap: GapOffsets): void {
    producers.passGap(gap);
    for (const { producerId, firstOffset } of gap.accepted ? producers.transactionsOpenBefore(gap.from) : [])
      this.#logger.warn(
        { log: log.name, producerId, firstOffset },
        `No action is needed if you gave up ${formatRange(gap)} of log ${log.name} with this release of Ottla. If you used an earlier release, stop this node and check the outcome of the transaction at offset ${firstOffset} with ottla recover`,
      );
  }

  /**
   * Writes a snapshot of the state at the log end, atomically and durably. If another snapshot is being written, perhaps for an earlier
   * offset, this only waits for that one: check {@link snapshotOffset} afterwards.
   */
  save(log: Log, producers: Producers): Promise<void> {
    if (this.#writing !== null) return this.#writing;
    const offset = log.endOffset;
    if (offset === this.#newestOffset || offset === 0) return Promise.resolve();
    const bytes = encodeProducerSnapshot(offset, producers);
    this.#writing = this.#write(log, offset, bytes, producers.unseenGaps[0]?.from ?? offset).finally(() => {
      this.#writing = null;
    });
    return this.#writing;
  }

  /** Saves a given snapshot, durably. The next {@link load} uses it unless the log ends below it.
   * @throws Error when the snapshot is damaged */
  async installSnapshot(log: Log, offset: number, bytes: Uint8Array): Promise<void> {
    await this.#writing?.catch(() => {});
    const found = verifyProducerSnapshot(bytes);
    if (found !== offset) throw new Error(`Expected a producer snapshot for offset ${offset}, but received one for offset ${found}`);
    await this.#disk.makeDirectory(log.directory);
    // `withReserve` lets the write use reserved space if the disk is full.
    await this.#directory.withReserve(() => replaceFile(this.#disk, log.directory, snapshotName(offset), bytes));
  }

  /** @param firstGap where the first unseen gap begins. The newest snapshot before it stays, so that a repair need not read the whole log */
  async #write(log: Log, offset: number, bytes: Uint8Array, firstGap: number): Promise<void> {
    await log.whenWritten(offset);
    // A log that has only skipped a gap has no directory yet.
    if (log.sizeBytes === 0) await this.#disk.makeDirectory(log.directory);
    // On a full disk, batches must be deleted to free space, but only those that a snapshot covers may be. So this write may use the
    // reserved space.
    await this.#directory.withReserve(() => replaceFile(this.#disk, log.directory, snapshotName(offset), bytes));
    this.#newestOffset = offset;
    const offsets = offsetsOf(await this.#names(log.directory));
    const beforeGap = offsets.find((each) => each <= firstGap);
    for (const old of offsets.slice(SNAPSHOTS_KEPT)) if (old !== beforeGap) await this.#disk.remove(snapshotPath(log.directory, old));
  }

  async #newest(log: Log): Promise<Snapshot> {
    const names = await this.#names(log.directory);
    const unfinished = names.filter((name) => name.endsWith(`${SUFFIX}${TEMPORARY}`));
    for (const name of unfinished) await this.#disk.remove(`${log.directory}/${name}`);
    // These cover batches that were lost in a power failure. They would be wrong once other batches have those offsets,
    // so they must be durably removed before the first append.
    if (offsetsOf(names).some((offset) => offset > log.endOffset)) await this.removeAbove(log, log.endOffset);
    for await (const snapshot of this.usable(log, names)) {
      this.#newestOffset = snapshot.offset;
      return snapshot;
    }
    return { producers: this.#newProducers(), offset: 0 };
  }

  /**
   * The snapshots that are intact and still true of the log, the newest first. One below the log's start has missed deleted batches.
   * @param names the files in the log's directory, if they are known
   */
  async *usable(log: Log, names?: readonly string[]): AsyncGenerator<Snapshot, void, undefined> {
    const offsets = offsetsOf(names ?? (await this.#names(log.directory)));
    for (const offset of offsets.filter((each) => each >= log.startOffset && each <= log.endOffset)) {
      const path = snapshotPath(log.directory, offset);
      try {
        const snapshot = decodeProducerSnapshot(await readWhole(this.#disk, path), this.#newProducers());
        if (snapshot.offset !== offset) throw new Error(`its content is for offset ${snapshot.offset}, which differs from its name`);
        if (!snapshot.producers.unseenGaps.some((gap) => hasChanged(gap, log))) yield snapshot;
      } catch (error) {
        this.#logger.warn({ path, err: error }, `Cannot use the producer snapshot ${path}; reading an older one, or the log itself`);
      }
    }
  }

  /** Removes the snapshots above an offset, durably. */
  async removeAbove(log: Log, limit: number): Promise<void> {
    const lost = offsetsOf(await this.#names(log.directory)).filter((offset) => offset > limit);
    if (lost.length === 0) return;
    for (const offset of lost) await this.#disk.remove(snapshotPath(log.directory, offset));
    await this.#disk.syncDirectory(log.directory);
  }

  /** The file names in a log's directory; none for a log without batches, which has no directory yet. */
  async #names(directory: string): Promise<string[]> {
    return await this.#disk.list(directory).catch((error: unknown) => {
      if (error instanceof DiskError && error.code === "ENOENT") return [];
      throw error;
    });
  }
}

/** The offsets of the snapshot files among these names, newest first. */
function offsetsOf(names: readonly string[]): number[] {
  return names
    .filter((name) => /^\d{20}\.snapshot$/.test(name))
    .map((name) => Number(name.slice(0, -SUFFIX.length)))
    .reverse();
}

function snapshotPath(directory: string, offset: number): string {
  return `${directory}/${snapshotName(offset)}`;
}

function snapshotName(offset: number): string {
  return `${String(offset).padStart(20, "0")}${SUFFIX}`;
}

async function readWhole(disk: Disk, path: string): Promise<Uint8Array> {
  return await withFile(disk, path, "read", async (file) => {
    const bytes = new Uint8Array(await file.size());
    const read = await file.read(bytes, 0);
    if (read < bytes.length) throw new DiskError("read", path, "EIO");
    return bytes;
  });
}
