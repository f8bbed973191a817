import { limits } from "@ottla/protocol";
import { UsageError } from "../errors.ts";
import { asBuffer } from "@ottla/host";
import { unescaped } from "./text-forms.ts";
import { compileWhere, type FilterInterface, type RecordPredicate } from "./where.ts";

/** Selects the records that match all of the given fields. */
export interface Filter {
  readonly key?: string | undefined;
  /** A text in the key, the value or a header, ignoring case. */
  readonly contains?: string | undefined;
  /** See {@link compileWhere}. */
  readonly where: readonly string[];
}

/** Compiles a filter into a predicate on records.
 * @throws UsageError for a condition that cannot be parsed, or a filter beyond the limits */
export function compileFilter({ key, contains, where }: Filter, usedIn?: FilterInterface): RecordPredicate {
  for (const text of where) checkLength("where", text);
  checkLength("contains", contains ?? "");
  const conditions = where.length === 0 ? [] : [compileWhere(where, usedIn)];
  if (contains !== undefined) conditions.push(containing(contains));
  if (key !== undefined) conditions.push(hasKey(key));
  return (record) => conditions.every((isFulfilled) => isFulfilled(record));
}

function checkLength(name: string, { length }: string): void {
  if (length > limits.filterLength)
    throw new UsageError(`${name} has ${length} characters; at most ${limits.filterLength} are allowed. Search for a part of the text`);
}

function hasKey(key: string): RecordPredicate {
  const wanted = Buffer.from(key);
  return (record) => record.key !== null && wanted.equals(record.key);
}

function containing(text: string): RecordPredicate {
  // Compared in upper case, because the lower-case form of a letter may depend on its place in the word: σ and ς.
  const wanted = text.toUpperCase();
  const has = (bytes: Uint8Array | null): boolean => {
    if (bytes === null) return false;
    const found = asBuffer(bytes).toString();
    // JSON may spell characters as escapes such as \u00f6, so the text is also searched with its escapes decoded.
    return found.toUpperCase().includes(wanted) || (found.includes("\\") && unescaped(found).toUpperCase().includes(wanted));
  };
  return ({ key, value, headers }) => {
    if (has(value) || has(key)) return true;
    for (const header of headers) if (header.key.toUpperCase() === wanted || has(header.value)) return true;
    return false;
  };
}
