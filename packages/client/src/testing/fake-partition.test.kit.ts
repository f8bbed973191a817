import type { pb } from "@ottla/protocol";
import {
  decodeBatchSync,
  encodeEndMarker,
  ProtocolError,
  readBatchHeader,
  setBaseOffset,
  setLeaderEpoch,
  type DecodedRecord,
} from "@ottla/protocol";

interface ProducerState {
  readonly epoch: number;
  lastSequence: number;
  /** The last five batches. */
  recent: { first: number; last: number; offset: number }[];
}

/** A partition for tests, with the offsets and the idempotence checks of a correct broker (P17). */
export class FakePartition {
  leader: number;
  leaderEpoch = 0;
  adding: number[] = [];
  removing: number[] = [];
  startOffset = 0;
  endOffset = 0;
  maxBatchBytes = 1_048_588;
  /** Offsets that cannot be read. */
  damaged: { readonly from: number; readonly until: number } | null = null;
  batches: { baseOffset: number; lastOffset: number; bytes: Uint8Array; maxTimestamp: number; isControl?: boolean }[] = [];
  readonly #producers = new Map<string, ProducerState>();
  /** The first offset of each open transaction, by producer id. */
  readonly #open = new Map<number, number>();
  /** The epoch in which each producer's last transaction ended, by producer id. Batches of lower epochs are refused. */
  readonly #epochs = new Map<number, number>();
  readonly #lostEpochs = new Set<number>();
  readonly #aborted: (pb.AbortedTransaction & { readonly endOffset: number })[] = [];

  constructor(leader: number) {
    this.leader = leader;
  }

  /** The partition as it is now, for a broker that hears of nothing that comes later. */
  copy(): FakePartition {
    const copy = new FakePartition(this.leader);
    const { leaderEpoch, startOffset, endOffset } = this;
    return Object.assign(copy, { leaderEpoch, startOffset, endOffset, batches: [...this.batches] });
  }

