import {
  type Comparison,
  type Condition,
  DECIMAL,
  type Expression,
  JOINER,
  parseWhere,
  type RecordView,
  WhereSyntaxError,
} from "@ottla/protocol";
import { asBuffer } from "@ottla/host";
import { UsageError } from "../errors.ts";
import { escapeVariants } from "./text-forms.ts";
import { fieldFinder, type FieldValue } from "./where-fields.ts";

/** Whether a record is wanted. */
export type RecordPredicate = (record: RecordView) => boolean;

export type FilterInterface = keyof typeof alternatives;

const INTEGER = /^-?\d+$/;
/** What to advise, in the terms of each interface, where a condition is the wrong tool. */
const alternatives = {
  http: { text: "; the parameter contains searches all of them", range: "; for dates use the parameters from and until" },
  command: { text: "", range: "; for dates use --from and --to" },
};
const orderings = {
  "<": (order: number) => order < 0,
  "<=": (order: number) => order <= 0,
  ">": (order: number) => order > 0,
  ">=": (order: number) => order >= 0,
};

/**
 * Compiles conditions such as `value.total>100`, `value.items[0].sku=A7`, `value~tea` (contains) or `value.error` (exists and is not null).
 * - `=` and `!=` compare numbers numerically and strings exactly, so `value.zip=1234` does not find "01234". The wanted string may be
 *   quoted.
 * - `<`, `>`, `<=` and `>=` compare a number with numbers and numeric strings, because records that come from CSV have only strings, and a
 *   text with strings. Nothing else matches them.
 * - `and` (`&&`) binds more tightly than `or` (`||`), and parentheses group.
 * @param texts all of them must hold
 * @throws UsageError saying what is not understood
 */
export function compileWhere(texts: readonly string[], usedIn: FilterInterface = "http"): RecordPredicate {
  try {
    return compile(parseWhere(texts));
  } catch (error) {
    if (!(error instanceof WhereSyntaxError)) throw error;
    throw new UsageError(
      `where is ${error.quotedText}; ${error.message}${error.alternative === null ? "" : alternatives[usedIn][error.alternative]}`,
    );
  }
}

function compile(expression: Expression): RecordPredicate {
  if ("field" in expression) {
    const find = fieldFinder(expression.field, expression.path);
    const matches = expression.comparison === null ? ({ type }: FieldValue) => type !== "null" : matcherOf(expression.comparison);
    const isRuledOut = quickRejection(expression);
    return (record) => {
      if (isRuledOut?.(record) === true) return false;
      const found = find(record);
      return found !== undefined && matches(found);
    };
  }
  const parts = ("all" in expression ? expression.all : expression.any).map(compile);
  if (parts.length === 1 && parts[0] !== undefined) return parts[0];
  return "all" in expression ? (record) => parts.every((part) => part(record)) : (record) => parts.some((part) => part(record));
}

/** JSON in which a number may be spelled without its digits: with an exponent, or so exactly that it is rounded. */
const UNUSUAL_NUMBER = /[:,[]\s*(?:[\d.]{16}|[\d.]+[eE])/;

/** A search for an id rejects nearly all records, and looking for its text is several times faster than finding the member.
 * @returns null if the condition can hold without that text */
function quickRejection({ field, path, comparison }: Condition): RecordPredicate | null {
  if ((field !== "key" && field !== "value") || comparison?.operator !== "=" || (path.at(-1)?.name ?? "length") === "length") return null;
  const { wanted, unquoted } = comparison;
  const isNumber = DECIMAL.test(wanted);
  if (!(isNumber ? /^[1-9]\d{0,14}$/ : /^[ -~]+$/).test(unquoted)) return null;
  return (record) => {
    const bytes = record[field];
    if (bytes === null) return false;
    const text = asBuffer(bytes).toString("latin1");
    return !text.includes(unquoted) && !text.includes("\\") && !(isNumber && UNUSUAL_NUMBER.test(text));
  };
}

function matcherOf(comparison: Comparison): (found: FieldValue) => boolean {
  const { operator, unquoted } = comparison;
  if (operator === "~") return containing(comparison);
  if (operator === "=" || operator === "!=") {
    const isEqual = equalTo(comparison);
    return operator === "=" ? isEqual : (found) => !isEqual(found);
  }
  const orderOf = DECIMAL.test(unquoted) ? numericOrder(unquoted) : textOrder(unquoted);
  return (found) => orderings[operator](orderOf(found));
}

/** The wanted text counts with and without its quotes, so `value="tea"` finds both the plain text tea and the JSON string "tea". */
function equalTo({ wanted, unquoted }: Comparison): (found: FieldValue) => boolean {
  const orderOf = DECIMAL.test(wanted) ? numericOrder(wanted) : () => Number.NaN;
  return (found) => (found.type === "number" ? orderOf(found) === 0 : found.text === wanted || found.text === unquoted);
}

/**
 * In the text of JSON the quotes are searched for too, so `value~"tea"` does not find "teapot". That does not hold for a text that needs
 * its quotes.
 */
function containing({ wanted, unquoted }: Comparison): (found: FieldValue) => boolean {
  const bare = escapeVariants(unquoted);
  const inJson = JOINER.test(unquoted) ? bare : escapeVariants(wanted);
  return ({ type, text }) => {
    const forms = type !== "string" && /^\s*[{["]/.test(text) ? inJson : bare;
    return type !== "null" && forms.some((form) => text.includes(form));
  };
}

/** Returns a function whose result is below 0 for less than `wanted`, above 0 for more, and NaN for what cannot be compared with it. */
function numericOrder(wanted: string): (found: FieldValue) => number {
  const number = Number(wanted);
  const isYear = /^\d{4}$/.test(wanted);
  return (found) => {
    if (found.type !== "number" && !isText(found)) return Number.NaN;
    const text = found.text.trim();
    if (!DECIMAL.test(text)) return isYear && /^\d{4}-\d\d/.test(text) ? order(text, wanted) : Number.NaN;
    const rounded = Number(text);
    // Number rounds integers above 2^53, so two that look equal are compared by their digits.
    const needsDigits = rounded === number && !Number.isSafeInteger(number) && INTEGER.test(text) && INTEGER.test(wanted);
    return needsDigits ? Math.sign(number) * orderOfDigits(text, wanted) : order(rounded, number);
  };
}

/** As {@link numericOrder}. */
function textOrder(wanted: string): (found: FieldValue) => number {
  return (found) => (isText(found) ? order(found.text, wanted) : Number.NaN);
}

function orderOfDigits(first: string, second: string): number {
  const [one, other] = [first.replace(/^-?0*/, ""), second.replace(/^-?0*/, "")];
  return order(one.length, other.length) || order(one, other);
}

function order<T extends string | number>(first: T, second: T): number {
  return first < second ? -1 : first > second ? 1 : 0;
}

function isText({ type }: FieldValue): boolean {
  return type === "string" || type === "bytes";
}
