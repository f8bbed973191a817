/* oxlint-disable no-restricted-globals -- these functions only convert given times */
// The one parser for times that people type: into the console, a command, or the URL of a request.

export interface TimeContext {
  /** How many minutes the zone of a time that names none is ahead of UTC at an instant. By default that zone is UTC. */
  readonly offsetMinutesAt?: (ms: number) => number;
  /** With it, a time of day needs no date, and is one of today. */
  readonly nowMs?: number;
}

export type TypedTime =
  | { readonly kind: "time"; readonly ms: number; readonly isZoneAssumed: boolean }
  /** The text has the form of a time, but names no instant or two. `problem` is a clause that says why. */
  | { readonly kind: "impossible"; readonly problem: string }
  | { readonly kind: "unknown" };

const DATE = /^(\d{4})[-/](\d{1,2})[-/](\d{1,2})(?!\d)(?:[T ] *(?=\d))?/i;
const CLOCK = /^(\d{1,2}):(\d{2})(?::(\d{2})(?:[.,](\d{1,9}))?)?/;
/** Z, UTC, +01:00, -0500, UTC+1 or UTC+5:30. */
const ZONE = /^(?:Z|(?:UTC|GMT)?(?:([+-])(\d{1,2})(?::?(\d{2}))?)?)$/i;
/** Seconds since 1970 have ten digits from 2001 to 2286, milliseconds thirteen. */
const EPOCH = /^@?(\d{10}|\d{13})$/;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const MAX_OFFSET_MINUTES = 18 * 60;

/** Reads a date with or without a time of day and a zone, or seconds or milliseconds since 1970. */
export function parseTypedTime(given: string, { offsetMinutesAt = () => 0, nowMs }: TimeContext = {}): TypedTime {
  // A month alone, such as 2026-03, means its first day.
  const text = given.trim().replace(/^\d{4}-\d\d$/, "$&-01");
  const epoch = EPOCH.exec(text)?.[1];
  if (epoch !== undefined) return { kind: "time", ms: Number(epoch.padEnd(13, "0")), isZoneAssumed: false };
  const date = DATE.exec(text);
  const afterDate = text.slice(date?.[0].length ?? 0);
  const clock = CLOCK.exec(afterDate);
  const afterClock = afterDate.slice(clock?.[0].length ?? 0).trim();
  const zone = ZONE.exec(afterClock);
  // In 2026-03-01-05, the last number is more likely an hour than a zone.
  if (zone === null || (clock === null && (date === null || /^[+-]/.test(afterDate)))) return { kind: "unknown" };
  const named = afterClock === "" ? null : offsetOf(zone);
  if (Number.isNaN(named)) return { kind: "impossible", problem: `there is no time zone ${afterClock}` };
  const offsetAt = named === null ? offsetMinutesAt : () => named;
  const dayMs = date !== null ? startOfDate(date) : nowMs === undefined ? null : startOfDay(nowMs + offsetAt(nowMs) * MINUTE_MS);
  if (dayMs === null) return { kind: "unknown" };
  if (Number.isNaN(dayMs)) return { kind: "impossible", problem: `there is no day ${date?.slice(1).join("-")}` };
  const wallMs = dayMs + (clock === null ? 0 : sinceMidnight(clock));
  if (Number.isNaN(wallMs)) return { kind: "impossible", problem: `there is no time of day ${clock?.[0]}` };

  // Near a change of daylight saving time the zone has two offsets, of which none, one or both fit.
  const [before, after] = [offsetAt(wallMs - DAY_MS), offsetAt(wallMs + DAY_MS)];
  const fitting = [...new Set([before, after])].filter((offset) => offsetAt(wallMs - offset * MINUTE_MS) === offset);
  // A date alone means the first instant of that day, whatever the clocks show then.
  if (clock === null || fitting.length === 1)
    return { kind: "time", ms: wallMs - (fitting[0] ?? before) * MINUTE_MS, isZoneAssumed: named === null };
  const fault =
    fitting.length === 0
      ? "does not exist on that day, because the clocks go forward"
      : "occurs twice on that day, because the clocks go back";
  return { kind: "impossible", problem: `${clock[0]} ${fault}; add the zone that you mean, ${zoneName(before)} or ${zoneName(after)}` };
}

/** Such as "UTC" or "UTC+5:30". Abbreviations such as IST are ambiguous. */
export function zoneName(offsetMinutes: number): string {
  const [hours, minutes] = [Math.floor(Math.abs(offsetMinutes) / 60), Math.abs(offsetMinutes) % 60];
  if (offsetMinutes === 0) return "UTC";
  return `UTC${offsetMinutes < 0 ? "-" : "+"}${hours}${minutes === 0 ? "" : `:${String(minutes).padStart(2, "0")}`}`;
}

/** NaN for a zone that cannot exist. */
function offsetOf([, sign, hours = "0", minutes = "0"]: RegExpExecArray): number {
  const offset = Number(hours) * 60 + Number(minutes);
  return Number(minutes) > 59 || offset > MAX_OFFSET_MINUTES ? Number.NaN : sign === "-" ? -offset : offset;
}

/** NaN for a day such as 30 February, which `Date` would move into March. */
function startOfDate([, year, month, day]: RegExpExecArray): number {
  const date = new Date(0);
  date.setUTCFullYear(Number(year), Number(month) - 1, Number(day));
  return date.getUTCMonth() === Number(month) - 1 && date.getUTCDate() === Number(day) ? date.getTime() : Number.NaN;
}

function startOfDay(ms: number): number {
  return Math.floor(ms / DAY_MS) * DAY_MS;
}

/** NaN for a time such as 25:00. */
function sinceMidnight([, hour, minute, second = "0", fraction = ""]: RegExpExecArray): number {
  if (Number(hour) > 23 || Number(minute) > 59 || Number(second) > 59) return Number.NaN;
  return ((Number(hour) * 60 + Number(minute)) * 60 + Number(second)) * 1000 + Number(fraction.padEnd(3, "0").slice(0, 3));
}
