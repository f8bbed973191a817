// Finds out whether the first row of a table is data, by comparing each of its cells with the cells below.

/**
 * The kinds of value that nobody uses to name a column of the same kind. Numbers are no such kind: sizes, percentiles and years stand above
 * numbers in many headers.
 */
const VALUE_KINDS = [
  /^(?:\d{1,4}([-./])\d{1,2}\1\d{1,4}|\d{1,2}[- ]\p{L}{3,9}[- ]\d{2,4}|\p{L}{3,9} \d{1,2}, \d{4})(?:[T :].*)?$/u,
  /^(?:true|false)$/i,
  /^(?:[^\s@]+@[^\s@]+\.\w+|\w+:\/\/\S+)$/,
  /^(?=.*[a-f])[\da-f-]{16,}$/i,
];
/** Only this much of a cell is examined, which bounds the work of the patterns above. */
const EXAMINED_BYTES = 100;
export const EXAMINED_ROWS = 50;

/** Whether a cell of the first row is a date, a truth value, an address or an id, and so is one below it.
 * @param below the first rows after it, perhaps none */
export function looksLikeData(first: readonly Buffer[], below: readonly (readonly Buffer[])[]): boolean {
  // Files that were joined repeat their header.
  const rows = below.filter((row) => row.some((cell, at) => first[at]?.equals(cell) !== true));
  return first.some((name, at) => {
    const kind = VALUE_KINDS.find((pattern) => pattern.test(textOf(name)));
    return kind !== undefined && (rows.length === 0 || rows.some((row) => kind.test(textOf(row[at]))));
  });
}

function textOf(cell: Buffer | undefined): string {
  return cell?.toString("utf8", 0, EXAMINED_BYTES).trim() ?? "";
}
