import { batches, type pb } from "@ottla/protocol";
import type { BlobReader, DownloadedExtent } from "@ottla/remote";
import { reportDoubtfulOutcome } from "../partition/producers/doubtful-outcome.ts";
import type { Replica } from "../partition/replica.ts";
import { findPreviousMarkers, type PreviousMarker } from "./previous-markers.ts";

/**
 * Gives the transactions that are open at the end of a refill their numbers. Batches carry none: an open transaction has that of its
 * producer's previous end marker plus one. A refilled log may begin after that marker, and the controllers would then report the outcome of
 * another transaction.
 */
export class TransactionNumbers {
  readonly #replica: Replica;
  readonly #read: BlobReader;
  readonly #chain: pb.ExtentChain;
  /** That of the remote log. */
  readonly #startOffset: number;
  /** By producer id. */
  readonly #open: ReadonlyMap<number, pb.TransactionStart>;
  #searched: readonly PreviousMarker[] | undefined;

  constructor(replica: Replica, read: BlobReader, chain: pb.ExtentChain, startOffset: number) {
    this.#replica = replica;
    this.#read = read;
    this.#chain = chain;
    this.#startOffset = startOffset;
    this.#open = new Map(chain.open.map((transaction) => [transaction.producerId, transaction]));
  }

  /** Saves the numbers before an extent is appended, so that no crash leaves a complete log without them.
   * @throws errors of the disk and of the store */
  async restoreBefore(next: DownloadedExtent): Promise<void> {
    if (this.#open.size === 0) return;
    const { producers, environment } = this.#replica;
    const transactions: pb.OpenTransaction[] = [];
    for (const [producerId, producerEpoch] of this.#epochsOfBegun(next)) {
      const lastEnded = this.#open.get(producerId)?.lastEnded ?? (await this.#search(producerId, producerEpoch));
      if (lastEnded !== undefined) transactions.push({ producerId, producerEpoch, lastEnded });
    }
    await producers.restoreLastEnded(transactions, environment.clock.wallMs());
  }

  /**
   * The epochs, by producer id, of the open transactions that have begun in the log, or begin in the extent. One that follows other batches
   * of its producer in the extent is left out: its previous marker is among them.
   */
  #epochsOfBegun({ bytes }: DownloadedExtent): Map<number, number> {
    const { log, producers } = this.#replica;
    const firstOffsetOf = (producerId: number): number => this.#open.get(producerId)?.firstOffset ?? Infinity;
    const epochs = new Map<number, number>();
    for (const { producerId, producerEpoch } of producers.transactionsOpenBefore(log.endOffset))
      if (firstOffsetOf(producerId) < log.endOffset) epochs.set(producerId, producerEpoch);
    const seen = new Set<number>();
    for (const { header } of batches(bytes)) {
      const { producerId, producerEpoch, baseOffset, lastOffset } = header;
      if (lastOffset < Math.max(log.endOffset, this.#startOffset) || seen.has(producerId)) continue;
      seen.add(producerId);
      if (baseOffset >= firstOffsetOf(producerId)) epochs.set(producerId, producerEpoch);
    }
    return epochs;
  }

  /** For a transaction whose number is not in the manifest.
   * @returns undefined if the log needs no number, or none is found */
  async #search(producerId: number, producerEpoch: number): Promise<number | undefined> {
    const { log, name, producers, environment } = this.#replica;
    const logStart = Math.max(log.startOffset, this.#startOffset);
    const state = producers.get(producerId);
    const hasMarker = state !== undefined && state.epoch >= producerEpoch && (state.ended?.offset ?? -1) >= logStart;
    if (logStart === 0 || hasMarker) return undefined;
    if (this.#searched === undefined) {
      const open = this.#chain.open.filter(({ lastEnded }) => lastEnded === undefined);
      const { markers, unknown } = await findPreviousMarkers(this.#read, { ...this.#chain, open });
      for (const transaction of unknown)
        reportDoubtfulOutcome(environment.logger, name, transaction, "its number is unknown, because the records before it are gone");
      this.#searched = markers;
    }
    return this.#searched.find((each) => each.producerId === producerId && each.producerEpoch === producerEpoch)?.number;
  }
}
