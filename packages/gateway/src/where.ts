import type { ConsumerRecord } from "@ottla/client";
import { asBuffer, splitJson, UsageError } from "@ottla/records";
import { escapeVariants } from "./text-forms.ts";

/** Matches one condition. The capture groups are the field, the path of members (`.a.b`, may be empty), and optionally the operator and the wanted value. */
const CONDITION = /^\s*(value|key|headers|timestamp|partition|offset)((?:\.[^\s=!<>~.]+)*)\s*(?:(==?|!=|<=|>=|<|>|~)\s*(.*?)\s*)?$/s;
/** Matches an `and` or `&&` only if another condition follows, so `value~salt and pepper` is not split. The lookahead accepts a field with an optional path
 * and an operator (`key=`, `value.total>`), or a field with a path but no operator (`value.error`) before the next `and` or the end. */
const AND =
  /(?:\s+and\s+|\s*&&\s*)(?=(?:value|key|headers|timestamp|partition|offset)(?:(?:\.[^\s=!<>~.]+)*\s*(?:!=|[=<>~])|(?:\.[^\s=!<>~.]+)+(?:\s+and\s|\s*&&|\s*$)))/i;
const QUOTED = /^(["'])(.*)\1$/s;

/** Whether a record is wanted. */
export type RecordPredicate = (record: ConsumerRecord) => boolean;

/** The value of the record field that a condition tests, as text. */
interface FieldValue {
  readonly text: string;
  readonly isNumber: boolean;
}

/** Stands for a JSON null, or a missing key or value. A condition such as `key=null` matches it. */
const NULL: FieldValue = { text: "null", isNumber: false };

/** Parses a condition such as `value.total>100`, `headers.source=web`, `value~tea` (contains) or `value.error` (exists and is not null).
 * - `=` and `!=` compare numbers numerically and strings exactly, so `value.zip=1234` does not find "01234". The wanted string may be quoted.
 * - `<`, `>`, `<=` and `>=` also compare numeric strings as numbers, because records that come from CSV have only strings.
 * - `and` or `&&` joins conditions.
 * @throws UsageError naming the accepted forms */
export function parseCondition(text: string): RecordPredicate {
  const conditions = text.split(AND).map(parseOne);
  return (record) => conditions.every((isFulfilled) => isFulfilled(record));
}

function parseOne(text: string): RecordPredicate {
  const match = CONDITION.exec(text);
  const [, field = "", path = "", operator, wanted = ""] = match ?? [];
  if (match === null)
    throw new UsageError(
      `where is ${JSON.stringify(text)}; a condition is a field (value, key, headers, timestamp, partition or offset) or a member such as value.total, then =, !=, <, >, <=, >= or ~ (contains) and a value`,
    );
  const members = path.split(".").slice(1);
  return (record) => {
    const found = valueAt(record, field, members);
    if (operator === undefined) return found !== undefined && found !== NULL;
    return found !== undefined && compare(found, operator, wanted);
  };
}

function valueAt(record: ConsumerRecord, field: string, members: readonly string[]): FieldValue | undefined {
  if (field === "headers") {
    const [name, ...rest] = members;
    const header = record.headers.findLast(({ key }) => key === name);
    return header === undefined ? undefined : memberOf(textOf(header.value), rest);
  }
  if (field === "key" || field === "value") return memberOf(textOf(record[field]), members);
  return members.length > 0 ? undefined : { text: String(record[field as "timestamp" | "partition" | "offset"]), isNumber: true };
}

/** Follows the path `members` into a JSON text; an empty path yields the text itself. Undefined if the text is not JSON or lacks the member. */
function memberOf(text: string | null, members: readonly string[]): FieldValue | undefined {
  if (text === null) return NULL;
  if (members.length === 0) return { text, isNumber: false };
  let found: unknown;
  try {
    found = members.reduce<unknown>(
      (inside, name) =>
        typeof inside === "object" && inside !== null && Object.hasOwn(inside, name)
          ? (inside as Record<string, unknown>)[name]
          : undefined,
      JSON.parse(text),
    );
  } catch {
    return undefined;
  }
  if (found === undefined) return undefined;
  if (found === null) return NULL;
  if (typeof found === "string") return { text: found, isNumber: false };
  if (typeof found === "boolean") return { text: String(found), isNumber: false };
  if (typeof found === "number" && Math.abs(found) <= Number.MAX_SAFE_INTEGER) return { text: String(found), isNumber: true };
  // What remains is a large number, or an object or array that may contain one. JSON.parse rounds such numbers, so use the source text, which is slower.
  return { text: sourceTextAt(text, members), isNumber: typeof found === "number" };
}

/** The source text of a JSON member. Of members with the same name the last one counts, as for `JSON.parse`. */
function sourceTextAt(json: string, members: readonly string[]): string {
  return members.reduce((inside, member) => {
    // `splitJson` yields the members of an object or the items of an array, each with its source text. Items have no names, so `member` is used as an index.
    const parts = [...splitJson(inside)];
    return (parts.findLast(({ name }) => name === member) ?? parts[Number(member)])?.text ?? "";
  }, json);
}

function compare({ text, isNumber }: FieldValue, operator: string, wanted: string): boolean {
  switch (operator) {
    case "~":
      // `escapeVariants` gives the text both literally and with its non-ASCII characters as JSON escapes (K\u00f6ln).
      return escapeVariants(wanted).some((form) => text.includes(form));
    case "=":
    case "==":
      return isNumber ? difference(text, wanted) === 0 : equals(text, wanted);
    case "!=":
      return isNumber ? difference(text, wanted) !== 0 : !equals(text, wanted);
    case "<":
      return difference(text, wanted) < 0;
    case ">":
      return difference(text, wanted) > 0;
    case "<=":
      return difference(text, wanted) <= 0;
    default:
      return difference(text, wanted) >= 0;
  }
}

/** Whether `text` is `wanted`, with or without the quotes that `wanted` may have. So `value="tea"` finds both the plain text tea and the JSON string "tea". */
function equals(text: string, wanted: string): boolean {
  return text === wanted || text === QUOTED.exec(wanted)?.[2];
}

/** Below 0 if the first is less, above 0 if it is greater: as numbers if both are, else as texts. */
function difference(found: string, wanted: string): number {
  // Integers are compared as BigInt, because Number rounds those above 2^53.
  const areWhole = [found, wanted].every((text) => /^-?\d+$/.test(text));
  const [a, b] = areWhole ? [BigInt(found), BigInt(wanted)] : [Number(found), Number(wanted)];
  const areNumbers = found.trim() !== "" && wanted !== "" && !Number.isNaN(a) && !Number.isNaN(b);
  const [first, second] = areNumbers ? [a, b] : [found, wanted];
  return first < second ? -1 : first > second ? 1 : 0;
}

function textOf(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : asBuffer(bytes).toString();
}
