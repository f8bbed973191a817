import avsc from "avsc";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parseSchema } from "../formats/parse.ts";
import type { ParsedSchema } from "../formats/schema.ts";
import { avro } from "./avro.ts";

const record = (fields: Record<string, unknown>, name = "R"): object => ({
  type: "record",
  name,
  fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
});
const roundTrip = (schema: string | object, value: unknown): unknown => avro(schema).decode(avro(schema).encode(value));
const parsed = (schema: object): ParsedSchema => parseSchema({ type: "AVRO", text: JSON.stringify(schema), references: [] });
const hex = (text: string): Buffer => Buffer.from(text, "hex");

function collectWarnings(): string[] {
  const warnings: string[] = [];
  const spy = vi.spyOn(process, "emitWarning").mockImplementation((warning) => void warnings.push(String(warning)));
  onTestFinished(() => spy.mockRestore());
  return warnings;
}

test("writes the bytes that avsc writes, and reads them as plain objects", () => {
  const schema = record({
    id: "long",
    item: "string",
    price: "double",
    note: ["null", "string"],
    tags: { type: "array", items: "string" },
    counts: { type: "map", values: "int" },
    state: { type: "enum", name: "State", symbols: ["NEW", "PAID"] },
    hash: { type: "fixed", name: "Hash", size: 2 },
  });
  for (const item of ["", "tea", "thé 🍵", "x".repeat(63), "x".repeat(64), "é".repeat(70_000)]) {
    const value = { id: -(2 ** 40), item, price: 1.5, note: null, tags: ["a"], counts: { a: 1 }, state: "PAID", hash: hex("0102") };
    const bytes = avsc.Type.forSchema(schema as avsc.Schema).toBuffer(value);
    expect(bytes.equals(avro(schema).encode(value))).toBe(true);
    expect(avro(schema).decode(new Uint8Array(bytes))).toStrictEqual(value);
  }
});

test("longs keep their value", () => {
  for (const long of [0, 2 ** 52, -(2 ** 52) - 1, 2 ** 53 - 1, 1 - 2 ** 53, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)])
    expect(roundTrip("long", long)).toBe(long);
  expect(avro("long").encode(-(2n ** 63n))).toEqual(hex("ffffffffffffffffff01"));
  expect(avro("long", { longs: "bigint" }).decode(hex("02"))).toBe(1n);
  expect(() => avro("long").encode(2 ** 53)).toThrow("as a bigint beyond 2^53");
  expect(() => avro("long").encode(2n ** 63n)).toThrow("64 bits");
});

describe("logical types", () => {
  const decimal = { type: "bytes", logicalType: "decimal", precision: 5, scale: 2 };
  const uuid = "123e4567-e89b-12d3-a456-426614174000";
  test.each<[object, unknown, unknown]>([
    [decimal, "1.28", hex("0080")],
    [decimal, "-1.28", hex("80")],
    [decimal, "-0.05", hex("fb")],
    [{ ...decimal, type: "fixed", name: "F", size: 3 }, "-0.01", hex("ffffff")],
    [{ type: "string", logicalType: "uuid" }, uuid, uuid],
    [{ type: "fixed", name: "F", size: 16, logicalType: "uuid" }, uuid, hex(uuid.replaceAll("-", ""))],
    [{ type: "int", logicalType: "date" }, "1969-12-31", -1],
    [{ type: "int", logicalType: "time-millis" }, "00:01:00.005", 60_005],
    [{ type: "long", logicalType: "time-micros" }, "23:59:59.999999", 86_399_999_999],
    [{ type: "long", logicalType: "timestamp-millis" }, new Date(-5), -5],
    [{ type: "long", logicalType: "timestamp-micros" }, "1969-12-31T23:59:59.999999Z", -1],
    [{ type: "long", logicalType: "timestamp-nanos" }, "2023-11-14T22:13:20.000000001Z", 1_700_000_000_000_000_001n],
    [{ type: "long", logicalType: "local-timestamp-millis" }, "1970-01-02T00:00:00.000", 86_400_000],
    [{ type: "int", logicalType: "unknown" }, 5, 5],
  ])("%j", (schema, value, stored) => {
    expect(avro(schema, { logicalTypes: false }).decode(avro(schema).encode(value))).toEqual(stored);
    expect(roundTrip(schema, value)).toEqual(value);
  });

  test("a decimal, date or timestamp that would need rounding or a guessed time zone is rejected", () => {
    expect(roundTrip(decimal, 1.5)).toBe("1.50");
    expect(() => avro(decimal).encode("1.234")).toThrow("3 digits before the point and 2 after it");
    expect(() => avro(decimal).encode("1000")).toThrow("3 digits before");
    expect(() => avro({ type: "int", logicalType: "date" }).encode("2023-02-30")).toThrow("must be a date");
    const timestamp = { type: "long", logicalType: "timestamp-millis" };
    expect(roundTrip(timestamp, "1970-01-01T01:00:00+01:00")).toEqual(new Date(0));
    expect(() => avro(timestamp).encode("2024-01-31T10:00:00")).toThrow("with a zone");
    expect(() => roundTrip(timestamp, 2n ** 63n - 1n)).toThrow("logicalTypes: false");
  });
});

