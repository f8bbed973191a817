import { isUtf8 } from "node:buffer";
import { InputError } from "./errors.ts";
import type { ParsedRecord, Reader, ReaderOptions, UnparsedRecord } from "./input.ts";
import { rejectWithoutEffect } from "./input-options.ts";
import { type JsonDocument, jsonDocuments } from "./json-documents.ts";
import { inOneLine, jsonParts, jsonTypeOf } from "./json-parts.ts";
import { fieldsOf, jsonRecordParser, jsonValuesHint, shown } from "./json-record.ts";
import { shapeOf } from "./json-shape.ts";
import { type Line, lineFeedsIn, lineLocation, tooLongError } from "./lines.ts";
import { toolExportOf } from "./tool-exports.ts";
import { advice, option } from "./advice.ts";

type Reading = "values" | "records" | "guessed-records";

/** Parses the values of all sources of one input. */
interface ValueParser {
  readonly takesEnvelopes: boolean;
  onEnvelope(): void;
  parse(json: Buffer, place: string): ParsedRecord | null;
  skip(json: Buffer, place: () => string): void;
}

/**
 * Reads JSON values that each begin on a line of their own, or a single list of them. Accepts everything that `ottla consume --format json`
 * prints. A value is either a whole record, such as `{"key": …, "value": …}`, or only the value of a record.
 * @param format with "json", the first value decides for all of them, even if it is skipped, so that a resumed input is read as before
 */
export function jsonReader(format: "json" | "json-records" | "json-values", options: ReaderOptions): Reader {
  const { maxRecordBytes } = options;
  let decided: Reading | undefined = format === "json" ? undefined : format === "json-values" ? "values" : "records";
  const parseRecord = jsonRecordParser(options);
  /** The place of a skipped value that has decided, until the next value is parsed. */
  let skippedPlace: string | null = null;
  const hasValidEncoding = (json: Buffer): boolean => isUtf8(json) || (decided !== "values" && toolExportOf(json)?.tool === "kcat");
  const skip = (json: Buffer, place: () => string): void => {
    // A value that would have been rejected decides nothing.
    if (decided !== undefined || json.length > maxRecordBytes || !hasValidEncoding(json) || shapeOf(json).kind === "ambiguous") return;
    skippedPlace = place();
    decided = readingOf(json, skippedPlace, { ...options, warnOnce: () => {} });
  };
  const parse = (json: Buffer, place: string): ParsedRecord | null => {
    if (json.length > maxRecordBytes) throw tooLongError(place, maxRecordBytes);
    if (!hasValidEncoding(json))
      throw new InputError(
        advice`${place} is not UTF-8, which JSON requires; name the encoding of the text, such as ${option("encoding", "windows-1252")}, or write bytes as {"base64": …}`,
      );
    decided ??= readingOf(json, place, options);
    if (skippedPlace !== null && decided === "values" && shapeOf(json).kind !== "value")
      options.warnOnce(
        "shape",
        advice`Hint: each object is stored whole, because ${skippedPlace} is no record; if the later ones are records, use ${option("format", "json-records")}\n`,
      );
    skippedPlace = null;
    return decided === "values" ? { value: inOneLine(json.toString().trim()) } : parseRecord(json, place, decided === "guessed-records");
  };
  const parser = { takesEnvelopes: format !== "json-values", onEnvelope: () => void (decided ??= "records"), parse, skip };
  return (source, text) => entriesOf(source, text, parser);
}

function parseDocument(document: JsonDocument, parser: ValueParser): ParsedRecord | null {
  if (document.kind === "malformed") throw document.error();
  return document.kind === "blank" ? null : parser.parse(document.bytes, lineLocation(document));
}

