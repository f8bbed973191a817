import { Limiter } from "@ottla/host";
import type { Partition } from "../../partition/partition.ts";
import { DownloadPendingError } from "../../partition/reading/download-errors.ts";
import type { ShareBatch } from "./batch-cache.ts";
import type { ShareRecordReader } from "./record-reading.ts";

/**
 * Reads the batches of one share partition's acquired records, with at most one download from the object store at a time.
 *
 * Downloaded bytes occupy the cache of downloads until they are read, or for several seconds, and other downloads wait for that space. An
 * ordinary consumer soon fetches the same offset again, which frees the space. The next fetch of a share group may get other records
 * instead, so this class reads each download itself as soon as it arrives.
 */
export class TieredBatches {
  readonly #reader: ShareRecordReader;
  readonly #partition: Partition;
  readonly #onDownloadEnded: () => void;
  /** Runs one read at a time. Otherwise concurrent fetches would each start a download before any of them has set `#pending`. */
  readonly #turns = new Limiter(1);
  #pending: DownloadPendingError | null = null;

  constructor(reader: ShareRecordReader, partition: Partition, onDownloadEnded: () => void) {
    this.#reader = reader;
    this.#partition = partition;
    this.#onDownloadEnded = onDownloadEnded;
  }

  get isDownloading(): boolean {
    return this.#pending !== null;
  }

  /** As {@link ShareRecordReader.readAt}. During a download it throws DownloadPendingError for every offset that is not local. */
  readonly readAt = (offset: number): Promise<ShareBatch | null> => {
    if (offset >= this.#partition.log.startOffset) return this.#reader.readAt(this.#partition, offset);
    return this.#turns.run(async () => {
      if (this.#pending !== null) throw this.#pending;
      try {
        return await this.#reader.readAt(this.#partition, offset);
      } catch (error) {
        if (error instanceof DownloadPendingError) void this.#readOnArrival(offset, error);
        throw error;
      }
    });
  };

  /**
   * Reads the batch into the reader's cache, where the next fetch finds it. Errors are ignored here, because that fetch repeats the read
   * and reports them.
   */
  async #readOnArrival(offset: number, download: DownloadPendingError): Promise<void> {
    this.#pending = download;
    while (this.#pending !== null) {
      await this.#pending.ended;
      this.#pending = await this.#reader.readAt(this.#partition, offset).then(
        () => null,
        (error: unknown) => (error instanceof DownloadPendingError ? error : null),
      );
    }
    this.#onDownloadEnded();
  }
}
