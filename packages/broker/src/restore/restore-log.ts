import type { Clock } from "@ottla/host";
import type { Log, LogSettings } from "@ottla/log";
import { assert, encodeEndMarker, type pb } from "@ottla/protocol";
import { BackupError, type BlobReader, type Downloads, extentsFrom, type IsCommitted } from "@ottla/remote";
import type { TopicSettings } from "@ottla/settings";
import type { ProducerStateManager } from "../partition/producers/producer-state-manager.ts";
import { startAfterRetention } from "../partition/cleanup/tiered-retention.ts";
import { logSettings } from "../partition/settings.ts";
import { ExtentAppender } from "./extent-appender.ts";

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

export type RetentionLimit = "retention.ms" | "retention.bytes";

export function settingsWhileRestoring(settings: TopicSettings): LogSettings {
  return { ...logSettings(settings), flush: { kind: "commit" } };
}

/** Fills one log up to its cut, and ends its open transactions. It continues where an earlier attempt has stopped. */
export class LogRestore {
  readonly #log: Log;
  readonly #producers: ProducerStateManager;
  readonly #wanted: LogToRestore;
  readonly #source: LogSource;
  readonly #appender: ExtentAppender;

  constructor(log: Log, producers: ProducerStateManager, wanted: LogToRestore, source: LogSource) {
    this.#log = log;
    this.#producers = producers;
    this.#wanted = wanted;
    this.#source = source;
    const { startOffset: from, cut, chain } = wanted;
    this.#appender = new ExtentAppender({ log, producers, clock: source.clock, from, until: cut.endOffset, chain });
  }

  /** Removes what an earlier attempt has left that cannot be continued. Its markers are written again, in a later epoch. */
  async prepare(): Promise<void> {
    const log = this.#log;
    const { cut, chain, startOffset } = this.#wanted;
    if (startOffset >= cut.endOffset) return await this.#appender.reset(cut.endOffset);
    if (log.isDamaged || log.tombstonesRemovedTo < Math.min(chain.tombstonesRemovedTo, cut.endOffset)) return await this.#appender.reset(0);
    if (log.endOffset > cut.endOffset) await this.#appender.truncateTo(cut.endOffset);
  }

  /** @throws BackupError if the extents do not form a log that reaches the cut; DamagedObjectError, ObjectStoreError, LogFailedError */
  async run(): Promise<void> {
    const log = this.#log;
    const { name, cut, chain, startOffset, leaderEpoch } = this.#wanted;
    const { read, downloads, signal } = this.#source;
    const from = Math.max(startOffset, log.endOffset);
    const extents = from < cut.endOffset ? chain.extents : [];
    for await (const downloaded of downloads.inOrder(
      read,
      extentsFrom(read, extents, from, ({ baseOffset }) => baseOffset < cut.endOffset),
    )) {
      signal.throwIfAborted();
      await this.#appender.append(downloaded);
      this.#source.onWritten(downloaded.bytes.length);
    }
    if (log.endOffset !== cut.endOffset)
      throw new BackupError(
        "DAMAGED_BACKUP",
        `its manifest has records up to offset ${log.endOffset}, but the restore point needs them up to ${cut.endOffset}`,
      );
    // The first batch may begin below the start.
    if (log.startOffset < startOffset) await log.deleteRecordsTo(startOffset);
    // The snapshot is taken before the markers, so that it outlives their truncation by an attempt that continues this one.
    await this.#producers.saveBeforeStop();
    assert(leaderEpoch >= log.lastBatchEpoch, `the markers of ${name} would have epoch ${leaderEpoch}, after ${log.lastBatchEpoch} (B13)`);
    this.#endTransactions();
    await log.flush();
  }

  /** The settings by which the first check of retention would delete some of the restored records. */
  async exceededLimits(): Promise<RetentionLimit[]> {
    const { settings } = this.#wanted;
    const exceeded: RetentionLimit[] = [];
    if (await this.#wouldShorten({ ...settings, retentionBytes: -1 })) exceeded.push("retention.ms");
    if (await this.#wouldShorten({ ...settings, retentionMs: -1 })) exceeded.push("retention.bytes");
    return exceeded;
  }

  async #wouldShorten(settings: TopicSettings): Promise<boolean> {
    const log = this.#log;
    const { cut, chain, startOffset } = this.#wanted;
    const nowMs = this.#source.clock.wallMs();
    if (startOffset <= cut.startOffset) {
      log.configure(settingsWhileRestoring(settings));
      return log.startAfterRetention(nowMs, log.endOffset) > log.startOffset;
    }
    // The oldest records stay in the object store.
    const { retentionMs: ms, retentionBytes: bytes } = logSettings(settings);
    return (await startAfterRetention(this.#source.read, chain.extents, cut.startOffset, { ms, bytes }, nowMs)) > cut.startOffset;
  }

  /** A transaction whose records are all deleted needs no marker. One that the cut does not list has lost its marker, and is aborted (B3). */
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
