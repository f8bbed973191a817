import { OptionError } from "../errors.ts";
import { describeValue, rejectUnknownOptions, wholeNumberOption } from "../options.ts";
import type { Transaction } from "../producer/api.ts";

export const PREFIX = "ottla-schedule-";
/** The length is limited so that the prefix and the name together stay within the 249 characters of a topic name. */
const VALID_NAME = /^[\w.-]{1,200}$/;
const YEAR_MS = 366 * 86_400_000;
/** The last time that a Date can hold. */
const MAX_TIME_MS = 8.64e15;

/** The options of `Ottla.schedule`: a name, and either `everyMs` or `next`. */
export type ScheduleOptions = {
  /**
   * All processes that use this name on a cluster run one schedule. Its topic, consumer group and transactional id are named
   * `ottla-schedule-NAME`.
   */
  readonly name: string;
} & (
  | {
      /** The interval, from 100 ms to 366 days. Intervals are counted from the Unix epoch, so an hourly tick is on the hour in UTC. */
      readonly everyMs: number;
      readonly next?: never;
    }
  | {
      /** Returns the time of the first tick that is later than `after`, or null if there is none, which ends the schedule. */
      readonly next: (after: Date) => Date | number | null;
      readonly everyMs?: never;
    }
);

/** One occurrence of a schedule. */
export interface Tick {
  /** When the tick was due. After an outage, this is the time of the first tick that was missed. */
  readonly scheduledAt: Date;
  /** The `scheduledAt` of the previous tick that was sent; null for the first tick. */
  readonly previousAt: Date | null;
  /** Aborts when `timeoutMs` has expired. */
  readonly signal: AbortSignal;
}

export interface ScheduleRunOptions {
  /**
   * Sends the records of a tick with `tx`. They are written exactly once. If the callback throws or its process dies, it is called again for
   * the same tick, perhaps in another process, so what it does without `tx` may happen twice.
   */
  readonly eachTick: (tick: Tick, tx: Transaction) => unknown;
  /** The time limit of each call of `eachTick`, after which the call counts as failed. 30 000 ms by default, at most 600 000 ms. */
  readonly timeoutMs?: number;
  /** Ends `run` once the tick in progress has been sent. */
  readonly signal?: AbortSignal;
}

/** The time of the first tick after a time, both in milliseconds since the Unix epoch; null if there is none. */
export type NextTick = (afterMs: number) => number | null;

export interface ScheduleSettings {
  readonly name: string;
  /** The name of the schedule's topic, which is also its group id and its transactional id. */
  readonly topic: string;
  readonly next: NextTick;
}

export interface RunSettings extends ScheduleSettings {
  readonly eachTick: ScheduleRunOptions["eachTick"];
  readonly timeoutMs: number;
}

/** @throws OptionError */
export function scheduleSettings(options: ScheduleOptions): ScheduleSettings {
  rejectUnknownOptions("the schedule", options, ["name", "everyMs", "next"]);
  const { name, next } = options;
  if (typeof name !== "string" || !VALID_NAME.test(name))
    throw new OptionError("name", `Cannot use name: ${describeValue(name)}: it must have 1 to 200 ASCII letters, digits, ".", "_" or "-"`);
  if ((options.everyMs === undefined) === (next === undefined))
    throw new OptionError("everyMs", `Cannot create schedule "${name}": it needs either everyMs or next, and not both`);
  const topic = PREFIX + name;
  if (next !== undefined) return { name, topic, next: checkedNext(name, next) };
  const everyMs = wholeNumberOption("everyMs", options.everyMs, 0, { min: 100, max: YEAR_MS, unit: "ms" });
  return { name, topic, next: (afterMs) => (Math.floor(afterMs / everyMs) + 1) * everyMs };
}

/** @throws OptionError */
export function runSettings(schedule: ScheduleSettings, options: ScheduleRunOptions): RunSettings {
  rejectUnknownOptions("the schedule's run", options, ["eachTick", "timeoutMs", "signal"]);
  const { eachTick } = options;
  if (typeof eachTick !== "function")
    throw new OptionError("eachTick", `Cannot use eachTick: ${describeValue(eachTick)}: it must be a function`);
  // The limit keeps the transaction's timeout below the default of `transaction.max.timeout.ms`.
  const timeoutMs = wholeNumberOption("timeoutMs", options.timeoutMs, 30_000, { min: 100, max: 600_000, unit: "ms" });
  return { ...schedule, eachTick, timeoutMs };
}

export function dateOf(ms: number): Date {
  // oxlint-disable-next-line no-restricted-globals -- it reads no clock
  return new Date(ms);
}

function checkedNext(name: string, next: (after: Date) => Date | number | null): NextTick {
  if (typeof next !== "function")
    throw new OptionError("next", `Cannot use next: ${describeValue(next)}: it must be a function that returns the time of the next tick`);
  return (afterMs) => {
    const refuse = (why: string): OptionError =>
      new OptionError("next", `Cannot run schedule "${name}": for ${dateOf(afterMs).toISOString()}, next ${why}`);
    let result: Date | number | null;
    try {
      result = next(dateOf(afterMs));
    } catch (cause) {
      throw Object.assign(refuse(`has thrown ${String(cause)}`), { cause });
    }
    if (result === null) return null;
    const nextMs = Math.ceil(Number(result));
    if (nextMs > afterMs && nextMs <= MAX_TIME_MS) return nextMs;
    throw refuse(`has returned ${describeValue(result)}; it must return a later Date, later milliseconds since the Unix epoch, or null`);
  };
}