  /** Appends a batch and returns its base offset. For a resent batch that is the offset of its first append. */
  append(received: Uint8Array): number {
    const header = readBatchHeader(received);
    if (received.length > this.maxBatchBytes)
      throw new ProtocolError("MESSAGE_TOO_LARGE", `a batch of ${received.length} bytes exceeds max.message.bytes=${this.maxBatchBytes}`, {
        notAppended: true,
      });
    const known = this.#check(header);
    if (known !== null) return known;
    const bytes = received.slice();
    setBaseOffset(bytes, this.endOffset);
    setLeaderEpoch(bytes, this.leaderEpoch);
    const baseOffset = this.endOffset;
    if (header.isTransactional && !this.#open.has(header.producerId)) this.#open.set(header.producerId, baseOffset);
    this.endOffset += header.recordCount;
    this.batches.push({ baseOffset, lastOffset: this.endOffset - 1, bytes, maxTimestamp: header.maxTimestamp });
    if (header.producerId >= 0) this.#remember(header, baseOffset);
    return baseOffset;
  }

  /** The offset up to which readers of committed records see the log, exclusive. */
  get stableOffset(): number {
    return Math.min(this.endOffset, ...this.#open.values());
  }

  /** Appends the control batch that ends a producer's transaction. */
  endTransaction(producerId: number, producerEpoch: number, committed: boolean): void {
    const bytes = encodeEndMarker({ committed, number: 0 }, { producerId, producerEpoch, timestamp: 0 });
    const baseOffset = this.endOffset++;
    setBaseOffset(bytes, baseOffset);
    this.batches.push({ baseOffset, lastOffset: baseOffset, bytes, maxTimestamp: 0, isControl: true });
    const firstOffset = this.#open.get(producerId);
    if (firstOffset !== undefined && !committed) this.#aborted.push({ producerId, firstOffset, endOffset: baseOffset });
    this.#open.delete(producerId);
    this.#epochs.set(producerId, producerEpoch);
  }

  abortedFrom(offset: number): pb.AbortedTransaction[] {
    return this.#aborted.filter(({ endOffset }) => endOffset >= offset).map(({ producerId, firstOffset }) => ({ producerId, firstOffset }));
  }

  /** Removes a batch, as compaction may do. */
  removeBatch(baseOffset: number): void {
    this.batches = this.batches.filter((batch) => batch.baseOffset !== baseOffset);
  }

  /** Simulates an unclean election: the next leader lacks the records from this offset on. */
  lose(from: number): void {
    this.batches = this.batches.filter(({ baseOffset }) => baseOffset < from);
    this.endOffset = from;
    this.leaderEpoch++;
  }

  /** Simulates a second unclean election, of a replica that has missed the current epoch. */
  returnTo({ batches, endOffset }: FakePartition): void {
    this.batches = [...batches];
    this.endOffset = endOffset;
    this.#lostEpochs.add(this.leaderEpoch++);
  }

  /** Where the log parts from that of a client which has read up to an offset; undefined if it has all that. */
  divergesAt(offset: number, lastEpoch: number | undefined): number | undefined {
    if ((lastEpoch ?? 0) > this.leaderEpoch)
      throw new ProtocolError("OFFSET_OUT_OF_RANGE", `nothing is known of leader epoch ${lastEpoch}`);
    const next = this.batches.find(({ bytes }) => readBatchHeader(bytes).leaderEpoch > (lastEpoch ?? Infinity));
    const end = next?.baseOffset ?? this.endOffset;
    if (lastEpoch === undefined) return undefined;
    return end < offset || this.#lostEpochs.has(lastEpoch) ? end : undefined;
  }

  /** Simulates a broker that has lost its producer state. */
  forgetProducers(): void {
    this.#producers.clear();
  }

  records(): DecodedRecord[] {
    return this.batches
      .flatMap(({ bytes, isControl }) => (isControl ? [] : decodeBatchSync(bytes)))
      .filter(({ offset }) => offset >= this.startOffset);
  }

  read(from: number, maxBytes: number, until = this.endOffset): Uint8Array {
    if (from < this.startOffset || from > this.endOffset)
      throw new ProtocolError("OFFSET_OUT_OF_RANGE", `offset ${from} is not in ${this.startOffset} to ${this.endOffset}`);
    const { damaged } = this;
    if (damaged !== null && from >= damaged.from && from < damaged.until)
      throw new ProtocolError("KAFKA_STORAGE_ERROR", `Cannot read offsets ${damaged.from} to ${damaged.until - 1}: 0.log is damaged`, {
        details: { damagedOffsets: { fromOffset: damaged.from, untilOffset: damaged.until } },
      });
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for (const batch of this.batches) {
      if (batch.lastOffset < from) continue;
      if (batch.baseOffset >= until) break;
      if (damaged !== null && from < damaged.from && batch.baseOffset >= damaged.from) break;
      if (parts.length > 0 && bytes + batch.bytes.length > maxBytes) break;
      parts.push(batch.bytes);
      bytes += batch.bytes.length;
    }
    return Buffer.concat(parts);
  }

  /** @param timestamp in ms, or as in Kafka: -1 for the end, -2 for the start, -3 for the record with the latest timestamp */
  offsetFor(timestamp: number, isolation: number): { offset: number; timestamp: number } {
    if (timestamp === -1) return { offset: isolation === 1 ? this.stableOffset : this.endOffset, timestamp: -1 };
    if (timestamp === -2) return { offset: this.startOffset, timestamp: -1 };
    const records = this.records();
    const found =
      timestamp === -3
        ? records.toSorted((one, other) => other.timestamp - one.timestamp)[0]
        : records.find((record) => record.timestamp >= timestamp);
    return found === undefined ? { offset: -1, timestamp: -1 } : { offset: found.offset, timestamp: found.timestamp };
  }

  /** The first record at or after an offset, without aborted ones for readers of committed records. */
  recordAt(from: number, isolation: number): { offset: number; timestamp: number } {
    const aborted = (bytes: Uint8Array, at: number): boolean =>
      this.#aborted.some(
        ({ producerId, firstOffset, endOffset }) => producerId === readBatchHeader(bytes).producerId && firstOffset <= at && at < endOffset,
      );
    const skipped = isolation === 1 ? this.batches.filter(({ bytes, baseOffset }) => aborted(bytes, baseOffset)) : [];
    const found = this.records().find(
      ({ offset }) => offset >= from && !skipped.some(({ baseOffset, lastOffset }) => baseOffset <= offset && offset <= lastOffset),
    );
    return found === undefined ? { offset: -1, timestamp: -1 } : { offset: found.offset, timestamp: found.timestamp };
  }

  #check({ producerId, producerEpoch, baseSequence, lastSequence }: ReturnType<typeof readBatchHeader>): number | null {
    if (producerId < 0) return null;
    const epoch = this.#epochs.get(producerId) ?? -1;
    if (producerEpoch < epoch) throw new ProtocolError("INVALID_PRODUCER_EPOCH", `epoch ${epoch} has begun`, { notAppended: true });
    const state = this.#producers.get(`${producerId}/${producerEpoch}`);
    const repeated = state?.recent.find(({ first, last }) => first === baseSequence && last === lastSequence);
    if (repeated !== undefined) return repeated.offset;
    const isFirst = this.endOffset === 0 || epoch >= 0;
    const expected = state === undefined ? (isFirst ? 0 : baseSequence) : (state.lastSequence + 1) % 2 ** 31;
    if (baseSequence !== expected)
      throw new ProtocolError("OUT_OF_ORDER_SEQUENCE_NUMBER", `sequence ${baseSequence} comes, ${expected} is expected`, {
        notAppended: true,
      });
    return null;
  }

  #remember({ producerId, producerEpoch, baseSequence, lastSequence }: ReturnType<typeof readBatchHeader>, offset: number): void {
    const key = `${producerId}/${producerEpoch}`;
    const state = this.#producers.get(key) ?? { epoch: producerEpoch, lastSequence: -1, recent: [] };
    state.lastSequence = lastSequence;
    state.recent = [...state.recent.slice(-4), { first: baseSequence, last: lastSequence, offset }];
    this.#producers.set(key, state);
  }
}

export function describe(partition: FakePartition, index: number): pb.PartitionMetadata {
  return {
    partition: index,
    leader: partition.leader,
    leaderEpoch: partition.leaderEpoch,
    replicas: [partition.leader],
    isr: [partition.leader],
    offline: [],
    elr: [],
    adding: partition.adding,
    removing: partition.removing,
    minInSync: 1,
  };
}
