// People write times and sizes with units, such as 7d and 10GB. Brokers take only digits, so the units are converted before sending.
import { parseDurationMs, parseSizeBytes } from "@ottla/runtime";

/** What a number without a unit counts. */
export type Unit = keyof typeof units;

const units = {
  milliseconds: { parse: (text: string) => parseTime(text, 1), examples: "30s, 12h or 7d" },
  seconds: { parse: (text: string) => parseTime(text, 1000), examples: "30s or 10min" },
  minutes: { parse: (text: string) => parseTime(text, 60_000), examples: "12h or 7d" },
  hours: { parse: (text: string) => parseTime(text, 3_600_000), examples: "12h or 7d" },
  bytes: { parse: parseSizeBytes, examples: "500kB, 20MiB or 10GB" },
  "bytes a second": { parse: (text: string) => parseSizeBytes(text.replace(/\/s$/i, "")), examples: "500kB or 20MiB" },
} as const;

/** Kafka's settings and quotas have their unit in their names. */
const unitsByName: readonly (readonly [RegExp, Unit])[] = [
  [/\.ms$/, "milliseconds"],
  [/\.seconds$/, "seconds"],
  [/\.minutes$/, "minutes"],
  [/\.hours$/, "hours"],
  [/\.(?:bytes|buffer\.size|receive\.size)$/, "bytes"],
  [/(?:\.bytes\.per\.second|\.throttled\.rate|_byte_rate)$/, "bytes a second"],
];

/** The unit of a setting or a quota; null if it is neither a time nor a size. */
export function unitOfSetting(name: string): Unit | null {
  return unitsByName.find(([pattern]) => pattern.test(name))?.[1] ?? null;
}

/** Converts a time or a size to a number of `unit`. A plain number is returned as it is, because it may be too large for JavaScript.
 * @returns null if the text is neither, or is not a whole number of `unit` */
export function inUnit(unit: Unit, text: string): string | null {
  if (text.trim() !== "" && Number.isFinite(Number(text))) return text;
  const value = units[unit].parse(text.trim());
  return Number.isSafeInteger(value) ? String(value) : null;
}

/** Like {@link inUnit}, with the unit of a setting. The value of a setting without a unit is returned as it is. */
export function plainSettingValue(name: string, text: string): string | null {
  const unit = unitOfSetting(name);
  return unit === null ? text : inUnit(unit, text);
}

/** The forms that {@link inUnit} accepts, as the end of a sentence. */
export function acceptedForms(unit: Unit): string {
  return `a whole number of ${unit}, or a ${unit.startsWith("bytes") ? "size" : "time"} such as ${units[unit].examples}`;
}

function parseTime(text: string, unitMs: number): number | null {
  // Somebody who writes 6M may mean months, and 1,000s a thousand seconds. The shorter reading would delete their records.
  if (/^[^Pp]*\d\s*M(?![a-zA-Z])|,\d{3}/.test(text)) return null;
  const ms = parseDurationMs(text.replaceAll(/(?:(s)econd|(m)inute|(h)our|(d)ay|(w)eek)s?/gi, "$1$2$3$4$5"));
  return ms === null ? null : ms / unitMs;
}
