import { ValueError } from "../errors.ts";

/** A JSON number that a double might round. */
export class ExactNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A number such as `1.0`, which in a union means the double and not the long. */
export class WholeFloat extends ExactNumber {}

export type Json = null | boolean | number | string | ExactNumber | readonly Json[] | JsonObject;

export interface JsonObject {
  readonly [key: string]: Json;
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof ExactNumber);
}

const mayRound = /[\d.]{16}|\d[eE][+-]?\d{3}/;
const wholeFloat = /\d\.0+(?![\d.eE])/;

/** @throws SyntaxError, or RangeError if it is nested too deeply */
export function parseExactJson(text: string, { wholeFloats = false } = {}): Json {
  const isSpecial = (part: string): boolean => mayRound.test(part) || (wholeFloats && wholeFloat.test(part));
  if (!isSpecial(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source: digits = "" }) => {
    if (typeof value !== "number" || !isSpecial(digits)) return value;
    const isWhole = wholeFloats && wholeFloat.test(digits) && Number.isSafeInteger(value);
    return isWhole ? new WholeFloat(digits) : new ExactNumber(digits);
  });
}

/** One byte of a record can stand for a long field name or symbol. */
const MAX_CHARACTERS = 64 << 20;

/** Records repeat the names of their fields, and quoting them anew takes much of the time of a search. */
const quotedNames = new Map<string, string>();
const QUOTED_NAMES = { maxCount: 1000, maxLength: 100 };

function quoteName(name: string): string {
  let quoted = quotedNames.get(name);
  if (quoted !== undefined) return quoted;
  quoted = `${JSON.stringify(name)}:`;
  if (quotedNames.size >= QUOTED_NAMES.maxCount) quotedNames.clear();
  if (name.length <= QUOTED_NAMES.maxLength) quotedNames.set(name, quoted);
  return quoted;
}

/** As JSON.stringify, with the digits of bigints and exact numbers.
 * @throws ValueError if the text would be too long */
export function stringifyExactJson(value: unknown): string {
  let text = "";
  const add = (value: unknown): void => {
    if (text.length > MAX_CHARACTERS) throw new ValueError(`The value has more than ${MAX_CHARACTERS} characters as JSON`);
    if (typeof value === "bigint") text += value;
    else if (value instanceof ExactNumber) text += value.text;
    else if (typeof value !== "object" || value === null) text += JSON.stringify(value);
    // A few bytes can stand for a million nulls, which the runtime prints much faster.
    else if (Array.isArray(value) && value.every((item) => item === null)) text += JSON.stringify(value);
    else if (Array.isArray(value)) {
      text += "[";
      for (const [at, item] of value.entries()) {
        if (at > 0) text += ",";
        add(item);
      }
      text += "]";
    } else {
      let separator = "";
      text += "{";
      for (const key of Object.keys(value)) {
        const item = (value as Record<string, unknown>)[key];
        if (item === undefined) continue;
        text += separator + quoteName(key);
        separator = ",";
        add(item);
      }
      text += "}";
    }
  };
  add(value);
  return text;
}
