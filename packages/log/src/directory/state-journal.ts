import { type Disk, type DiskFile, type Logger, readWhole, replaceFile } from "@ottla/host";
import { isDiskFull } from "../errors.ts";
import { FieldWriter } from "../format/fields.ts";
import { FILE_HEADER_BYTES, fileHeader } from "../format/file-header.ts";
import { encodeRecord, type JournalContent, journalFormat, parseJournal } from "./journal-records.ts";
import { encodeRemoved, encodeState, type LogState } from "./log-state.ts";
import type { FreeSpace } from "./free-space.ts";
import { journalMark } from "./mark.ts";
import type { MarkFile } from "./mark-file.ts";
import type { OpenFiles } from "./open-files.ts";
import type { TurnScheduler } from "./turn-scheduler.ts";

/** The journal is compacted when it is larger than twice the live records plus this. */
const COMPACT_BYTES = 1 << 20;

export interface StateJournalOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly name: string;
  /** Runs jobs after the current turn of the event loop. A job that is added several times runs once. */
  readonly turn: TurnScheduler;
  readonly logger: Logger;
  /**
   * The file that records how far each log is synced (its mark). It also stores the synced length of this journal, under the journal's file
   * name, which no log can have.
   */
  readonly marks: MarkFile;
  /** Keeps some disk space in reserve. `withReserve` releases it for a write that fails because the disk is full. */
  readonly space: FreeSpace;
  readonly files: OpenFiles;
}

/**
 * Stores the states of all logs of a directory in one file. A log's state is everything except its batches. Each change appends a record,
 * and the last record of a log is the valid one. All changes of a turn of the event loop share one write and one sync, so that creating a
 * thousand logs does not need a thousand syncs.
 */
