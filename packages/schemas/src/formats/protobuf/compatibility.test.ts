import { expect, test } from "vitest";
import type { ParsedSchema } from "../schema.ts";
import { parseProtobuf } from "./protobuf-schema.ts";
import { scalars } from "./scalars.ts";

function parse(text: string, imported = ""): ParsedSchema {
  return parseProtobuf({ type: "PROTOBUF", text, references: [{ name: "a.proto", text: imported }] });
}

const others = "message A {} message B {} message Entry { optional string k = 1; optional int64 v = 2; } enum E { X = 0; }";
const proto3 = (fields: string): string => `syntax = "proto3"; message M { ${fields} } ${others}`;
const proto2 = (fields: string): string => `message M { ${fields} } ${others}`;
const reasons = (reader: string, writer: string): string[] =>
  parse(reader)
    .incompatibilities(parse(writer), "STRICT")
    .map(({ message }) => message);

test.each([
  ["int32 a = 1; string added = 2;", "int32 renamed = 1; bool removed = 3;"],
  ["int64 a = 1; E b = 2; bytes c = 3; bytes d = 4;", "bool a = 1; uint32 b = 2; string c = 3; A d = 4;"],
  ["string a = 1; repeated int32 b = 2; optional int32 c = 3;", "repeated string a = 1; int32 b = 2; int32 c = 3;"],
  ["oneof o { int32 a = 1; int32 added = 2; }", "int32 a = 1;"],
  ["int32 a = 1; int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }"],
  ["map<string, int32> a = 1;", "repeated Entry a = 1;"],
])("{ %s } reads { %s }", (reader, writer) => {
  expect(reasons(proto3(reader), proto3(writer))).toEqual([]);
});

test.each([
  [
    proto3("string price = 1;"),
    proto3("sint32 price = 1;"),
    "The field M.price (number 1) is string for the reader and sint32 for the writer, which are encoded differently. Keep the type, or add a field with a new number and reserve this one. These types can replace each other: sint32, sint64.",
  ],
  [proto3("A a = 1;"), proto3("B a = 1;"), "which are different messages"],
  [proto3("int32 a = 1;"), proto3("repeated int32 a = 1;"), "a list of numbers cannot be read as one number"],
  [proto3("map<string, A> a = 1;"), proto3("map<int32, A> a = 1;"), "is map<string, A> for the reader and map<int32, A> for the writer"],
  [
    proto3("oneof o { int32 a = 1; int32 b = 2; }"),
    proto3("int32 a = 1; int32 b = 2;"),
    "M.b (number 2) is in the reader's oneof o with a",
  ],
  [proto2("required int32 a = 1;"), proto2(""), "is required for the reader, and the writer does not have it. Make it optional."],
  [proto2("required int32 a = 1;"), proto2("optional int32 a = 1;"), "the writer may leave it out"],
  [proto2("required F a = 1; enum F { P = 1; }"), proto2("required F a = 1; enum F { P = 1; Q = 2; }"), "the writer can set it to Q"],
  [proto3(""), proto3("message Inner {}"), "The writer has the message M.Inner and the reader does not"],
  ["package a; message M {}", "package b; message M {}", 'The package is "a" for the reader and "b" for the writer'],
])("an incompatible change is explained (%#)", (reader, writer, reason) => {
  expect(reasons(reader, writer)).toEqual([expect.stringContaining(reason)]);
});

test("a change in an imported message counts", () => {
  const text = 'import "a.proto"; message M { optional A a = 1; }';
  const [reader, writer] = ["string", "int32"].map((type) => parse(text, `message A { optional A a = 1; optional ${type} id = 2; }`));
  expect(writer && reader?.incompatibilities(writer, "STRICT")).toMatchObject([{ path: "A.id" }]);
});

interface Field {
  readonly label: string;
  readonly type: string;
  readonly number: number;
}

/** "AQ==" is a string and also the base64 of a byte that is valid UTF-8. */
const samples = new Map<string, unknown>([
  ...scalars.map(
    ({ name, typeScript }) => [name, typeScript === "boolean" ? true : name === "string" || name === "bytes" ? "AQ==" : 1] as const,
  ),
  ["A", {}],
  ["E", "Y"],
]);

test.each([1, 2, 3, 4])(
  "a reader that is called compatible gets every field that both schemas have (seed %i)",
  { tags: "slow" },
  (seed) => {
    let state = seed * 7919;
    const pick = <T>(choices: readonly T[]): T => choices[(state = (state * 48_271) % 2_147_483_647) % choices.length] as T;
    const types = [...samples.keys()];
    const labels = ["optional", "optional", "repeated", "required", "map", "oneof", "oneof", "absent"];

    function schemaOf(fields: readonly Field[], syntax: string): ParsedSchema {
      const lines = (wanted: (label: string) => boolean): string =>
        fields
          .filter(({ label }) => label !== "absent" && wanted(label))
          .map(({ label, type, number }) => {
            const rule = label === "oneof" ? "" : label === "required" && syntax === "proto3" ? "optional" : label;
            return `${label === "map" ? `map<string, ${type}>` : `${rule} ${type}`} f${number} = ${number};`;
          })
          .join(" ");
      const oneof = lines((label) => label === "oneof");
      const body = `${lines((label) => label !== "oneof")} ${oneof && `oneof o { ${oneof} }`} message A {}`;
      return parse(`syntax = "${syntax}"; message M { ${body} } enum E { X = 0; Y = 1; }`);
    }

    const verdicts = { compatible: 0, incompatible: 0 };
    for (let round = 0; round < 100; round++) {
      const written = [1, 2, 3].map((number): Field => ({ label: pick(labels), type: pick(types), number }));
      const read = written.map((field) => pick([field, field, { ...field, label: pick(labels) }, { ...field, type: pick(types) }]));
      const [writer, reader] = [schemaOf(written, pick(["proto2", "proto3"])), schemaOf(read, pick(["proto2", "proto3"]))];
      const same = parse(parse(writer.normalized()).serialized?.() ?? "");
      expect(same.incompatibilities(writer, "STRICT"), writer.text).toEqual([]);
      expect(same.recordName([0, written.filter(({ label }) => label === "map").length])).toBe("M.A");
      if (reader.incompatibilities(writer, "STRICT").length > 0) {
        verdicts.incompatible++;
        continue;
      }
      verdicts.compatible++;
      const chosen = pick(written.filter(({ label }) => label === "oneof"));
      const full = written.filter((field) => field.label !== "absent" && (field.label !== "oneof" || field === chosen));
      for (const set of [full, full.filter(({ label }) => label === "required")]) {
        const value = set.map(({ label, type, number }) => {
          const sample = samples.get(type);
          return [`f${number}`, label === "repeated" ? [sample, sample] : label === "map" ? { key: sample } : sample];
        });
        const json = reader.toJson(writer.fromJson(JSON.stringify(Object.fromEntries(value)), [0]), [0]);
        for (const { number } of set.filter(({ number }) => read[number - 1]?.label !== "absent"))
          expect(json, `${writer.text}${reader.text}`).toMatch(
            new RegExp(`"f${number}":(\\[|\\{"key":)?(1|"1"|true|"Y"|"[\\w=]*"|\\{\\})`),
          );
      }
    }
    expect(Math.min(verdicts.compatible, verdicts.incompatible)).toBeGreaterThan(20);
  },
);