test("unions are plain values, and records that share a union have a $type", () => {
  for (const value of [null, 1, 2 ** 40, 0.1, "a", [1]])
    expect(roundTrip(["null", "float", "double", "int", "long", "string", { type: "array", items: "int" }], value)).toEqual(value);
  const events = [record({ id: "int" }, "shop.Opened"), record({ id: "int" }, "shop.Closed"), record({ sum: "int" }, "shop.Paid")];
  expect(roundTrip(events, { $type: "shop.Closed", id: 1 })).toEqual({ $type: "shop.Closed", id: 1 });
  expect(roundTrip(events, { sum: 1 })).toEqual({ $type: "shop.Paid", sum: 1 });
  expect(() => avro(events).encode({ id: 1 })).toThrow('field "$type" is missing; it must be one of "shop.Opened", "shop.Closed"');
});

describe("a value that is read and written again keeps its branch", () => {
  const letters = { type: "enum", name: "Letter", symbols: ["A"] };
  const cases: [unknown[], string][] = [
    [["int", "long"], "020a"],
    [["null", "long", "double"], "04000000000000f03f"],
    [["float", "double"], "000000803f"],
    [[letters, "string"], "020241"],
    [[{ type: "fixed", name: "One", size: 1 }, "bytes"], "0202ff"],
    [["string", { type: "int", logicalType: "date" }], "0202"],
  ];

  test.each(cases)("in %j", (union, bytes) => {
    const warnings = collectWarnings();
    const holders: [object, string][] = [
      [record({ a: union }), bytes],
      [{ type: "array", items: union }, `02${bytes}00`],
      [{ type: "map", values: union }, `02026b${bytes}00`],
      [[record({ a: union }), record({}, "Other")], `00${bytes}`],
    ];
    for (const [schema, written] of holders) {
      const codec = avro(schema);
      for (const writer of [codec, avro(schema)]) expect(writer.encode(codec.decode(hex(written)))).toEqual(hex(written));
      const tagged = avro(schema, { unions: "tagged" });
      expect(tagged.encode(structuredClone(tagged.decode(hex(written))))).toEqual(hex(written));
    }
    expect(warnings).toEqual([]);
  });

  test("unless it is changed or copied; a copy causes one warning", () => {
    const warnings = collectWarnings();
    const codec = avro<{ a: unknown }>(record({ a: ["int", "long", "string"] }));
    const value = codec.decode(hex("020a"));
    expect(value).toStrictEqual({ a: 5 });
    expect(avro(record({ a: "int" })).encode(value)).toEqual(hex("0a"));
    expect(codec.encode(Object.assign(value, { a: "x" }))).toEqual(hex("040278"));
    expect(codec.encode({ a: { $type: "long", value: 6 } })).toEqual(hex("020c"));
    expect(warnings).toEqual([]);
    for (const a of [5, 6]) codec.encode({ a });
    expect(warnings).toEqual([expect.stringContaining('unions: "tagged"')]);
  });

  test("unless a copy is encoded by another codec, which causes a warning", () => {
    const warnings = collectWarnings();
    const value = avro<object>(record({ a: ["float", "double"] })).decode(hex("000000803f"));
    avro(record({ a: ["null", "float", "double"] })).encode({ ...value });
    expect(warnings).toEqual([expect.stringContaining('unions: "tagged"')]);
  });

  test("for up to 10,000 unions in a value; more cause a warning", () => {
    const warnings = collectWarnings();
    const schema = { type: "array", items: record({ a: ["int", "long"] }) };
    const codec = avro(schema);
    const longs = (length: number): Uint8Array => codec.encode(Array.from({ length }, () => ({ a: { $type: "long", value: 5 } })));
    expect(Buffer.compare(codec.encode(codec.decode(longs(10_000))), longs(10_000))).toBe(0);
    expect(warnings).toEqual([]);
    codec.encode(codec.decode(longs(10_001)));
    expect(warnings).toEqual([expect.stringContaining('unions: "tagged"')]);
  });

  test("among thousands of branches", { tags: "slow" }, () => {
    collectWarnings();
    const items = Array.from({ length: 2000 }, (_, at) => ({ type: "enum", name: `E${at}`, symbols: [`S${at}`, "ANY"] }));
    const codec = avro({ type: "array", items });
    // Trying the branches in turn would take minutes.
    const bytes = codec.encode([{ $type: "E1999", value: "ANY" }, ...Array(50_000).fill("S1999")]);
    expect(Buffer.compare(codec.encode(codec.decode(bytes)), bytes)).toBe(0);
    expect(JSON.parse(parsed({ type: "array", items }).toJson(bytes, []))).toHaveLength(50_001);
  });

  test.each<[unknown[], string, string]>([
    [["long", "string"], "020237", '"7"'],
    [["long", "double"], "02000000000000f03f", "1.0"],
    [["long", "float"], "020000803f", "1.0"],
    [["long", "double"], "02000000000000b043", "1152921504606847000.0"],
    [["long", "double"], "0002", "1"],
    [[letters, "string"], "0000", '"A"'],
  ])("as JSON, in %j", (union, bytes, json) => {
    const warnings = collectWarnings();
    expect(parsed(union).toJson(hex(bytes), [])).toBe(json);
    expect(parsed(union).fromJson(json, [])).toEqual(hex(bytes));
    expect(warnings).toEqual([]);
  });

  test.each<[unknown[], string, string, string]>([
    [["int", "long"], "020a", "5", "long"],
    [["float", "double"], "00cdcccc3d", "0.1", "float"],
    [["string", "bytes"], "0202ff", '"/w=="', "bytes"],
    [["string", letters], "000241", '"A"', "string"],
    [["null", "string", { type: "long", logicalType: "timestamp-millis" }], "0400", '"1970-01-01T00:00:00.000Z"', "long"],
  ])("unless it is converted to plain JSON, which causes a warning that names the fix, in %j", (union, bytes, json, branch) => {
    const warnings = collectWarnings();
    for (const schema of [parsed(union), parsed(union)]) expect(schema.toJson(hex(bytes), [])).toBe(json);
    expect(warnings).toEqual([expect.stringContaining(`{"$type":"${branch}","value":...}`)]);
    expect(parsed(union).fromJson(`{"$type":"${branch}","value":${json}}`, [])).toEqual(hex(bytes));
  });

  test.each<[unknown[], string, string]>([
    [["long", "float"], "123456789.0", "123456789"],
    [["long", "float"], "17000000000001.0", "17000000000001"],
    [["long", "bytes"], '"1234"', "1234"],
  ])("and a long keeps its digits in %j, given as %s", (union, json, stored) => {
    expect(parsed(union).toJson(parsed(union).fromJson(json, []), [])).toBe(stored);
  });

  test("and the JSON number 1.0 is encoded as an int if the union has no double", () => {
    expect(parseSchema({ type: "AVRO", text: '["string", "int"]', references: [] }).fromJson("1.0", [])).toEqual(hex("0202"));
  });
});

