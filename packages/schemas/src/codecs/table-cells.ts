import type { SchemaField } from "../formats/schema.ts";

const COLLECTION = /\b(array|map|repeated|object|record)\b/;
const TEXT = /\b(string|bytes|fixed|enum|StringValue|BytesValue)\b/;

/** @param numberOf is called for the cells of fields that may be numeric, and may rewrite a number such as `1.200,50` as JSON */
export type CellConverter = (
  cells: Iterable<readonly [column: string, text: string]>,
  numberOf: (column: string, text: string) => string,
) => string;

/**
 * The cells of a table are all text. The returned function gives them the types of their fields: in `{"id":"1","zip":"10115"}` it makes a
 * number of `id` alone if `zip` is a string. An empty cell is null where that is allowed, or else an empty string or a missing field.
 */
export function cellConverter(fields: readonly SchemaField[]): CellConverter {
  // Protobuf's JSON has `orderId` for `order_id`, and accepts both.
  const descriptions = new Map(fields.flatMap(({ path, description }) => [camelCase(path), path].map((name) => [name, description])));
  const jsonOf = (column: string, cell: string, numberOf: Parameters<CellConverter>[1]): string | null => {
    const description = descriptions.get(column) ?? "string";
    // The type comes first, without what is in parentheses.
    const type = description.replaceAll(/\([^)]*\)/g, "").split(",")[0] ?? "";
    const isText = TEXT.test(type) && !COLLECTION.test(type);
    const text = !isText || /\bdecimal\b/.test(description) ? numberOf(column, cell) : cell;
    if (text !== "") return !isText && isJson(text) ? text : JSON.stringify(text);
    if (/\bnull\b/.test(type.replaceAll(/<.*>/g, ""))) return "null";
    return isText && !/\boptional\b/.test(description) ? '""' : null;
  };
  return (cells, numberOf) => {
    const members = Array.from(cells, ([column, text]) => [JSON.stringify(column), jsonOf(column, text, numberOf)] as const);
    return `{${members.flatMap(([name, json]) => (json === null ? [] : `${name}:${json}`)).join(",")}}`;
  };
}

function camelCase(name: string): string {
  return name.replaceAll(/_+([a-z\d]?)/g, (_, letter: string) => letter.toUpperCase());
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
