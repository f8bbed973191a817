import { expect, test } from "vitest";
import { compareLines, schemaLines } from "./schema-lines.ts";

const record = (names: readonly string[]): string =>
  JSON.stringify({ type: "record", name: "Order", fields: names.map((name) => ({ name, type: "string" })) });
const numbered = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix}${at}`);

test("JSON is indented without changing a number, a string or the order of keys", () => {
  const doc = JSON.stringify('a "b", {c}: \\');
  expect(schemaLines(`{"2":{"default":9223372036854775807},"1":[],"doc":${doc}}`)).toEqual([
    "{",
    '  "2": {"default": 9223372036854775807},',
    '  "1": [],',
    `  "doc": ${doc}`,
    "}",
  ]);
});

test("Protobuf, and JSON that is nested too deeply, stay as they are", () => {
  expect(schemaLines("message A {\r\n  string id = 1;\r\n}\n")).toEqual(["message A {", "  string id = 1;", "}"]);
  const deep = "[".repeat(1000) + "]".repeat(1000);
  expect(schemaLines(deep)).toEqual([deep]);
});

test("a field that is added to a large schema is one line, with a few lines around it", { tags: "slow" }, () => {
  const names = numbered("field", 10_000);
  const parts = compareLines(schemaLines(record(names)), schemaLines(record([...names, "note"])));
  expect(parts?.filter(({ kind }) => kind !== "same")).toEqual([
    { kind: "skipped", count: 10_000 },
    { kind: "added", lines: ['    {"name": "note", "type": "string"}'] },
  ]);
});

test("a comparison returns null when too many lines differ", { tags: "slow" }, () => {
  expect(compareLines(numbered("a", 10_000), numbered("b", 10_000))).toBeNull();
});
