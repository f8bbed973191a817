import { type BatchHeader, originalTopicOf, sentBackPartition } from "@ottla/protocol";
import type { ConsumeError } from "../../errors.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import type { ReceivedRecord, TopicPartition } from "../../records.ts";
import type { BoundCodecs } from "../../topic/topic-codecs.ts";
import type { Topic } from "../../topic/topic.ts";
import type { CodecWait } from "../decode/codec-wait.ts";
import { FetchState } from "../fetch/fetch-state.ts";
import type { LogIdentity } from "../fetch/log-identity.ts";
import { advance, NO_OFFSETS, type OffsetEvent, type Offsets, step } from "../offsets/offsets.ts";
import { OpenBatch } from "../deliver/open-batch.ts";
import { ProcessingState } from "./processing-state.ts";
import { ReadEpochs } from "../fetch/read-epochs.ts";

/** A record before the codecs of its topic have decoded it. Without codecs its key and value are Buffers. */
export type RawRecord = ReceivedRecord<Uint8Array, Uint8Array>;

export interface FetchedBatch {
  readonly header: BatchHeader;
  readonly bytes: Uint8Array;
  /** The monotonic time at which its fetch response arrived. */
  readonly receivedMs: number;
}

/** Decoded records of one partition. Those before `index` have been delivered. */
export interface Cursor {
  readonly partition: Partition;
  /** The generation of the partition when the records were decoded: a seek makes them obsolete. */
  readonly generation: number;
  readonly records: readonly RawRecord[];
  index: number;
  /** The batches that left the partition's buffer when the records were decoded. */
  readonly batches: readonly FetchedBatch[];
  /** The offset after the batch, which may be more than one after the last record (compaction, transaction markers). */
  readonly nextOffset: number;
  /** The partition's `recordsEndOffset` when the records were decoded. */
  readonly highWatermark: number;
}

/**
 * A consumer's state of one assigned partition: what it has fetched, and its {@link Offsets}. `fetchOffset` is never below `position`. "The
 * reader" is the application's loop or `run` callback.
 */
export class Partition {
  readonly topic: TopicInfo;
  readonly partition: number;
  readonly codecs: Topic<unknown, unknown> | null;
  /** Set when the consumer begins to read the partition. */
  boundCodecs: BoundCodecs | null = null;
  /** Whether it has the dead letters that were sent back to the consumer's group, and is read without the application having named it. */
  readonly isSentBack: boolean;
  /** The topic and partition by which the application knows it. They differ from the real ones if {@link isSentBack}. */
  readonly shown: TopicPartition;
  /** The name for messages, such as `orders-0`. */
  readonly label: string;
  /** Whether the offset to fetch next is known. */
  hasFetchOffset = false;
  fetchOffset = -1;
  /**
   * Set if reading starts beyond `endOffset`. There is nothing to read then, but the log may have been truncated below the start, which
   * only the leader can tell. So one fetch is sent anyway, and its response clears this flag.
   */
  startsBeyondEnd = false;
  /** Incremented by each seek, and when the partition is removed. Work that began under an older generation is discarded. */
  generation = 0;
  paused = false;
  /** Whether the group is handing the partition over, to or from this consumer: none of its records are fetched or delivered then. */
  suspended = false;
  /**
   * Backpressure: set while a `run` with concurrency has enough unfinished records of this partition, so that other partitions are
   * delivered first.
   */
  heldBack = false;
  /** Whether the buffered records wait for more, because a run with the option `batch` wants larger batches. */
  isFilling = false;
  /** The fetch in flight, and when a failed fetch may be retried. */
  readonly fetchState = new FetchState();
  /** Only for a topic without an id, from the first fetch after a seek. */
  logIdentity: LogIdentity | null = null;
  /** Removed tombstones below this offset are no news to the reader; null until the first fetch after the application's seek. */
  needsTombstonesFrom: number | null = null;
  /** Whether the reader is still processing records. */
  readonly processing = new ProcessingState();
  /**
   * The offset after the last record that this consumer may read, according to the last response. With `read_committed` and open
   * transactions it is below the high watermark of the log.
   */
  highWatermark = -1;
  /** The offset at which a consumer with `until: "end"` stops; null without that option. */
  endOffset: number | null = null;
  /** The error with which reading the partition has failed. A seek clears it. */
  failure: ConsumeError | null = null;
  readonly batches: FetchedBatch[] = [];
  bufferedBytes = 0;
  /** The last batch that the decoder has begun. While it is in `batches`, some of its records may have been handed on. */
  begunBatch: FetchedBatch | null = null;
  readonly openBatch: OpenBatch = new OpenBatch(this);
  /** Decoded records that were not delivered before the reader stopped, the partition was paused or its turn ended. */
  undelivered: Cursor | null = null;
  /** An estimate of the memory of the records that were decoded last. */
  decodedBytes = 0;
  /** Set from when a turn ends in the middle of those records until all of them are delivered. */
  isInterrupted = false;
  /** Whether the last delivery was undone. The next batch then shares no transaction, so that it cannot fail other partitions again. */
  isSuspect = false;
  /** The records between `undelivered` and `batches`. */
  codecWait: CodecWait | null = null;
  /** The time of `transactionClock` when the reader last finished a record. */
  lastFinishedAt = 0;
  #offsets = NO_OFFSETS;
  /**
   * The highest offsets of the events "delivered" and "processed" that are not applied yet; -1 for none. These come for each record, and
   * are saved up until another event or a look at {@link offsets}, so that a record costs no allocation.
   */
  readonly #unapplied = { lastOffset: -1, delivered: -1, processed: -1 };
  /** The leader epoch in which a broker last accepted `fetchOffset`; -1 if none has since the last seek. */
  acceptedInEpoch = -1;
  /** The leader epochs of the fetched records, kept from `processed` on. */
  readonly #epochs = new ReadEpochs();
  readonly #revoked = new AbortController();

