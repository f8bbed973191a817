import type { BatchHeader, pb } from "@ottla/protocol";
import type { BlobReader } from "@ottla/remote";
import type { Replica } from "../partition/replica.ts";
import { findPreviousMarkers, type PreviousMarkers } from "./previous-markers.ts";

/**
 * Gives the transactions that are open at the end of a refill their numbers. Batches carry none: an open transaction has that of its
 * producer's previous end marker plus one. A refilled log may begin after that marker, and the controllers would then report the outcome of
 * another transaction.
 */
export class TransactionNumbers {
  readonly #replica: Replica;
  readonly #read: BlobReader;
  readonly #chain: pb.ExtentChain;
  /** By producer id, until a batch of the transaction is appended. */
  readonly #open: Map<number, pb.TransactionStart>;
  #searched: PreviousMarkers | undefined;

  constructor(replica: Replica, read: BlobReader, chain: pb.ExtentChain) {
    this.#replica = replica;
    this.#read = read;
    this.#chain = chain;
    this.#open = new Map(chain.open.map((transaction) => [transaction.producerId, transaction]));
  }

  /** Saves the number before the batch is appended, so that no crash leaves a log with the batch and without the number.
   * @throws errors of the disk and of the store */
  async restoreBefore(header: BatchHeader): Promise<void> {
    const { log, producers, environment } = this.#replica;
    const transaction = this.#open.get(header.producerId);
    if (transaction === undefined || header.baseOffset < transaction.firstOffset) return;
    this.#open.delete(header.producerId);
    // A log that has kept the transaction's first batch has its number too.
    if (producers.openSince(header.producerId) >= Math.max(transaction.firstOffset, log.startOffset)) return;
    await producers.restoreLastEnded(header, transaction.lastEnded ?? (await this.#search(header)), environment.clock.wallMs());
  }

  /** For manifests without the numbers, which earlier versions wrote. */
  async #search({ producerId, producerEpoch }: BatchHeader): Promise<number> {
    const { name, environment } = this.#replica;
    const open = this.#chain.open.filter(({ lastEnded }) => lastEnded === undefined);
    const { markers, unknown } = (this.#searched ??= await findPreviousMarkers(this.#read, { ...this.#chain, open }));
    const firstOffset = unknown.find((each) => each.producerId === producerId)?.firstOffset;
    if (firstOffset !== undefined)
      environment.logger.error(
        { partition: name, producerId, firstOffset },
        `The transaction of producer ${producerId} at offset ${firstOffset} of ${name} may get another outcome than in its other partitions: the object store no longer has the records that tell which transaction it is. Compare it with the application's results`,
      );
    return markers.find((each) => each.producerId === producerId && each.producerEpoch === producerEpoch)?.number ?? 0;
  }
}
