// The options of `ottla produce` that say how to read its input. The HTTP API takes them as parameters, with the same rules.
import { advice, type Advice, option } from "./advice.ts";
import { checkedDelimiter } from "./csv-layout.ts";
import type { EncodingOptions } from "./encoding.ts";
import { UsageError } from "./errors.ts";
import { unescape } from "./escapes.ts";
import type { InputFormat } from "./input.ts";
import { LineRanges } from "./line-ranges.ts";
import { checkedEncoding } from "./text-encoding.ts";

export const inputFormats = ["line", "json", "json-records", "json-values", "csv"] as const;

/** As the user has written them. An option that is not given is undefined. */
export interface InputOptions extends EncodingOptions {
  readonly format: string;
  readonly keySeparator?: string | undefined;
  readonly keyColumn?: string | undefined;
  readonly columns?: string | undefined;
  readonly headerRow?: boolean | undefined;
  readonly delimiter?: string | undefined;
  readonly quotes?: boolean | undefined;
  readonly numbers?: InputFormat["csv"]["numbers"];
  readonly decimal?: string | undefined;
  readonly timestamps?: string | undefined;
  readonly repartition?: boolean | undefined;
  readonly encoding?: string | undefined;
  readonly lines?: string | undefined;
}

/**
 * Rejects options that would be ignored, because their user expects a result that will not come.
 * @param given by name, the values of the options that have no effect; undefined for those that are not given. Turning off what does
 *   not happen anyway is harmless, so false counts as not given
 * @param reason continues "The option has no effect"
 * @throws UsageError
 */
export function rejectWithoutEffect(given: Readonly<Record<string, unknown>>, reason: string | Advice): void {
  const name = Object.keys(given).find((each) => given[each] !== undefined && given[each] !== false);
  if (name !== undefined) throw new UsageError(advice`${option(name)} has no effect ${reason}`);
}

/** @param encodes whether the records are then encoded by schema
 * @param spelled how the user writes the option of a name
 * @throws UsageError for a wrong value, and for an option that has no effect on this input */
export function inputFormatOf(
  options: InputOptions,
  encodes: boolean,
  spelled: (name: string) => string,
): Omit<InputFormat, "headers" | "partition"> {
  const { keySeparator, keyColumn, columns, headerRow, delimiter, quotes, numbers, repartition, encoding, lines } = options;
  const format = choice("format", options.format, inputFormats);
  const decimal = options.decimal === undefined ? undefined : choice("decimal", options.decimal, ["point", "comma"]);
  const timestamps = options.timestamps === undefined ? undefined : choice("timestamps", options.timestamps, ["now", "keep"]);
  const needs = (wanted: string): Advice => advice`with ${option("format", format)}; it needs ${option("format", wanted)}`;
  const mayHaveRecords = format === "json" || format === "json-records";
  if (format !== "csv")
    rejectWithoutEffect({ columns, "header-row": headerRow, "key-column": keyColumn, delimiter, quotes, numbers, decimal }, needs("csv"));
  if (format !== "line") rejectWithoutEffect({ "key-separator": keySeparator }, needs("line"));
  if (!mayHaveRecords) rejectWithoutEffect({ timestamps: timestamps === "keep" }, needs("json"));
  if (!encodes && !numbers) rejectWithoutEffect({ decimal }, advice`without ${option("numbers")} or ${option("encode")}`);
  if (!mayHaveRecords && keySeparator === undefined && keyColumn === undefined)
    rejectWithoutEffect(
      { "key-schema": options.keySchema, "key-message": options.keyMessage },
      advice`on records without keys; name the keys with ${option(format === "csv" ? "key-column" : "key-separator")}`,
    );
  if (format === "csv" && headerRow === false && columns === undefined)
    throw new UsageError(advice`A table without a header row needs the names of its columns, such as ${option("columns", "id,name")}`);
  return {
    format,
    keySeparator: keySeparator === undefined ? undefined : unescape(keySeparator),
    csv: {
      columns: columns?.split(","),
      hasHeaderRow: headerRow,
      keyColumn,
      delimiter: delimiter === undefined ? undefined : checkedDelimiter(unescape(delimiter)),
      hasQuotes: quotes ?? true,
      // A schema gives each cell the type of its field.
      numbers: encodes ? undefined : numbers,
      decimal: decimal && (decimal === "point" ? "." : ","),
    },
    timestamps,
    repartition,
    encoding: encoding === undefined ? undefined : checkedEncoding(spelled("encoding"), encoding),
    lines: lines === undefined ? new LineRanges() : LineRanges.parse(spelled("lines"), lines),
    encodes,
  };
}

function choice<const T extends string>(name: string, text: string, choices: readonly T[]): T {
  const chosen = choices.find((each) => each === text);
  if (chosen !== undefined) return chosen;
  throw new UsageError(advice`${option(name)} is ${JSON.stringify(text)}; it must be one of ${choices.join(", ")}`);
}
