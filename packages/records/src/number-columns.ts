import { getOrCreate } from "@ottla/host";
import { escapeControlCharacters } from "@ottla/protocol";
import { type Advice, advice, option } from "./advice.ts";
import type { NamedCells } from "./csv-cells.ts";
import { InputError } from "./errors.ts";
import { type DecimalMark, EXACT_DIGITS, isExact, jsonNumber } from "./number-notation.ts";

/** What {@link NumberColumns.read} returns for a number whose decimal mark is unknown. */
export const AMBIGUOUS = Symbol("ambiguous");

const MARKS: readonly DecimalMark[] = [".", ","];
const WHOLE_NUMBER = /^-?(?:0|[1-9]\d{0,14})$/;
/** A number such as `1.200`: three digits follow its only separator, and the last is 0. */
const ROUND_THOUSANDS = /^-?[1-9]\d{0,2}([.,])\d\d0$/;

/** A number such as `3,4` or `101,102`, which may as well be a list of whole numbers. `3,05` and `1,050` are none. */
const LIST = /^-?\d+(?:,(?:0|[1-9]\d*))+$/;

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
  /** Whether all cells that are not numbers are amounts in another notation, such as `$1.50`. */
  areTextsFormattedNumbers: boolean;
  /** The first cell that is not a number, already quoted for a message, and its place in the input. */
  firstText: { readonly quoted: string; readonly place: string } | null;
  /** If all cells that are not numbers hold the same short text, such as `n/a`, this is that text. Otherwise it is null. */
  placeholder: string | null;
  /** The decimal marks with which all numbers of the column can be read. */
  marks: readonly DecimalMark[];
  /** The first number that has a point or a comma, and its place in the input. */
  firstWithMark: { readonly cell: string; readonly place: string } | null;
  /** Whether a number with a point or a comma cannot be a list. */
  hasSureNumber: boolean;
  hasWholeNumbers: boolean;
  /** The separator in a cell such as `1.200`; null if there is no such cell. */
  roundSeparator: string | null;
  /** The mark with which numbers were read so far. In a single pass, later rows may show that it was wrong. */
  usedMark: DecimalMark | null;
}

/**
 * Finds the CSV columns that contain only numbers and empty cells, and the decimal mark of each. `1.200` alone may be 1200 or 1.2. Then the
 * other numbers of its column decide, else those of the other columns, else commas between the columns stand for a decimal point.
 */
export class NumberColumns {
  readonly #columns = new Map<string, ColumnContent>();
  readonly #givenMark: DecimalMark | undefined;
  /** For each mark, the numeric columns that can be read only with it. */
  readonly #shownBy = { ".": new Set<ColumnContent>(), ",": new Set<ColumnContent>() };
  /** The marks that were seen in cells that cannot be lists. */
  readonly #sureMarks = new Set<DecimalMark>();
  #hasCommas = true;
  /** Spreadsheets put semicolons between the columns where the comma is the decimal mark. */
  #hasSemicolons = true;

  /** @param givenMark the decimal mark, if the user has named it */
  constructor(givenMark: DecimalMark | undefined) {
    this.#givenMark = givenMark;
  }

