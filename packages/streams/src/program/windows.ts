import { OptionError } from "@ottla/client";
import { checkArguments, duration, NAME, oneOf, optionsOf, withProperties } from "./arguments.ts";
import { Calendar, type CalendarUnit } from "./calendar.ts";
import { type Duration, toMs } from "./duration.ts";
import { type Grace, graceOf } from "./grace.ts";

export interface WindowOptions {
  /** How long after its end a window still accepts records. 2 minutes by default, which is how long a producer retries. */
  readonly grace?: Duration;
  /** `on-update` (default): a result is emitted whenever it changes. `on-close`: once, when its window accepts no more records. */
  readonly emit?: "on-update" | "on-close";
  /** A topic for copies of the records that are too late. By default such records are dropped and counted. */
  readonly lateTopic?: string;
}

export interface TimeWindowOptions extends WindowOptions {
  /** How long results are kept for queries after their window has closed. One day by default.
   * In a join of two tables with `emit: "on-close"`, this is also how long the result of one table waits for that of the other. */
  readonly retention?: Duration;
}

/** The settings of all kinds of windows, parsed from {@link WindowOptions}. */
interface AnyWindows extends Grace {
  readonly onClose: boolean;
  readonly lateTopic: string | null;
}

/** Windows whose results are kept for queries after they have closed. */
interface RetainedWindows extends AnyWindows {
  readonly retentionMs: number;
}

/** Windows of one size, which begin at multiples of `everyMs` since the Unix epoch. */
export interface TimeWindows extends RetainedWindows {
  readonly kind: "time";
  readonly sizeMs: number;
  readonly everyMs: number;
}

/** Windows for the days, weeks or months of a calendar. */
export interface CalendarWindows extends RetainedWindows {
  readonly kind: "calendar";
  readonly calendar: Calendar;
}

/** Windows of one size, both ends included. There is one window for each distinct set of records that lie within `sizeMs` of each other. */
export interface SlidingWindows extends RetainedWindows {
  readonly kind: "sliding";
  readonly sizeMs: number;
}

/** Windows that last as long as their key has records with at most `gapMs` between them. */
export interface SessionWindows extends AnyWindows {
  readonly kind: "session";
  readonly gapMs: number;
}

/** @internal */
export const WINDOWS = withProperties('a window, such as tumbling("1m")', { kind: oneOf("time", "calendar", "sliding", "session") });
const OPTIONS = { grace: duration(), emit: oneOf("on-update", "on-close"), lateTopic: NAME };
const RETAINED_OPTIONS = { ...OPTIONS, retention: duration() };

/**
 * Windows that do not begin at fixed times: there is one for each set of records of a key that are no further apart than `size`. Each
 * record updates all windows that contain it, so use these only if a key has few records within `size`.
 */
export function sliding(size: Duration, options: TimeWindowOptions = {}): SlidingWindows {
  checkArguments("sliding", arguments, { size: duration(1), options: optionsOf(RETAINED_OPTIONS) });
  return { kind: "sliding", sizeMs: toMs("size", size, 1), ...settingsWithRetentionOf(options) };
}

/**
 * Windows that do not overlap: each record is in exactly one. They begin at multiples of their size since 1970 in UTC; for the days and
 * weeks of a time zone use {@link calendar}.
 */
export function tumbling(size: Duration, options: TimeWindowOptions = {}): TimeWindows {
  checkArguments("tumbling", arguments, { size: duration(1), options: optionsOf(RETAINED_OPTIONS) });
  return hopping(size, { ...options, every: size });
}

/** Windows that overlap: one begins at each multiple of `every`. */
export function hopping(size: Duration, options: TimeWindowOptions & { readonly every: Duration }): TimeWindows {
  checkArguments("hopping", arguments, { size: duration(1), options: optionsOf(RETAINED_OPTIONS, { every: duration(1) }) });
  const { every } = options;
  const sizeMs = toMs("size", size, 1);
  const everyMs = toMs("every", every, 1);
  if (everyMs > sizeMs)
    throw new OptionError(
      "every",
      `Cannot use every: ${JSON.stringify(every)}: records between two windows of ${JSON.stringify(size)} would be lost`,
    );
  return { kind: "time", sizeMs, everyMs, ...settingsWithRetentionOf(options) };
}

/**
 * A window for each day, week or month, from midnight to midnight. Weeks begin on Monday. Where clocks are set forward or back, a day has
 * 23 or 25 hours.
 * @param options.timeZone the time zone, such as `Europe/Berlin`; `UTC` by default
 */
export function calendar(unit: CalendarUnit, options: TimeWindowOptions & { readonly timeZone?: string } = {}): CalendarWindows {
  checkArguments("calendar", arguments, {
    unit: oneOf("day", "week", "month"),
    options: optionsOf({ ...RETAINED_OPTIONS, timeZone: NAME }),
  });
  return { kind: "calendar", calendar: new Calendar(unit, options.timeZone ?? "UTC"), ...settingsWithRetentionOf(options) };
}

/**
 * Windows without a fixed size: a session contains the records of a key that follow each other with at most `gap` between them. Its
 * result can be queried until `gap` plus `grace` after its last record.
 */
export function sessions(gap: Duration, options: WindowOptions = {}): SessionWindows {
  checkArguments("sessions", arguments, { gap: duration(1), options: optionsOf(OPTIONS) });
  return { kind: "session", gapMs: toMs("gap", gap, 1), ...settingsOf(options) };
}

function settingsWithRetentionOf({ retention = "1d", ...options }: TimeWindowOptions): RetainedWindows {
  return { ...settingsOf(options), retentionMs: toMs("retention", retention) };
}

function settingsOf({ grace, emit, lateTopic }: WindowOptions): AnyWindows {
  return { ...graceOf(grace), onClose: emit === "on-close", lateTopic: lateTopic ?? null };
}
