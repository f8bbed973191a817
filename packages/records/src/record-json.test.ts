import { Readable } from "node:stream";
import type { ConsumerRecord } from "@ottla/client";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type InputFormat, inputRecords } from "./input.ts";
import { LineRanges } from "./line-ranges.ts";
import { recordJson, recordJsonPieces } from "./record-json.ts";

const asJson: InputFormat = {
  format: "json",
  keySeparator: undefined,
  csv: { columns: undefined, keyColumn: undefined, delimiter: undefined, hasQuotes: true, numbers: false },
  headers: [],
  partition: undefined,
  encoding: undefined,
  lines: new LineRanges(),
};

function recordOf(value: Uint8Array | null, key: Uint8Array | null = null): ConsumerRecord {
  return { topic: "orders", partition: 0, offset: 1, timestamp: 2, leaderEpoch: 0, key, value, headers: [] };
}

test.each([
  ['{"id":9007199254740993}', '{"id":9007199254740993}'],
  ["1.10", "1.10"],
  ["tea", '"tea"'],
  ['"tea"', '"\\"tea\\""'],
  ["null", '"null"'],
  ['{"\\u0062ase64":"AA=="}', String.raw`"{\"\\u0062ase64\":\"AA==\"}"`],
  ["{open", '"{open"'],
  ['{"base64":"AA=="}', '"{\\"base64\\":\\"AA==\\"}"'],
])("the value %s is shown as %s", (value, shown) => {
  expect(recordJson(recordOf(Buffer.from(value)))).toBe(
    `{"topic":"orders","partition":0,"offset":1,"timestamp":2,"key":null,"value":${shown}}`,
  );
});

test.each(['{\n  "id": 1\n}', '{"id":1}\n', ' {"id":1}'])("the value %j stays JSON, in one line with the stored text", (valueText) => {
  const line = recordJson(recordOf(Buffer.from(valueText)));
  expect(line).not.toContain("\n");
  expect(JSON.parse(line)).toMatchObject({ value: { id: 1 }, valueText });
});

test("whatever is read can be written again", { tags: "slow" }, async () => {
  const whitespace = fc.string({ unit: fc.constantFrom(" ", "\t", "\r", "\n"), maxLength: 2 });
  const bytes = fc.oneof(
    fc.json().map((text) => Buffer.from(text)),
    fc
      .tuple(whitespace, fc.jsonValue(), whitespace, whitespace)
      .map(([before, value, indent, after]) => Buffer.from(`${before}${JSON.stringify(value, null, indent)}${after}`)),
    fc.string({ unit: "binary" }).map((text) => Buffer.from(text)),
    fc.uint8Array().map((array) => Buffer.from(array)),
    fc.constant(null),
  );
  await fc.assert(
    fc.property(bytes, bytes, async (key, value) => {
      const source = { name: "a line", bytes: Readable.from([Buffer.from(`${recordJson(recordOf(value, key))}\n`)]) };
      for await (const { record } of inputRecords([source], asJson, new AbortController().signal, () => {})) {
        const written = (content: string | Uint8Array | null | undefined): Buffer | null =>
          content === null || content === undefined ? null : Buffer.from(content as string);
        expect(written(record.key)).toEqual(key);
        expect(written(record.value)).toEqual(value);
      }
    }),
  );
});

test("a huge record comes in small pieces, which together have all its fields", { tags: "slow" }, () => {
  const text = "\0\u20ac\u{1f600}a".repeat(300_000);
  const binary = Buffer.alloc(2_000_000, 0xff);
  const valueText = `${JSON.stringify({ text })}\n`;
  const headers = [{ key: text, value: binary }];
  const pieces = [...recordJsonPieces({ ...recordOf(Buffer.from(valueText), Buffer.from(text)), headers })];
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(1 << 20);
  expect(JSON.parse(pieces.join(""))).toMatchObject({
    key: text,
    value: { text },
    valueText,
    headers: [[text, { base64: binary.toString("base64") }]],
  });
});
