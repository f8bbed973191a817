import { expect, test } from "vitest";

import { generateTypes, parseSchema } from "../parse.ts";
import type { SchemaSource } from "../schema.ts";
import { inferAvroSchema, inferJsonSchema } from "./infer.ts";

const source = (schema: unknown, references: Record<string, object> = {}): SchemaSource => ({
  type: "JSON",
  text: typeof schema === "string" ? schema : JSON.stringify(schema),
  references: Object.entries(references).map(([name, each]) => ({ name, text: JSON.stringify(each) })),
});
const parse = (schema: unknown, references?: Record<string, object>) => parseSchema(source(schema, references));

test("the text loses only its layout, and normalizing also sorts", () => {
  const schema = parse('{ "title": "A b", "required": ["b", "a"],\n "maximum": 9223372036854775807 }');
  expect(schema.text).toBe('{"title":"A b","required":["b","a"],"maximum":9223372036854775807}');
  expect(schema.normalized()).toBe('{"maximum":9223372036854775807,"required":["a","b"],"title":"A b"}');
  expect([schema.recordName([]), schema.defaultPolicy]).toEqual(["A b", "STRICT"]);
});

test.each([
  ["http://json-schema.org/draft-04/schema#", { items: [{ minimum: 0, exclusiveMinimum: true }], additionalItems: false }],
  ["http://json-schema.org/draft-06/schema#", { items: [{ exclusiveMinimum: 0 }], additionalItems: false }],
  ["https://json-schema.org/draft-07/schema", { items: [{ $ref: "#p" }], maxItems: 1, definitions: { p: { $id: "#p", minimum: 1 } } }],
  ["https://json-schema.org/draft/2019-09/schema", { items: [{ minimum: 1 }], unevaluatedItems: false }],
  [
    "https://json-schema.org/draft/2020-12/schema",
    { prefixItems: [{ $ref: "#/$defs/a~1b%20" }], items: false, $defs: { "a/b ": { minimum: 1 } } },
  ],
])("%s is validated by its own rules", ($schema, keywords) => {
  const schema = parse({ $schema, ...keywords });
  expect(schema.fromJson("[1]", []).length).toBe(3);
  expect(() => schema.fromJson("[0]", [])).toThrow('field "[0]" must be >');
  expect(() => schema.fromJson("[1,1]", [])).toThrow("does not fit");
});

test.each([
  ["{", "not JSON"],
  ["null", "not valid JSON Schema"],
  [{ properties: { a: { type: "text" } } }, "#/properties/a/type must be equal to one of the allowed values (array,"],
  [{ $schema: "http://json-schema.org/draft-03/schema#" }, "draft-03"],
  [{ $ref: "https://example.com/a.json" }, "never fetched"],
  [{ $ref: "file:///a.json" }, "never fetched"],
  [{ $ref: "#/definitions/__proto__", definitions: {} }, "does not lead to a schema"],
  [{ anyOf: [{ $ref: "#" }] }, "leads back to itself"],
  [{ pattern: "(" }, "not a valid regular expression"],
  [{ enum: Array.from({ length: 50_000 }, (_, index) => index) }, "more than 50000"],
])("an invalid schema is rejected with its reason (%#)", (schema, message) => {
  expect(() => parse(schema)).toThrow(message);
});

test("references are found by name or $id, and may have another draft", () => {
  const schema = parse(
    { $id: "https://example.com/order.json", properties: { a: { $ref: "money.json#/$defs/amount" }, b: { $ref: "urn:name" } } },
    {
      "money.json": { $schema: "https://json-schema.org/draft/2020-12/schema", $defs: { amount: { type: "number" } } },
      name: { $id: "urn:name", type: "string" },
    },
  );
  expect(() => schema.fromJson('{"a":""}', [])).toThrow('field "a" must be number');
  expect(() => schema.fromJson('{"b":1}', [])).toThrow('field "b" must be string');
});

test("JSON keeps its digits in both directions", () => {
  const schema = parse({ properties: { id: { type: "integer" } } });
  const json = '{"id":9223372036854775807,"x":0.10000000000000000001}';
  expect(schema.toJson(schema.fromJson(json.replace(",", ",\n "), []), [])).toBe(json);
  expect(() => schema.toJson(Buffer.from("[".repeat(300) + "]".repeat(300)), [])).toThrow("the limit is 200");
});

