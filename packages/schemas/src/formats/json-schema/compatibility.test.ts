import { Ajv2020 } from "ajv/dist/2020.js";
import { expect, test } from "vitest";

import { parseSchema } from "../parse.ts";
import type { CompatibilityPolicy } from "../schema.ts";

const parse = (schema: unknown) => parseSchema({ type: "JSON", text: JSON.stringify(schema), references: [] });
const reasons = (writer: unknown, reader: unknown, policy: CompatibilityPolicy = "STRICT") =>
  parse(reader)
    .incompatibilities(parse(writer), policy)
    .map(({ message }) => message)
    .join("\n");

const [string, integer, number] = [{ type: "string" }, { type: "integer" }, { type: "number" }];
const open = (properties: object, ...required: string[]) => ({ type: "object", properties, required });
const closed = (properties: object, ...required: string[]) => ({ ...open(properties, ...required), additionalProperties: false });
const tagged = (tag: string, more = {}) => closed({ kind: { const: tag }, ...more }, "kind");
const tree = (value: object) => closed({ value, children: { type: "array", items: { $ref: "#" } } });
const list = (items: object) => ({ type: "array", items });
const condition = (otherwise: object) => ({ type: "object", if: { required: ["a"] }, else: otherwise });

test.each<[string, object, object, string]>([
  ["integer to number", integer, number, "the writer allows number, but the reader accepts only integer"],
  ["a type is added", string, { type: ["string", "null"] }, "null or string"],
  [
    "a union is written another way",
    { type: ["string", "null"] },
    { anyOf: [{ type: "null" }, string, number] },
    "accepts only null or string",
  ],
  ["an enum grows", { enum: ["a"] }, { enum: ["a", "b"] }, 'the value "b"'],
  ["an enum becomes a string", { enum: ["ab"] }, { ...string, pattern: "^a", maxLength: 2 }, 'accepts only ["ab"]'],
  ["a bound is relaxed", { ...integer, exclusiveMinimum: 0 }, { ...number, minimum: 1 }, "accepts only integer"],
  ["a bound includes its end", { ...number, exclusiveMaximum: 5 }, { ...number, maximum: 5 }, '"exclusiveMaximum": 5'],
  ["a step is divided", { ...number, multipleOf: 10 }, { ...integer, multipleOf: 5 }, '"multipleOf": 10'],
  ["a format is removed", { ...string, format: "email" }, string, '"format": "email"'],
  ["a pattern that RE2 cannot run stays", { ...string, pattern: "(?!a)", maxLength: 1 }, { ...string, pattern: "(?!a)" }, "maxLength"],
  ["a field becomes optional", open({ a: string }, "a"), open({ a: string }), 'Field "a": the reader requires it'],
  ["a closed object gains a field", closed({}), closed({ a: string }), 'Field "a": the writer may write it'],
  ["an open object loses a field", open({ a: string }), open({}), "compatibilityPolicy to LENIENT"],
  ["an object is opened", closed({}), open({}), "properties that it does not name"],
  [
    "a map gains a field",
    { ...open({}), additionalProperties: integer },
    { ...open({ a: number }), additionalProperties: integer },
    'Field "a"',
  ],
  ["a pattern covers a field", closed({ x1: string }), { ...closed({}), patternProperties: { "^x": string } }, "does not name"],
  ["a nested field is widened", open({ l: list(open({ p: integer })) }), open({ l: list(open({ p: number })) }), 'Field "l[].p"'],
  ["a tuple grows", { ...list([string]), additionalItems: false }, { ...list([string, number]), additionalItems: false }, 'Field "[1]"'],
  ["a tagged union grows", { oneOf: [tagged("a"), tagged("b")] }, { oneOf: [tagged("c"), tagged("b"), tagged("a")] }, '"kind" is "c"'],
  ["a branch changes", { oneOf: [tagged("a"), tagged("b")] }, { oneOf: [tagged("a"), tagged("b", { n: string })] }, 'Field "n"'],
  ["oneOf becomes anyOf", { oneOf: [integer, number] }, { anyOf: [integer, number] }, "several branches"],
  ["allOf is merged", { allOf: [open({ a: integer }), open({ b: string })] }, open({ a: number, b: string }), 'Field "a"'],
  ["not is narrowed", { not: number }, { not: integer }, '"not"'],
  ["a recursive type is widened", tree(integer), tree(number), 'Field "value"'],
  ["a condition is relaxed", condition({ required: ["b", "c"] }), condition({ required: ["b"] }), 'Field "c"'],
  ["a dependency is relaxed", { dependencies: { a: ["b", "c"] } }, { dependencies: { a: ["b"] } }, 'if "a" is present'],
  [
    "unevaluatedProperties closes an object",
    { allOf: [open({ a: string })], unevaluatedProperties: false },
    { allOf: [open({ a: string, b: string })], unevaluatedProperties: false },
    'Field "b"',
  ],
])("compatible, and the reverse is not: %s", (_, narrow, wide, reason) => {
  expect(reasons(narrow, wide)).toBe("");
  expect(reasons(wide, narrow)).toContain(reason);
});

