import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { InputFormat } from "./input.ts";
import { json, readInput } from "./input.test.kit.ts";
import { LineRanges } from "./line-ranges.ts";

const onlyLines = (lines: string): InputFormat => ({ ...json, lines: LineRanges.parse("--lines", lines) });

test("numbers, strings and lists are values", async () => {
  expect((await readInput(json, '[1, 2.50, "three", [4], null]')).values).toEqual(["1", "2.50", '"three"', "[4]", "null"]);
  expect((await readInput(json, "21.5\n22\n")).values).toEqual(["21.5", "22"]);
});

test("indented objects are read whole, one after the other, as jq prints them", async () => {
  const text = '{\r\n  "id": 1,\r\n\r\n  "tags": [\r\n    "a b"\r\n  ]\r\n}\r\n\r\n{\n  "id": 2\n}';
  expect(await readInput(json, text)).toMatchObject({ values: ['{"id":1,"tags":["a b"]}', '{"id":2}'], lines: [1, 9] });
  expect((await readInput(json, '{\n "key": "k",\n "value": 1\n}\n')).records).toEqual([{ key: "k", value: "1" }]);
});

test("a fault in an indented object is named with the line of the object and its own", async () => {
  await expect(readInput(json, '{"id":1}\n{\n "id": 2,\n "name": Ann\n}')).rejects.toThrow(
    /line 2 is not valid JSON: .*\(line 4, byte 10\)/,
  );
});

test("skipping a line that was cut off does not skip the lines that could have continued it", async () => {
  expect((await readInput(onlyLines("2-"), '{"id":\n{"id":2}\n{"id":3}\n')).values).toEqual(['{"id":2}', '{"id":3}']);
  expect((await readInput(onlyLines("2-"), '{"id":\n{"id":2}\n')).values).toEqual(['{"id":2}']);
});

test("the records in the envelope of a REST proxy are stored one by one", async () => {
  const envelope = { records: [{ key: "k", value: 1 }, { value: { id: 2 } }] };
  const expected = [{ key: "k", value: "1" }, { value: '{"id":2}' }];
  expect(await readInput(json, JSON.stringify(envelope))).toMatchObject({ records: expected, hints: [] });
  expect((await readInput(json, JSON.stringify(envelope, null, 2))).lines).toEqual([3, 7]);
  expect((await readInput({ ...json, format: "json-values" }, JSON.stringify(envelope))).values).toEqual([JSON.stringify(envelope)]);
});

test.each(['{"records":[{"id":1}]}', '{"records":[{"value":1}],"page":2}', '{"records":[]}'])(
  "%s is one value, with a hint",
  async (text) => {
    expect(await readInput(json, text)).toMatchObject({ values: [text], hints: [expect.stringContaining('"records"')] });
  },
);

test.each([
  '{"sensor":"s0","value":0}',
  '{"timestamp":1700000000,"value":0,"topic":"sensor/a"}',
  '{"timestamp":1700000000,"value":"on"}',
  '{"timestamp":1700000000000,"value":21.5}',
  '{"timestamp":"2026-03-01T06:00:00Z","key":"door","value":"open"}',
  '{"key":"cpu","value":1,"timestamp":1700000000.5}',
  '{"key":"cpu","value":1,"timestamp":1700000000000000}',
  '{"topic":"kitchen","value":21.5}',
  '{"key":"a","level":3}',
  '{"partition":"/dev/sda1","value":93}',
  '{"headers":"accept: */*","value":1}',
  '{"headers":["id","name"],"value":1}',
  '{"offset":3,"value":1}',
  '{"timestamp":1700000000000,"message":"started"}',
])("the row %s of a plain file is stored whole", async (text) => {
  expect((await readInput(json, `${text}\n${text}`)).records).toEqual([{ value: text }, { value: text }]);
});