export class StateJournal {
  readonly #options: StateJournalOptions;
  readonly #path: string;
  /** The last record of each log that exists, by the log's name. */
  readonly #liveRecords: Map<string, Uint8Array>;
  #liveBytes = 0;
  readonly #states: Map<string, LogState>;
  /** Whether a durable record was damaged. Then the state of some log may be outdated. */
  readonly damaged: boolean;
  #file: DiskFile | null = null;
  #size: number;
  #queue: Uint8Array[] = [];
  #waiting: { resolve: () => void; reject: (error: unknown) => void }[] = [];
  #writing: Promise<void> | null = null;
  /** Set when the content of the file has become unknown, such as after a failed sync. Nothing is written afterwards. */
  #failure: Error | null = null;
  readonly #startWriting = (): void => {
    this.#writing ??= this.#writeAll().finally(() => (this.#writing = null));
  };

  private constructor(options: StateJournalOptions, content: JournalContent) {
    this.#options = options;
    this.#path = `${options.directory}/${options.name}`;
    this.#liveRecords = content.liveRecords;
    for (const { length } of content.liveRecords.values()) this.#liveBytes += length;
    this.#states = content.states;
    this.damaged = content.damaged;
    this.#size = content.goodBytes;
  }

  /** @throws NewerFormatError */
  static async open(options: StateJournalOptions): Promise<StateJournal> {
    const path = `${options.directory}/${options.name}`;
    const bytes = await readWhole(options.disk, path);
    const syncedBytes = options.marks.get(options.name)?.position ?? 0;
    const content = parseJournal(bytes ?? new Uint8Array(0), path, syncedBytes);
    if (content.damaged)
      options.logger.error({ path }, "The saved states of the logs are damaged; each log is verified completely when it is opened");
    const journal = new StateJournal(options, content);
    if (content.damaged) journal.#voidJournalIds();
    // Rewrite the file if it is damaged, missing or too large, or if its last valid record (`goodBytes`) does not end at both the synced
    // length and the end of the file. Records beyond the synced length may be only in the page cache after a failed sync, and another sync
    // would not write them.
    if (content.damaged || content.goodBytes !== syncedBytes || content.goodBytes !== bytes?.length || journal.#needsCompaction())
      await journal.#compact();
    return journal;
  }

  get(name: string): LogState | null {
    return this.#states.get(name) ?? null;
  }

  names(): Iterable<string> {
    return this.#states.keys();
  }

  /** Resolves once the state is durable. */
  put(name: string, state: LogState): Promise<void> {
    return this.#append(this.#keep(name, state));
  }

  remove(name: string): Promise<void> {
    this.#states.delete(name);
    this.#liveBytes -= this.#liveRecords.get(name)?.length ?? 0;
    if (!this.#liveRecords.delete(name)) return Promise.resolve();
    return this.#append(encodeRecord(encodeRemoved(name)));
  }

  async close(): Promise<void> {
    if (this.#queue.length > 0) this.#startWriting();
    await this.#writing;
    await this.#file?.close();
  }

  /**
   * With an outdated id, replay would write truncated batches over newer ones. So nothing is replayed, and the logs are flagged as ones that
   * may lack acknowledged records.
   */
  #voidJournalIds(): void {
    for (const [name, state] of this.#states)
      if (state.journalId !== 0) this.#keep(name, { ...state, journalId: 0, relaxedDurability: true });
  }

  /** Makes a state the current one in memory, and returns its record. */
  #keep(name: string, state: LogState): Uint8Array {
    const record = encodeRecord(encodeState(name, state));
    this.#states.set(name, state);
    this.#liveBytes += record.length - (this.#liveRecords.get(name)?.length ?? 0);
    this.#liveRecords.set(name, record);
    return record;
  }

  #append(record: Uint8Array): Promise<void> {
    this.#queue.push(record);
    this.#options.turn.add(this.#startWriting);
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  async #writeAll(): Promise<void> {
    while (this.#queue.length > 0) {
      const records = this.#queue;
      const waiting = this.#waiting;
      this.#queue = [];
      this.#waiting = [];
      try {
        if (this.#failure !== null) throw this.#failure;
        // A compaction also stores the queued changes, because `put` and `remove` have already applied them to `#liveRecords`.
        if (this.#needsCompaction()) await this.#compact();
        else await this.#write(records);
        for (const waiter of waiting) waiter.resolve();
      } catch (error) {
        for (const waiter of waiting) waiter.reject(error);
      }
    }
  }

  async #write(records: readonly Uint8Array[]): Promise<void> {
    const { disk, files } = this.#options;
    this.#file ??= await files.retryIfOutOfFiles(() => disk.open(this.#path, "write"));
    const file = this.#file;
    await this.#options.space.withReserve(() => this.#writeTo(file, records));
    await file.sync().catch((error: unknown) => this.#fail("sync", error));
    for (const record of records) this.#size += record.length;
    await this.#options.marks.set(this.#options.name, journalMark(this.#size));
  }

  async #writeTo(file: DiskFile, records: readonly Uint8Array[]): Promise<void> {
    try {
      await file.write(records, this.#size);
    } catch (error) {
      // The file is truncated, so that the next write starts where the failed one did.
      await file.truncate(this.#size).catch((cause: unknown) => this.#fail("undo a failed write to", cause));
      throw error;
    }
  }

  #needsCompaction(): boolean {
    return this.#size > 2 * this.#liveBytes + COMPACT_BYTES;
  }

  async #compact(): Promise<void> {
    const content = new FieldWriter(this.#size + FILE_HEADER_BYTES).bytes(fileHeader(journalFormat));
    for (const record of this.#liveRecords.values()) content.bytes(record);
    const bytes = content.toBytes();
    await this.#file?.close();
    this.#file = null;
    const { disk, directory, name, marks, space, files } = this.#options;
    // Reset the synced length first. Otherwise, after a crash, a new file that is shorter than the old synced length would count as
    // damaged.
    await marks.lower(name, journalMark(0));
    await space
      .withReserve(() => files.retryIfOutOfFiles(() => replaceFile(disk, directory, name, bytes)))
      .catch(async (error: unknown) => {
        // A full disk is not fatal if the temporary file of `replaceFile` still exists: it was not renamed, so the old journal is intact.
        // After any other error it is unknown which of the two files is the journal.
        if (isDiskFull(error) && (await disk.exists(`${this.#path}.tmp`))) throw error;
        this.#fail("replace", error);
      });
    this.#size = bytes.length;
    await marks.set(name, journalMark(this.#size));
  }

  #fail(action: string, cause: unknown): never {
    this.#failure = new Error(`Cannot ${action} ${this.#path}: its content is unknown until the next start`, { cause });
    throw this.#failure;
  }
}
