import { Readable } from "node:stream";
import { InputError, type InputFormat, inputRecords, LineRanges } from "@ottla/records";
import { orRefused } from "../target.ts";
import { listOf, pumped } from "./pump.ts";
import type { CostTarget } from "./target.ts";

const CHUNK_BYTES = 64 << 10;
/** Later records would only repeat the same work. */
const MAX_RECORDS = 20_000;
/** Each record of a table repeats the column names. The gateway limits their total size, and is not part of this target. */
const MAX_TOTAL_BYTES = 256 << 20;

export const jsonSeeds: readonly string[] = [
  '[1,{},[[2]],"a\\n",{"k#":{"a":null}}, -1.5e3 ]',
  '{"key":"k","value":{"a":[{},1]},"headers":[["h",1],["i",{}]],"timestamp":1}\n\n{"value":{"base64":"AA=="},"headers":{"h#":1,"i":2}}\n',
  '{\n "records": [\n  {"value":1},\n  {"value":"\\u00e9"}\n ]\n}\n',
  '{"a":\n{"b":\n1}\n}\n',
];
export const csvSeeds: readonly string[] = [
  'a,c#,b\r\n1,"x ""y""\n",3\n,,\n\n \n4,5,6\n',
  'a\tc#\tb\n1\t"x\t"\ty"\n"\t2\t3\n\n',
  "sep=;\na; b\n1; \x01\n",
];

const formats = {
  json: {
    seeds: jsonSeeds,
    kept: [
      () => `[${"1,".repeat(4_000_000)}1]`,
      () => `{"value":[${"{},".repeat(5_000_000)}1]}`,
      () => `{"a":${"\n".repeat(2_000_000)}`,
      () => "[".repeat(100_000),
      () => `{"value":1,"headers":[${listOf(9000, (at) => `["h",${at}]`)}]}`,
    ],
  },
  csv: {
    seeds: csvSeeds,
    kept: [
      () => `a,b\n${",".repeat(8_000_000)}\n`,
      () => `${listOf(90_000, (at) => `c${at}`)}\n${listOf(90_000, () => "1")}\n`,
      () => `a,b\n${"x".repeat(15_000_000)}\n`,
      () => `a\n€${"\x01".repeat(15_000_000)}\n`,
      () => `a\tb\n${'a"\t"\n'.repeat(20_000)}`,
      () => `a\tb\nx${'"'.repeat(15_000_000)}\ty\n`,
    ],
  },
  line: { seeds: ["id,name\n1,Ann\r\n\n", '{\n "a": 1}\n', "\ufeffé\n"], kept: [] },
} as const;

/** What `ottla produce` and the HTTP API read, without sending it. */
export function recordTargets(): CostTarget[] {
  return (["json", "csv", "line"] as const).map((format) => ({
    name: `records-${format}`,
    kept: formats[format].kept,
    input: (draw, size) => pumped(formats[format].seeds, draw, size),
    run: (input) =>
      orRefused(
        () => readAll(format, Buffer.from(input.buffer, input.byteOffset, input.length)),
        (error) => error instanceof InputError,
      ),
  }));
}

async function readAll(name: InputFormat["format"], input: Buffer): Promise<void> {
  const format: InputFormat = {
    format: name,
    isDefault: true,
    keySeparator: undefined,
    csv: { columns: undefined, keyColumn: undefined, delimiter: undefined, hasQuotes: true, numbers: undefined },
    headers: [],
    partition: undefined,
    encoding: undefined,
    lines: LineRanges.parse("--lines", `1-${MAX_RECORDS}`),
    guard: { maxRecordBytes: 16 << 20, admit: () => {} },
  };
  const chunks = Array.from({ length: Math.ceil(input.length / CHUNK_BYTES) }, (_, at) =>
    input.subarray(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES),
  );
  const source = { name: "input", bytes: Readable.from(chunks) };
  let totalBytes = 0;
  // The producer would encode each value, which joins the pieces of a string.
  for await (const { record } of inputRecords([source], format, new AbortController().signal, () => {})) {
    totalBytes += Buffer.byteLength(record.value ?? "");
    if (totalBytes > MAX_TOTAL_BYTES) return;
  }
}