  constructor(topic: TopicInfo, partition: number, codecs: Topic<unknown, unknown> | null, isSentBack = false) {
    this.topic = topic;
    this.partition = partition;
    this.codecs = codecs;
    this.isSentBack = isSentBack;
    this.shown = isSentBack
      ? { topic: originalTopicOf(topic.name) ?? topic.name, partition: sentBackPartition(partition) }
      : { topic: topic.name, partition };
    this.label = `${this.shown.topic}-${this.shown.partition}`;
  }

  /** Whether this is the partition that the application calls by that topic and number; see {@link shown}. */
  isShownAs({ topic, partition }: TopicPartition): boolean {
    return this.shown.topic === topic && this.shown.partition === partition;
  }

  get offsets(): Offsets {
    const unapplied = this.#unapplied;
    const { lastOffset, delivered, processed } = unapplied;
    if (delivered >= 0) this.#offsets = step(this.#offsets, { kind: "delivered", lastOffset, nextOffset: delivered }).offsets;
    if (processed >= 0) this.#offsets = step(this.#offsets, { kind: "processed", nextOffset: processed }).offsets;
    unapplied.lastOffset = -1;
    unapplied.delivered = -1;
    unapplied.processed = -1;
    return this.#offsets;
  }

  /** @returns the offset that the caller must now commit, if any */
  apply(event: OffsetEvent): number | undefined {
    const { offsets, send } = step(this.offsets, event);
    this.#offsets = offsets;
    return send;
  }

  /** The event "delivered". */
  onDelivered(lastOffset: number, nextOffset: number): void {
    const unapplied = this.#unapplied;
    unapplied.lastOffset = Math.max(unapplied.lastOffset, lastOffset);
    unapplied.delivered = Math.max(unapplied.delivered, nextOffset);
  }

  /** The event "processed". */
  onProcessed(nextOffset: number): void {
    this.#unapplied.processed = Math.max(this.#unapplied.processed, nextOffset);
  }