test("a field that is left out gets its default", () => {
  const fields = [
    { name: "big", type: "long", default: 2n ** 63n - 1n },
    { name: "note", type: ["null", "string"], default: "none" },
    { name: "raw", type: "bytes", default: "\u00ff" },
    { name: "optional", type: ["string", "null"] },
  ];
  expect(roundTrip({ type: "record", name: "R", fields }, {})).toEqual({
    big: 2n ** 63n - 1n,
    note: "none",
    raw: hex("ff"),
    optional: null,
  });
});

test("a misspelled optional field is rejected by default, and causes one warning if the program asks for that instead", () => {
  const warnings = collectWarnings();
  const schema = record({ id: "int", note: ["null", "string"] });
  const value = { id: 1, ntoe: "hello", unset: undefined };
  const [warning, rejecting] = [avro(schema, { unknownFields: "warn" }), avro(schema)];
  for (const codec of [warning, warning, avro(schema, { unknownFields: "ignore" })]) expect(codec.encode(value)).toEqual(hex("0200"));
  expect(() => rejecting.encode(value)).toThrow('field "ntoe" is not in R, which has id, note');
  const nested = avro(record({ lines: { type: "array", items: ["null", { ...schema, name: "Line" }] } }));
  expect(() => nested.encode({ lines: [value] })).toThrow('field "lines[0].ntoe" is not in Line');
  expect(rejecting.stored?.upgrade({ id: 1, removed: 2 })).toEqual({ id: 1, note: null });
  expect(warnings).toEqual([expect.stringContaining('"ntoe" is not in R, which has id, note')]);
});

