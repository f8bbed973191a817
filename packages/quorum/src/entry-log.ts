import type { Clock, Host, Logger } from "@ottla/host";
import { LogDamagedError, LogDirectory, LogFailedError, type Log, type LogSettings } from "@ottla/log";
import { batches, decodeBatchSync, encodeBatchSync } from "@ottla/protocol";
import { assert, type Entry, type LogPosition, type VoterSet } from "./raft/index.ts";
import { DamagedControllerError } from "./errors.ts";
import { decodeVoters, encodeVoters } from "./messages.ts";

const CACHE_BYTES = 1 << 20;
const MAX_OPEN_FILES = 16;
/**
 * An entry that changes the voters is marked with this producer id in its batch header. Opening the log thus finds such entries from the
 * headers alone, without decoding every record.
 */
const VOTER_CHANGE_PRODUCER_ID = 1;
const SETTINGS: LogSettings = {
  segmentBytes: 16 << 20,
  segmentMs: Number.MAX_SAFE_INTEGER,
  indexIntervalBytes: 4096,
  retentionMs: -1,
  retentionBytes: -1,
  flush: { kind: "commit" }, // every append is synced as soon as possible
};

export interface EntryLogOptions {
  readonly host: Host;
  readonly directory: string;
  readonly logger: Logger;
  onFatal(error: Error): void;
  /** Called when more of the log is on disk, or when the log has failed. */
  onProgress(): void;
}

/**
 * Stores Raft entries in a log of @ottla/log. The entry with index i is the only record of the batch at offset i - 1, and its term is the
 * leader epoch. The record's value is the entry's data. Only an entry that changes the voters has a key, which lists the new voters.
 */
export class EntryLog {
  readonly #directory: LogDirectory;
  readonly #log: Log;
  readonly #clock: Clock;
  /** The first index of each term in the log, as of when the log was opened. */
  terms: readonly LogPosition[] = [];
  /** The sets of voters in the log when it was opened. */
  voterSets: readonly VoterSet[] = [];
  /** The data of the last entry that changed the voters, as of when the log was opened; null without one. It has the voters' addresses. */
  votersData: Uint8Array | null = null;

  private constructor(directory: LogDirectory, log: Log, clock: Clock) {
    this.#directory = directory;
    this.#log = log;
    this.#clock = clock;
  }

  static async open(options: EntryLogOptions): Promise<EntryLog> {
    const logs = await openDirectory(options);
    try {
      const log = await logs.openLog("entries", SETTINGS, () => options.onProgress());
      const entries = new EntryLog(logs, log, options.host.clock);
      await entries.#verifyAndLoad();
      return entries;
    } catch (error) {
      await logs.close();
      throw error;
    }
  }

