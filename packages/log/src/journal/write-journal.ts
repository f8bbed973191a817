import type { DiskFile, Timer } from "@ottla/host";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import { journalMark } from "../directory/mark.ts";
import { isOutOfFiles } from "../errors.ts";
import { FieldWriter } from "../format/fields.ts";
import { assert, JournalInvariantError } from "./assert.ts";
import { encodeEntry, ENTRY_HEADER_BYTES, type JournalEntry, MAX_UNSYNCED_FRAMES } from "./frames.ts";
import { JOURNAL_FILE_NAMES, type JournaledLog, JournalFile } from "./journal-file.ts";

/** A larger write has a sync of its own, which costs less than writing it twice. */
const MAX_ENTRY_BYTES = 64 << 10;
const MAX_FRAME_BYTES = 4 << 20;
/** How long a file takes frames at most, so that recovery points advance under a light load too. */
const MAX_FILE_AGE_MS = 60_000;
const RETRY_MS = 1_000;
/** How many logs a trim syncs at a time when the other file is nearly full. It begins with one, to leave the disk to the journal. */
const MAX_TRIM_SYNCS = 16;

export type JournalResources = Pick<
  DirectoryResources,
  "disk" | "clock" | "random" | "logger" | "path" | "turn" | "marks" | "states" | "space" | "syncRootDirectory" | "reportFatal"
>;

/** The entries that share one write and one sync. */
interface Frame {
  readonly logs: JournaledLog[];
  readonly isDurable: Promise<boolean>;
  resolve(isDurable: boolean): void;
}

/**
 * Makes the small writes of all logs of a directory durable with one sync (docs/internals/adr/0023). Each is written to its segment first,
 * and then copied here. Frames go to one of two files. When that is full or old, the other takes over, and the first is trimmed: the
 * segments that it has copies of are synced, and it is emptied.
 *
 * The journal only saves syncs. Whenever it cannot take a write, the log syncs its own segment.
 *
 * Its invariants are in docs/internals/invariants.md. A write counts as durable only while it has a synced copy here or in its segment (S4),
 * and never after a failed sync (S1). Replay undoes no later change of a log (S5). Builds that would not replay it stay out (S6).
 */
