import type { Codecs } from "@ottla/runtime";
import type { ConsumeError } from "../errors.ts";
import { BatchDecoder } from "./batch-decoder.ts";
import type { Cursor, Partition } from "./partition.ts";

/** Chooses the partition whose records are delivered next: partitions with buffered records take turns. */
export class ReadyPartitions {
  readonly #decoder: BatchDecoder;
  readonly #freed: (bytes: number) => void;
  readonly #ready = new Set<Partition>();
  readonly #failed = new Set<Partition>();
  /** Whether the consumer delivers lazily decoded batches (`UnreadBatch`) instead of records. */
  decodesLazily = false;

  /** @param freed called with the number of bytes that left the buffer */
  constructor(codecs: Codecs, freed: (bytes: number) => void) {
    this.#decoder = new BatchDecoder(codecs);
    this.#freed = freed;
  }

  /** Called when the partition may have records to deliver. */
  add(partition: Partition): void {
    if (partition.ready) this.#ready.add(partition);
  }

  /** Called when the partition has an error, which `next` throws after its last buffered record. */
  addFailed(partition: Partition): void {
    this.#failed.add(partition);
  }

  /**
   * Decodes the next records of one partition into a `Cursor`. Returns null synchronously if no partition has any, so that the caller
   * cannot miss the next arrival. "obsolete" means that there is nothing to deliver: a seek or the partition's removal came in between, or
   * the batch held no records.
   * @throws ConsumeError of a failed partition without buffered records, even if other partitions still have some
   */
  next(): Promise<Cursor | "obsolete"> | null {
    const failure = this.#nextFailure();
    if (failure !== null) throw failure;
    const partition = this.#pick();
    return partition === undefined ? null : this.#cursor(partition);
  }

  #nextFailure(): ConsumeError | null {
    for (const partition of this.#failed) {
      if (partition.failure === null) this.#failed.delete(partition);
      else if (partition.batches.length === 0 && partition.undelivered === null) return partition.failure;
    }
    return null;
  }

  #pick(): Partition | undefined {
    // A large batch is finished first, so that it is decompressed only once.
    const unfinished = this.#decoder.unfinishedPartition;
    if (unfinished?.ready === true && this.#ready.delete(unfinished)) return unfinished;
    for (const partition of this.#ready) {
      this.#ready.delete(partition);
      if (partition.ready) return partition;
    }
    return undefined;
  }

  async #cursor(partition: Partition): Promise<Cursor | "obsolete"> {
    // Records that were already decoded when the reader stopped or the partition was paused go first.
    const { undelivered } = partition;
    if (undelivered !== null) {
      partition.undelivered = null;
      this.add(partition);
      return undelivered;
    }
    try {
      const { cursor, bytes } = await this.#decoder.decodeNext(partition, this.decodesLazily);
      this.#freed(bytes);
      // A seek or the partition's removal increments its `generation`.
      if (cursor.generation !== partition.generation) return "obsolete";
      if (cursor.records.length > 0) return cursor;
      partition.skipTo(cursor.nextOffset);
      return "obsolete";
    } finally {
      this.add(partition);
    }
  }
}
