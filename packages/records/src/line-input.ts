import { isUtf8 } from "node:buffer";
import { InputError } from "./errors.ts";
import { formatHint } from "./format-hint.ts";
import type { InputFormat, ParsedRecord, Reader, ReaderOptions } from "./input.ts";
import { type Line, lineLocation, splitLines } from "./lines.ts";
import { advice, option } from "./advice.ts";

/** Turns each line into a record, byte for byte. */
export function lineReader(
  { keySeparator, encoding, isDefault = false }: InputFormat,
  { maxRecordBytes, warnOnce, encodes }: ReaderOptions,
): Reader {
  const parse = (line: Line): ParsedRecord | null => {
    if (encodes && line.bytes.length === 0) return null;
    if (line.number === 1 && encoding === undefined && line.bytes.includes(0))
      warnOnce(
        "encoding",
        advice`Warning: ${lineLocation(line)} has zero bytes; if it is text, name its encoding, such as ${option("encoding", "utf-16le")}\n`,
      );
    else if (!encodes && !isUtf8(line.bytes))
      warnOnce(
        "encoding",
        advice`Warning: ${lineLocation(line)} is not UTF-8 and is stored byte for byte; if it is text, name its encoding, such as ${option("encoding", "windows-1252")}\n`,
      );
    return keySeparator === undefined ? { value: line.bytes } : parseKeyed(line, keySeparator);
  };
  const suggestFormat = (first: Line, second?: Line): void => {
    const hint = formatHint(first.source, first.bytes, second?.bytes);
    if (hint !== null) warnOnce("format", hint);
  };
  return async function* read(source, text) {
    let isExamined = !isDefault || encodes || keySeparator !== undefined;
    /** The first line that is not empty. */
    let first: Line | undefined;
    for await (const line of splitLines(source, text, maxRecordBytes)) {
      if (!isExamined && line.bytes.length > 0) {
        isExamined = first !== undefined;
        if (first === undefined) first = line;
        else suggestFormat(first, line);
      }
      yield { line: line.number, parse: () => parse(line) };
    }
    if (!isExamined && first !== undefined) suggestFormat(first);
  };
}

function parseKeyed(line: Line, separator: string): ParsedRecord | null {
  const { bytes } = line;
  if (bytes.length === 0) return null;
  const at = bytes.indexOf(separator);
  if (at < 0) throw new InputError(`${lineLocation(line)} has no key separator "${separator}"; every line needs key${separator}value`);
  return { key: bytes.subarray(0, at), value: bytes.subarray(at + Buffer.byteLength(separator)) };
}
