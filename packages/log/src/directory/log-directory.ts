import { type Timer, isMissing, Limiter } from "@ottla/host";
import type { Uuid } from "@ottla/protocol";
import { isOutOfFiles } from "../errors.ts";
import { LogCore } from "../log/core.ts";
import { Log } from "../log/log.ts";
import { openContent } from "../log/open-content.ts";
import type { LogSettings } from "../settings.ts";
import type { DiskSpace } from "./free-space.ts";
import { hasIdentity, writeCleanMarker, readOrCreateDirectoryId, consumeCleanMarker, markAsJournaled } from "./identity.ts";
import { Incarnations } from "./incarnations.ts";
import { makeDurableDirectory } from "./make-durable.ts";
import { MAX_NAME_BYTES } from "./mark.ts";
import type { LogDirectoryOptions } from "./options.ts";
import { logNamePattern, openDirectoryResources, removedName, type DirectoryResources } from "./directory-resources.ts";
import { Scrubber } from "./scrubber.ts";

const CHECKPOINT_MS = 60_000;
const JOURNAL_RETRY_MS = 10_000;
/** How many logs are opened, checkpointed or closed at the same time. */
const MAX_CONCURRENT_LOGS = 64;

/**
 * A directory with logs. It owns the resources that they share (`DirectoryResources`): a file that records how far each log is synced
 * (`marks`), a journal with each log's saved state (`states`), the write journal, the cache of recent batches, the open files, and the
 * free-space monitor. It also writes the marker of a clean shutdown.
 */
export class LogDirectory implements AsyncDisposable {
  readonly path: string;
  /** The id of the directory, created at the first open. */
  readonly directoryId: Uuid;
  /** The marker of a clean shutdown that was found at open, or null. It has been deleted since. */
  readonly cleanShutdown: { readonly brokerEpoch: number } | null;
  readonly #resources: DirectoryResources;
  readonly #incarnations: Incarnations;
  readonly #scrubber: Scrubber;
  /** Whether there was an error after which the process must restart, such as a failed sync. */
  readonly #hadFatalError: () => boolean;
  readonly #logNames: Set<string>;
  /** The logs that are open or being opened. */
  readonly #logs = new Map<string, Promise<Log>>();
  readonly #limiter = new Limiter(MAX_CONCURRENT_LOGS);
  readonly #removals = new Set<Promise<void>>();
  /** The removed logs whose renamed directories might be found after a power failure, each with its latest deletion. */
  readonly #inTrash = new Map<string, Promise<void>>();
  #checkpointTimer: Timer | null = null;
  #checkpointing: Promise<void> | null = null;
  #journalStart: Promise<void> | null = null;
  #journalRetry: Timer | null = null;
  #closeFailed = false;
  #closing: Promise<void> | null = null;

