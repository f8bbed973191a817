import { Misfit } from "../misfit.ts";
import { ExactNumber, type JsonObject } from "./exact-json.ts";
import { mustBe } from "./misfit.ts";

/** @see https://avro.apache.org/docs/1.12.0/specification/#logical-types */
export interface LogicalType {
  readonly name: string;
  /** The name with its parameters, such as `decimal(9, 2)`. */
  readonly label: string;
  readonly decimal?: { readonly precision: number; readonly scale: number };
  readonly typeScript: "string" | "Date";
  /** @returns undefined if the value is beyond what JavaScript can express */
  fromStored(stored: never): string | Date | undefined;
  /** @throws Misfit */
  toStored(value: unknown): unknown;
}

/** Null for an unknown or invalid logical type, which the specification says to ignore.
 * @param size of a fixed type, else null */
export function findLogicalType(kind: string, schema: JsonObject, size: number | null): LogicalType | null {
  const name = schema.logicalType;
  if (name === "decimal" && (kind === "bytes" || kind === "fixed")) return decimal(schema, size);
  if (name === "uuid") return kind === "string" ? uuidString : size === 16 ? uuidFixed : null;
  return typeof name === "string" ? (temporalTypes.get(`${kind} ${name}`) ?? null) : null;
}

/** Converting digits takes more than linear time. Decimals with a higher precision stay bytes. */
const MAX_PRECISION = 1000;
const MAX_DECIMAL_BYTES = 512;

