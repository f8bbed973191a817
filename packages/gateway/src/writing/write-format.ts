import { limits } from "@ottla/protocol";
import {
  checkedDelimiter,
  checkedEncoding,
  type Encoding,
  encodingOf,
  type InputFormat,
  LineRanges,
  unescape,
  UsageError,
} from "@ottla/records";
import { Parameters } from "../http/parameters.ts";

const parameterNames = [
  "format",
  "key-separator",
  "key-column",
  "columns",
  "delimiter",
  "quotes",
  "encoding",
  "lines",
  "partition",
  "numbers",
  "encode",
  "key-schema",
  "value-schema",
  "key-message",
  "value-message",
  "ids-in-headers",
  "dry-run",
];

/** What to do with the records of a request.
 * @throws UsageError */
export function writeOptionsOf(query: URLSearchParams): { encoding: Encoding | null; isDryRun: boolean } {
  const given = new Parameters(query, parameterNames, ["header"]);
  const encoding = encodingOf({
    encode: given.flag("encode"),
    keySchema: given.text("key-schema"),
    valueSchema: given.text("value-schema"),
    keyMessage: given.text("key-message"),
    valueMessage: given.text("value-message"),
    idsInHeaders: given.flag("ids-in-headers"),
  });
  return { encoding, isDryRun: given.flag("dry-run") === true };
}

/** How to read the body of a request that writes records.
 * @param type its content type, in lower case
 * @throws UsageError */
export function formatOf(query: URLSearchParams, type: string): InputFormat {
  // These types say whether keys and values are base64, Avro or JSON. Ignoring that would store other bytes than the sender means.
  if (/^application\/vnd\.kafka\b/.test(type))
    throw new UsageError(
      `The content type ${type} belongs to Kafka's REST Proxy, whose encodings this API does not have; send the records as application/json, with bytes as {"base64":"…"}: [{"key":"7","value":{"id":1}}]`,
    );
  const given = new Parameters(query, parameterNames, ["header"]);
  const formats = ["json", "json-values", "line", "csv"] as const;
  const byType = /^text\/(?:csv|tab-separated-values)/.test(type) ? "csv" : type.startsWith("text/plain") ? "line" : "json";
  const format = formats.find((each) => each === (given.text("format") ?? byType));
  if (format === undefined)
    throw new UsageError(`format is ${JSON.stringify(given.text("format"))}; it must be one of ${formats.join(", ")}`);
  const [separator, delimiter, lines] = [given.text("key-separator"), given.text("delimiter"), given.text("lines")];
  // The charset of a text/* type serves as the encoding, unless it is UTF-8. With no encoding set, the body may also contain bytes that are
  // not valid text.
  const charset = /^text\/.*;\s*charset="?(?!utf-?8\b)([^\s;"]+)/.exec(type)?.[1];
  const encoding = given.text("encoding") ?? charset;
  const headers = given.texts("header");
  if (headers.length > limits.recordHeaders)
    throw new UsageError(`header is given ${headers.length} times; a record may have at most ${limits.recordHeaders} headers`);
  return {
    format,
    isDefault: given.text("format") === undefined,
    keySeparator: separator === undefined ? undefined : unescape(separator),
    csv: {
      columns: given.text("columns")?.split(","),
      keyColumn: given.text("key-column"),
      delimiter: delimiter === undefined ? undefined : checkedDelimiter(unescape(delimiter)),
      hasQuotes: given.flag("quotes") ?? true,
      numbers: numbersOf(given, format),
    },
    headers: headers.map((text) => {
      const at = text.indexOf("=");
      if (at < 1) throw new UsageError(`header is ${JSON.stringify(text)}; it must have the form name=value`);
      return [text.slice(0, at), text.slice(at + 1)] as const;
    }),
    partition: given.integer("partition", 0),
    encoding: encoding === undefined ? undefined : checkedEncoding("encoding", encoding),
    lines: lines === undefined ? new LineRanges() : LineRanges.parse("lines", lines),
  };
}

function numbersOf(given: Parameters, format: InputFormat["format"]): boolean | readonly string[] {
  const text = given.text("numbers");
  if (text === undefined || text === "false") return false;
  if (format !== "csv") throw new UsageError(`The parameter numbers works only with text/csv or format=csv, not with ${format}`);
  return text === "" || text === "true" ? true : text.split(",").map((name) => name.trim());
}