  private constructor(
    resources: DirectoryResources,
    directoryId: Uuid,
    cleanShutdown: { brokerEpoch: number } | null,
    logNames: Set<string>,
    hadFatalError: () => boolean,
  ) {
    this.#resources = resources;
    this.#incarnations = new Incarnations(resources.disk, resources.path, resources.logger);
    this.#scrubber = new Scrubber(resources, async () =>
      (await Promise.allSettled(this.#logs.values())).flatMap((log) => (log.status === "fulfilled" ? log.value : [])),
    );
    this.path = resources.path;
    this.directoryId = directoryId;
    this.cleanShutdown = cleanShutdown;
    this.#logNames = logNames;
    this.#hadFatalError = hadFatalError;
    this.#scheduleCheckpoint();
  }

  /** @throws NewerFormatError when a file in it was written by a newer version of Ottla */
  static async open(options: LogDirectoryOptions): Promise<LogDirectory> {
    const { disk, directory, logger } = options;
    if (!(await hasIdentity(disk, directory))) await makeDurableDirectory(disk, directory);
    const id = await readOrCreateDirectoryId(disk, directory, options.random, logger);
    const { resources, existingLogs, removedLogs, hasFailed } = await openDirectoryResources(options);
    const opened = new LogDirectory(resources, id, await consumeCleanMarker(disk, directory), existingLogs, hasFailed);
    for (const name of removedLogs) opened.#removeSoon(name);
    return opened;
  }

  /** The names of all logs on the disk, and of new ones that were opened since. */
  names(): string[] {
    return [...this.#logNames].sort();
  }

  get freeSpace(): DiskSpace {
    return this.#resources.space.space;
  }

  /** The size of the write journal. */
  get journalBytes(): number {
    return this.#resources.journal.sizeBytes;
  }

  /**
   * Lets small writes share the sync of one journal from now on. Builds without the journal cannot open the directory afterwards. Only the
   * first call counts. Never rejects: a failed start is repeated later, and each log syncs its own segments meanwhile.
   * @param maxBytes the most that the journal's files hold together
   */
  useJournal(maxBytes: number): Promise<void> {
    return (this.#journalStart ??= this.#startJournal(maxBytes));
  }

  async #startJournal(maxBytes: number): Promise<void> {
    const { disk, clock, journal, logger } = this.#resources;
    if (this.#closing !== null) return;
    try {
      await markAsJournaled(disk, this.path, this.directoryId);
      await journal.start(maxBytes);
    } catch (error) {
      logger.warn(
        { err: error, path: this.path },
        "Cannot start the journal, which lets all partitions share one disk sync. Meanwhile each partition syncs its own file, so writes are as durable as before, but may be slower",
      );
      if (!this.#hadFatalError())
        this.#journalRetry = clock.after(JOURNAL_RETRY_MS, () => void (this.#journalStart = this.#startJournal(maxBytes)));
    }
  }

  /** From now on reads the open logs in the background, and records their damage: see {@link Scrubber}. */
  startScrubbing(onPassEnded: () => void = () => {}): void {
    this.#scrubber.start(onPassEnded);
  }

  /** The wall-clock time at which a scrub last finished reading all logs; null if none has. */
  get lastScrubMs(): number | null {
    return this.#scrubber.finishedMs;
  }

  /** Runs a write that is needed before records can be deleted. On a full disk the write may use the reserved space. */
  withReserve<T>(write: () => Promise<T>): Promise<T> {
    return this.#resources.space.withReserve(write);
  }

  /**
   * Saves the id of this start of the node (its incarnation id) durably, before the node registers with the controllers. See
   * {@link Incarnations}.
   * @returns the ids of earlier starts. The controllers look for the last start that they registered: if it is not in the list, they know
   * that the directory was replaced by an older copy
   * @throws NewerFormatError
   */
  beginIncarnation(incarnation: Uuid): Promise<readonly Uuid[]> {
    return this.#incarnations.begin(incarnation, this.#resources.space);
  }

  /** Call when the controllers have registered this start. Earlier ones are no longer needed. */
  incarnationRegistered(): void {
    this.#incarnations.onRegistered();
  }

  /**
   * Opens a log, or creates it. After anything but a clean shutdown the log is recovered.
   * @param name at most 80 ASCII letters, digits, `-` and `_`
   * @param onProgress called when the start or an end offset of the log has changed, when the log has failed, and when damage was found;
   * once for all changes that one synchronous piece of code makes
   */
  async openLog(name: string, settings: LogSettings, onProgress: (log: Log) => void): Promise<Log> {
    if (!logNamePattern.test(name) || name.length > MAX_NAME_BYTES) {
      throw new Error(`Cannot open a log named "${name}": a name must consist of 1 to ${MAX_NAME_BYTES} ASCII letters, digits, - or _`);
    }
    if (this.#closing !== null) throw new Error(`Cannot open log ${name}: ${this.path} is closed`);
    if (this.#logs.has(name)) throw new Error(`Cannot open log ${name}: it is already open`);
    const opening = this.#limiter.run(() => this.#open(name, settings, onProgress));
    this.#logs.set(name, opening);
    try {
      const log = await opening;
      this.#logNames.add(name);
      return log;
    } catch (error) {
      this.#logs.delete(name);
      throw error;
    }
  }

  async #open(name: string, settings: LogSettings, onProgress: (log: Log) => void): Promise<Log> {
    const { content, onDisk } = await openContent(this.#resources, name, settings, this.cleanShutdown !== null);
    const core = new LogCore(name, this.#resources, settings, content, onDisk, () => onProgress(log));
    // After a crash the directory entries of existing files may not be synced yet.
    core.needsDirectorySync = onDisk && this.cleanShutdown === null;
    core.hasRemovedNamesake = this.#inTrash.has(name);
    const log = new Log(core);
    return log;
  }

  /** Closes a log, if it is open, so that it can be opened again. */
  async closeLog(name: string): Promise<void> {
    const open = this.#logs.get(name);
    if (open === undefined) return;
    await (await open).close();
    this.#logs.delete(name);
  }

  /** Closes and deletes a log. It is deleted durably once the promise resolves; its disk space is freed in the background. */
  async removeLog(name: string): Promise<void> {
    await this.closeLog(name);
    const { disk, marks, states, journal } = this.#resources;
    const trashPath = `${this.path}/${removedName(name)}`;
    try {
      // Renaming the directory to `trashPath` deletes the log in one atomic step. An earlier log of the same name may still have files at
      // that path.
      await disk.removeDirectory(trashPath);
      await disk.rename(`${this.path}/${name}`, trashPath);
      await this.#resources.syncRootDirectory();
    } catch (error) {
      // A log can exist without a directory, with only a saved state.
      if (!isMissing(error)) throw error;
    }
    await marks.clear(name);
    await states.remove(name);
    journal.forget(name);
    this.#logNames.delete(name);
    this.#removeSoon(name);
  }

  /**
   * Flushes and closes every log. If `marker` is given and no log has failed, it is saved as the marker of a clean shutdown, so that the
   * next open needs no recovery.
   */
  close(marker?: { brokerEpoch: number }): Promise<void> {
    this.#closing ??= this.#close(marker);
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(marker: { brokerEpoch: number } | undefined): Promise<void> {
    const { files, marks, states, journal, space, disk, logger } = this.#resources;
    this.#checkpointTimer?.cancel();
    await this.#scrubber.stop();
    await this.#checkpointing;
    await this.#journalStart;
    this.#journalRetry?.cancel();
    await Promise.all(Array.from(this.#logs.values(), (log) => this.#limiter.run(async () => this.#closeLog(await log))));
    await Promise.all(this.#removals);
    await journal.close();
    await this.#incarnations.idle();
    await files.close();
    await space.close();
    const clean = marker !== undefined && !this.#closeFailed && !this.#hadFatalError();
    try {
      await states.close();
      await marks.close();
      if (clean) await space.withReserve(() => writeCleanMarker(disk, this.path, marker.brokerEpoch));
      else if (marker !== undefined) logger.warn({ path: this.path }, "A log failed before the shutdown; the next start recovers all logs");
    } catch (error) {
      logger.error({ err: error, path: this.path }, "Cannot close the log directory cleanly; the next start recovers all logs");
    }
  }

  async #closeLog(log: Log): Promise<void> {
    await log.close();
    if (!log.closedClean) this.#closeFailed = true;
  }

  #removeSoon(name: string): void {
    const { disk, logger } = this.#resources;
    const path = `${this.path}/${removedName(name)}`;
    const removal: Promise<void> = disk
      .removeDirectory(path)
      .then(() => this.#resources.syncRootDirectory().catch((error: unknown) => this.#onRootSyncFailed(error)))
      .then(() => {
        if (this.#inTrash.get(name) === removal) this.#inTrash.delete(name);
      })
      .catch((error: unknown) => logger.warn({ err: error, path }, "Cannot remove the files of a deleted log; the next start tries again"))
      .finally(() => this.#removals.delete(removal));
    this.#removals.add(removal);
    this.#inTrash.set(name, removal);
  }

  #onRootSyncFailed(cause: unknown): never {
    if (!isOutOfFiles(cause)) this.#resources.reportFatal(new Error(`Cannot sync ${this.path}`, { cause }));
    throw cause;
  }

  #scheduleCheckpoint(): void {
    this.#checkpointTimer = this.#resources.clock.after(CHECKPOINT_MS, () => {
      this.#checkpointing = this.#checkpoint().finally(() => {
        this.#checkpointing = null;
        if (this.#closing === null) this.#scheduleCheckpoint();
      });
    });
  }

  /** Saves the recovery points of all logs, so that recovery has less to scan. */
  async #checkpoint(): Promise<void> {
    await Promise.all(
      Array.from(this.#logs.values(), (log) =>
        this.#limiter.run(async () => {
          await (await log).checkpoint();
        }),
      ),
    ).catch((error: unknown) =>
      this.#resources.logger.warn(
        { err: error, path: this.path },
        "Cannot save the recovery points of the logs; recovery after a crash takes longer",
      ),
    );
  }
}
