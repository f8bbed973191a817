// Formats numbers, sizes and times for the pages of the console.
import { parseTypedTime, zoneName } from "@ottla/protocol";
import { timeZone } from "./time-zone.ts";

export function count(value: number): string {
  return value.toLocaleString("en");
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

const units = ["B", "KiB", "MiB", "GiB", "TiB"];

export function bytes(value: number): string {
  let [amount, unit] = [value, 0];
  while (amount >= 1024 && unit < units.length - 1) [amount, unit] = [amount / 1024, unit + 1];
  return `${amount >= 100 || unit === 0 ? Math.round(amount) : amount.toFixed(1)} ${units[unit]}`;
}

/** Formats a duration. Minutes, hours and days are used from two of that unit upwards. */
export function durationText(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`;
}

/** Formats a `.ms` or `.bytes` setting in a larger unit, such as "7 days". Returns "" for other settings, and for values below 10,000. */
export function readableSetting({ name, value }: { name: string; value: string | null }): string {
  const number = Number(value);
  if (!/\.(ms|bytes)$/.test(name) || number < 10_000) return "";
  // Long.MAX_VALUE, which Kafka's settings use for no limit.
  if (number >= 2 ** 63) return "without limit";
  return name.endsWith(".ms") ? durationText(number) : bytes(number);
}

/** How far the chosen zone is ahead of UTC at that time. */
function offsetMinutes(ms: number): number {
  return timeZone() === "utc" ? 0 : -Math.round(new Date(ms).getTimezoneOffset());
}

/** The chosen zone at that time, such as "UTC" or "UTC+5:30". */
export function zoneText(ms = Date.now()): string {
  return zoneName(offsetMinutes(ms));
}

/** The date, and the time of day with milliseconds, in the chosen zone. Null beyond the range of dates, which a record's timestamp may be. */
function dayAndClock(ms: number): readonly [day: string, clock: string] | null {
  const shifted = new Date(ms + offsetMinutes(ms) * 60_000);
  if (Number.isNaN(shifted.getTime())) return null;
  const [day = "", clock = ""] = shifted.toISOString().slice(0, -1).split("T");
  return [day, clock];
}

/** The time of day and its zone, preceded by the date unless that is today. `exact` always has the date, and milliseconds. */
export function timeText(ms: number, { exact = false } = {}): string {
  const [day, clock] = dayAndClock(ms) ?? [];
  if (clock === undefined) return String(ms);
  const isToday = day === dayAndClock(Date.now())?.[0];
  return `${isToday && !exact ? "" : `${day} `}${exact ? clock : clock.slice(0, 8)} ${zoneText(ms)}`;
}

/** Reads a time that the user has typed. Without a date it is today, and without a zone in the chosen one.
 * @returns the time, or else a sentence that says what is wrong */
export function readTime(text: string): { ms: number; problem: null } | { ms: null; problem: string } {
  const time = parseTypedTime(text, { offsetMinutesAt: offsetMinutes, nowMs: Date.now() });
  // In ListOffsets, negative timestamps stand for "latest", "earliest" and the like.
  if (time.kind === "time") return { ms: Math.max(0, time.ms), problem: null };
  const reason = time.kind === "impossible" ? time.problem : "write it like 9:05, 2026-01-31 or 2026-01-31 9:05 UTC+1";
  return { ms: null, problem: `Cannot use "${text.trim()}" as a time: ${reason}.` };
}
