import { escapeControlCharacters } from "@ottla/protocol";
import { InputError } from "./errors.ts";

/** Numbers as JSON writes them, so neither `007` nor `1,50`. */
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
/** A double represents every decimal number with up to this many significant digits without loss. */
const EXACT_DIGITS = 15;

/** Amounts as spreadsheets format them: with a decimal comma, separators between thousands, or a currency or percent sign. */
const FORMATTED_NUMBER =
  /^[-+]?(?:\p{Sc} ?-?)?(?:0|[1-9]\d{0,14}|[1-9]\d{0,2}(?:[,'\s]\d{3})+|[1-9]\d{0,2}(?:\.\d{3})+(?=,))(?:[.,]\d{1,15})?(?:\s?[\p{Sc}%])?$/u;

/** A warning describes at most this many columns, and only counts the others. */
const WARNED_COLUMNS_MAX = 5;
/** A warning shows at most this many characters of a cell or of a column's name. */
const SHOWN_CHARACTERS_MAX = 40;

/** What the cells of one column have contained so far. Empty cells are not counted. */
interface ColumnContent {
  numberCount: number;
  textCount: number;
  /** Whether all cells that are not numbers are amounts in another notation, such as `1,50`. */
  areTextsFormattedNumbers: boolean;
  /** The first cell that is not a number, already quoted for a message, and its place in the input. */
  firstText: { readonly quoted: string; readonly place: string } | null;
  /** If all cells that are not numbers hold the same short text, such as `n/a`, this is that text as JSON. Otherwise it is null. */
  placeholder: string | null;
}

/** Finds the CSV columns that contain only numbers and empty cells, and writes the cells of those columns as JSON numbers. */
export class NumberColumns {
  readonly #columns = new Map<string, ColumnContent>();

  /** The columns with only numbers so far. */
  get names(): string[] {
    return [...this.#columns].filter(([, { textCount }]) => textCount === 0).map(([column]) => column);
  }

  /** Records whether the cell is a number, and returns the cell as a JSON string.
   * @param place where the row is in the input */
  observe(column: string, cell: string, place: string): string {
    if (cell === "") return '""';
    let content = this.#columns.get(column);
    if (content === undefined)
      this.#columns.set(
        column,
        (content = { numberCount: 0, textCount: 0, areTextsFormattedNumbers: true, firstText: null, placeholder: null }),
      );
    const json = JSON.stringify(cell);
    if (isNumber(cell)) content.numberCount++;
    else {
      const isRepeated = content.textCount === 0 ? cell.length <= SHOWN_CHARACTERS_MAX : json === content.placeholder;
      content.placeholder = isRepeated ? json : null;
      content.textCount++;
      content.areTextsFormattedNumbers &&= cell.length <= SHOWN_CHARACTERS_MAX && FORMATTED_NUMBER.test(cell);
      content.firstText ??= { quoted: quoteShortened(cell), place };
    }
    return json;
  }

  /** Returns a cell as JSON: a number (null if empty) where {@link observe} has seen only numbers in the column, otherwise a string. */
  toJson(column: string, cell: string): string {
    if (this.#columns.get(column)?.textCount !== 0) return JSON.stringify(cell);
    return cell === "" ? "null" : cell;
  }

  /** The warnings about columns that the user probably expects to become numbers, but that stay strings. */
  get warnings(): string[] {
    const mixed = [...this.#columns].flatMap(([column, content]) =>
      content.firstText !== null && looksNumeric(content) ? [{ column, textCount: content.textCount, ...content.firstText }] : [],
    );
    if (mixed.length === 0) return [];
    const described = mixed.slice(0, WARNED_COLUMNS_MAX).map(({ column, textCount, quoted, place }) => {
      const others = textCount === 1 ? "" : ` (the first of ${textCount} such cells)`;
      return `Warning: all cells of column ${quoteShortened(column)} are stored as strings, because ${place} has ${quoted}, which cannot be stored as a number${others}\n`;
    });
    const moreCount = mixed.length - described.length;
    const more = `Warning: the same applies to ${moreCount} more ${moreCount === 1 ? "column" : "columns"}\n`;
    return [
      ...described,
      ...(moreCount > 0 ? [more] : []),
      `Hint: to store a column as numbers, make each of its cells either empty, which is stored as null, or a number such as -12.5, with no leading zeros, no separators between thousands and at most ${EXACT_DIGITS} digits\n`,
    ];
  }
}

/**
 * Whether a column with text in it is probably meant to be numeric: at least half of its cells are numbers, or its only text is one
 * repeated placeholder such as `n/a`, or its texts are amounts in another notation. A column of names with an occasional number is none of
 * these.
 */
function looksNumeric({ numberCount, textCount, placeholder, areTextsFormattedNumbers }: ColumnContent): boolean {
  return numberCount >= textCount || (numberCount > 0 && placeholder !== null) || areTextsFormattedNumbers;
}

/** Quotes the user's text for a message of one line, with control characters escaped. */
function quoteShortened(text: string): string {
  const shown = text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}…` : text;
  return escapeControlCharacters(JSON.stringify(shown));
}

/** Returns the JSON for a cell in a column that the user has declared numeric: the number, or null for an empty cell.
 * @param place where the row is in the input, for the error message
 * @throws InputError if the cell is not a number */
export function numericCellJson(column: string, cell: string, place: string): string {
  if (cell === "") return "null";
  if (isNumber(cell)) return cell;
  throw new InputError(
    `${place} has ${quoteShortened(cell)} in column ${quoteShortened(column)}, which is not a JSON number of at most ${EXACT_DIGITS} digits; remove this column from the list of numeric columns`,
  );
}

/** Whether the text is a JSON number that loses no digits as a double. Long ids would lose digits, so they stay strings. */
function isNumber(text: string): boolean {
  if (!NUMBER.test(text) || !Number.isFinite(Number(text))) return false;
  if (text.length <= EXACT_DIGITS) return true;
  const digits = text
    .replace(/[eE].*$/, "")
    .replace(/\D/g, "")
    .replace(/^0+/, "");
  return digits.length <= EXACT_DIGITS || Number.isSafeInteger(Number(text));
}