test("validation ends for any pattern and any union", { tags: "slow" }, () => {
  expect(() => parse({ pattern: "^(a+)+$" }).fromJson(`"${"a".repeat(100)}!"`, [])).toThrow("must match pattern");
  expect(parse({ pattern: "^(?!a)" }).fromJson('"a"', []).length).toBe(3);
  for (const keyword of ["allOf", "anyOf"]) {
    const twice = (index: number) => ({ [keyword]: [0, 1].map(() => ({ $ref: `#/definitions/${index + 1}` })) });
    const definitions = Object.fromEntries(Array.from({ length: 40 }, (_, index) => [index, twice(index)]));
    const schema = parse({ $ref: "#/definitions/0", definitions: { ...definitions, 40: { type: "string" } } });
    expect(() => schema.fromJson(keyword === "allOf" ? '""' : "1", [])).toThrow('follows "$ref" more than');
  }
});

test("wide objects, patterns beside a union and short tuples are validated", { tags: "slow" }, () => {
  const properties = Object.fromEntries(Array.from({ length: 2500 }, (_, index) => [`f${index}`, { type: "string" }]));
  expect(() => parse({ properties }).fromJson('{"f2499":1}', [])).toThrow('field "f2499" must be string');
  const schema = parse({ anyOf: [{ properties: { a: false } }, { required: ["a"] }], patternProperties: { "^a": { type: "number" } } });
  expect(schema.fromJson('{"a":1}', []).length).toBe(7);
  expect(() => parse({ items: [{ type: "string" }], contains: { const: "a" } }).fromJson("[]", [])).toThrow("must contain");
});

const order = {
  title: "my order",
  type: "object",
  properties: {
    id: { type: "integer", minimum: 1, description: "*/ export const x = 1; /*\n@ts-ignore" },
    'a"b': { enum: ["x", null] },
    lines: { type: "array", items: { $ref: "#/definitions/class" } },
    pair: { type: ["array", "null"], items: [{ type: "string" }, { type: "number" }], minItems: 1, additionalItems: false },
    tags: { type: "object", additionalProperties: { type: "string" } },
  },
  required: ["id"],
  definitions: { class: { type: "object", properties: { next: { $ref: "#/definitions/class" } } } },
};

test("fields are listed with what the schema says about them", () => {
  const lines = parse(order)
    .fields()
    .map(({ path, description }) => `${path}: ${description}`);
  expect(lines).toMatchInlineSnapshot(`
    [
      "id: integer, minimum 1",
      "a"b: any type, optional, one of "x" | null",
      "lines: array, optional",
      "pair: array or null, optional, minItems 1",
      "tags: object, optional",
      "lines[]: object",
      "pair[0]: string",
      "pair[1]: number",
      "tags.*: string",
      "lines[].next: object, optional",
    ]
  `);
});

test("generated types escape names and descriptions", () => {
  const { typeName, declarations } = generateTypes(source(order));
  expect(typeName).toBe("MyOrder");
  expect(declarations).toMatchInlineSnapshot(`
    "export type MyOrder = {
      /** *\\/ export const x = 1; /* \\@ts-ignore */
      id: number;
      "a\\"b"?: "x" | null;
      lines?: Class[];
      pair?: [string, number?] | null;
      tags?: { [key: string]: string };
    };

    export type Class = {
      next?: Class;
    };
    "
  `);
});

const samples = [
  { id: 1, price: 1, at: "2020-01-01T00:00:00Z", lines: [{ sku: "a" }], note: null },
  { id: 2, price: 1.5, lines: [], note: "n" },
];

test("an inferred JSON Schema requires what all samples have", () => {
  expect(inferJsonSchema(samples)).toMatchObject({
    $comment: "compatibilityPolicy: LENIENT",
    properties: {
      price: { type: "number" },
      at: { format: "date-time" },
      lines: { items: { required: ["sku"] } },
      note: { type: ["string", "null"] },
    },
    required: ["id", "price", "lines", "note"],
  });
  const byUser = Array.from({ length: 1000 }, (_, index) => ({ [`user${index}`]: 1 }));
  expect(inferJsonSchema(byUser)).not.toHaveProperty("properties");
  expect(() => inferJsonSchema([])).toThrow("without values");
});

test("an inferred Avro schema gives missing fields a default", () => {
  expect(inferAvroSchema(samples, { name: "orders" })).toMatchObject({
    name: "Orders",
    fields: [
      { type: "long" },
      { type: "double" },
      { type: ["null", "string"], default: null },
      { type: { items: { name: "LinesItem" } } },
      {},
    ],
  });
  expect(() => inferAvroSchema([{ "a-b": 1 }], { name: "x" })).toThrow('"a-b" is not a valid Avro field name');
});
