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
/** A number, perhaps with a unit, such as `42`, `99.9%` or `64GB`. */
const MEASURE = /^(\d+(?:[.,]\d+)?) ?[%\p{L}]*$/u;
const MISSING = /^(?:|null|none|unknown|undefined|nan|n\/?a|\\n|-|\?)$/i;
/** Names of columns that have the form of the codes below them. */
const NAME_LIKE_CODE = /^(?:ID|ISO|KEY)$/;
/** Only this much of a cell is examined, which bounds the work of the patterns above. */
const EXAMINED_BYTES = 100;
export const EXAMINED_ROWS = 50;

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
    // Numbers that rise from column to column may be names, such as sizes or percentiles. A row number is data nevertheless.
    const mayBeName = (rises(names[at - 1], name) || rises(name, names[at + 1])) && !countsUp(name, cells);
    if (!MISSING.test(name) && !mayBeName) score += weigh(name, cells);
  }
  return score > 0;
}

function rises(left = "", right = ""): boolean {
  const numberIn = (cell: string): number => Number(MEASURE.exec(cell)?.[1]?.replace(",", "."));
  return numberIn(left) < numberIn(right);
}

function countsUp(name: string, cells: readonly string[]): boolean {
  return cells.length > 0 && cells.every((cell, at) => Number(cell) === Number(name) + at + 1);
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