  get path(): string {
    return this.#log.directory;
  }
  get firstIndex(): number {
    return this.#log.startOffset + 1;
  }
  get lastIndex(): number {
    return this.#log.endOffset;
  }
  get durableIndex(): number {
    return this.#log.durableOffset;
  }
  /** Why the log refuses appends after a failed write; null while it works. */
  get failure(): Error | null {
    return this.#log.failure;
  }
  /** Whether `reopen` can succeed once the cause of the failure is gone. It never can after a failed sync, or once the log is closed. */
  get reopenable(): boolean {
    const { failure } = this.#log;
    return failure instanceof LogFailedError && failure.reason !== "SYNC" && failure.reason !== "CLOSED";
  }
  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }
  get isDamaged(): boolean {
    return this.#log.isDamaged;
  }
  get isDiskLow(): boolean {
    return this.#directory.freeSpace.low;
  }
  get lastScrubMs(): number | null {
    return this.#directory.lastScrubMs;
  }

  /** From now on reads the log in the background, to find damage. */
  startScrubbing(onPassEnded: () => void): void {
    this.#directory.startScrubbing(onPassEnded);
  }

  append(entry: Entry): void {
    const { data, voters } = entry;
    const key = voters === null ? null : encodeVoters(voters);
    const batch = encodeBatchSync(
      [{ key, value: data, timestamp: this.#clock.wallMs() }],
      voters === null ? {} : { producerId: VOTER_CHANGE_PRODUCER_ID },
    );
    const { baseOffset } = this.#log.append(batch, entry.term);
    assert(baseOffset === entry.index - 1, () => `entry ${entry.index} went to offset ${baseOffset} of ${this.#log.directory}`);
  }

  reopen(): Promise<void> {
    return this.#log.reopen();
  }

  truncateFrom(index: number): Promise<void> {
    return this.#log.truncateTo(index - 1);
  }

  /**
   * Reads the entries from `from` up to, but not including, `until`, as many as fit into `maxBytes` and at least one; none when the first
   * was trimmed.
   */
  async read(from: number, until: number, maxBytes: number): Promise<Entry[]> {
    if (from < this.firstIndex) return [];
    const { parts } = await this.#log.read({ from: from - 1, until: until - 1, maxBytes });
    const entries = parts.flatMap((part) => decodeEntries(part, this.#log.directory));
    assert(entries[0]?.index === from, () => `read entry ${entries[0]?.index} of ${this.#log.directory} instead of ${from}`);
    return entries;
  }

  /** Removes the entries before `index`. */
  trim(index: number): Promise<void> {
    return this.#log.deleteRecordsTo(index - 1);
  }

  /** Removes all entries. The next one gets the index `last + 1`. */
  async resetTo(last: number): Promise<void> {
    await this.#log.resetTo(last);
    this.terms = [];
    this.voterSets = [];
    this.votersData = null;
  }

  close(): Promise<void> {
    return this.#directory.close();
  }

  /** Verifies the log, and sets `terms`, `voterSets` and `votersData`. */
  async #verifyAndLoad(): Promise<void> {
    const { terms, voterEntries } = await verify(this.#log);
    const sets: VoterSet[] = [];
    for (const index of voterEntries) {
      for (const { voters, data } of await this.read(index, index + 1, 1)) {
        if (voters === null) continue;
        sets.push({ index, voters });
        this.votersData = data;
      }
    }
    this.terms = terms;
    this.voterSets = sets;
  }
}

function decodeEntries(part: Uint8Array, directory: string): Entry[] {
  const entries: Entry[] = [];
  for (const { header, bytes } of batches(part)) {
    const [record, ...more] = decodeBatchSync(bytes);
    assert(
      record?.value != null && more.length === 0,
      () => `the batch at offset ${header.baseOffset} of ${directory} is not one Raft entry`,
    );
    const voters = record.key === null ? null : decodeVoters(record.key);
    entries.push({ index: header.baseOffset + 1, term: header.leaderEpoch, data: record.value.slice(), voters });
  }
  return entries;
}

/** Reads the entries after `after` from a log that may be damaged, up to the first unreadable one.
 * @returns the entries, and the index at which the log ends */
export async function salvageEntries(options: EntryLogOptions, after: number): Promise<{ entries: Entry[]; lastIndex: number }> {
  const directory = await openDirectory(options);
  try {
    const log = await directory.openLog("entries", SETTINGS, () => {});
    const entries: Entry[] = [];
    const lastIndex = log.endOffset;
    // The entry with index `after` + 1 is at offset `after`. If that entry was trimmed, return none, because the later ones would not
    // follow `after`.
    if (log.startOffset > after) return { entries, lastIndex };
    for (let from = after; from < lastIndex;) {
      const read = await log.read({ from, until: lastIndex, maxBytes: 1 << 20 }).catch((error: unknown) => {
        if (error instanceof LogDamagedError) return null;
        throw error;
      });
      if (read === null) break;
      entries.push(...read.parts.flatMap((part) => decodeEntries(part, log.directory)));
      from = read.nextOffset;
    }
    return { entries, lastIndex };
  } finally {
    await directory.close();
  }
}

function openDirectory({ host, directory, logger, onFatal }: EntryLogOptions): Promise<LogDirectory> {
  return LogDirectory.open({
    disk: host.disk,
    clock: host.clock,
    random: host.random,
    directory,
    cacheBytes: CACHE_BYTES,
    maxOpenFiles: MAX_OPEN_FILES,
    minFreeBytes: -1, // the default, which depends on the size of the file system
    logger,
    onFatal,
    // On a full disk this log may use the space that is kept in reserve, because even deleting a topic requires an append to it.
    appendsMayUseReserve: true,
  });
}

/**
 * Reads every entry when the log is opened. Bits can flip while a process is down, and a controller may only vote if it still has
 * everything it acknowledged.
 * @returns the first index of each term, and the indexes of the entries that change the voters
 */
async function verify(log: Log): Promise<{ terms: LogPosition[]; voterEntries: number[] }> {
  const [knownDamage] = log.damagedRanges;
  if (knownDamage !== undefined) throw damaged(knownDamage);
  const terms: LogPosition[] = [];
  const voterEntries: number[] = [];
  let index = log.startOffset;
  try {
    for await (const { baseOffset, lastOffset, leaderEpoch, producerId } of log.headers(log.startOffset)) {
      index++;
      if (producerId === VOTER_CHANGE_PRODUCER_ID) voterEntries.push(index);
      const term = terms.at(-1)?.term ?? 0;
      // Each batch must be at the next offset and hold one record, and terms must not fall.
      if (baseOffset !== index - 1 || lastOffset !== baseOffset || leaderEpoch < term)
        throw new DamagedControllerError(
          `Cannot start the controller: offsets ${baseOffset} to ${lastOffset} of term ${leaderEpoch} in ${log.directory} were found where entry ${index} of term ${term} or later was expected. ${REMEDY}`,
        );
      if (leaderEpoch > term) terms.push({ index, term: leaderEpoch });
    }
  } catch (error) {
    throw error instanceof LogDamagedError ? damaged(error) : error;
  }
  assert(index === log.endOffset, () => `read entries up to ${index}, but ${log.directory} ends at ${log.endOffset}`);
  return { terms, voterEntries };
}

const REMEDY =
  "Restore the file from a copy; or, if other controllers have the same entries, remove this node's controller directory (<data.dir>/controller), so that the node copies their state and rejoins as a new voter";

function damaged(range: { readonly file: string; readonly from: number; readonly until: number }): Error {
  return new DamagedControllerError(
    `Cannot start the controller: entries ${range.from + 1} to ${range.until} of its log are damaged in ${range.file}, although it had acknowledged them. ${REMEDY}`,
  );
}