function decimal({ precision, scale = 0 }: JsonObject, size: number | null): LogicalType | null {
  if (typeof precision !== "number" || typeof scale !== "number" || !Number.isInteger(precision) || !Number.isInteger(scale)) return null;
  if (precision < 1 || precision > MAX_PRECISION || scale < 0 || scale > precision) return null;
  if (size !== null && (size > MAX_DECIMAL_BYTES || precision > Math.floor((8 * size - 1) * Math.log10(2)))) return null;
  const expected = `a decimal with at most ${precision - scale} digits before the point and ${scale} after it`;
  return {
    name: "decimal",
    label: `decimal(${precision}, ${scale})`,
    decimal: { precision, scale },
    typeScript: "string",
    fromStored(bytes: Buffer) {
      if (bytes.length > MAX_DECIMAL_BYTES) throw new Misfit(`has ${bytes.length} bytes, too many for ${expected}`);
      const unscaled = bytes.length === 0 ? 0n : BigInt.asIntN(bytes.length * 8, BigInt(`0x${bytes.toString("hex")}`));
      const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, "0");
      return (unscaled < 0n ? "-" : "") + (scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`);
    },
    toStored(value) {
      const isPrimitive = typeof value === "string" || typeof value === "number" || typeof value === "bigint";
      const text = value instanceof ExactNumber ? value.text : isPrimitive ? String(value) : "";
      const [, sign, whole, fraction = "", exponent = "0"] =
        /^([+-]?)(\d{1,2000})(?:\.(\d{1,2000}))?(?:e([+-]?\d{1,3}))?$/i.exec(text) ?? [];
      if (whole === undefined) throw mustBe(`${expected}, such as "12"`, value);
      const shift = scale + Number(exponent) - fraction.length;
      const digits = BigInt(whole + fraction) * 10n ** BigInt(Math.max(shift, 0));
      const divisor = 10n ** BigInt(Math.max(-shift, 0));
      const magnitude = digits / divisor;
      if (digits % divisor !== 0n || String(magnitude).length > precision) throw mustBe(expected, value);
      const unscaled = sign === "-" ? -magnitude : magnitude;
      const length = size ?? ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3) + 1;
      const twosComplement = BigInt.asUintN(length * 8, unscaled);
      return Buffer.from(twosComplement.toString(16).padStart(length * 2, "0"), "hex");
    },
  };
}

function checkUuid(value: unknown): string {
  if (typeof value === "string" && /^[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}$/i.test(value)) return value;
  throw mustBe("a UUID", value);
}

const uuidString: LogicalType = {
  name: "uuid",
  label: "uuid",
  typeScript: "string",
  fromStored: (text: string) => text,
  toStored: checkUuid,
};

const uuidFixed: LogicalType = {
  ...uuidString,
  fromStored: (bytes: Buffer) => bytes.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
  toStored: (value) => Buffer.from(checkUuid(value).replaceAll("-", ""), "hex"),
};

const DAY_MS = 86_400_000;
const MAX_DATE_MS = 8.64e15;

function isoText(ms: number): string | undefined {
  return Math.abs(ms) <= MAX_DATE_MS ? new Date(ms).toISOString() : undefined;
}

/** NaN for a day that does not exist, which Date.parse would move into the next month. */
function startOfDayMs(day: string): number {
  const ms = Date.parse(`${day}T00:00:00Z`);
  return isoText(ms)?.startsWith(`${day}T`) ? ms : Number.NaN;
}

/** A type that is stored as a count. It also takes the count itself.
 * @param parse returns undefined for what it does not accept */
function temporal(
  name: string,
  expected: string,
  format: (count: number | bigint) => string | Date | undefined,
  parse: (value: unknown) => number | bigint | undefined,
): LogicalType {
  return {
    name,
    label: name,
    typeScript: name === "timestamp-millis" ? "Date" : "string",
    fromStored: format,
    toStored(value) {
      if (typeof value === "number" || typeof value === "bigint" || value instanceof ExactNumber) return value;
      const count = parse(value);
      if (count === undefined) throw mustBe(expected, value);
      return count;
    },
  };
}

const date = temporal(
  "date",
  'a date such as "2024-01-31"',
  (days) => isoText(Number(days) * DAY_MS)?.slice(0, -"T00:00:00.000Z".length),
  (value) => {
    const ms = typeof value === "string" ? startOfDayMs(value) : Number.NaN;
    return Number.isNaN(ms) ? undefined : ms / DAY_MS;
  },
);

/** The units of 10^-digits seconds since midnight; undefined if digits would be lost. */
function parseTime(text: string, digits: number): number | undefined {
  const [, hours, minutes, seconds = "0", fraction = ""] = /^([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9}))?)?$/.exec(text) ?? [];
  if (hours === undefined || Number(fraction.slice(digits)) !== 0) return undefined;
  const whole = (Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds);
  return whole * 10 ** digits + Number(fraction.slice(0, digits).padEnd(digits, "0"));
}

/** ISO 8601 without a zone. */
function formatInstant(count: number | bigint, digits: number): string | undefined {
  const perSecond = 10n ** BigInt(digits);
  const fraction = ((BigInt(count) % perSecond) + perSecond) % perSecond;
  const text = isoText(Number((BigInt(count) - fraction) / perSecond) * 1000);
  return text === undefined ? undefined : text.slice(0, -"000Z".length) + String(fraction).padStart(digits, "0");
}

function time(name: string, digits: number): LogicalType {
  return temporal(
    name,
    `a time such as "13:45:00.${"0".repeat(digits)}"`,
    (count) => (count >= 0 && count < 86_400 * 10 ** digits ? formatInstant(count, digits)?.slice("1970-01-01T".length) : undefined),
    (value) => (typeof value === "string" ? parseTime(value, digits) : undefined),
  );
}

function timestamp(name: string, digits: number): LogicalType {
  const isLocal = name.startsWith("local");
  const perMs = 10n ** BigInt(digits - 3);
  const example = `"2024-01-31T13:45:00.${"0".repeat(digits)}${isLocal ? "" : "Z"}"`;
  return temporal(
    name,
    isLocal ? `a time without a zone, such as ${example}` : `a Date, or a time with a zone, such as ${example}`,
    (count) => {
      if (isLocal) return formatInstant(count, digits);
      // A Date has milliseconds only, so that finer timestamps are text.
      if (digits > 3) return formatInstant(count, digits)?.concat("Z");
      return Math.abs(Number(count)) <= MAX_DATE_MS ? new Date(Number(count)) : undefined;
    },
    (value) => {
      if (value instanceof Date) {
        const ms = value.getTime();
        return isLocal || Number.isNaN(ms) ? undefined : digits === 3 ? ms : BigInt(ms) * perMs;
      }
      if (typeof value !== "string") return undefined;
      const [, day = "", clock = "", zone] = /^([+-]?\d{4,6}-\d\d-\d\d)[T ]([\d:.]+)(Z|[+-]\d\d:\d\d)?$/.exec(value) ?? [];
      const ms = startOfDayMs(day) + Date.parse(`1970-01-01T00:00:00${zone ?? "Z"}`);
      const sinceMidnight = parseTime(clock, digits);
      if (Number.isNaN(ms) || sinceMidnight === undefined || isLocal !== (zone === undefined)) return undefined;
      return BigInt(ms) * perMs + BigInt(sinceMidnight);
    },
  );
}

const temporalTypes = new Map<string, LogicalType>([
  ["int date", date],
  ["int time-millis", time("time-millis", 3)],
  ["long time-micros", time("time-micros", 6)],
  ...Object.entries({ millis: 3, micros: 6, nanos: 9 }).flatMap(([unit, digits]) =>
    [`timestamp-${unit}`, `local-timestamp-${unit}`].map((name) => [`long ${name}`, timestamp(name, digits)] as const),
  ),
]);