test.each(['{"value":"on","timestamp":1700000000000}', '{"topic":"orders","key":"k","value":1}'])(
  "%s may be a record or a value, so it is rejected until the format says which",
  async (text) => {
    await expect(readInput(json, text)).rejects.toThrow(/--format json-records.*--format json-values/);
    expect((await readInput({ ...json, format: "json-records" }, text)).values).toEqual([expect.stringMatching(/^(on|1)$/)]);
  },
);

test("a row that would lose its topic is rejected if the file began with a record", async () => {
  await expect(readInput(json, '{"value":1}\n{"topic":"kitchen","value":2}')).rejects.toThrow(/line 2.*--format json-values/);
});

test("after an exported record, a line that was added by hand is a record too", async () => {
  const text = '{"topic":"t","partition":0,"offset":0,"timestamp":5,"key":null,"value":1}\n{"topic":"t","value":2}';
  expect((await readInput(json, text)).values).toEqual(["1", "2"]);
});

test.each([
  ['{"value":1,"deliverAt":1790000000}', "Multiply it by 1000"],
  ['{"value":1,"timestamp":1790000000000}', "--format json-records"],
  ['{"key":"k","value":1,"haeders":{}}', '"haeders"'],
  ['{"value":{"to":"ann"},"deliver_at":1790000000000}', '"deliver_at"'],
  ['{"Key":"k","value":"on"}', '"Key"'],
  ['{"value":"on","header":{}}', '"header"'],
])("%s gets one hint, however often it comes", async (text, hint) => {
  expect((await readInput(json, `${text}\n${text}`)).hints).toEqual([expect.stringContaining(hint)]);
});

test.each([
  '{"key":"k","value":1,"timestamp":1790000000000}',
  '{"sensor":"s0","value":0}',
  '{"topic":"t","offset":0,"timestamp":1790000000,"value":1}',
])("%s gets no hint", async (text) => expect((await readInput(json, text)).hints).toEqual([]));

test("valueText restores the white space of a value, unless the value was edited", async () => {
  const valueText = JSON.stringify('{\n "id": 1\n}\n');
  const text = `{"value":{"id":1},"valueText":${valueText}}\n{"value":{"id":2},"valueText":${valueText}}`;
  expect((await readInput(json, text)).values).toEqual(['{\n "id": 1\n}\n', '{"id":2}']);
});

test("an item that shares its line is named by its position", async () => {
  await expect(readInput(json, '[{"value":1},{"value":2},{"vaule":3}]')).rejects.toThrow("input, line 1, item 3");
});

test("however a list is laid out, the lines after any item are exactly the remaining items", { tags: "slow" }, async () => {
  const gaps = fc.array(fc.constantFrom("", " ", "\n", "\r\n", "\n\n"), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(gaps, fc.constantFrom("list", "envelope", "two envelopes"), fc.nat(), async (before, kind, drawn) => {
      const list = `[${before.map((gap, at) => `${gap}{"value":${before.at(-at)}${at}}`).join()}]`;
      const envelope = `{"records":${list}}\n`;
      const text = kind === "list" ? list : envelope.repeat(kind === "envelope" ? 1 : 2);
      const { values, lines } = await readInput(json, text);
      const stored = drawn % values.length;
      const rest = await readInput(onlyLines(`${(lines[stored - 1] ?? 0) + 1}-`), text);
      expect(rest.values).toEqual(values.slice(stored));
      expect((await readInput(onlyLines(String(lines[stored])), text)).values).toEqual([values[stored]]);
    }),
  );
});

test("a resumed input is read as its first value decides", async () => {
  const rows = ['{"id":1}', '{"key":"k","value":2}'];
  for (const text of [rows.join("\n"), `[${rows.join()}]`])
    expect(await readInput(onlyLines("2-"), text)).toMatchObject({ values: [rows[1]], hints: [expect.stringContaining("stored whole")] });
  await expect(readInput(onlyLines("2-"), rows.toReversed().join("\n"))).rejects.toThrow("line 2");
});

test("lines that end with a carriage return alone are named as the cause", async () => {
  await expect(readInput(json, '{"id":1}\r{"id":2}\r')).rejects.toThrow("save the file with LF or CRLF line ends");
});
