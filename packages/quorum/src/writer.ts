import { delay, type Clock, type Logger } from "@ottla/host";
import type { Entry, PersistRequest } from "./raft/index.ts";
import type { EntryLog } from "./entry-log.ts";
import type { Vote, VoteFile } from "./vote-file.ts";

/** The interval between attempts to reopen the log after a failed write. */
const REOPEN_EVERY_MS = 500;

/** A write that Raft has requested and that is not complete yet. */
interface Pending {
  readonly id: number;
  readonly sinceMs: number;
  readonly truncateFrom: number | null;
  readonly entries: readonly Entry[];
  voteSaved: boolean;
  /** Whether the log was truncated as needed and the entries were appended to it. */
  appended: boolean;
  /**
   * The write is complete when the log is durable up to this index; 0 without entries. Lowered when a later write truncates these entries.
   */
  lastIndex: number;
}

export interface WriterOptions {
  readonly votes: VoteFile;
  readonly log: EntryLog;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The write with this id and all before it are on disk. */
  onPersisted(id: number): void;
  onFatal(error: Error): void;
}

/**
 * Writes Raft's votes and log entries to disk. The vote file and the log are written concurrently, each in order. Completion is reported
 * through `onPersisted`, in order of id.
 */
export class Writer {
  readonly #options: WriterOptions;
  readonly #stop = new AbortController();
  /** Writes that are not complete, sorted by id. */
  #pending: Pending[] = [];
  /** The newest vote, which is written after the write in flight. Votes in between are skipped. */
  #nextVote: { vote: Vote; id: number } | null = null;
  #savingVote: Promise<void> | null = null;
  /** A truncation, or the wait for space on a full disk. Appends wait until it has finished. */
  #blocked: Promise<void> | null = null;

  constructor(options: WriterOptions) {
    this.#options = options;
  }

  /** How long the oldest incomplete write has taken so far. */
  get waitingMs(): number {
    const [oldest] = this.#pending;
    return oldest === undefined ? 0 : this.#options.clock.monotonicMs() - oldest.sinceMs;
  }

  /** Starts a write that Raft has requested: a vote, a truncation and new entries, each of them optional. */
  save(persist: PersistRequest): void {
    const { id, vote, truncateFrom, entries } = persist;
    if (truncateFrom !== null) for (const earlier of this.#pending) earlier.lastIndex = Math.min(earlier.lastIndex, truncateFrom - 1);
    const sinceMs = this.#options.clock.monotonicMs();
    this.#pending.push({
      id,
      sinceMs,
      truncateFrom,
      entries,
      voteSaved: vote === null,
      appended: false,
      lastIndex: entries.at(-1)?.index ?? 0,
    });
    if (vote !== null) this.#saveVote(vote, id);
    this.#append();
  }

  /**
   * Reports the completed writes through `onPersisted`, or starts to reopen a failed log. Called when more of the log is on disk, or when
   * it has failed.
   */
  checkProgress(): void {
    const { log, onPersisted } = this.#options;
    if (log.failure !== null) {
      this.#blocked ??= this.#resumeAfter(this.#reopen());
      return;
    }
    let done: number | null = null;
    for (let head = this.#pending[0]; head !== undefined; head = this.#pending[0]) {
      if (!head.voteSaved || !head.appended || head.lastIndex > log.durableIndex) break;
      done = head.id;
      this.#pending.shift();
    }
    if (done !== null) onPersisted(done);
  }

  /** Starts no further writes. Resolves when the vote file is idle and no truncation runs; closing the log waits for its own writes. */
  async close(): Promise<void> {
    this.#stop.abort();
    while (this.#savingVote !== null || this.#blocked !== null) await Promise.all([this.#savingVote, this.#blocked]);
  }

  /**
   * Appends the entries of the pending writes, in order. If a write needs a truncation first, starts it and returns; `#resumeAfter` then
   * calls this again.
   */
  #append(): void {
    for (const pending of this.#pending) {
      // A failed log rejects a truncation at once. Trying again would keep `checkProgress` from ever reopening it.
      if (this.#blocked !== null || this.#options.log.failure !== null) return;
      if (pending.appended) continue;
      const { truncateFrom } = pending;
      if (truncateFrom !== null && truncateFrom <= this.#options.log.lastIndex) {
        this.#blocked = this.#resumeAfter(this.#options.log.truncateFrom(truncateFrom));
        return;
      }
      pending.appended = true;
      this.#appendMissing(pending);
    }
  }

  /** Appends those entries of a write that the log lacks, except those above the write's `lastIndex`, which a later write truncates. */
  #appendMissing({ entries, lastIndex }: Pending): void {
    const { log } = this.#options;
    for (const entry of entries) {
      if (log.failure !== null) return;
      if (entry.index > log.lastIndex && entry.index <= lastIndex) log.append(entry);
    }
  }

  /** Waits for a truncation or a reopening of the log, then continues with the pending writes. */
  async #resumeAfter(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      // If the log itself has failed, `checkProgress` below tries to reopen it. Any other error is fatal, unless the writer is closing.
      if (this.#options.log.failure === null && !this.#stop.signal.aborted) this.#fail(error);
    } finally {
      this.#blocked = null;
    }
    if (this.#stop.signal.aborted) return;
    this.#append();
    this.checkProgress();
  }

  /**
   * Reopens the log after a failed append, most likely because the disk was full. The log has dropped the entries that were not written.
   * They are still in memory here and are appended again once there is space.
   */
  async #reopen(): Promise<void> {
    const { log, clock, logger } = this.#options;
    logger.warn(
      { error: log.failure },
      "Cannot write the controller's log. This controller stores no metadata changes until it can write again, and keeps retrying. Check whether this node's disk is full",
    );
    while (log.failure !== null) {
      if (!log.reopenable) return this.#fail(log.failure);
      await delay(clock, REOPEN_EVERY_MS, this.#stop.signal);
      await log.reopen().catch(() => {});
      for (const pending of this.#pending) if (pending.appended) this.#appendMissing(pending);
    }
    logger.info({ lastIndex: log.lastIndex }, "The controller's log can be written again");
  }

  #saveVote(vote: Vote, id: number): void {
    this.#nextVote = { vote, id };
    this.#savingVote ??= this.#saveVotes();
  }

  async #saveVotes(): Promise<void> {
    try {
      for (let next = this.#nextVote; next !== null; next = this.#nextVote) {
        this.#nextVote = null;
        await this.#options.votes.save(next.vote);
        for (const pending of this.#pending) if (pending.id <= next.id) pending.voteSaved = true;
        if (!this.#stop.signal.aborted) this.checkProgress();
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#savingVote = null;
    }
  }

  #fail(error: unknown): void {
    this.#stop.abort();
    this.#options.onFatal(error instanceof Error ? error : new Error(String(error)));
  }
}