test("a default that does not fit its type counts as none", () => {
  const inner = { type: "record", name: "Inner", fields: [{ name: "city", type: "string", default: null }] };
  const codec = avro({ type: "record", name: "Row", namespace: "shop-db", fields: [{ name: "inner", type: inner, default: {} }] });
  expect(codec.decode(codec.encode({ inner: { city: "Oslo" } }))).toEqual({ inner: { city: "Oslo" } });
  expect(() => codec.encode({ inner: {} })).toThrow('field "inner.city" is missing');
  expect(() => codec.encode({})).toThrow('field "inner" is missing');
});

test("a mistake in the schema or its references is warned of", () => {
  const warnings = collectWarnings();
  const schema = { type: "record", name: "Count", fields: [{ name: "n", type: "int", default: "zero" }] };
  avro(schema);
  avro(record({ count: "Count" }), { references: { Count: schema } });
  avro(record({ n: "int" }));
  expect(warnings).toEqual(Array(2).fill(expect.stringContaining('the default "zero" is not of type int')));
});

test("stream state is upgraded when the option unions changes", () => {
  const schema = record({ a: ["int", "long"] });
  const [plain, tagged] = [avro(schema).stored, avro(schema, { unions: "tagged" }).stored];
  expect(tagged?.schemaVersion).not.toBe(plain?.schemaVersion);
  expect(tagged?.upgrade({ a: 5 })).toEqual({ a: { $type: "int", value: 5 } });
  expect(plain?.upgrade({ a: { $type: "long", value: 5 } })).toEqual({ a: 5 });
});

test("errors name the field", () => {
  const codec = avro(record({ items: { type: "array", items: ["null", record({ price: "int" }, "Item")] } }));
  expect(() => codec.encode({ items: [null, { price: "1" }] })).toThrow(
    'field "items[1].price" must be an int (a whole number of 32 bits), but is "1"',
  );
  expect(() => codec.encode({})).toThrow('field "items" is missing');
  expect(() => codec.decode(hex("0202"))).toThrow('field "items[0].price" is cut off');
  expect(() => codec.decode(hex("0204"))).toThrow('field "items[0]" has the branch 2');
  expect(() => codec.decode(hex("000000"))).toThrow("followed by 2 more bytes");
});

test("the text of a file may have comments", () => {
  const text = `\ufeff/* The "licence" */\r\n{ "type": "record", "name": "R", // why\r\n "fields": [{ "name": "url", "type": "string", "default": "a://b/*c*/" }] }`;
  expect(roundTrip(text, {})).toEqual({ url: "a://b/*c*/" });
  const inUtf16 = Buffer.from(text, "utf16le");
  expect(() => avro(inUtf16.toString())).toThrow('readFileSync(path, "utf16le")');
  expect(roundTrip(inUtf16.toString("utf16le"), { url: "" })).toEqual({ url: "" });
});

test("references may come in any order and use each other", () => {
  const references = {
    "a.Address": record({ zip: "Zip" }, "a.Address"),
    "a.Zip": `\ufeff${JSON.stringify(record({ code: "int" }, "a.Zip"))}`,
  };
  const codec = avro(record({ to: "a.Address" }), { references });
  expect(codec.decode(codec.encode({ to: { zip: { code: 1 } } }))).toEqual({ to: { zip: { code: 1 } } });
  expect(() => avro(record({ to: "a.Address" }))).toThrow('field "to": the type "a.Address" is unknown');
});

