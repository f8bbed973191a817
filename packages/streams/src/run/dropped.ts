import { type Clock, errorLogger, type Logger } from "@ottla/host";
import type { DropReason } from "../program/step.ts";
import type { WaitingResult } from "../time/waiting-results.ts";
import type { ProcessError } from "../errors.ts";
import { warnUser } from "./warnings.ts";
import { dateText } from "../program/dates.ts";

/** The warnings about dropped records, and how often each may be repeated. Records without a value get no warning: they are tombstones,
 * which mean nothing in a stream. */
const warnings: Partial<Record<DropReason, { readonly text: string; readonly everyMs: number }>> = {
  late: { text: "records arrived after their windows had closed and were dropped; set a longer grace to include them", everyMs: 60_000 },
  "partly late": {
    text: "records arrived after some of their overlapping windows had closed, and are missing in those; set a longer grace to include them",
    everyMs: 60_000,
  },
  "no time": {
    text: "records without a valid time were dropped: the function in the option time must return milliseconds since the Unix epoch, 0 or more",
    everyMs: 60_000,
  },
  // One warning is enough: many programs drop records on purpose by giving them null as key.
  "no key": {
    text: "records without a key were dropped by a step that needs one; set a key with keyBy or groupBy",
    everyMs: Infinity,
  },
};

/** The latest time that a JavaScript Date can represent. */
const LAST_DATE_MS = 8.64e15;

export interface DroppedOptions {
  readonly program: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Counts the records that a process drops, and logs warnings about them. */
export class DroppedRecords {
  readonly #options: DroppedOptions;
  readonly #counts: Partial<Record<DropReason, number>> = {};
  /** When each of the {@link warnings} was last logged. */
  readonly #warnedMs = new Map<DropReason, number>();
  #hasPrintedFailure = false;
  #hasWarnedOfFuture = false;
  #hasWarnedOfWaiting = false;

  constructor(options: DroppedOptions) {
    this.#options = options;
  }

  get counts(): Readonly<Partial<Record<DropReason, number>>> {
    return { ...this.#counts };
  }

  add(why: DropReason): void {
    const count = (this.#counts[why] ?? 0) + 1;
    this.#counts[why] = count;
    this.#warnIfDue(why, count);
  }

  /** Logs the error of a failed record. Does not count the record; {@link add} does.
   * @param deadLetterTopic the topic that gets a copy of the record; null if none does */
  logFailure({ message }: ProcessError, deadLetterTopic: string | null = null): void {
    const text = deadLetterTopic === null ? "a record failed and was skipped" : `a record failed and was sent to "${deadLetterTopic}"`;
    const { program, logger } = this.#options;
    if (logger !== errorLogger) return logger.warn({ program, error: message }, text);
    // A process warning for each failed record would flood the terminal.
    if (this.#hasPrintedFailure) return;
    this.#hasPrintedFailure = true;
    const advice = "Further such records are only counted, in app.status.dropped; set the option logger to log them too";
    warnUser(logger, program, {}, `${text}: ${message}. ${advice}`);
  }

  /**
   * Warns, once, that a record has set stream time far ahead of the clock: until the clock has reached that time, further records are late.
   */
  warnOfFuture(streamMs: number): void {
    if (this.#hasWarnedOfFuture) return;
    this.#hasWarnedOfFuture = true;
    const { program, logger } = this.#options;
    const time = dateText(Math.min(streamMs, LAST_DATE_MS));
    const text = `the time of a record is ${time}, which is in the future: from now on, windows and stream joins treat records with earlier times as late. Times must be milliseconds since the Unix epoch; after correcting them, run the program under a new id to recompute everything`;
    warnUser(logger, program, { time }, text);
  }

  /** Warns, once, that results are overdue because their partition gets no records. */
  warnOfWaiting({ step, partition, until }: WaitingResult): void {
    if (this.#hasWarnedOfWaiting) return;
    this.#hasWarnedOfWaiting = true;
    const { program, logger } = this.#options;
    const time = dateText(Math.min(until, LAST_DATE_MS));
    const text = `results of "${step}" are waiting in partition ${partition} until stream time reaches ${time}, and no records arrive to advance it. Set the option idleAfter to advance time without records. app.status.waiting lists all waiting results`;
    warnUser(logger, program, { step, partition, until: time }, text);
  }

  #warnIfDue(why: DropReason, count: number): void {
    const warning = warnings[why];
    if (warning === undefined) return;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - (this.#warnedMs.get(why) ?? -Infinity) < warning.everyMs) return;
    this.#warnedMs.set(why, nowMs);
    const { program, logger } = this.#options;
    warnUser(logger, program, { [why]: count }, `${warning.text} (${count} so far, see app.status.dropped)`);
  }
}
