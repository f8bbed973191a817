import { CoalescedJob, type Disk, type DiskFile, type Logger } from "@ottla/host";
import { assert } from "@ottla/protocol";
import { FILE_HEADER_BYTES, type FileFormat, fileHeader, hasHeader } from "../format/file-header.ts";
import { decodeMark, encodeMark, type Mark, MARK_BYTES } from "./mark.ts";
import type { TurnScheduler } from "./turn-scheduler.ts";

const format: FileFormat = { magic: "OTTLAMRK", version: 1 };
const SLOT_BYTES = MARK_BYTES * 2;
/** The file doubles when it is full, up to a limit, because each growth costs a sync and a copy. */
const FIRST_SLOTS = 64;
/** A nearly full disk should still have room for a growth. */
const MAX_GROWTH_BYTES = 256 << 10;
/** Changed slots with at most this many bytes between them are written with one write. */
const JOIN_BYTES = 2048;

interface Slot {
  /** The byte position in the file. */
  readonly at: number;
  /** The name of the log. */
  readonly name: string;
  /** Incremented with each write of a copy, so that the newer of the two copies can be recognized. */
  sequence: number;
}

/**
 * The file with the synced marks (the positions up to which logs are synced) of all logs of a directory. Each log has a slot with two
 * copies of its mark, which are written alternately, so that an interrupted write leaves the previous one. Slot 0 contains the file header.
 */
export class MarkFile {
  readonly #file: DiskFile;
  /** Runs jobs after the current turn of the event loop, so that the marks set in one turn are written together. */
  readonly #turn: TurnScheduler;
  /** The content of the file, in memory. */
  #image: Uint8Array;
  readonly #slots = new Map<string, Slot>();
  readonly #marks = new Map<string, Mark>();
  /** The byte positions of the free slots. */
  #free: number[] = [];
  #dirty: Slot[] = [];
  /** The calls of {@link set} that wait for the dirty slots to be written. */
  #waiting: { resolve: () => void; reject: (error: unknown) => void }[] = [];
  /** Set when a sync failed. Nothing is written afterwards, because it is unknown what the file contains. */
  #failure: Error | null = null;
  /** One sync at a time: the error of a write that was dropped goes to only one of two syncs, and the other would report success. */
  readonly #sync = new CoalescedJob(() => this.#syncNow());
  readonly #writeJob = (): void => void this.#writeDirtySlots();

  private constructor(file: DiskFile, image: Uint8Array, turn: TurnScheduler) {
    this.#file = file;
    this.#image = image;
    this.#turn = turn;
  }

  /**
   * Opens the file. If its header is damaged, the file is emptied. Recovery then has no marks, and uses the recovery point in each log's
   * saved state.
   * @throws NewerFormatError
   */
  static async open(disk: Disk, path: string, turn: TurnScheduler, logger: Logger): Promise<MarkFile> {
    const file = await disk.open(path, "create");
    const bytes = new Uint8Array(await file.size());
    await file.read(bytes, 0);
    if (bytes.length >= FILE_HEADER_BYTES && !hasHeader(bytes, format, path)) {
      logger.warn(
        { path },
        "The file that says how far each log was synced is damaged. It holds no records. Recovery verifies each log from its recovery point instead, which may take longer. Check this node's disk",
      );
      await file.truncate(0);
    }
    const image = hasHeader(bytes, format, path) ? bytes.subarray(0, bytes.length - (bytes.length % SLOT_BYTES)) : new Uint8Array(0);
    const marks = new MarkFile(file, image, turn);
    if (image.length === 0) await marks.#grow();
    else marks.#load();
    return marks;
  }

  get(name: string): Mark | null {
    return this.#marks.get(name) ?? null;
  }

  names(): Iterable<string> {
    return this.#marks.keys();
  }

