// The server's messages about a file name the options of `ottla produce`. The dialog has fields instead.

/** The label of each option's field. */
export const labels = {
  format: "Format",
  "key-column": "Column with the keys",
  delimiter: "Delimiter",
  columns: "Names of the columns",
  "header-row": "The first row is a header row",
  "no-quotes": "Quotes are ordinary characters",
  numbers: "Store columns of numbers as numbers",
  decimal: "Decimal mark",
  timestamps: "Timestamps",
  repartition: "Ignore the saved partitions",
  encode: "Validate and encode",
  encoding: "Encoding",
  lines: "Begin at line",
} as const;
export const NUMBER_COLUMNS_LABEL = "Only these columns";

/** The choices of each drop-down list, as pairs of the option's value and its title. */
export const choices = {
  format: [
    ["json", "JSON: a value on each line, or a list"],
    ["json-values", "JSON: each object is stored whole"],
    ["json-records", "JSON: each object has a key and a value"],
    ["csv", "CSV: each row becomes a JSON object"],
    ["line", "Text: each line is a record"],
  ],
  // UTF-8, and UTF-16 with a byte-order mark, are detected. Older Windows programs use the other encodings.
  encoding: [
    ["", "UTF-8 or UTF-16"],
    ["utf-16le", "UTF-16 without a byte-order mark"],
    ["windows-1252", "Windows, Western Europe"],
    ["windows-1250", "Windows, Central Europe"],
    ["windows-1251", "Windows, Cyrillic"],
    ["windows-1254", "Windows, Turkish"],
    ["shift_jis", "Japanese (Shift JIS)"],
    ["gbk", "Chinese (GBK)"],
    ["euc-kr", "Korean (EUC-KR)"],
  ],
  delimiter: [
    ["", "detect automatically"],
    [",", "comma"],
    [";", "semicolon"],
    ["\\t", "tab"],
    ["|", "vertical bar"],
  ],
  decimal: [
    ["", "detect automatically"],
    ["point", "point: 1,200.50"],
    ["comma", "comma: 1.200,50"],
  ],
  timestamps: [
    ["", "keep them, but stop if retention would delete a record"],
    ["now", "now"],
    ["keep", "keep them, even if retention deletes the records"],
  ],
} as const;

/** Replaces the server's marks for options, such as `⟦encoding=gbk⟧`, with the words of the dialog. */
export function inDialogWords(message: string): string {
  // Advice on how to silence a hint is for scripts.
  const shown = message.replace(/(?:, and|[;.]) ⟦[^⟧]*⟧(?: or ⟦[^⟧]*⟧)? suppresses this hint/, "");
  return shown.replaceAll(/⟦([\w-]+)(?:=([^⟧]*))?⟧/g, (_, name: string, value: string | undefined) => {
    const label = name === "numbers" && value !== undefined ? NUMBER_COLUMNS_LABEL : (labels as Record<string, string>)[name];
    if (label === undefined) return `--${name}${value === undefined ? "" : ` ${value}`} of the command ottla produce`;
    if (value === undefined) return `“${label}”`;
    const titles = new Map((choices as Record<string, readonly (readonly [string, string])[]>)[name]);
    return `“${titles.get(value) ?? (name === "lines" ? value.replace(/-$/, "") : value)}” under “${label}”`;
  });
}

/** Ends a message with a period, so that another can follow. */
export function asSentence(message: string): string {
  return message.replace(/^the file/, "The file").replace(/[^.?]$/, "$&.");
}
