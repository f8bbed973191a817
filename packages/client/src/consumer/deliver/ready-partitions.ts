import type { Clock } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import { ConsumeError } from "../../errors.ts";
import type { TopicCodecs } from "../../topic/topic-codecs.ts";
import { BatchDecoder } from "../decode/batch-decoder.ts";
import type { BatchFill } from "./batch-fill.ts";
import { CodecWait } from "../decode/codec-wait.ts";
import type { Fetcher } from "../fetch/fetcher.ts";
import type { Cursor, Partition } from "../partitions/partition.ts";
import type { ConsumerSettings } from "../settings.ts";

const TURN_MS = 250;
/**
 * A partition keeps its decoded records until its next turn. Beyond this total, a turn lasts until they are processed. If the reader ends
 * it anyway, by a pause or a redelivery, they are decoded again later.
 */
export const MAX_DECODED_BYTES = 64 << 20;

interface ReadyPartitionsOptions {
  readonly cluster: Cluster;
  readonly topicCodecs: TopicCodecs;
  readonly settings: Pick<ConsumerSettings, "maxDecompressedBytes" | "maxBytes" | "maxPartitionBytes" | "membership" | "addressee">;
  /** Aborts when the consumer closes. */
  readonly signal: AbortSignal;
}

/** Chooses the partition whose records are delivered next: partitions with buffered records take turns. */
export class ReadyPartitions {
  readonly #topicCodecs: TopicCodecs;
  readonly #decoder: BatchDecoder;
  readonly #onDecodable: (partition: Partition) => void;
  readonly #fetcher: Fetcher;
  #ready = new Set<Partition>();
  readonly #closing: AbortSignal;
  readonly #failed = new Set<Partition>();
  readonly #clock: Clock;
  /** The partition that was picked last. */
  #current: Partition | undefined;
  #turnEndsMs = 0;
  /** Whether the consumer delivers lazily decoded batches (`UnreadBatch`) instead of records. */
  decodesLazily = false;
  /** Set during a run with the option `batch`. */
  fill: BatchFill | null = null;

  /** @param onDecodable called when a partition no longer waits for a codec */
  constructor(
    { cluster, topicCodecs, settings, signal }: ReadyPartitionsOptions,
    fetcher: Fetcher,
    onDecodable: (partition: Partition) => void,
  ) {
    this.#topicCodecs = topicCodecs;
    const wantedBytes = settings.membership?.dropIn ? Math.min(settings.maxBytes, settings.maxPartitionBytes) : null;
    this.#decoder = new BatchDecoder(cluster.host.codecs, settings.maxDecompressedBytes, wantedBytes, settings.addressee);
    this.#clock = cluster.host.clock;
    this.#closing = signal;
    this.#onDecodable = onDecodable;
    this.#fetcher = fetcher;
  }

  /** Called when the partition may have records to deliver. */
  add(partition: Partition): void {
    if (partition.ready) this.#ready.add(partition);
  }

  firstUndecoded(partition: Partition): number {
    return this.#decoder.firstUndecoded(partition);
  }

  /** Called when the partition has an error, which `next` throws after its last buffered record. */
  addFailed(partition: Partition): void {
    this.#failed.add(partition);
  }

  /**
   * Decodes the next records of one partition into a `Cursor`. Returns null synchronously if no partition has any, so that the caller
   * cannot miss the next arrival. "obsolete" means that there is nothing to deliver: a seek or the partition's removal came in between, or
   * the batch held no records, or they wait for a codec.
   * @throws ConsumeError of a failed partition without buffered records, even if other partitions still have some
   */
  next(all: readonly Partition[]): Promise<Cursor | "obsolete"> | null {
    const failure = this.#nextFailure();
    if (failure !== null) throw failure;
    return this.#startCursor(this.#pick(), all);
  }

