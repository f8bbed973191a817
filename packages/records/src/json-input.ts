import { isUtf8 } from "node:buffer";
import { visit } from "jsonc-parser";
import { InputError } from "./errors.ts";
import type { UnparsedRecord, ParsedRecord } from "./input.ts";
import { inOneLine, splitJson } from "./json-parts.ts";
import { type Line, MAX_LINE_BYTES, lineLocation, splitLines } from "./lines.ts";

/** An object with any of these fields is taken for a whole record, and not for the value of a record. */
const identifyingFields = new Set(["value", "key", "headers", "partition", "timestamp", "topic", "offset", "leaderEpoch"]);
/** All fields that a record may have. `deliverAt` is the time at which share groups deliver the record. */
const recordFields = new Set([...identifyingFields, "deliverAt"]);

/** Reads one JSON object per line, or a single JSON array of objects. Accepts everything that `ottla consume --format json` prints.
 * An object is either a whole record, such as `{"key": …, "value": …}`, or only the value of a record.
 * @param kind "value" if all objects are values. If undefined, the first object decides for all of them */
export function jsonReader(kind: "value" | undefined): (source: string, text: AsyncIterable<Buffer>) => AsyncIterable<UnparsedRecord> {
  let decided: "record" | "value" | undefined = kind;
  return (source, text) =>
    readJson(source, text, (line) => {
      decided ??= isBareValue(parse(utf8Of(line.bytes, lineLocation(line)), line)) ? "value" : "record";
      return decided === "record" ? parseRecord(line) : parseValue(line);
    });
}

/** Whether `parsed` is a non-empty object that has none of the {@link identifyingFields}. */
function isBareValue(parsed: unknown): boolean {
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) return false;
  const names = Object.keys(parsed);
  return names.length > 0 && !names.some((name) => identifyingFields.has(name));
}

async function* readJson(
  source: string,
  text: AsyncIterable<Buffer>,
  parseLine: (line: Line) => ParsedRecord,
): AsyncIterable<UnparsedRecord> {
  const entry = (line: Line): UnparsedRecord => ({ line: line.number, parse: () => (isBlank(line) ? null : parseLine(line)) });
  // The first loop handles the first line that is not blank. If that line begins with "[", the whole input is one list, and `itemsOf` reads all of it.
  // Otherwise each line holds one object, and the second loop reads the remaining lines.
  const lines = splitLines(source, text)[Symbol.asyncIterator]();
  for (let next = await lines.next(); next.done !== true; next = await lines.next()) {
    const line = next.value;
    if (isBlank(line)) continue;
    if (line.bytes.toString("latin1", 0, 64).trimStart().startsWith("[")) yield* (await itemsOf(line, lines)).map(entry);
    else yield entry(line);
    break;
  }
  for await (const line of { [Symbol.asyncIterator]: () => lines }) yield entry(line);
}

const jsonValuesHint = "To store each object itself as a value, use --format json-values";

function isBlank({ bytes }: Line): boolean {
  return bytes.every((byte) => byte === 0x20 || byte === 0x09 || byte === 0x0d);
}

/** Reads a JSON list that begins in the line `first` and goes to the end of the input. Returns each item as if it were a line of its own. */
async function itemsOf(first: Line, rest: AsyncIterator<Line>): Promise<Line[]> {
  const lines = [first.bytes];
  let length = first.bytes.length;
  for (let next = await rest.next(); next.done !== true; next = await rest.next()) {
    length += next.value.bytes.length + 1;
    if (length > MAX_LINE_BYTES)
      throw new InputError(
        `${lineLocation(first)} begins a list of more than ${MAX_LINE_BYTES} bytes; write one record per line, without [ and ]`,
      );
    lines.push(Buffer.from("\n"), next.value.bytes);
  }
  const text = utf8Of(Buffer.concat(lines), lineLocation(first));
  parse(text, first); // only checks the syntax
  // `splitJson` yields the items of a JSON array, or the members of an object, each with its original text and its line.
  return Array.from(splitJson(text), (part) => ({
    source: first.source,
    number: first.number + part.line,
    bytes: Buffer.from(part.text),
  }));
}

/** @throws InputError naming the line and what is wrong with it */
function parseValue(line: Line): ParsedRecord {
  const text = utf8Of(line.bytes, lineLocation(line));
  parse(text, line); // only checks the syntax
  return { value: inOneLine(text.trim()) };
}

