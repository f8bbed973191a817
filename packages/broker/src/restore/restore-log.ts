import type { Clock } from "@ottla/host";
import type { Log } from "@ottla/log";
import { batches, encodeEndMarker, type pb } from "@ottla/protocol";
import { type BlobReader, extentsFrom, type IsCommitted } from "@ottla/remote";
import type { TopicSettings } from "@ottla/settings";
import type { ProducerStateManager } from "../partition/producers/producer-state-manager.ts";
import { startAfterRetention } from "../tiered/retention.ts";
import type { DownloadedExtent, Downloads } from "./downloads.ts";

export interface LogToRestore {
  readonly topic: string;
  /** For messages, such as "orders-3". */
  readonly name: string;
  readonly cut: pb.PartitionCut;
  readonly chain: pb.ExtentChain;
  /** The start offset of the log on disk. It is the cut's end for a log without records. */
  readonly startOffset: number;
  readonly settings: TopicSettings;
  /** The leader epoch of the markers that end the open transactions. Clients find by it where the histories diverge (KIP-320). */
  readonly leaderEpoch: number;
}

export interface LogSource {
  readonly clock: Clock;
  readonly read: BlobReader;
  readonly downloads: Downloads;
  readonly isCommitted: IsCommitted;
  readonly signal: AbortSignal;
  /** Called with the size of each extent that was written. */
  onWritten(bytes: number): void;
}

/** Fills one log up to its cut, and ends its open transactions. It continues where an earlier attempt has stopped. */
export class LogRestore {
  readonly #log: Log;
  readonly #producers: ProducerStateManager;
  readonly #wanted: LogToRestore;
  readonly #source: LogSource;

  constructor(log: Log, producers: ProducerStateManager, wanted: LogToRestore, source: LogSource) {
    this.#log = log;
    this.#producers = producers;
    this.#wanted = wanted;
    this.#source = source;
  }

  /** Removes what an earlier attempt has left that cannot be continued. Its markers are written again, in a later epoch. */
  async prepare(): Promise<void> {
    const log = this.#log;
    const { cut, chain, startOffset } = this.#wanted;
    if (startOffset >= cut.endOffset) return await this.#reset(cut.endOffset);
    if (log.isDamaged || log.tombstonesRemovedTo < Math.min(chain.tombstonesRemovedTo, cut.endOffset)) return await this.#reset(0);
    if (log.endOffset > cut.endOffset) await this.#reloadAfter(() => log.truncateTo(cut.endOffset));
  }

  /** @throws Error if the extents do not form a log that reaches the cut; DamagedObjectError, ObjectStoreError, LogFailedError */
  async run(): Promise<void> {
    const log = this.#log;
    const { cut, chain, startOffset } = this.#wanted;
    const { read, downloads, signal } = this.#source;
    const from = Math.max(startOffset, log.endOffset);
    const extents = from < cut.endOffset ? chain.extents : [];
    for await (const downloaded of downloads.inOrder(extentsFrom(read, extents, from, ({ baseOffset }) => baseOffset < cut.endOffset))) {
      signal.throwIfAborted();
      await this.#write(downloaded);
      await log.whenWritten(log.endOffset);
      this.#source.onWritten(downloaded.bytes.length);
    }
    if (log.endOffset !== cut.endOffset)
      throw new Error(`its manifest has records up to offset ${log.endOffset}, but the restore point needs them up to ${cut.endOffset}`);
    // The first batch may begin below the start.
    if (log.startOffset < startOffset) await log.deleteRecordsTo(startOffset);
    // The snapshot is taken before the markers, so that it outlives their truncation by an attempt that continues this one.
    await this.#producers.saveBeforeStop();
    this.#endTransactions();
    await log.flush();
  }

  /** Whether the first check of retention will delete some of the restored records. */
  async hasExpiredRecords(): Promise<boolean> {
    const log = this.#log;
    const { cut, chain, startOffset, settings } = this.#wanted;
    const nowMs = this.#source.clock.wallMs();
    if (startOffset <= cut.startOffset) return log.startAfterRetention(nowMs, log.endOffset) > log.startOffset;
    // The oldest records stay in the object store.
    const limits = { ms: settings.retentionMs, bytes: settings.retentionBytes };
    return (await startAfterRetention(this.#source.read, chain.extents, cut.startOffset, limits, nowMs)) > cut.startOffset;
  }

  async #write({ extent, bytes }: DownloadedExtent): Promise<void> {
    const log = this.#log;
    const { cut, startOffset } = this.#wanted;
    const nowMs = this.#source.clock.wallMs();
    for (const { header, bytes: batch } of batches(bytes)) {
      if (header.lastOffset < Math.max(startOffset, log.endOffset) || header.baseOffset >= cut.endOffset) continue;
      if (header.baseOffset > log.endOffset) await this.#skipTo(header.baseOffset);
      log.replicate(batch, header);
      this.#producers.replay(header, batch, nowMs);
    }
    const end = Math.min(extent.endOffset, cut.endOffset);
    if (end > log.endOffset) await this.#skipTo(end);
  }

  /** Offsets without batches are deleted, or were given up by an operator. */
  async #skipTo(until: number): Promise<void> {
    const log = this.#log;
    if (log.sizeBytes === 0) await this.#reset(until);
    else await log.skipTo({ from: log.endOffset, until, epochs: [], accepted: true });
  }

  async #reset(offset: number): Promise<void> {
    const log = this.#log;
    const { cut, chain } = this.#wanted;
    const tombstonesRemovedTo = Math.min(chain.tombstonesRemovedTo, cut.endOffset);
    if (log.startOffset === offset && log.endOffset === offset && log.tombstonesRemovedTo === tombstonesRemovedTo) return;
    await this.#reloadAfter(() => log.resetTo(offset, tombstonesRemovedTo));
  }

  #reloadAfter(job: () => Promise<void>): Promise<void> {
    return this.#producers.reloadAfter(this.#source.clock.wallMs(), job);
  }

  /** A transaction whose records are all deleted needs no marker. One that the cut does not list has lost its marker, and is aborted. */
  #endTransactions(): void {
    const { cut, leaderEpoch } = this.#wanted;
    const { clock, isCommitted } = this.#source;
    for (const { producerId, producerEpoch, lastEnded } of this.#producers.transactionsOpenBefore(cut.endOffset)) {
      const listed = cut.transactions.find((each) => each.producerId === producerId);
      const marker = { committed: listed !== undefined && isCommitted(cut, listed), number: (listed?.lastEnded ?? lastEnded) + 1 };
      const batch = encodeEndMarker(marker, { producerId, producerEpoch, timestamp: clock.wallMs() });
      this.#log.append(batch, leaderEpoch);
    }
  }
}