  /**
   * Sets the mark of a log. Resolves once it is written to the operating system, together with the other marks of this turn of the event
   * loop. It is not synced.
   */
  async set(name: string, mark: Mark): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    const slot = this.#slots.get(name) ?? (await this.#allocate(name));
    this.#marks.set(name, mark);
    this.#put(slot, mark);
    this.#dirty.push(slot);
    if (this.#dirty.length === 1) this.#turn.add(this.#writeJob);
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  /** Lowers the mark of a log durably, in both copies. Call it before truncating the log below its mark. */
  async lower(name: string, mark: Mark): Promise<void> {
    const slot = this.#slots.get(name);
    if (slot === undefined) return;
    this.#marks.set(name, mark);
    this.#put(slot, mark);
    this.#put(slot, mark);
    await this.#writeSlot(slot);
    await this.#sync.run();
  }

  /** Removes the mark of a log durably, so that a new log of the same name starts without one. */
  async clear(name: string): Promise<void> {
    const slot = this.#slots.get(name);
    if (slot === undefined) return;
    this.#slots.delete(name);
    this.#marks.delete(name);
    this.#dirty = this.#dirty.filter((dirty) => dirty !== slot);
    this.#image.fill(0, slot.at, slot.at + SLOT_BYTES);
    await this.#writeSlot(slot);
    await this.#sync.run();
    this.#free.push(slot.at);
  }

  /** Syncs and closes the file.
   * @throws Error when this or an earlier sync failed */
  async close(): Promise<void> {
    try {
      await this.#sync.run();
    } finally {
      await this.#file.close();
    }
  }

  /** Encodes the mark into the older of the slot's two copies, in memory only. Two calls therefore replace both copies. */
  #put(slot: Slot, mark: Mark): void {
    slot.sequence++;
    const at = slot.at + (slot.sequence % 2) * MARK_BYTES;
    encodeMark(this.#image.subarray(at, at + MARK_BYTES), slot.name, slot.sequence, mark);
  }

  async #allocate(name: string): Promise<Slot> {
    while (this.#free.length === 0) await this.#grow();
    // Another call may have allocated a slot for this log while the file grew.
    const existing = this.#slots.get(name);
    if (existing !== undefined) return existing;
    const at = this.#free.pop();
    assert(at !== undefined, `the file of synced marks (${this.#image.length} bytes) has no free slot after growing`);
    const slot = { at, name, sequence: 0 };
    this.#slots.set(name, slot);
    return slot;
  }

  #growing: Promise<void> | null = null;

  #grow(): Promise<void> {
    this.#growing ??= this.#growNow().finally(() => (this.#growing = null));
    return this.#growing;
  }

  async #growNow(): Promise<void> {
    const from = this.#image.length;
    const added = new Uint8Array(Math.max(FIRST_SLOTS * SLOT_BYTES, Math.min(from, MAX_GROWTH_BYTES)));
    if (from === 0) added.set(fileHeader(format));
    await this.#file.write([added], from);
    await this.#sync.run();
    const image = new Uint8Array(from + added.length);
    image.set(this.#image);
    image.set(added, from);
    this.#image = image;
    for (let at = image.length - SLOT_BYTES; at >= Math.max(from, SLOT_BYTES); at -= SLOT_BYTES) this.#free.push(at);
  }

  #load(): void {
    for (let at = this.#image.length - SLOT_BYTES; at >= SLOT_BYTES; at -= SLOT_BYTES) {
      const copies = [at, at + MARK_BYTES].map((copy) => decodeMark(this.#image.subarray(copy, copy + MARK_BYTES)));
      const [one, other] = copies;
      // The valid copy with the higher sequence number counts. An invalid copy is null.
      const newest = other === null || other === undefined || (one && one.sequence > other.sequence) ? one : other;
      // A slot is free if it has no valid copy, or if its log has already been loaded from another slot.
      if (newest === null || newest === undefined || this.#slots.has(newest.name)) {
        this.#free.push(at);
        continue;
      }
      this.#slots.set(newest.name, { at, name: newest.name, sequence: newest.sequence });
      this.#marks.set(newest.name, newest.mark);
    }
  }

  async #writeDirtySlots(): Promise<void> {
    const dirty = this.#dirty.sort((a, b) => a.at - b.at);
    const waiting = this.#waiting;
    this.#dirty = [];
    this.#waiting = [];
    try {
      if (this.#failure !== null) throw this.#failure;
      const writes: Promise<void>[] = [];
      // Each iteration writes one run of changed slots that are close together.
      for (let i = 0; i < dirty.length;) {
        const from = dirty[i]?.at ?? 0;
        let until = from + SLOT_BYTES;
        for (i++; i < dirty.length && (dirty[i]?.at ?? 0) - until <= JOIN_BYTES; i++) until = (dirty[i]?.at ?? 0) + SLOT_BYTES;
        // The bytes are copied, because the image may change during the write.
        writes.push(this.#file.write([this.#image.slice(from, until)], from));
      }
      await Promise.all(writes);
      for (const waiter of waiting) waiter.resolve();
    } catch (error) {
      for (const waiter of waiting) waiter.reject(error);
    }
  }

  async #syncNow(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    try {
      await this.#file.sync();
    } catch (error) {
      this.#failure = new Error(
        "Cannot sync the mark file, which says how far each log was synced: the content of the file is unknown until the next start",
        { cause: error },
      );
      throw this.#failure;
    }
  }

  async #writeSlot(slot: Slot): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    return this.#file.write([this.#image.slice(slot.at, slot.at + SLOT_BYTES)], slot.at);
  }
}
