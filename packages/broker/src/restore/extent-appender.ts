import type { Clock } from "@ottla/host";
import type { Gap, Log } from "@ottla/log";
import { assert, batches, type BatchHeader, isRecoveredMarker, type pb } from "@ottla/protocol";
import { type DownloadedExtent, openAt } from "@ottla/remote";
import type { ProducerStateManager } from "../partition/producers/producer-state-manager.ts";

export interface AppenderOptions {
  readonly log: Log;
  readonly producers: ProducerStateManager;
  readonly clock: Clock;
  /** No batch that ends below `from`, or begins at `until` or later, is appended. */
  readonly from: number;
  readonly until: number;
  /** Which tombstones and transaction markers the extents lack. */
  readonly chain: Pick<pb.ExtentChain, "tombstonesRemovedTo" | "deletionsRemovedTo">;
  /** Whether the extents lack some of these offsets. Only for a log that has batches from elsewhere. */
  readonly hasGivenUp?: (range: pb.OffsetRange) => Promise<boolean>;
}

/** Continues a log with the batches of extents, at their offsets and in their epochs. */
export class ExtentAppender {
  readonly #options: AppenderOptions;
  /**
   * By producer, the first offsets of the transactions that were open in the log, but not in the extents, where the log was continued.
   * While one is open, given-up offsets and markers that may not fit count as lost, so that an operator decides.
   */
  #unmatched: Map<number, number> | undefined;

  constructor(options: AppenderOptions) {
    this.#options = options;
  }

  /** Resolves once the batches that the log lacked are written. */
  async append({ extent, bytes }: DownloadedExtent): Promise<void> {
    const { log, producers, clock, from, until } = this.#options;
    const nowMs = clock.wallMs();
    this.#unmatched ??= this.#unmatchedIn({ extent, bytes });
    for (const { header, bytes: batch } of batches(bytes)) {
      if (header.lastOffset < Math.max(from, log.endOffset) || header.baseOffset >= until) continue;
      if (header.baseOffset > log.endOffset) await this.#skipTo(header.baseOffset, -1);
      const isLost = header.isControl && this.#hasUnmatched && (isRecoveredMarker(header, batch) || (await this.#mayBeLate(header)));
      if (header.isControl) this.#unmatched.delete(header.producerId);
      if (isLost) {
        const { baseOffset, leaderEpoch: epoch } = header;
        await this.#skip({ from: baseOffset, until: baseOffset + 1, epochs: [{ epoch, startOffset: baseOffset }], accepted: false });
        continue;
      }
      log.replicate(batch, header);
      producers.replayOld(header, batch, nowMs);
    }
    const end = Math.min(extent.endOffset, until);
    if (end > log.endOffset) await this.#skipTo(end, extent.lastEpoch);
    assert(log.endOffset >= end, `log ${log.name} ends at ${log.endOffset} after an extent that ends at ${end} (B13)`);
    await log.whenWritten(log.endOffset);
  }

  /** Empties the log, and begins it at `offset`. */
  async reset(offset: number): Promise<void> {
    const { log, producers, clock, until, chain } = this.#options;
    const tombstonesRemovedTo = Math.min(chain.tombstonesRemovedTo, until);
    const deletionsRemovedTo = Math.min(chain.deletionsRemovedTo ?? Infinity, tombstonesRemovedTo);
    if (log.startOffset === offset && log.endOffset === offset && log.tombstonesRemovedTo === tombstonesRemovedTo) return;
    await producers.reloadAfter(clock.wallMs(), () => log.resetTo(offset, tombstonesRemovedTo, deletionsRemovedTo));
  }

  /** Like {@link reset}, for a log with a past. Its producer snapshots go too: they lack the batches that it skips. */
  async startAnew(offset: number): Promise<void> {
    const { log, producers } = this.#options;
    // A snapshot above the log's end is removed.
    if (producers.snapshotOffset > 0 && (log.startOffset !== offset || log.endOffset !== offset)) await this.reset(0);
    await this.reset(offset);
  }

  truncateTo(offset: number): Promise<void> {
    const { log, producers, clock } = this.#options;
    return producers.reloadAfter(clock.wallMs(), () => log.truncateTo(offset));
  }

  /** Offsets without batches are deleted, or were given up by an operator.
   * @param lastEpoch that of the last of them, by which a leader recognizes its remote log; -1 if it does not matter */
  async #skipTo(until: number, lastEpoch: number): Promise<void> {
    const { log } = this.#options;
    if (log.sizeBytes === 0) return await this.reset(until);
    const epochs = lastEpoch > log.lastBatchEpoch ? [{ epoch: lastEpoch, startOffset: until - 1 }] : [];
    await this.#skip({ from: log.endOffset, until, epochs, accepted: !this.#hasUnmatched });
  }

  async #skip(gap: Gap): Promise<void> {
    await this.#options.log.skipTo(gap);
    this.#options.producers.onGap(gap);
  }

  /** After given-up offsets, a producer's next marker may be one that was written late, for an earlier transaction. */
  async #mayBeLate(marker: BatchHeader): Promise<boolean> {
    const { hasGivenUp, from } = this.#options;
    const firstOffset = this.#unmatched?.get(marker.producerId);
    return firstOffset !== undefined && (await hasGivenUp?.({ from: Math.max(firstOffset, from), until: marker.baseOffset })) === true;
  }

  #unmatchedIn(first: DownloadedExtent): Map<number, number> {
    const { log, producers } = this.#options;
    const theirs = new Map(openAt(first, log.endOffset).map(({ producerId, firstOffset }) => [producerId, firstOffset]));
    const unmatched = producers.transactionsOpenBefore(Infinity).filter(({ producerId, firstOffset }) => {
      const theirFirst = theirs.get(producerId) ?? Infinity;
      // A log does not know where a transaction began before its start.
      return theirFirst !== firstOffset && theirFirst >= log.startOffset;
    });
    return new Map(unmatched.map(({ producerId, firstOffset }) => [producerId, firstOffset]));
  }

  get #hasUnmatched(): boolean {
    return (this.#unmatched?.size ?? 0) > 0;
  }
}
