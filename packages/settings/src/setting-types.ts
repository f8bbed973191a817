import { Secret } from "./secret.ts";
import { InvalidValue, type CoarserSetting, type Setting, type Warn } from "./setting.ts";

/** The largest value of a Java long, which Kafka uses for "no limit". Values above 2^53 - 1 are stored as 2^53 - 1. */
const largestLong = 9_223_372_036_854_775_807n;
const largestInt = 2_147_483_647;

interface NumberOptions {
  readonly default: number;
  readonly min?: number;
  readonly max?: number;
  readonly doc: string;
  /** The meaning of the smallest value, such as "no limit". */
  readonly minMeans?: string;
  /** A value within the range that is not allowed. */
  readonly except?: number;
  /** Alternatives in larger units, such as log.retention.hours for log.retention.ms. They apply only if this setting is not set. */
  readonly coarser?: readonly CoarserSetting[];
}

export function int(options: NumberOptions): Setting<number> {
  return wholeNumber("int", options, BigInt(options.max ?? largestInt));
}

/** A 64-bit number, for milliseconds and bytes. */
export function long(options: NumberOptions): Setting<number> {
  return wholeNumber("long", options, options.max === undefined ? largestLong : BigInt(options.max));
}

function wholeNumber(type: "int" | "long", options: NumberOptions, max: bigint): Setting<number> {
  const min = BigInt(options.min ?? 0);
  const { minMeans, except } = options;
  const exception = except === undefined ? "" : ` except ${except}`;
  const allowed = `a whole number from ${min}${minMeans === undefined ? "" : ` (${minMeans})`} to ${max}${exception}`;
  return {
    type,
    default: options.default,
    allowed,
    doc: options.doc,
    ...(options.coarser === undefined ? {} : { coarser: options.coarser }),
    parse(text) {
      const trimmed = text.trim();
      if (!/^[+-]?\d{1,19}$/.test(trimmed)) throw new InvalidValue(`must be ${allowed}, written in digits without a unit`);
      const value = BigInt(trimmed.replace("+", ""));
      if (value < min || value > max || value === (except === undefined ? undefined : BigInt(except)))
        throw new InvalidValue(`must be ${allowed}`);
      return value > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(value);
    },
    format: (value) => (value === Number.MAX_SAFE_INTEGER ? String(largestLong) : String(value)),
  };
}

export function double(options: { default: number; min: number; max: number; doc: string }): Setting<number> {
  const allowed = `a number from ${options.min} to ${options.max}`;
  return {
    type: "double",
    default: options.default,
    allowed,
    doc: options.doc,
    parse(text) {
      const value = text.trim() === "" ? Number.NaN : Number(text);
      if (!(value >= options.min && value <= options.max)) throw new InvalidValue(`must be ${allowed}`);
      return value;
    },
    format: String,
  };
}

export function bool(options: { default: boolean; doc: string }): Setting<boolean> {
  return {
    type: "boolean",
    default: options.default,
    allowed: "true or false",
    doc: options.doc,
    parse(text) {
      const value = text.trim().toLowerCase();
      if (value !== "true" && value !== "false") throw new InvalidValue("must be true or false");
      return value === "true";
    },
    format: String,
  };
}

export function string(options: { default: string; allowEmpty: boolean; doc: string }): Setting<string> {
  const allowed = options.allowEmpty ? "a string" : "a non-empty string";
  return {
    type: "string",
    default: options.default,
    allowed,
    doc: options.doc,
    parse(text) {
      if (text.trim() === "" && !options.allowEmpty) throw new InvalidValue(`must be ${allowed}`);
      // Plain strings appear in logs and in DescribeConfigs.
      if (text.includes("PRIVATE KEY-----"))
        throw new InvalidValue("must not contain a private key; write the key in ssl.keystore.key, or name its file in ssl.key.location");
      if (text.includes("\0")) throw new InvalidValue("must not contain a NUL character");
      return text.trim();
    },
    format: (value) => value,
  };
}

/** A text that is never shown. Its value may come from a file, so that it appears neither in the configuration nor in the environment. */
export function password(options: { doc: string }): Setting<Secret> {
  return {
    type: "password",
    default: new Secret(""),
    allowed: "a string, which is never shown",
    doc: options.doc,
    parse: (text) => new Secret(text),
    format: String,
  };
}

/** One of a fixed set of strings.
 * @param options.refused a hint that is appended to the error for any other value */
export function oneOf<const Values extends readonly [string, ...string[]]>(
  values: Values,
  options: { default: Values[number]; doc: string; refused?: string },
): Setting<Values[number]> {
  const allowed = values.length === 1 ? values[0] : `one of ${values.join(", ")}`;
  return {
    type: "string",
    default: options.default,
    allowed,
    doc: options.doc,
    parse(text) {
      const value = values.find((each) => each === text.trim());
      if (value === undefined) throw new InvalidValue(`must be ${allowed}${options.refused === undefined ? "" : `: ${options.refused}`}`);
      return value;
    },
    format: (value) => value,
  };
}

/** A list of texts, separated by commas. Spaces around them are ignored. */
export function list(options: {
  default: readonly string[];
  /** Describes the default in the documentation, if it depends on other settings. */
  defaultText?: string;
  allowed?: string;
  doc: string;
  check?: (items: readonly string[], warn: Warn) => void;
}): Setting<readonly string[]> {
  return {
    type: "list",
    default: options.default,
    ...(options.defaultText === undefined ? {} : { defaultText: options.defaultText }),
    allowed: options.allowed ?? "a comma-separated list",
    doc: options.doc,
    parse(text, warn) {
      const items = splitList(text);
      options.check?.(items, warn);
      return items;
    },
    format: (items) => items.join(","),
  };
}

export function splitList(text: string): string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}
