import { parseDurationMs } from "@ottla/host";
import { parseTypedTime } from "@ottla/protocol";
import { parsePosition, type Position } from "@ottla/records";
import { UsageError } from "../exit-codes.ts";

const READ_AS_UTC = "read as UTC; for another time zone add it, such as +01:00";

export interface ParsedTime {
  readonly timestamp: number;
  /** How the text was interpreted, to show to the user: the time in ISO 8601, with a hint if UTC was assumed. */
  readonly interpretation: string;
}

/** Reads a date with or without a time and a zone, or seconds or milliseconds since 1970. Without a zone it is UTC, as for Kafka's tools.
 * @throws UsageError naming the option, the value and the accepted forms */
export function parseTime(option: string, given: string): ParsedTime {
  const time = parseTypedTime(given);
  if (time.kind !== "time")
    throw new UsageError(
      `${option} is "${given}"; expected a date such as 2026-03-01, 2026-03-01T06:30:00Z or "2026-03-01 06:30 +01:00", or milliseconds since 1970${time.kind === "impossible" ? `, but ${time.problem}` : ""}`,
    );
  const utc = new Date(time.ms).toISOString();
  return { timestamp: time.ms, interpretation: time.isZoneAssumed ? `${utc} (${READ_AS_UTC})` : utc };
}

/** Reads an option such as `--from`, and tells the user if a time of day was read as UTC, which is seldom what their clock shows.
 * @throws UsageError naming the option, the value and the accepted forms */
export function readPosition(option: string, given: string, terminal: { error(text: string): void }): Position {
  const position = parsePosition(option, given);
  const time = parseTypedTime(given);
  if (time.kind === "time" && time.isZoneAssumed && given.includes(":")) terminal.error(`${option} "${given}" is ${READ_AS_UTC}\n`);
  return position;
}

/** Reads a duration as people write it (1h30m, 2 d), or as ISO 8601 and Kafka's tools do (PT1H30M).
 * @returns milliseconds
 * @throws UsageError naming the option, the value and the accepted forms */
export function parseDuration(option: string, given: string): number {
  const ms = parseDurationMs(given);
  if (ms === null) throw new UsageError(`${option} is "${given}"; expected a duration such as 90s, 1h30m, 2d or PT1H30M`);
  return ms;
}
