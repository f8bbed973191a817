import { BoundedMap } from "@ottla/host";
import { limits } from "@ottla/protocol";
import { type Encoding, encodingOf, type InputFormat, inputFormatOf, UsageError } from "@ottla/records";
import { Parameters } from "../http/parameters.ts";
import { importParameters } from "./import-file.ts";

const parameterNames = [
  "format",
  "key-separator",
  "key-column",
  "columns",
  "header-row",
  "delimiter",
  "quotes",
  "encoding",
  "lines",
  "partition",
  "numbers",
  "decimal",
  "timestamps",
  "repartition",
  "encode",
  "key-schema",
  "value-schema",
  "key-message",
  "value-message",
  "ids-in-headers",
  "dry-run",
  "topic-id",
];

/** How to read the body of a request that writes records, and what to do with them. Requests share these objects. */
interface WriteOptions {
  readonly format: InputFormat;
  readonly encoding: Encoding | null;
  readonly isDryRun: boolean;
  readonly topicId: string | undefined;
}

/** A program sends the same parameters with each record, and checking them takes longer than parsing the record. */
const recentOptions = new BoundedMap<string, WriteOptions>(100);
const MAX_KEPT_CHARACTERS = 1000;

/** @param type the content type of the request, in lower case
 * @throws UsageError */
export function writeOptionsOf(query: URLSearchParams, type: string): WriteOptions {
  // The text of a query has no spaces.
  const key = `${query.toString()} ${type}`;
  let options = recentOptions.get(key);
  if (options === undefined) {
    options = parseOptions(query, type);
    if (key.length <= MAX_KEPT_CHARACTERS) recentOptions.set(key, options);
  }
  return options;
}

function parseOptions(query: URLSearchParams, type: string): WriteOptions {
  // These types say whether keys and values are base64, Avro or JSON. Ignoring that would store other bytes than the sender means.
  if (/^application\/vnd\.kafka\b/.test(type))
    throw new UsageError(
      `The content type ${type} belongs to Kafka's REST Proxy, whose encodings this API does not have; send the records as application/json, with bytes as {"base64":"…"}: [{"key":"7","value":{"id":1}}]`,
    );
  const given = new Parameters(query, query.has("import") ? [...parameterNames, ...importParameters] : parameterNames, ["header"]);
  const byType = /^text\/(?:csv|tab-separated-values)/.test(type) ? "csv" : type.startsWith("text/plain") ? "line" : "json";
  // The charset of a text/* type serves as the encoding, unless it is UTF-8. With no encoding set, the body may also contain bytes that are
  // not valid text.
  const charset = /^text\/.*;\s*charset="?(?!utf-?8\b)([^\s;"]+)/.exec(type)?.[1];
  const options = {
    format: given.text("format") ?? byType,
    keySeparator: given.text("key-separator"),
    keyColumn: given.text("key-column"),
    columns: given.text("columns"),
    headerRow: given.flag("header-row"),
    delimiter: given.text("delimiter"),
    quotes: given.flag("quotes"),
    numbers: numbersOf(given.text("numbers")),
    decimal: given.text("decimal"),
    repartition: given.flag("repartition"),
    timestamps: given.text("timestamps"),
    encoding: given.text("encoding") ?? charset,
    lines: given.text("lines"),
    encode: given.flag("encode"),
    keySchema: given.text("key-schema"),
    valueSchema: given.text("value-schema"),
    keyMessage: given.text("key-message"),
    valueMessage: given.text("value-message"),
    idsInHeaders: given.flag("ids-in-headers"),
  };
  const encoding = encodingOf(options);
  const chosen = inputFormatOf(options, encoding !== null, (name) => name);
  const headers = given.texts("header");
  if (headers.length > limits.recordHeaders)
    throw new UsageError(`header is given ${headers.length} times; a record may have at most ${limits.recordHeaders} headers`);
  const format = {
    ...chosen,
    isDefault: given.text("format") === undefined,
    // A response has no hint about numeric columns.
    csv: { ...chosen.csv, numbers: chosen.csv.numbers ?? false },
    headers: headers.map((text) => {
      const at = text.indexOf("=");
      if (at < 1) throw new UsageError(`header is ${JSON.stringify(text)}; it must have the form name=value`);
      return [text.slice(0, at), text.slice(at + 1)] as const;
    }),
    partition: given.integer("partition", 0),
    // Each request sets its own in a copy. V8 copies an object much faster if the copy gains no property.
    guard: undefined,
  };
  return { format, encoding, isDryRun: given.flag("dry-run") === true, topicId: given.text("topic-id") };
}

function numbersOf(text: string | undefined): InputFormat["csv"]["numbers"] {
  if (text === undefined) return undefined;
  if (text === "false") return false;
  return text === "" || text === "true" ? true : text.split(",").map((name) => name.trim());
}