  /**
   * Like {@link next}, for the first partition that `accepts` chooses. It begins no new turn, and returns null in place of an error, which
   * {@link next} then throws.
   */
  async nextOf(all: readonly Partition[], accepts: (partition: Partition) => boolean): Promise<Cursor | "obsolete" | null> {
    if (this.#nextFailure() !== null) return null;
    // The error of a codec is thrown only once.
    const partition = this.#takeFirst((each) => accepts(each) && !(each.codecWait?.outcome instanceof Error));
    if (partition === undefined) return null;
    try {
      return await this.#startCursor(partition, all);
    } catch (error) {
      if (!(error instanceof ConsumeError)) throw error;
      this.putFirst([partition]);
      return null;
    }
  }

  /** Gives the next turns to partitions that were picked, but whose records were not processed. */
  putFirst(partitions: readonly Partition[]): void {
    this.#ready = new Set([...partitions, ...this.#ready]);
    if (partitions.some((each) => each === this.#current)) this.#current = undefined;
  }

  #startCursor(partition: Partition | undefined, all: readonly Partition[]): Promise<Cursor | "obsolete"> | null {
    if (this.#current?.isInterrupted === true && this.#current.undelivered === null) {
      this.#current.isInterrupted = false;
      // It may have counted as blocked, and not been fetched.
      this.#fetcher.schedule();
    }
    this.#current = partition;
    if (partition === undefined) return null;
    this.fill?.onTaken(partition);
    if (partition.undelivered === null && !this.decodesLazily) this.#limitDecoded(all);
    return this.#cursor(partition);
  }

  /** Ends the current turn if its time is over and another partition waits. */
  tryEndTurn(all: readonly Partition[]): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#turnEndsMs) return false;
    const current = this.#current;
    const begun = all.filter((each) => !each.stopped && (each === current || each.undelivered !== null || each.heldBack));
    const hasRoom = begun.reduce((sum, { decodedBytes }) => sum + decodedBytes, 0) <= MAX_DECODED_BYTES;
    if (!hasRoom || !all.some((each) => each !== current && each.ready && !each.isFilling)) {
      this.#turnEndsMs = nowMs + TURN_MS;
      return false;
    }
    // It goes behind the partitions that have become ready during its turn.
    if (current !== undefined && this.#ready.delete(current)) this.#ready.add(current);
    return true;
  }

  #limitDecoded(all: readonly Partition[]): void {
    // A partition that is held back is being processed, and soon needs more of its records.
    const waiting = all.filter((each) => each.undelivered !== null && each.codecWait === null && (each.stopped || !each.heldBack));
    let keptBytes = 0;
    for (const { undelivered, decodedBytes } of waiting.sort((one, other) => Number(one.stopped) - Number(other.stopped))) {
      if (keptBytes + decodedBytes <= MAX_DECODED_BYTES) keptBytes += decodedBytes;
      else if (undelivered !== null) this.#fetcher.onBufferFreed(-this.#decoder.discardDecoded(undelivered));
    }
  }

  #nextFailure(): ConsumeError | null {
    for (const partition of this.#failed) {
      if (partition.failure === null) this.#failed.delete(partition);
      else if (partition.isDrained) return partition.failure;
    }
    return null;
  }

  #pick(): Partition | undefined {
    const nowMs = this.#clock.monotonicMs();
    // A large batch keeps the rest of the turn, so that a fast reader decompresses it only once.
    const unfinished = this.#decoder.unfinishedPartition;
    if (nowMs < this.#turnEndsMs && unfinished?.ready === true && !unfinished.isFilling && this.#ready.delete(unfinished))
      return unfinished;
    this.#turnEndsMs = nowMs + TURN_MS;
    return this.#takeFirst(() => true);
  }

  #takeFirst(accepts: (partition: Partition) => boolean): Partition | undefined {
    for (const partition of this.#ready) {
      if (partition.isFilling || !accepts(partition)) continue;
      this.#ready.delete(partition);
      if (partition.ready) return partition;
    }
    return undefined;
  }

  async #cursor(partition: Partition): Promise<Cursor | "obsolete"> {
    // Records that are already decoded go first.
    const { undelivered } = partition;
    if (undelivered !== null) {
      partition.undelivered = null;
      this.add(partition);
      return undelivered;
    }
    try {
      if (partition.codecWait !== null) return this.#afterWait(partition.codecWait);
      const { cursor, bytes } = await this.#decoder.decodeNext(partition, this.decodesLazily, this.fill?.limits);
      this.#fetcher.onBufferFreed(bytes);
      // A seek or the partition's removal increments its `generation`.
      if (cursor.generation !== partition.generation) return "obsolete";
      if (cursor.records.length > 0) return partition.boundCodecs === null || this.decodesLazily ? cursor : this.#decodable(cursor, 0);
      partition.apply({ kind: "skipped", offset: cursor.nextOffset });
      return "obsolete";
    } finally {
      this.add(partition);
    }
  }

  /** @throws ConsumeError if a step has failed; the next read runs it again */
  #afterWait(wait: CodecWait): Cursor | "obsolete" {
    const { cursor, outcome } = wait;
    if (outcome instanceof Error) {
      wait.outcome = "reported";
      throw outcome;
    }
    return this.#decodable(cursor, outcome === "done" ? 1 : 0);
  }

  /** Returns the records before the first one that needs a step, and starts that step. Other partitions are read meanwhile. */
  #decodable(cursor: Cursor, from: number): Cursor | "obsolete" {
    const { partition } = cursor;
    const { ready, wait } = CodecWait.split(cursor, from);
    partition.codecWait = wait;
    // The partition may be fetched again.
    if (partition.fetchState.waiting !== null) this.#fetcher.schedule();
    if (this.#closing.aborted) wait?.cancel();
    void wait?.run(this.#topicCodecs).then(() => this.#onDecodable(partition));
    return ready ?? "obsolete";
  }
}