  /** The columns with only numbers so far. */
  get names(): string[] {
    return [...this.#columns.keys()].filter((column) => this.hasOnlyNumbers(column));
  }

  hasOnlyNumbers(column: string): boolean {
    return this.#columns.get(column)?.textCount === 0;
  }

  observe({ columns, cells, delimiter, place }: NamedCells): void {
    this.#hasCommas &&= delimiter === ",";
    this.#hasSemicolons &&= delimiter === ";";
    for (const [at, cell] of cells.entries()) {
      if (cell === "") continue;
      const content = getOrCreate(this.#columns, columns[at] ?? "", () => emptyColumn(this.#givenMark));
      observeCell(content, cell, place);
      const [mark, other] = content.marks;
      if (mark === undefined || other !== undefined) continue;
      if (looksNumeric(content)) this.#shownBy[mark].add(content);
      else this.#shownBy[mark].delete(content);
      if (looksNumeric(content) && (content.hasSureNumber || this.#hasSemicolons)) this.#sureMarks.add(mark);
    }
  }

  /** Reads a cell that has been observed.
   * @returns the number as JSON; null if the cell is no number */
  read(column: string, cell: string): string | null | typeof AMBIGUOUS {
    if (WHOLE_NUMBER.test(cell)) return cell;
    const content = this.#columns.get(column);
    if (content === undefined || MARKS.every((mark) => jsonNumber(cell, mark) === null)) return null;
    if (!/[.,]/.test(cell)) return cell;
    const mark = this.#markOf(content);
    if (mark === null || (content.usedMark ??= mark) !== mark) return AMBIGUOUS;
    return jsonNumber(cell, mark);
  }

  /** @throws InputError if a column with only numbers can be read in two ways */
  requireKnownMarks(): void {
    const list = this.#hasSemicolons ? null : this.#possibleList;
    if (list !== null)
      throw new InputError(
        advice`${list}, which may be a number or a list; add ${option("decimal", "point")} for numbers such as 1,200.50, or ${option("decimal", "comma")} for 1.200,50. A column that does not fit that notation stays text, and without ${option("numbers")} all columns do`,
      );
    for (const [column, content] of this.#columns)
      if (content.textCount === 0 && content.firstWithMark !== null && this.#markOf(content) === null)
        throw ambiguousNumberError(content.firstWithMark.place, column, content.firstWithMark.cell);
  }

  /** Describes the first cell that would become a number although its column may hold lists; null if there is none. */
  get #possibleList(): string | null {
    if (this.#givenMark !== undefined) return null;
    for (const [column, { textCount, firstWithMark, hasSureNumber }] of this.#columns)
      if (textCount === 0 && firstWithMark !== null && !hasSureNumber)
        return `${firstWithMark.place} has ${quoteShortened(firstWithMark.cell)} in column ${quoteShortened(column)}`;
    return null;
  }

  /** Null if the input does not show it. */
  #markOf({ marks, hasWholeNumbers, roundSeparator }: ColumnContent): DecimalMark | null {
    if (this.#givenMark !== undefined) return this.#givenMark;
    if (!marks.includes(",")) return ".";
    const shown = MARKS.filter((mark) => this.#shownBy[mark].size > 0);
    // Beside decimal points, "1,2" may well be a list.
    if (shown.length > 1) return null;
    if (!marks.includes(".")) return ",";
    const usual = this.#hasCommas ? "." : null;
    const mark = shown[0] ?? usual;
    if (mark !== null && mark !== usual && !this.#sureMarks.has(mark)) return null;
    // A program that writes 1.2 as 1.200 writes 950 as 950.000.
    return hasWholeNumbers && mark === roundSeparator ? null : mark;
  }

  /** The warnings about columns that may not get the type that the user expects. */
  get warnings(): (string | Advice)[] {
    const list = this.#possibleList;
    if (list === null) return this.#warningsOfStrings;
    return [
      advice`Hint: ${list}, which is stored as a number. If it is a list, leave out ${option("numbers")}; ${option("decimal", "comma")} or ${option("decimal", "point")} suppresses this hint\n`,
      ...this.#warningsOfStrings,
    ];
  }

  /** The warnings about columns that the user probably expects to become numbers, but that stay strings. */
  get #warningsOfStrings(): string[] {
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
      `Hint: to store a column as numbers, make each of its cells either empty, which is stored as null, or a number such as -12.5, with no leading zeros, no unit, the decimal mark of the other cells and at most ${EXACT_DIGITS} digits\n`,
    ];
  }
}

function emptyColumn(mark: DecimalMark | undefined): ColumnContent {
  return {
    numberCount: 0,
    textCount: 0,
    areTextsFormattedNumbers: true,
    firstText: null,
    placeholder: null,
    marks: mark === undefined ? MARKS : [mark],
    firstWithMark: null,
    hasSureNumber: false,
    hasWholeNumbers: false,
    roundSeparator: null,
    usedMark: null,
  };
}

function observeCell(content: ColumnContent, cell: string, place: string): void {
  if (WHOLE_NUMBER.test(cell)) {
    content.numberCount++;
    content.hasWholeNumbers = true;
    return;
  }
  const isFormatted = cell.length <= SHOWN_CHARACTERS_MAX && FORMATTED_NUMBER.test(cell);
  // An amount such as `3,50 €` stays a string, but it shows the decimal mark too.
  const digits = isFormatted ? cell.replaceAll(/[^-\d.,]/g, "") : cell;
  const marks = content.marks.filter((mark) => jsonNumber(digits, mark) !== null);
  const [mark] = marks;
  if (mark !== undefined) content.marks = marks;
  content.hasSureNumber ||= mark !== undefined && /[.,]/.test(cell) && !LIST.test(cell);
  if (mark !== undefined && isExact(jsonNumber(cell, mark))) {
    content.numberCount++;
    if (/[.,]/.test(cell)) content.firstWithMark ??= { cell, place };
    content.roundSeparator ??= ROUND_THOUSANDS.exec(cell)?.[1] ?? null;
    return;
  }
  const isRepeated = content.textCount === 0 ? cell.length <= SHOWN_CHARACTERS_MAX : cell === content.placeholder;
  content.placeholder = isRepeated ? cell : null;
  content.textCount++;
  content.areTextsFormattedNumbers &&= isFormatted;
  content.firstText ??= { quoted: quoteShortened(cell), place };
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
export function quoteShortened(text: string): string {
  const shown = text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}…` : text;
  return escapeControlCharacters(JSON.stringify(shown));
}

export function ambiguousNumberError(place: string, column: string, cell: string): InputError {
  return new InputError(
    advice`${place} has ${quoteShortened(cell)} in column ${quoteShortened(column)}, and the input does not show clearly which decimal mark it uses; add ${option("decimal", "point")} for numbers such as 1,200.50, or ${option("decimal", "comma")} for 1.200,50`,
  );
}