test('the schema "bytes" is the payload itself, as for Confluent\'s serializers', () => {
  const bytes = Buffer.alloc(200, 0xff);
  expect(avro("bytes").encode(bytes)).toEqual(bytes);
  expect(avro("bytes").decode(bytes)).toEqual(bytes);
});

describe("hostile input", () => {
  test("a few bytes cannot claim billions of items", () => {
    const nulls = { type: "array", items: "null" };
    expect(() => avro(nulls).decode(hex("feffffff1f00"))).toThrow("limit of");
    expect(() => avro({ type: "array", items: nulls }).decode(hex(`08${"c0cf2400".repeat(4)}00`))).toThrow("limit of");
    expect(() => avro("string").decode(hex("feffffff1f00"))).toThrow("cut off");
    expect(() => avro("long").decode(Buffer.alloc(300, 0xff).fill(1, 299))).toThrow("64 bits");
  });

  test("a short payload cannot expand into a huge number of empty items", { tags: "slow" }, () => {
    const empties = { type: "array", items: record({}) };
    const schema = parseSchema({ type: "AVRO", text: JSON.stringify(empties), references: [] });
    for (const read of [() => avro(empties).decode(hex("fe887a00")), () => schema.toJson(hex("fe887a00"), [])])
      expect(read).toThrow("limit of 101024 items and fields in one value of so few bytes");
    expect(() => avro(empties).encode(Array.from({ length: 200_000 }, () => ({})))).toThrow("so few bytes");
    expect(roundTrip({ type: "array", items: ["null", "int"] }, Array(200_000).fill(null))).toHaveLength(200_000);
  });

  test("items without bytes that cost little are not rejected", () => {
    expect(roundTrip({ type: "array", items: "null" }, Array(500_000).fill(null))).toHaveLength(500_000);
    const empties = Array.from({ length: 20_000 }, () => ({}));
    expect(roundTrip({ type: "array", items: record({}) }, empties)).toHaveLength(20_000);
  });

  test("comments and strings that are not closed are searched once", () => {
    for (const text of ["/* ".repeat(300_000), `"${'\\"'.repeat(300_000)}`, '"int" /*/']) expect(() => avro(text)).toThrow("not JSON");
  });

  test("recursion is bounded", () => {
    const list = avro(record({ next: ["null", "R"] }));
    expect(() => list.decode(Buffer.alloc(100_000, 2))).toThrow("nested more than 200 deep");
    const cycle: { next?: object } = {};
    cycle.next = cycle;
    expect(() => list.encode(cycle)).toThrow("nested more than 200 deep");
    expect(() => avro(record({ self: "R" })).decode(hex(""))).toThrow("nested more than 200 deep");
  });

  test("a long chain of types does not overflow the stack", { tags: "slow" }, () => {
    const chain = Array.from({ length: 3000 }, (_, at) => record({ next: at === 0 ? "null" : `T${at - 1}` }, `T${at}`));
    const schema = parseSchema({ type: "AVRO", text: JSON.stringify(chain), references: [] });
    expect(schema.incompatibilities(schema, "STRICT")).toEqual([]);
    expect(schema.toJson(hex("00"), [])).toBe('{"$type":"T0","next":null}');
  });

  test("names of JavaScript are ordinary names", () => {
    const symbols = { type: "enum", name: "eval", symbols: ["constructor", "__proto__"] };
    const schema = record(
      { ["__proto__"]: { type: "map", values: record({ a: symbols }, "class") }, toString: ["null", "int"] },
      "constructor",
    );
    const json = '{"__proto__":{"__proto__":{"a":"__proto__"}}}';
    const value = roundTrip(schema, JSON.parse(json));
    expect(JSON.stringify(value)).toBe(`${json.slice(0, -1)},"toString":null}`);
    expect(Object.getPrototypeOf(value)).toBe(Object.prototype);
    const code = { '"];throw 1;//': 1 };
    expect(roundTrip(record({ '"];throw 1;//': "int" }), code)).toEqual(code);
  });
});
