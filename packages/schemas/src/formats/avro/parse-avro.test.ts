import { expect, test } from "vitest";
import { generateTypes, parseSchema } from "../parse.ts";
import type { ParsedSchema, SchemaSource } from "../schema.ts";

const source = (schema: unknown, references: SchemaSource["references"] = []): SchemaSource => ({
  type: "AVRO",
  text: typeof schema === "string" ? schema : JSON.stringify(schema),
  references,
});
const parse = (schema: unknown): ParsedSchema => parseSchema(source(schema));
const order = (...fields: object[]): object => ({ type: "record", name: "Order", namespace: "shop", fields });
const problems = (reader: unknown, writer: unknown): string[] =>
  parse(reader)
    .incompatibilities(parse(writer), "STRICT")
    .map(({ message }) => message);

test("the text keeps docs, defaults with all digits, and other attributes, whatever the layout", () => {
  const text =
    '{"type":"record","name":"Order","namespace":"shop","doc":"An order","fields":[{"name":"id","type":"long","default":9223372036854775807,"pii":true,"owner":"a"}],"connect.name":"x"}';
  const other = `{ "connect.name": "x", "name": "shop.Order", "doc": "An order", "type": "record",
    "fields": [{ "pii": true, "owner": "a", "default": 9223372036854775807, "type": { "type": "long" }, "name": "id" }] }`;
  expect(parse(text).text).toBe(text);
  expect(parse(other).text).toBe(text);
  const reordered = parse(text.replace('"pii":true,"owner":"a"', '"owner":"a","pii":true'));
  expect(reordered.text).not.toBe(text);
  expect(reordered.normalized()).toBe(parse(text).normalized());
});

test("comments do not change a schema, and cannot hide how deeply it nests", () => {
  const text = '{"type":"record","name":"Click","doc":"http://a /* b */","fields":[{"name":"time","type":"long"}]}';
  const commented = `/* a "click */ ${text.replace("[", "[ // in milliseconds\n")}`;
  expect(parse(commented).text).toBe(text);
  expect(generateTypes(source(commented))).toEqual(generateTypes(source(text)));
  expect(parseSchema(source('"Click"', [{ name: "Click", text: commented }])).fields()).toEqual(parse(text).fields());
  expect(() => parse(`/* " */ ${"[".repeat(200)}${"]".repeat(200)}`)).toThrow("nests brackets deeper");
});

test("a referenced type stays a name in the text", () => {
  const address = { name: "shop.Address", text: '{"type":"record","name":"shop.Address","fields":[{"name":"zip","type":"int"}]}' };
  const schema = parseSchema(source(order({ name: "to", type: "Address" }), [address]));
  expect(schema.text).toContain('{"name":"to","type":"shop.Address"}');
  expect(schema.fields()).toEqual([
    { path: "to", description: "record shop.Address" },
    { path: "to.zip", description: "int" },
  ]);
});

test.each([
  ["{", "it is not JSON"],
  [order({ name: "a", type: "strnig" }), 'field "a": the type "strnig" is unknown'],
  [order({ name: "a", type: [null, "int"] }), 'write "null" in quotes'],
  [order({ name: "a", type: "string", default: null }), 'field "a": the default null is not of type string; make the type a union'],
  [order({ name: "a", type: "int" }, { name: "a", type: "int" }), "two fields of this name"],
  [order({ name: "a", type: ["int", { type: "int", logicalType: "date" }] }), "the union has int twice"],
  [order({ name: "a", type: order() }), "shop.Order is defined twice"],
  [order({ name: "order-id", type: "int" }), 'invalid field name "order-id"'],
  [{ type: "enum", name: "E", symbols: Array.from({ length: 60_000 }, (_, at) => `s${at}`) }, "more than 50000"],
])("invalid schema %#: the message gives the reason", (schema, message) => {
  expect(() => parse(schema)).toThrow(message);
});

test("defaults that multiply are bounded", { tags: "slow" }, () => {
  const levels = Array.from({ length: 40 }, (_, at) => ({
    type: "record",
    name: `L${at}`,
    fields: at === 0 ? [] : ["a", "b"].map((name) => ({ name, type: `L${at - 1}`, default: {} })),
  }));
  expect(() => parse(levels).fromJson('{"$type":"L39"}', [])).toThrow("limit of 1000000 items");
});

