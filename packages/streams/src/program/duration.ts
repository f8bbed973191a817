import { OptionError } from "@ottla/client";
import { parseDurationMs } from "@ottla/host";

/** A time span: milliseconds, or a number with a unit, such as "10s" or "1.5h". */
export type Duration = number | `${number}${"ms" | "s" | "m" | "min" | "h" | "d" | "w"}`;

/** Converts the duration given for an option to milliseconds.
 * @throws OptionError naming the option, unless the time span is valid and at least `minMs` */
export function toMs(option: string, duration: Duration, minMs = 0): number {
  const ms = parseDuration(duration, minMs);
  if (ms !== null) return ms;
  throw new OptionError(option, `Cannot use ${option}: ${JSON.stringify(duration)}: it must be ${expectedDuration(minMs)}`);
}

/** @returns null unless the value is a time span of at least `minMs`
 * @internal */
export function parseDuration(value: unknown, minMs: number): number | null {
  const text = typeof value === "number" ? `${value}ms` : value;
  const ms = typeof text === "string" ? parseDurationMs(text) : null;
  return ms !== null && Number.isSafeInteger(ms) && ms >= minMs ? ms : null;
}

/** @internal */
export function expectedDuration(minMs: number): string {
  return `a time span such as "10s", "5m" or "1h"${minMs === 0 ? "" : `, at least ${minMs} ms`}`;
}
