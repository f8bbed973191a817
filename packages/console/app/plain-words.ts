// The node words its messages for the HTTP API, with error codes and the names of parameters. The console has fields with labels instead.

/** The label of the field for each parameter. */
const labels: Readonly<Record<string, string>> = {
  columns: "Names of the columns",
  decimal: "Decimal mark",
  delimiter: "Delimiter",
  encode: "Validate and encode",
  encoding: "Encoding",
  force: "Force",
  format: "Format",
  "header-row": "The first row is a header row",
  "key-column": "Column with the keys",
  numbers: "Store columns of numbers as numbers",
  timestamps: "Timestamps",
};
const NAME = `(${Object.keys(labels).join("|")})`;
/** Text in quotes is the user's own, so it is matched first and stays. */
const QUOTED = /"(?:[^"\\]|\\.)*"/.source;
const WITH_VALUE = new RegExp(`${QUOTED}|(?<=^|\\s)${NAME}=([\\w,-]*\\w)`, "g");
/** Most names are ordinary words too, so they count only where the sentence tells the user to give them. */
const ALONE = new RegExp(`${QUOTED}|(?<=\\b(?:add|use|with|without|leave out) )${NAME}(?=$|[;.,]| to | and | or )|\\bheader-row\\b`, "g");

export function inPlainWords(message: string): string {
  return message
    .replaceAll(/ \[[A-Z]+(?:_[A-Z]+)+\]/g, "")
    .replaceAll(/use the option force, which Kafka's protocol lacks:/g, "tick “Force”, or run")
    .replaceAll(WITH_VALUE, (text, name?: string, value?: string) => (name === undefined ? text : `“${labels[name]}: ${value}”`))
    .replaceAll(ALONE, (text) => (text in labels ? `“${labels[text]}”` : text));
}