  /** `offsets.position`, without an allocation. */
  get position(): number {
    return advance(this.#offsets.position, this.#unapplied.delivered, this.#offsets.gap);
  }

  /** `offsets.processed`, without an allocation. */
  get processed(): number {
    return advance(this.#offsets.processed, this.#unapplied.processed, this.#offsets.gap);
  }

  get committed(): number {
    return this.#offsets.committed.offset;
  }

  /** The leader epoch of the record before an offset, if this consumer knows it; else -1. */
  epochBefore(offset: number): number {
    return this.#epochs.before(offset);
  }

  /** The offset from which the fetched records have the epoch of the last one. */
  get lastEpochStart(): number {
    return this.#epochs.startBefore(this.fetchOffset);
  }

  /** The epoch by which the leader is to check that its log still has everything before `fetchOffset`; -1 for no check.
   * @param leaderEpoch the current epoch of the partition */
  epochToCheck(leaderEpoch: number): number {
    const ofLastRecord = this.epochBefore(this.fetchOffset);
    // A consumer that has waited at the end since its seek has seen no record. But it knows an epoch in which the log reached that far.
    return ofLastRecord < 0 && leaderEpoch > this.acceptedInEpoch ? this.acceptedInEpoch : ofLastRecord;
  }

  /** Moves `fetchOffset` to `until`, after everything before it was fetched.
   * @param leaderEpoch -1 if unknown */
  advanceFetchOffset(until: number, leaderEpoch: number): void {
    this.#epochs.add(leaderEpoch, this.fetchOffset, this.processed);
    this.fetchOffset = until;
  }

  /** Skips the offsets from `fetchOffset` to `until`, which contain no record to deliver. */
  skipGap(until: number, leaderEpoch: number): void {
    const from = this.fetchOffset;
    if (until === from) return;
    this.advanceFetchOffset(until, leaderEpoch);
    this.apply({ kind: "gap", from, until });
  }

  /**
   * The high watermark, or the start of the gap if the log ends with one. That is the offset after the last record that the reader can get.
   */
  get recordsEndOffset(): number {
    const { gap } = this.#offsets;
    return gap.until === this.highWatermark ? gap.from : this.highWatermark;
  }

  /** Whether nothing of the partition may be fetched or delivered at present. */
  get stopped(): boolean {
    return this.paused || this.suspended;
  }

  /** Whether records can be delivered now. */
  get ready(): boolean {
    if (this.stopped || this.heldBack) return false;
    return this.undelivered !== null || (this.codecWait === null ? this.batches.length > 0 : this.codecWait.outcome !== null);
  }

  /** Whether no fetched record is left to deliver. */
  get isDrained(): boolean {
    return this.batches.length === 0 && this.undelivered === null && this.codecWait === null;
  }

  /** Whether everything up to the end offset has been fetched. */
  get isFullyFetched(): boolean {
    return this.hasFetchOffset && !this.startsBeyondEnd && this.endOffset !== null && this.fetchOffset >= this.endOffset;
  }

  /** Whether everything up to the end offset has been delivered. */
  get finished(): boolean {
    return this.isFullyFetched && this.isDrained;
  }

  /** Called when the group revokes the partition: records in progress are finished, but no new ones are started. */
  revoke(): void {
    this.suspended = true;
    this.#revoked.abort();
  }

  /** Aborts when the group revokes the partition. */
  get revokedSignal(): AbortSignal {
    return this.#revoked.signal;
  }

  /** Continues at `offset` and discards everything that was fetched.
   * @returns how many bytes that freed in the buffer */
  seek(offset: number): number {
    this.#resetEpochs(offset);
    return this.#continueAt({ kind: "seek", offset });
  }

  /** Like {@link seek}, but keeps the epochs of the records before `offset`, so that the next fetch checks those too. */
  truncate(offset: number): number {
    return this.#continueAt({ kind: "seek", offset });
  }

  /** Like {@link seek}, for records that the reader has not finished. */
  rewind(offset: number): number {
    this.#resetEpochs(offset);
    return this.#continueAt({ kind: "rewind", offset });
  }

  /** The group stores a leader epoch with its committed offset. At any other offset, the previous record's epoch is unknown. */
  #resetEpochs(offset: number): void {
    const { committed } = this.#offsets;
    this.#epochs.reset(offset, offset === committed.offset ? committed.leaderEpoch : -1);
  }

  #continueAt(event: Extract<OffsetEvent, { kind: "seek" | "rewind" }>): number {
    const freed = this.clearPosition();
    this.hasFetchOffset = true;
    this.fetchOffset = event.offset;
    this.#epochs.truncate(event.offset);
    this.apply(event);
    return freed;
  }

  /** Discards the batches that are not decoded yet, which are then fetched again.
   * @returns how many bytes that freed in the buffer */
  discardBuffer(): number {
    if (!this.hasFetchOffset) return 0;
    const discarded = this.batches.splice(this.batches[0] === this.begunBatch ? 1 : 0);
    const [first] = discarded;
    if (first === undefined) return 0;
    this.fetchState.drop();
    this.fetchOffset = Math.max(first.header.baseOffset, this.position);
    this.#epochs.truncate(this.fetchOffset);
    if (this.logIdentity !== null) this.logIdentity.batch = first.header;
    const freed = discarded.reduce((sum, { bytes }) => sum + bytes.length, 0);
    this.bufferedBytes -= freed;
    return freed;
  }

  /** Discards the position and everything that was fetched, until {@link seek} sets a new one.
   * @returns how many bytes that freed in the buffer */
  clearPosition(): number {
    const freed = this.bufferedBytes;
    this.generation++;
    this.logIdentity = null;
    this.acceptedInEpoch = -1;
    this.fetchState.drop();
    this.fetchState.retryAtMs = Number.NEGATIVE_INFINITY;
    this.hasFetchOffset = false;
    this.startsBeyondEnd = false;
    this.batches.length = 0;
    this.bufferedBytes = 0;
    this.begunBatch = null;
    this.undelivered = null;
    this.isInterrupted = false;
    this.codecWait?.cancel();
    this.codecWait = null;
    this.heldBack = false;
    this.processing.overtaken = false;
    this.failure = null;
    return freed;
  }

  /**
   * Continues at `offset` because the log no longer has `fetchOffset`. A lower `offset` means that the log was truncated at its end, so the
   * fetched records are discarded. A higher one means that old records were deleted, so those already fetched are still valid and are kept.
   * @returns how many bytes that freed in the buffer
   */
  reset(offset: number): number {
    if (offset < this.fetchOffset) return this.seek(offset);
    this.hasFetchOffset = true;
    this.startsBeyondEnd = false;
    if (offset > this.fetchOffset) this.acceptedInEpoch = -1;
    this.advanceFetchOffset(offset, -1);
    if (this.isDrained) this.apply({ kind: "skipped", offset });
    return 0;
  }

  /**
   * Called when a fetch has failed because the leader does not know the epoch of the last fetched record. From then on that epoch counts as
   * unknown.
   */
  forgetEpochs(): void {
    this.#epochs.reset(this.fetchOffset, -1);
    this.acceptedInEpoch = -1;
  }
}