test("LENIENT lets open objects gain optional fields at any depth, and nothing else", () => {
  const before = open({ a: list(open({ id: integer })) });
  expect(reasons(before, open({ a: list(open({ id: integer, note: string })), b: string }), "LENIENT")).toBe("");
  expect(reasons(before, open({ b: string }, "b"), "LENIENT")).toContain('Field "b": the reader requires it');
  expect(reasons(before, open({ a: list(open({ id: string })) }), "LENIENT")).toContain('Field "a[].id"');
  expect(reasons(open({ a: {} }), open({ a: string }), "LENIENT")).toContain("any type");
  expect(reasons(closed({ a: string }), closed({}), "LENIENT")).toContain('Field "a"');
});

test("a change within a branch of a union names the field", () => {
  const event = (id: object) => ({ oneOf: [tagged("a"), closed({ kind: { const: "b" }, id }, "kind", "id")] });
  expect(reasons(event(integer), event(string))).toContain('Field "id": the writer allows integer');
});

test("a comparison that would take exponential time ends with a reason", { tags: "slow" }, () => {
  const unions = Array.from({ length: 40 }, (_, index) => ({ anyOf: [{ required: [`a${index}`] }, { required: [`b${index}`] }] }));
  expect(reasons({ allOf: unions }, { required: ["z"] })).toContain("cannot be compared within");
  expect(reasons({ allOf: unions }, { allOf: unions, description: "changed" })).toBe("");
});

test("a thousand fields and a union of a hundred events are within the limits", { tags: "slow" }, () => {
  const fields = (type: object, count: number) => Object.fromEntries(Array.from({ length: count }, (_, index) => [`f${index}`, type]));
  expect(reasons(open(fields(integer, 1000)), open(fields(number, 1000)))).toBe("");
  const events = (type: object) => ({ oneOf: Array.from({ length: 100 }, (_, index) => tagged(`e${index}`, fields(type, 20))) });
  expect(reasons(events(integer), events(number))).toBe("");
});