test("an incompatibility names the field, the reason and the fix", () => {
  const field = (type: unknown): object => order({ name: "a", type });
  expect(problems(order({ name: "product", type: "string" }), order({ name: "item", type: "string" }))).toEqual([
    'Field "product" has no default, and the writer\'s schema does not have it; give it a default in the reader\'s schema, or "aliases": ["item"] if it is that field under another name',
  ]);
  expect(problems(field({ type: "array", items: "int" }), field({ type: "array", items: "long" }))).toEqual([
    'Field "a[]" is written as long, which cannot be read as int; keep the type, and add a new field with a default for the other type',
  ]);
  expect(problems(field("int"), field(["null", "int"]))[0]).toContain('keep "null" in the field\'s union');
  const state = (...symbols: string[]): object => field({ type: "enum", name: "State", symbols });
  expect(problems(state("A"), state("A", "B"))[0]).toContain("may be written as B, which the reader's enum shop.State lacks");
  expect(problems({ ...order(), name: "Sale" }, order())[0]).toContain('add "aliases": ["shop.Order"] to shop.Sale');
  expect(problems({ ...order(), name: "Sale", aliases: ["Order"] }, order())).toEqual([]);
  expect(problems({ ...order(), namespace: "moved" }, order())).toEqual([]);
});

test("a change of unit or scale is incompatible", () => {
  const decimal = (precision: number, scale: number): object => ({ type: "bytes", logicalType: "decimal", precision, scale });
  const timestamp = (unit: string): object => ({ type: "long", logicalType: `timestamp-${unit}` });
  expect(problems(decimal(9, 3), decimal(9, 2))).toHaveLength(1);
  expect(problems(decimal(12, 2), decimal(9, 2))).toEqual([]);
  expect(problems(timestamp("micros"), timestamp("millis"))).toHaveLength(1);
  expect(problems(timestamp("millis"), '"long"')).toEqual([]);
});

test("JSON becomes a record and the same JSON again", () => {
  const schema = parse(
    order(
      { name: "id", type: "long" },
      { name: "at", type: ["null", { type: "long", logicalType: "timestamp-millis" }] },
      { name: "price", type: { type: "bytes", logicalType: "decimal", precision: 30, scale: 2 } },
      { name: "raw", type: "bytes" },
      { name: "ratios", type: { type: "array", items: "float" } },
    ),
  );
  const json =
    '{"id":-9223372036854775807,"at":"2024-01-31T10:00:00.000Z","price":"12345678901234567890.12","raw":"/wA=","ratios":[0.1,"NaN"]}';
  expect(schema.toJson(schema.fromJson(json, []), [])).toBe(json);
  expect(schema.toJson(schema.fromJson(json.replace(/"(123.*?)"/, "$1"), []), [])).toBe(json);
  expect(() => schema.fromJson(json.replace('"at"', '"ta"'), [])).toThrow('field "ta" is not in shop.Order, which has id, at');
  expect(() => schema.fromJson("[".repeat(100_000) + "1".repeat(17) + "]".repeat(100_000), [])).toThrow("Cannot write Avro");
});

test("types are generated as the codec reads values", () => {
  const schema = order(
    { name: "ids", type: { type: "array", items: "long" }, doc: "Ends with */" },
    { name: "at", type: ["null", { type: "long", logicalType: "timestamp-millis" }] },
    { name: "state", type: { type: "enum", name: "Date", symbols: ["A", "B"] } },
    { name: "next", type: ["Order", { type: "map", values: "bytes" }] },
  );
  expect(generateTypes(source(schema))).toEqual({
    typeName: "Order",
    declarations: `export interface Order {
  /** Ends with *\\/ */
  ids: (number | bigint)[];
  at: Date | null;
  state: ShopDate;
  next: ({ $type: "shop.Order" } & Order) | { [key: string]: Uint8Array };
}

export type ShopDate = "A" | "B";
`,
  });
});

test('a branch hint named "length" applies to that key of a map, and not to an array\'s length', () => {
  const union = ["int", "long"];
  const branches = { length: "long" };
  expect([...parse({ type: "array", items: union }).fromJson("[5]", [], branches)]).toEqual([2, 0, 10, 0]);
  expect([...parse({ type: "map", values: union }).fromJson('{"length":5}', [], branches)].slice(-3)).toEqual([2, 10, 0]);
});