export class WriteJournal {
  readonly #resources: JournalResources;
  /** Null until the journal is started. `retired` is empty, or sealed and being trimmed. */
  #files: { active: JournalFile; retired: JournalFile } | null = null;
  #nextId = 1;
  #frame: Frame | null = null;
  /** The payload of the next frame. It changes places with that of the frame being written. */
  #payload = new FieldWriter();
  #writtenPayload = new FieldWriter();
  #writing: Promise<void> | null = null;
  readonly #syncs = new Set<Promise<void>>();
  #trimming: Promise<void> | null = null;
  #ageTimer: Timer | null = null;
  #retryTimer: Timer | null = null;
  #hasWarned = false;
  #hasFailed = false;
  #isClosed = false;
  readonly #wake = (): void => {
    if (this.#files === null || this.#writing !== null || this.#syncs.size >= MAX_UNSYNCED_FRAMES || this.#isClosed) return;
    if (this.#frame === null && !this.#isRotationDue) return;
    this.#writing = this.#writeFrame(this.#files).finally(() => {
      this.#writing = null;
      this.#wake();
    });
  };

  constructor(resources: JournalResources) {
    this.#resources = resources;
    const { states } = resources;
    for (const name of states.names()) this.#nextId = Math.max(this.#nextId, (states.get(name)?.journalId ?? 0) + 1);
  }

  /** Opens the files, which must be empty or missing, in a directory that is marked as journaled (S6). Writes are taken once this has resolved. */
  async start(maxBytes: number): Promise<void> {
    const { disk, path, marks } = this.#resources;
    assert(this.#files === null, () => `S4: the journal in ${path} is started again, and would overwrite its ${this.sizeBytes} bytes`);
    const opened: DiskFile[] = [];
    const descriptor = async (name: string): Promise<DiskFile> => {
      const file = await disk.open(`${path}/${name}`, "create");
      opened.push(file);
      return file;
    };
    const open = async (name: string): Promise<JournalFile> => {
      // Allocates the slot now, while a full disk only delays the start of the journal.
      await marks.set(name, journalMark(0));
      return new JournalFile(name, [await descriptor(name), await descriptor(name)], this.#resources, Math.floor(maxBytes / 2));
    };
    try {
      const files = { active: await open(JOURNAL_FILE_NAMES[0]), retired: await open(JOURNAL_FILE_NAMES[1]) };
      await this.#resources.syncRootDirectory().catch((error: unknown) => {
        if (!isOutOfFiles(error)) this.#fail(error);
        throw error;
      });
      this.#files = files;
    } catch (error) {
      await Promise.allSettled(opened.map((file) => file.close()));
      throw error;
    }
  }

  /** The size of both files. */
  get sizeBytes(): number {
    return this.#files === null ? 0 : this.#files.active.sizeBytes + this.#files.retired.sizeBytes;
  }

  /** An id that no entry in the journal has; 0 while the journal is not in use. */
  newId(): number {
    return this.#files === null ? 0 : this.#nextId++;
  }

  /** Whether {@link append} may be called for a write of this size. */
  accepts(bytes: number): boolean {
    // When space is low the journal gives its own back, and leaves nothing that a replay would need space for.
    if (this.#files === null || this.#hasFailed || this.#isClosed || this.#resources.space.space.low) return false;
    const frameBytes = this.#payload.length + ENTRY_HEADER_BYTES + bytes;
    const { active, retired } = this.#files;
    return bytes <= MAX_ENTRY_BYTES && frameBytes <= MAX_FRAME_BYTES && (active.hasRoomFor(frameBytes) || retired.hasRoomFor(frameBytes));
  }

  /**
   * Copies a write that is complete in its segment.
   * @returns whether the copy is durable; if not, the log must sync the segment
   */
  append(log: JournaledLog, entry: JournalEntry): Promise<boolean> {
    // Nothing would ever write the frame.
    assert(
      this.#files !== null && !this.#isClosed,
      () => `S4: log ${log.name} gives offsets up to ${entry.endOffset} to a journal that is ${this.#isClosed ? "closed" : "not started"}`,
    );
    // Replay would give the entry to another log: to any without an id, or to the one that gets this id later.
    assert(
      entry.journalId > 0 && entry.journalId < this.#nextId,
      () => `S5: log ${log.name} writes with id ${entry.journalId}, but the ids in use are 1 to ${this.#nextId - 1}`,
    );
    if (this.#frame === null) {
      let resolve!: Frame["resolve"];
      this.#frame = { logs: [], isDurable: new Promise((settle) => (resolve = settle)), resolve };
      this.#resources.turn.add(this.#wake);
    }
    encodeEntry(this.#payload, entry);
    this.#frame.logs.push(log);
    return this.#frame.isDurable;
  }

  /** Starts an early trim of the active file if that file has entries of this log. Does nothing while another trim is running. */
  dropCopiesOf(name: string): void {
    if (this.#files?.active.logs.has(name) !== true || this.#files.retired.isSealed) return;
    this.#files.active.isSealed = true;
    this.#wake();
  }

  /** Stops waiting for a log whose removal is durable. */
  forget(name: string): void {
    this.#files?.active.logs.delete(name);
    this.#files?.retired.logs.delete(name);
  }

  /** Call after the logs are closed. Empties the files, except those that a failed log still needs. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writing;
    await Promise.all(this.#syncs);
    await this.#trimming;
    this.#ageTimer?.cancel();
    this.#retryTimer?.cancel();
    if (this.#files === null) return;
    for (const file of [this.#files.retired, this.#files.active]) {
      await this.#trim(file, () => MAX_TRIM_SYNCS);
      await file.close();
    }
  }

  get #isRotationDue(): boolean {
    return this.#files !== null && this.#files.active.isSealed && !this.#files.retired.isSealed;
  }

  async #writeFrame(files: { active: JournalFile; retired: JournalFile }): Promise<void> {
    const frame = this.#frame;
    const payload = this.#payload.toBytes();
    this.#frame = null;
    [this.#payload, this.#writtenPayload] = [this.#writtenPayload.clear(), this.#payload];
    if (frame !== null && !files.active.hasRoomFor(payload.length)) files.active.isSealed = true;
    // Only here, between two frames, is it certain that the sealed file knows all its logs.
    if (this.#isRotationDue) {
      const { sizeBytes, logs } = files.retired;
      assert(sizeBytes === 0 && logs.size === 0, () => `S4: a file takes over that still has ${sizeBytes} bytes for ${logs.size} logs`);
      [files.active, files.retired] = [files.retired, files.active];
      this.#ageTimer?.cancel();
      this.#ageTimer = null;
      this.#startTrim(files);
    }
    if (frame === null) return;
    const file = files.active;
    if (!this.#hasFailed && file.hasRoomFor(payload.length) && (await this.#store(file, frame, payload))) this.#sync(file, frame);
    else frame.resolve(false);
  }

  #sync(file: JournalFile, frame: Frame): void {
    // After a power failure, replay would take a torn end for damage.
    assert(
      this.#syncs.size < MAX_UNSYNCED_FRAMES,
      () => `${this.#syncs.size + 1} frames wait for syncs, but the format allows ${MAX_UNSYNCED_FRAMES}`,
    );
    const sync = file
      .sync()
      .catch((error: unknown) => this.#fail(error))
      .then(() => {
        this.#syncs.delete(sync);
        frame.resolve(!this.#hasFailed);
        this.#wake();
      });
    this.#syncs.add(sync);
  }

  async #store(file: JournalFile, { logs }: Frame, payload: Uint8Array): Promise<boolean> {
    const { clock, logger, path, space } = this.#resources;
    for (const log of logs) file.logs.set(log.name, log);
    this.#ageTimer ??= clock.after(MAX_FILE_AGE_MS, () => {
      file.isSealed = true;
      this.#wake();
    });
    try {
      await file.write(payload);
    } catch (error) {
      if (error instanceof JournalInvariantError) throw error;
      if (!this.#hasWarned)
        logger.warn(
          { err: error, path },
          "Cannot write the journal, which lets all partitions share one disk sync. Meanwhile each partition syncs its own file, so writes are as durable as before, but may be slower",
        );
      this.#hasWarned = true;
      return false;
    }
    this.#hasWarned = false;
    space.onBytesWritten(payload.length);
    if (space.space.low) file.isSealed = true;
    return true;
  }

  #startTrim(files: { active: JournalFile; retired: JournalFile }): void {
    if (this.#isClosed) return;
    const syncsAtOnce = (): number => (files.active.isSealed ? MAX_TRIM_SYNCS : Math.max(1, MAX_TRIM_SYNCS * files.active.fill ** 3));
    this.#trimming = this.#trim(files.retired, syncsAtOnce).then((isEmpty) => {
      if (isEmpty) this.#wake();
      else if (!this.#hasFailed) this.#retryTimer = this.#resources.clock.after(RETRY_MS, () => this.#startTrim(files));
    });
  }

  /**
   * Syncs the logs of a file and then empties it.
   * @returns false if the file is still needed. It is for a failed log, until that is reopened or removed
   */
  async #trim(file: JournalFile, syncsAtOnce: () => number): Promise<boolean> {
    // A log could get a new entry after its sync, and would be forgotten with it.
    assert(file.isSealed || this.#isClosed, () => `S4: a file with ${file.sizeBytes} bytes is trimmed while it still takes frames`);
    const sync = (log: JournaledLog): Promise<unknown> =>
      log.syncJournaled().then(
        () => file.logs.delete(log.name),
        () => undefined,
      );
    for (const logs = [...file.logs.values()]; logs.length > 0;) await Promise.all(logs.splice(0, syncsAtOnce()).map(sync));
    if (file.logs.size > 0 || this.#hasFailed) return false;
    await file.empty().catch((error: unknown) => this.#fail(error));
    return !this.#hasFailed;
  }

  #fail(cause: unknown): void {
    this.#hasFailed = true;
    const { path, reportFatal } = this.#resources;
    const why = "a failed sync cannot be repeated. Restart the node; recovery keeps all acknowledged records";
    reportFatal(new Error(`Cannot sync the journal in ${path}: ${why}`, { cause }));
  }
}