/** This is no closure of its reader, because V8 builds a prototype and a hidden class for each generator function that is created. */
async function* entriesOf(source: string, text: AsyncIterable<Buffer>, parser: ValueParser): AsyncIterable<UnparsedRecord> {
  // Each item of a list counts as at least one line. Otherwise `--lines` could not tell apart the items that share a line.
  let counted = 0;
  /** How many more lines have been counted than the text has. */
  let extraLines = 0;
  // An envelope is looked for in the first value, and in later ones only if that was one.
  let mayBeEnvelope = parser.takesEnvelopes;
  for await (const document of jsonDocuments(source, text)) {
    let list = document.kind === "list" ? document.bytes : null;
    if (document.kind === "value" && mayBeEnvelope) {
      list = envelopedRecords(document.bytes);
      mayBeEnvelope = list !== null;
      if (mayBeEnvelope) parser.onEnvelope();
    }
    if (list === null) {
      counted = document.number + extraLines;
      const skipDocument = (): void => (document.kind === "value" ? parser.skip(document.bytes, () => lineLocation(document)) : undefined);
      yield { line: counted, parse: () => parseDocument(document, parser), skip: skipDocument };
      continue;
    }
    const extraLinesBefore = extraLines;
    for (const { json, number, item } of itemsOf(list, document)) {
      const sharesLine = number + extraLinesBefore <= counted;
      counted = sharesLine ? counted + 1 : number + extraLinesBefore;
      extraLines = counted - number;
      const place = (): string => `${lineLocation({ source, number })}${sharesLine ? `, item ${item}` : ""}`;
      yield { line: counted, sharesLine, place, parse: () => parser.parse(json, place()), skip: () => parser.skip(json, place) };
    }
  }
}

/** How to read an input that begins with this JSON.
 * @throws InputError if that is ambiguous; UsageError */
function readingOf(json: Buffer, place: string, { warnOnce, timestamps }: ReaderOptions): Reading {
  const shape = shapeOf(json);
  if (shape.kind === "ambiguous") {
    const effect = shape.field === "topic" ? "is ignored" : "becomes the record's timestamp, from which retention counts";
    throw new InputError(
      advice`${place} may be a record or your own data. With ${option("format", "json-records")}, its "value" is the record's value, and its "${shape.field}" ${effect}. ${jsonValuesHint}`,
    );
  }
  if (shape.kind !== "value") return shape.kind === "exported" ? "records" : "guessed-records";
  rejectWithoutEffect(
    { timestamps: timestamps === "keep" },
    advice`on ${place}, which is stored whole, as a value; records need ${option("format", "json-records")}`,
  );
  const suppression = advice`${option("format", "json-values")} suppresses this hint\n`;
  if (hasRecordsList(json))
    warnOnce(
      "shape",
      advice`Hint: ${place} has a list "records", but was stored as one record; to store each item as a record, send only the list. ${suppression}`,
    );
  if (shape.despite !== undefined)
    warnOnce(
      "shape",
      advice`Hint: each object is stored whole, because of ${shown(JSON.stringify(shape.despite))} in ${place}; if "value" is the value of a record, use ${option("format", "json-records")}. ${suppression}`,
    );
  return "values";
}

/** The items of a list within a document, each with the number of its line and its position in the list, from 1. */
function* itemsOf(list: Buffer, { bytes, number: firstLine }: Line): Generator<{ json: Buffer; number: number; item: number }, void> {
  let [number, item, countedTo] = [firstLine, 0, 0];
  for (const { json } of jsonParts(list)) {
    const start = json.byteOffset - bytes.byteOffset;
    number += lineFeedsIn(bytes, countedTo, start);
    countedTo = start;
    yield { json, number, item: ++item };
  }
}

/**
 * The list in `{"records":[{"value": …}, …]}`, as clients of REST proxies send it. Null if the JSON has anything else, which unwrapping
 * would lose, or if the first item is no whole record: such JSON may be a value itself.
 */
function envelopedRecords(json: Buffer): Buffer | null {
  const [only, other] = jsonParts(json);
  if (only?.name !== "records" || other !== undefined || jsonTypeOf(only.json) !== "list") return null;
  const [first] = jsonParts(only.json);
  if (first === undefined) return null;
  const { fields, unknown } = fieldsOf(first.json);
  const isRecord = fields.has("value") && unknown === null && (!fields.has("topic") || shapeOf(first.json).kind !== "value");
  return isRecord ? only.json : null;
}

function hasRecordsList(json: Buffer): boolean {
  if (jsonTypeOf(json) !== "object") return false;
  for (const part of jsonParts(json)) if (part.name === "records" && jsonTypeOf(part.json) === "list") return true;
  return false;
}
