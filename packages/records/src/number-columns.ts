import { InputError } from "./errors.ts";

/** Numbers as JSON writes them, so neither `007` nor `1,50`. */
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
/** A double represents every decimal number with up to this many significant digits without loss. */
const EXACT_DIGITS = 15;

/** Finds the CSV columns that contain only numbers and empty cells, and writes the cells of those columns as JSON numbers. */
export class NumberColumns {
  readonly #withNumbers = new Set<string>();
  readonly #withTexts = new Set<string>();

  /** The columns with only numbers so far. */
  get names(): string[] {
    return [...this.#withNumbers].filter((column) => !this.#withTexts.has(column));
  }

  /** Records whether the cell is a number, and returns the cell as a JSON string. */
  observe(column: string, cell: string): string {
    if (!this.#withTexts.has(column) && cell !== "") (isNumber(cell) ? this.#withNumbers : this.#withTexts).add(column);
    return JSON.stringify(cell);
  }

  /** Returns a cell as JSON: a number (null if empty) where {@link observe} has seen only numbers in the column, otherwise a string. */
  toJson(column: string, cell: string): string {
    if (!this.#withNumbers.has(column) || this.#withTexts.has(column)) return JSON.stringify(cell);
    return cell === "" ? "null" : cell;
  }
}

/** Returns the JSON for a cell in a column that the user has declared numeric: the number, or null for an empty cell.
 * @param place where the row is in the input, for the error message
 * @throws InputError if the cell is not a number */
export function numericCellJson(column: string, cell: string, place: string): string {
  if (cell === "") return "null";
  if (isNumber(cell)) return cell;
  throw new InputError(
    `${place} has ${JSON.stringify(cell)} in column "${column}", which is not a JSON number of at most ${EXACT_DIGITS} digits; remove this column from the list of numeric columns`,
  );
}

/** Whether the text is a JSON number that loses no digits as a double. Long ids would lose digits, so they stay strings. */
function isNumber(text: string): boolean {
  if (!NUMBER.test(text) || !Number.isFinite(Number(text))) return false;
  const digits = text
    .replace(/[eE].*$/, "")
    .replace(/\D/g, "")
    .replace(/^0+/, "");
  return digits.length <= EXACT_DIGITS || Number.isSafeInteger(Number(text));
}
