// The ways in which the cells of a CSV row become JSON.
import { InputError } from "./errors.ts";
import { AMBIGUOUS, ambiguousNumberError, type NumberColumns, quoteShortened } from "./number-columns.ts";
import { EXACT_DIGITS, isExact } from "./number-notation.ts";

export interface NamedCells {
  readonly columns: readonly string[];
  readonly cells: readonly string[];
  /** The text between the columns; null if there is only one. */
  readonly delimiter: string | null;
  /** The source and line of the row, for error messages. */
  readonly place: string;
}

/**
 * The cells that JSON would misread or reject as numbers, such as a German `1.200,50`. Maps the column's name to the number in JSON's
 * notation, or to null if the cell has two readings.
 */
export type CellNumbers = ReadonlyMap<string, string | null>;

/** Returns the JSON for each cell. */
export type CellWriter = (row: NamedCells) => { readonly json: readonly string[]; readonly numbers?: CellNumbers };

export const asStrings: CellWriter = ({ cells }) => ({ json: cells.map((cell) => JSON.stringify(cell)) });

/** Lets `found` see each row before `write` does. */
export function observing(found: NumberColumns, write: CellWriter): CellWriter {
  return (row) => {
    found.observe(row);
    return write(row);
  };
}

/** Writes the cells of the numeric columns as numbers, or as null if they are empty, and the others as strings.
 * @throws InputError for a cell that is no number, or is ambiguous */
export function asNumbers(found: NumberColumns, isNumeric: (column: string) => boolean): CellWriter {
  return ({ columns, cells, place }) => ({
    json: cells.map((cell, at) => {
      const column = columns[at] ?? "";
      if (!isNumeric(column)) return JSON.stringify(cell);
      if (cell === "") return "null";
      const number = found.read(column, cell);
      if (number === AMBIGUOUS) throw ambiguousNumberError(place, column, cell);
      if (isExact(number)) return number;
      throw new InputError(
        `${place} has ${quoteShortened(cell)} in column ${quoteShortened(column)}, which is not a number of at most ${EXACT_DIGITS} digits in the notation of its column; remove this column from the list of numeric columns`,
      );
    }),
  });
}

/** Writes strings, because only the schema knows which columns are numeric, and adds what they would mean as numbers. */
export function forSchema(found: NumberColumns): CellWriter {
  return (row) => {
    const numbers = new Map<string, string | null>();
    for (const [at, cell] of row.cells.entries()) {
      const column = row.columns[at] ?? "";
      const number = found.read(column, cell);
      if (number !== null && number !== cell) numbers.set(column, number === AMBIGUOUS ? null : number);
    }
    return { json: asStrings(row).json, numbers };
  };
}
