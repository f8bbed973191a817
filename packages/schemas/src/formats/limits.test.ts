import { expect, test } from "vitest";
import { loadSchema } from "./json-schema/load.ts";
import { boundedValidator } from "./json-schema/validator.ts";
import { generateTypes, parseSchema } from "./parse.ts";

test("a check that takes too long is interrupted, and the next one works", { tags: "slow" }, () => {
  const text = JSON.stringify({ pattern: `${"[ab]{1000}".repeat(5)}c` });
  const validate = boundedValidator(loadSchema({ text, references: [] }), 50);
  const value = `${"a".repeat(500_000)}dc`;
  expect(() => validate(value, value.length)).toThrow("takes more than 50 ms");
  expect(validate("c", 3)).toContain("must match");
});

test("a small Protobuf record cannot stand for gigabytes of field names", () => {
  const text = `syntax = "proto3"; message A { repeated B b = 1; } message B { int32 z = 1 [json_name = "${"j".repeat(5000)}"]; }`;
  const schema = parseSchema({ type: "PROTOBUF", text, references: [] });
  const empty = (messages: number): Buffer => Buffer.alloc(2 * messages, Buffer.from([10, 0]));
  expect(JSON.parse(schema.toJson(empty(10), [0])).b).toHaveLength(10);
  expect(() => schema.toJson(empty(100_000), [0])).toThrow("the names in the value have more than");
});

test("an Avro doc brings neither control characters nor tags into generated types", () => {
  const text = JSON.stringify({ type: "record", name: "A", doc: "a\u001bb\u202e@ts-ignore", fields: [] });
  expect(generateTypes({ type: "AVRO", text, references: [] }).declarations).toContain("/** a b \\@ts-ignore */");
});
