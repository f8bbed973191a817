import { parseDurationMs } from "@ottla/host";
import { parseTypedTime } from "@ottla/protocol";
import { UsageError } from "./errors.ts";

/** A place in a partition where reading begins or stops. */
export type Position =
  | { readonly kind: "beginning" }
  | { readonly kind: "end" }
  | { readonly kind: "offset"; readonly offset: number }
  | { readonly kind: "last"; readonly count: number }
  | { readonly kind: "time"; readonly timestamp: number };

/** Parses the value of an option such as `--from`. A time without a zone is UTC, wherever this process runs.
 * @param nowMs the current time, for relative times such as `-10m`
 * @throws UsageError naming the option, the value and the accepted forms */
export function parsePosition(option: string, given: string, nowMs: number = Date.now()): Position {
  if (given === "beginning" || given === "end") return { kind: given };
  if (/^\d+$/.test(given)) return { kind: "offset", offset: Number(given) };
  if (/^-\d+$/.test(given)) return { kind: "last", count: -Number(given) };
  const agoMs = given.startsWith("-") ? parseDurationMs(given.slice(1)) : null;
  if (agoMs !== null) return { kind: "time", timestamp: Math.max(0, nowMs - agoMs) };
  // `date +%s` prints ten digits. As milliseconds they are in 1970, so a read would silently begin or end before all records.
  if (/^@\d{10}$/.test(given)) {
    const [asSeconds, asMs] = [1000, 1].map((unitMs) => new Date(Number(given.slice(1)) * unitMs).toISOString());
    throw new UsageError(
      `${option} is "${given}", which looks like seconds, but @ takes milliseconds. For ${asSeconds} write ${given}000, and for the time in 1970 write ${asMs}`,
    );
  }
  if (/^@\d+$/.test(given)) return { kind: "time", timestamp: Number(given.slice(1)) };
  const time = parseTypedTime(given);
  if (time.kind !== "time")
    throw new UsageError(
      `${option} is "${given}"; expected beginning, end, an offset (42), the last records (-10), a time before now (-10m, -2h, -1d), a date (2001-03-01 or 2001-03-01T06:00:00Z) or @milliseconds${time.kind === "impossible" ? `, but ${time.problem}` : ""}`,
    );
  // In ListOffsets, negative timestamps stand for "latest", "earliest" and the like.
  return { kind: "time", timestamp: Math.max(0, time.ms) };
}