/** Schemas and values from a world so small that they often meet. */
function generators(seed: number) {
  let state = seed;
  const below = (bound: number) => Math.floor(((state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32) * bound);
  const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)]!;
  const names = ["a", "b", "ab"];
  const some = <T>(make: () => T, least = 0) => Array.from({ length: least + below(3) }, make);
  const value = (depth: number): unknown => {
    const kind = below(depth === 0 ? 1 : 4);
    if (kind === 1) return some(() => value(depth - 1));
    if (kind > 1) return Object.fromEntries(some(() => [pick([...names, "c"]), value(depth - 1)]));
    return pick([null, true, false, -1, 0, 0.5, 1, 1.5, 2, 3, 4, "", "a", "b", "ab", "😀"]);
  };
  const keyword = (depth: number): [string, unknown] => {
    const types = ["null", "boolean", "integer", "number", "string", "array", "object", "object"];
    const inner = () => schema(depth - 1);
    const part = () => (below(8) === 0 ? { $ref: "#" } : inner());
    const plain: (() => [string, unknown])[] = [
      () => ["type", pick(types)],
      () => ["type", [...new Set(some(() => pick(types), 1))]],
      () => ["enum", [...new Map(some(() => value(below(2)), 1).map((each) => [JSON.stringify(each).length, each])).values()]],
      () => ["const", value(0)],
      () => [pick(["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"]), pick([0, 0.5, 1, 2])],
      () => ["multipleOf", pick([0.5, 1, 2])],
      () => [pick(["min", "max"]) + pick(["Length", "Items", "Properties", "Contains"]), below(3)],
      () => ["pattern", pick(["^a", "b$", "^(?!a)"])],
      () => ["uniqueItems", true],
      () => ["required", [pick(names)]],
      () => ["dependentRequired", { [pick(names)]: [pick(names)] }],
    ];
    const nested: typeof plain = [
      () => ["properties", Object.fromEntries(some(() => [pick(names), part()], 1))],
      () => ["patternProperties", { [pick(["^a", "b$", "^(?!a)"])]: part() }],
      () => [pick(["additionalProperties", "items", "contains", "propertyNames"]), part()],
      () => [pick(["additionalProperties", "items"]), false],
      () => ["prefixItems", some(part, 1)],
      () => [pick(["anyOf", "oneOf", "allOf"]), some(inner, 1)],
      () => [pick(["not", "if", "then", "else"]), inner()],
      () => ["dependentSchemas", { [pick(names)]: inner() }],
    ];
    return pick(depth > 0 && below(3) > 0 ? nested : plain)();
  };
  const schema = (depth: number): object => Object.fromEntries(some(() => keyword(depth), 1));
  const changed = (original: object): object => {
    const entries = Object.entries(original);
    const [name, part] = entries.splice(below(entries.length), 1)[0] ?? keyword(1);
    const choice = below(6);
    if (choice === 0) return Object.fromEntries(entries);
    if (choice === 1 || typeof part !== "object" || part === null || /^(enum|type|required|dependentRequired)$/.test(name)) {
      return Object.fromEntries([...(below(2) === 0 ? entries : Object.entries(original)), keyword(1)]);
    }
    const one = (each: object) => (below(2) === 0 ? changed(each) : each);
    if (Array.isArray(part)) return { ...original, [name]: part.map(one) };
    if (!/^(properties|patternProperties|dependentSchemas)$/.test(name)) return { ...original, [name]: changed(part) };
    return { ...original, [name]: Object.fromEntries(Object.entries(part).map(([key, each]) => [key, one(each as object)])) };
  };
  return { value, schema, changed };
}

test.each([1, 2])("whenever STRICT says compatible, the reader accepts what the writer accepts (seed %i)", { tags: "slow" }, (seed) => {
  const { value, schema, changed } = generators(seed);
  const values = Array.from({ length: 400 }, () => value(2));
  const ajv = new Ajv2020({ strict: false, meta: false, validateSchema: false, allErrors: true, code: { optimize: false } });
  // No schema here needs it, and its code can throw beside `patternProperties`.
  ajv.opts.unevaluated = false;
  let compatible = 0;
  for (let round = 0; round < 150; round++) {
    const first = schema(2);
    const second = changed(first);
    for (const [writer, reader] of [
      [first, second],
      [second, first],
    ] as const) {
      if (reasons(writer, reader) !== "") continue;
      compatible++;
      const [written, read] = [ajv.compile(writer), ajv.compile(reader)];
      expect(
        values.find((each) => written(each) && !read(each)),
        JSON.stringify({ writer, reader }),
      ).toBeUndefined();
    }
  }
  expect(compatible).toBeGreaterThan(75);
});
