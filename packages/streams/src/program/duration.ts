import { OptionError } from "@ottla/client";

/** A time span: milliseconds, or a number with a unit, such as "10s" or "1.5h". */
export type Duration = number | `${number}${"ms" | "s" | "m" | "h" | "d"}`;

const unitsMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Parses a time span with a unit, such as "10s", into milliseconds.
 * @returns NaN for any other text */
export function parseDurationMs(text: string): number {
  const [, count, unit = "ms"] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text) ?? [];
  const ms = Math.round(Number(count) * unitsMs[unit as keyof typeof unitsMs]);
  return Number.isSafeInteger(ms) ? ms : NaN;
}

/** Converts the duration given for an option to milliseconds.
 * @throws OptionError naming the option, unless the time span is valid and at least `minMs` */
export function toMs(option: string, duration: Duration, minMs = 0): number {
  const ms = parseDurationMs(typeof duration === "number" ? `${duration}ms` : duration);
  if (ms >= minMs) return ms;
  const least = minMs === 0 ? "" : `, at least ${minMs} ms`;
  throw new OptionError(
    option,
    `Cannot use ${option}: ${JSON.stringify(duration)}: it must be a time span such as "10s", "5m" or "1h"${least}`,
  );
}