/** @throws InputError naming the line and what is wrong with it */
function parseRecord(line: Line): ParsedRecord {
  const place = lineLocation(line);
  const text = utf8Of(line.bytes, place);
  const parsed = parse(text, line);
  if (typeof parsed !== "object" || parsed === null || !("value" in parsed))
    throw new InputError(
      `${place} has no "value"; with --format json every record is {"value": …, "key": …, "headers": [["name", "value"]], "partition": …, "timestamp": …}. ${jsonValuesHint}`,
    );
  const fields = new Map<string, unknown>(Object.entries(parsed));
  for (const name of fields.keys())
    if (!recordFields.has(name))
      throw new InputError(
        `${place} has an unknown field "${name}"; the known fields are ${[...recordFields].join(", ")}. ${jsonValuesHint}`,
      );
  // `JSON.parse` rounds long numbers, so a key, value or header that is not a string is stored as its original JSON text, which `jsonTextOf` finds.
  let fieldTexts: Map<string | null, string> | undefined;
  const jsonTextOf = (name: string) => (): string => {
    fieldTexts ??= new Map(Array.from(splitJson(text), (part) => [part.name, part.text]));
    return fieldTexts.get(name) ?? "";
  };
  const content = (name: string): Content => asContent(fields.get(name), jsonTextOf(name), `${place}: "${name}"`);
  return {
    value: content("value"),
    ...(fields.has("key") ? { key: content("key") } : {}),
    ...(fields.has("headers") ? { headers: asHeaders(fields.get("headers"), jsonTextOf("headers"), place) } : {}),
    ...(fields.has("partition") ? { partition: asWholeNumber("partition", fields.get("partition"), 0, place) } : {}),
    // In Kafka, -1 stands for a record without a timestamp.
    ...(fields.has("timestamp") ? { timestamp: asWholeNumber("timestamp", fields.get("timestamp"), -1, place) } : {}),
    ...(fields.has("deliverAt") ? { deliverAt: asWholeNumber("deliverAt", fields.get("deliverAt"), 0, place) } : {}),
  };
}

function utf8Of(bytes: Buffer, place: string): string {
  if (isUtf8(bytes)) return bytes.toString();
  throw new InputError(
    `${place} is not UTF-8, which JSON requires; name the encoding of the text, such as --encoding windows-1252, or write bytes as {"base64": …}`,
  );
}

/** Parses JSON text that begins at the given line.
 * @throws InputError naming the line of the first syntax error */
function parse(text: string, { source, number }: Line): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const place = lineLocation({ source, number: number + faultyLineOf(text) });
    // Node's message quotes the text around the error, including line breaks and indentation; collapse them.
    const fault = (error instanceof Error ? error.message : String(error)).replaceAll(/\s+/g, " ");
    throw new InputError(
      `${place} is not valid JSON: ${fault}; expected one record per line, or all records in one list: [{"value": …}, …]`,
    );
  }
}

/** The zero-based line of the first syntax error in invalid JSON. */
function faultyLineOf(text: string): number {
  let first: number | undefined;
  visit(text, { onError: (_code, _offset, _length, line) => void (first ??= line) }, { disallowComments: true });
  return first ?? 0;
}

type Content = string | Uint8Array | null;

/** Strings become their text and `{ "base64": … }` becomes bytes; any other value is stored as the JSON that was written. */
function asContent(value: unknown, jsonText: () => string, what: string): Content {
  if (value === null) return null;
  if (typeof value === "string") {
    if (/\p{Surrogate}/u.test(value))
      throw new InputError(`${what} has half of a surrogate pair (\\ud800 to \\udfff), which UTF-8 cannot express; write both halves`);
    return value;
  }
  if (typeof value === "object" && "base64" in value && typeof value.base64 === "string" && Object.keys(value).length === 1) {
    // Accepts the alphabets of base64 and base64url, with or without padding.
    if (!/^[\w+/-]*={0,2}$/.test(value.base64))
      throw new InputError(`${what} is not base64: ${JSON.stringify(value.base64)}; to store this JSON itself, write it as a string`);
    return Buffer.from(value.base64, "base64");
  }
  return jsonText();
}

function asWholeNumber(name: string, value: unknown, min: number, place: string): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= min) return value;
  throw new InputError(`${place}: "${name}" is ${JSON.stringify(value)}; expected a whole number from ${min} upwards`);
}

function asHeaders(value: unknown, jsonText: () => string, place: string): (readonly [string, Content])[] {
  // Header names may repeat and their order matters, so they are read from the JSON text and not from the parsed object.
  if (typeof value === "object" && value !== null && !Array.isArray(value))
    return Array.from(splitJson(jsonText()), ({ name, text }) => {
      const content: unknown = JSON.parse(text);
      return [name ?? "", asContent(content, () => text, `${place}: header "${name}"`)] as const;
    });
  if (!Array.isArray(value))
    throw new InputError(`${place}: "headers" is ${JSON.stringify(value)}; expected {"name": value} or a list of [name, value]`);
  return value.map((pair: unknown, at) => {
    if (!Array.isArray(pair) || pair.length !== 2 || typeof pair[0] !== "string")
      throw new InputError(`${place}: header ${JSON.stringify(pair)} is not a [name, value] pair`);
    const pairText = (): string => textAt(jsonText(), at);
    const valueText = (): string => textAt(pairText(), 1);
    return [pair[0], asContent(pair[1], valueText, `${place}: header "${pair[0]}"`)] as const;
  });
}

/** The original JSON text of the item at index `at` of a JSON array. */
function textAt(list: string, at: number): string {
  return [...splitJson(list)][at]?.text ?? "";
}
