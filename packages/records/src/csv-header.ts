// Finds out whether the first row of a table is data, by comparing each of its cells with the cells below.

/** The kinds of value that a cell can hold, each with its pattern. A cell has the kind of the first pattern that matches. */
const VALUE_KINDS = Object.entries({
  year: /^(?:19|20)\d\d$/,
  date: /^(?:\d{1,4}([-./])\d{1,2}\1\d{1,4}|\d{1,2}[- ]\p{L}{3,9}[- ]\d{2,4}|\p{L}{3,9} \d{1,2}, \d{4}|\d{1,2}:\d\d)(?:[T :].*)?$/u,
  number: /^[-+(]?(?:\p{Sc} ?-?)?\.?\d[\d.,'\s]*(?:e[+-]?\d+)?[\p{Sc}%)]?$/iu,
  boolean: /^(?:true|false)$/i,
  address: /^(?:[^\s@]+@[^\s@]+\.\w+|\w+:\/\/\S+)$/,
  id: /^[\da-f-]{16,}$/i,
});
const MISSING = /^(?:|null|none|unknown|undefined|nan|n\/?a|\\n|-|\?)$/i;
/** Names of columns that have the form of the codes below them. */
const NAME_LIKE_CODE = /^(?:ID|ISO|KEY)$/;
/** Only this much of a cell is examined, which bounds the work of the patterns above. */
const EXAMINED_BYTES = 100;
export const EXAMINED_ROWS = 50;
/** So many consecutive whole numbers side by side are more likely years or days than data. */
const NUMBERED_COLUMNS = 7;

/** How much each observation about a column speaks for data (positive) or for a header (negative). */
const WEIGHTS = {
  /** `1` above `2`, or `ORD-7` above `ORD-8`. */
  valueAboveItsKind: 8,
  /** `id` above `1`, or a date above numbers. */
  nameAboveValues: -6,
  /** A text that a later row repeats, `US` above `DE`, a year above years, or a number above texts. A header has these too, but rarely. */
  likeData: 2,
} as const;

/** @param below the first rows after it, perhaps none */
export function looksLikeData(first: readonly Buffer[], below: readonly (readonly Buffer[])[]): boolean {
  const names = first.map(textOf);
  // pandas numbers the columns that have no names, after a nameless column of row numbers.
  if (names.length > 1 && names.every((name, at) => name === (at === 0 ? "" : String(at - 1)))) return false;
  // Files that were joined repeat their header.
  const rows = below
    .map((row) => row.map(textOf))
    .filter((row) => row.length === names.length && row.some((cell, at) => cell !== names[at]));
  let score = 0;
  for (const [at, name] of names.entries()) {
    const cells = rows.map((row) => row[at] ?? "").filter((cell) => !MISSING.test(cell));
    if (!MISSING.test(name)) score += weigh(name, cells);
  }
  const numbersItsColumns = rows.length > 0 && isNumbered(names) && !rows.some(isNumbered);
  return score > 0 && !numbersItsColumns;
}

function isNumbered(row: readonly string[]): boolean {
  let run = 1;
  for (const [at, cell] of row.entries()) {
    run = /^\d+$/.test(cell) && Number(cell) === Number(row[at - 1]) + 1 ? run + 1 : 1;
    if (run === NUMBERED_COLUMNS) return true;
  }
  return false;
}

function weigh(name: string, cells: readonly string[]): number {
  const kind = kindOf(name);
  const kinds = cells.map(kindOf);
  if (kind === "year") return kinds.length > 0 && kinds.every((each) => each === "year") ? WEIGHTS.likeData : 0;
  if (kind !== null && (cells.length === 0 || kinds.some((each) => (each === "year" ? "number" : each) === kind)))
    return WEIGHTS.valueAboveItsKind;
  if (cells.length === 0) return 0;
  if (kinds.every((each) => each !== null)) return WEIGHTS.nameAboveValues;
  if (/\d/.test(name) && cells.every((cell) => withoutDigits(cell) === withoutDigits(name))) return WEIGHTS.valueAboveItsKind;
  if (kind !== null || cells.includes(name)) return WEIGHTS.likeData;
  const isCode = (cell: string): boolean => cell.length === name.length && /^[A-Z]{2,3}$/.test(cell);
  return cells.length > 1 && isCode(name) && !NAME_LIKE_CODE.test(name) && cells.every(isCode) ? WEIGHTS.likeData : 0;
}

function kindOf(cell: string): string | null {
  return VALUE_KINDS.find(([, pattern]) => pattern.test(cell))?.[0] ?? null;
}

function withoutDigits(cell: string): string {
  return cell.replaceAll(/\d+/g, "0");
}

function textOf(cell: Buffer): string {
  return cell.toString("utf8", 0, EXAMINED_BYTES).trim();
}
