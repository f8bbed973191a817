import { type pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import type { HeldRecordId } from "./held-record.ts";

/** The header of the shared memory, as indexes of 32-bit numbers. */
const EPOCH = 0;
const MAY_TAKE_OVER = 1;
/** How many started records have found no free slot. */
const UNLISTED = 2;
const HEADER_BYTES = 32;
/** A slot, in bytes: the topic id, then the offset, the partition, whether the slot is in use, the delivery count and the lock's epoch. */
const SLOT = { offset: 16, partition: 24, isUsed: 28, deliveries: 32, leaderEpoch: 36, bytes: 40 } as const;

/** Values of {@link Startable.slot} that are not the position of a slot. */
export const NOT_STARTED = 0;
const NO_FREE_SLOT = -1;

/** A started record as the thread sees it. */
export type ListedRecord = pb.StartedRecord & pb.ReclaimedLock;

export interface Startable extends Omit<HeldRecordId, "lockId"> {
  /** The delivery count. */
  readonly attempt: number;
  /** Where {@link StartedRecords} lists the record. A field is much faster than a Map with the record as its key. */
  slot: number;
}

/**
 * The records that a worker has started and whose acknowledgement the broker has not confirmed, in memory that it shares with the lock
 * thread.
 *
 * While the worker's event loop is blocked, the thread takes over: it has the brokers release every other record of the worker. The epoch
 * rises when a takeover begins and again when it ends, so it is odd meanwhile. A record may be started only in the even epoch in which its
 * fetch was sent. The worker lists a record before it reads the epoch, and the thread raises the epoch before it reads the list, so one
 * always sees the other's write.
 */
export class StartedRecords {
  readonly memory: SharedArrayBuffer;
  readonly #numbers: Int32Array;
  readonly #fields: DataView;
  readonly #bytes: Uint8Array;
  /** The byte positions of the free slots. Only the worker uses them. */
  readonly #freeSlots: number[] = [];
  readonly #topicIds = new Map<Uuid, Uint8Array>();

  static withCapacity(records: number): StartedRecords {
    return new StartedRecords(new SharedArrayBuffer(HEADER_BYTES + records * SLOT.bytes));
  }

  constructor(memory: SharedArrayBuffer) {
    this.memory = memory;
    this.#numbers = new Int32Array(memory);
    this.#fields = new DataView(memory);
    this.#bytes = new Uint8Array(memory);
    for (let slot = HEADER_BYTES; slot < memory.byteLength; slot += SLOT.bytes) this.#freeSlots.push(slot);
  }

  get epoch(): number {
    return Atomics.load(this.#numbers, EPOCH);
  }

  get isTakenOver(): boolean {
    return this.epoch % 2 !== 0;
  }

  /** Lists a record, unless the thread has taken over since its fetch was sent.
   * @returns whether the record may be started */
  tryStart(held: Startable, fetchEpoch: number): boolean {
    const slot = this.#freeSlots.pop() ?? NO_FREE_SLOT;
    held.slot = slot;
    if (slot === NO_FREE_SLOT) Atomics.add(this.#numbers, UNLISTED, 1);
    else {
      this.#bytes.set(this.#bytesOf(held.at.topicId), slot);
      this.#fields.setFloat64(slot + SLOT.offset, held.offset);
      this.#fields.setInt32(slot + SLOT.partition, held.at.partition);
      this.#fields.setUint32(slot + SLOT.deliveries, held.attempt);
      this.updateLeaderEpoch(held);
      Atomics.store(this.#numbers, (slot + SLOT.isUsed) / 4, 1);
    }
    if (this.epoch === fetchEpoch) return true;
    this.delete(held);
    return false;
  }

  updateLeaderEpoch({ slot, leaderEpoch }: Startable): void {
    if (slot !== NOT_STARTED && slot !== NO_FREE_SLOT) Atomics.store(this.#numbers, (slot + SLOT.leaderEpoch) / 4, leaderEpoch);
  }

  delete(held: Startable): void {
    const { slot } = held;
    if (slot === NOT_STARTED) return;
    held.slot = NOT_STARTED;
    if (slot === NO_FREE_SLOT) return void Atomics.sub(this.#numbers, UNLISTED, 1);
    Atomics.store(this.#numbers, (slot + SLOT.isUsed) / 4, 0);
    this.#freeSlots.push(slot);
  }

  /** Allows one takeover. */
  allowTakeover(): void {
    Atomics.store(this.#numbers, MAY_TAKE_OVER, 1);
  }

  get isTakeoverAllowed(): boolean {
    return Atomics.load(this.#numbers, MAY_TAKE_OVER) === 1;
  }

  /** Keeps the worker from starting or fetching records until {@link endTakeover}.
   * @returns the started records; null if some of them are not listed, so that nothing may be released */
  beginTakeover(): pb.StartedRecord[] | null {
    Atomics.store(this.#numbers, MAY_TAKE_OVER, 0);
    Atomics.add(this.#numbers, EPOCH, 1);
    return Atomics.load(this.#numbers, UNLISTED) > 0 ? null : this.list();
  }

  /** The started records that have found a slot. */
  list(): ListedRecord[] {
    const started: ListedRecord[] = [];
    for (let slot = HEADER_BYTES; slot < this.memory.byteLength; slot += SLOT.bytes) {
      if (Atomics.load(this.#numbers, (slot + SLOT.isUsed) / 4) === 0) continue;
      const topicId = this.#bytes.slice(slot, slot + SLOT.offset);
      started.push({
        topicId,
        partition: this.#fields.getInt32(slot + SLOT.partition),
        offset: this.#fields.getFloat64(slot + SLOT.offset),
        deliveries: this.#fields.getUint32(slot + SLOT.deliveries),
        leaderEpoch: Atomics.load(this.#numbers, (slot + SLOT.leaderEpoch) / 4),
      });
    }
    return started;
  }

  endTakeover(): void {
    if (this.isTakenOver) Atomics.add(this.#numbers, EPOCH, 1);
  }

  #bytesOf(topicId: Uuid): Uint8Array {
    const known = this.#topicIds.get(topicId);
    if (known !== undefined) return known;
    const bytes = uuidToBytes(topicId);
    this.#topicIds.set(topicId, bytes);
    return bytes;
  }
}
