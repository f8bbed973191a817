import type { ConsumerRecord } from "@ottla/client";
import { isImpossibleTime } from "../state/step-time.ts";
import { carriedSourceTime, carriedWriter } from "./source-times.ts";

/** The queues of one partition share the first of these limits in bytes, and each queue may hold at least the second. */
const [MAX_BYTES, MIN_QUEUE_BYTES] = [8 << 20, 128 << 10];
/** What a record takes in memory besides its key, value and headers. */
const RECORD_BYTES = 400;
/** Further writers share queues, so that {@link WriterQueues.metadata} stays within the 4,096 bytes that Kafka allows. */
const MAX_WRITERS = 500;
const METADATA_PREFIX = "processed=";

interface Entry {
  readonly record: ConsumerRecord;
  readonly ms: number;
  readonly bytes: number;
  next: Entry | null;
}

/** The unprocessed records of one writer, in the order of their offsets. */
class Queue {
  first: Entry | null = null;
  bytes = 0;
  /** The writer's records before this offset are processed. */
  processedUntil = 0;
  /** The offset of the writer's last fetched record. */
  lastOffset = -1;
  /** The writer's records from this offset on have found no room, and must be read again; null if all have found room. */
  missingFrom: number | null = null;
  #last: Entry | null = null;

  get isStarved(): boolean {
    return this.first === null && this.missingFrom !== null;
  }

  push({ topic, partition, offset, leaderEpoch, timestamp, key, value, headers }: ConsumerRecord): void {
    let bytes = RECORD_BYTES;
    // Without a copy, a waiting record would keep its whole batch in memory.
    const copyOf = (field: Uint8Array | null): Buffer | null => {
      bytes += field?.length ?? 0;
      return field && Buffer.from(field);
    };
    const copied = headers.map((header) => ({ key: header.key, value: copyOf(header.value) }));
    const record = { topic, partition, offset, leaderEpoch, timestamp, key: copyOf(key), value: copyOf(value), headers: copied };
    const ms = carriedSourceTime(record);
    const entry = { record, ms: isImpossibleTime(ms) ? 0 : ms, bytes, next: null };
    if (this.first === null) this.first = entry;
    else (this.#last as Entry).next = entry;
    this.#last = entry;
    this.bytes += bytes;
  }

  shift(): void {
    const { record, bytes, next } = this.first as Entry;
    this.processedUntil = record.offset + 1;
    this.bytes -= bytes;
    this.first = next;
  }
}

/**
 * Sorts the records of one partition of a repartition topic by time. Several tasks write the partition, each at its own pace, so the order
 * of its offsets differs from run to run. Here each writer gets a queue, and the queues are merged like the partitions of a task.
 */
export class WriterQueues {
  /** The offset up to which records were added. */
  fetchedUntil: number;
  /** By the partition of the writing task plus 1. Queue 0 has the records that name no writer. */
  readonly #queues = new Map<number, Queue>();
  readonly #maxBytes: number;

  /** @param metadata that of the partition's committed offset */
  constructor(position: number, metadata: string, maxBytes = MAX_BYTES) {
    this.fetchedUntil = position;
    this.#maxBytes = maxBytes;
    const [base = 0, ...distances] = (fieldOf(metadata)?.split(",") ?? []).map((text) => parseInt(text, 36));
    for (const [number, distance] of distances.entries()) if (distance > 0) this.#queue(number).processedUntil = base + distance;
  }

  /** Whether the metadata of a committed offset says that some records after the offset are processed already. */
  static hasProcessedRecords(metadata: string): boolean {
    return fieldOf(metadata) !== undefined;
  }

  /** The offset before which all records are processed. */
  get position(): number {
    let position = this.fetchedUntil;
    for (const { first, missingFrom } of this.#queues.values())
      position = Math.min(position, first?.record.offset ?? missingFrom ?? Infinity);
    return position;
  }

  /** The field that tells the partition's next owner which records after {@link position} are processed; empty if none are. */
  get metadata(): string {
    const { position } = this;
    const distances: string[] = [];
    for (const [number, { processedUntil }] of this.#queues)
      if (processedUntil > position) distances[number] = (processedUntil - position).toString(36);
    return distances.length === 0 ? "" : `${METADATA_PREFIX}${position.toString(36)},${distances.join()}`;
  }

  /** Whether a writer's next record is unknown until {@link refill} has run. */
  get isStarved(): boolean {
    for (const queue of this.#queues.values()) if (queue.isStarved) return true;
    return false;
  }

  /** The earliest among the next records of the writers. Among equals, that of the lowest partition wins. */
  earliest(): ConsumerRecord | null {
    let found: Entry | null = null;
    let foundNumber = 0;
    for (const [number, { first }] of this.#queues)
      if (first !== null && (found === null || (first.ms - found.ms || number - foundNumber) < 0)) [found, foundNumber] = [first, number];
    return found?.record ?? null;
  }

  /** Removes the record that {@link earliest} has returned. */
  remove(record: ConsumerRecord): void {
    this.#queueOf(record).shift();
  }

  /** Called for each fetched record, in the order of offsets. */
  add(record: ConsumerRecord): void {
    const queue = this.#queueOf(record);
    this.fetchedUntil = record.offset + 1;
    queue.lastOffset = record.offset;
    if (record.offset < queue.processedUntil || queue.missingFrom !== null) return;
    if (this.#hasRoom(queue)) queue.push(record);
    else queue.missingFrom = record.offset;
  }

  /** Reads the missing records of a starved writer again, and those of other writers that lie on the way.
   * @param readFrom yields the partition's records from an offset on */
  async refill(readFrom: (offset: number) => AsyncIterable<readonly ConsumerRecord[]>): Promise<void> {
    const starved = this.#queues.values().find(({ isStarved }) => isStarved) as Queue;
    const from = starved.missingFrom as number;
    const filling = new Set(this.#queues.values().filter(({ missingFrom }) => missingFrom !== null && missingFrom >= from));
    for await (const records of readFrom(from)) {
      for (const record of records) {
        const queue = this.#queueOf(record);
        if (!filling.has(queue) || record.offset < (queue.missingFrom as number)) continue;
        const hasRoom = this.#hasRoom(queue);
        if (hasRoom) queue.push(record);
        queue.missingFrom = !hasRoom ? record.offset : record.offset < queue.lastOffset ? record.offset + 1 : null;
        if (!hasRoom || queue.missingFrom === null) filling.delete(queue);
      }
      if (!filling.has(starved)) return;
    }
    if (starved.isStarved) throw new Error(`Cannot read the records from offset ${from} of a repartition topic again: they were deleted`);
  }

  #hasRoom({ bytes }: Queue): boolean {
    return bytes < Math.max(this.#maxBytes / this.#queues.size, Math.min(this.#maxBytes, MIN_QUEUE_BYTES));
  }

  #queueOf(record: ConsumerRecord): Queue {
    const writer = carriedWriter(record);
    return this.#queue(writer === null ? 0 : 1 + (writer % MAX_WRITERS));
  }

  #queue(number: number): Queue {
    return this.#queues.getOrInsertComputed(number, () => new Queue());
  }
}

function fieldOf(metadata: string): string | undefined {
  return metadata
    .split(";")
    .find((field) => field.startsWith(METADATA_PREFIX))
    ?.slice(METADATA_PREFIX.length);
}
