import { toBinary } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { ValueError } from "../formats/errors.ts";
import { generateTypes, parseSchema } from "../formats/parse.ts";
import { load } from "../formats/protobuf/load.ts";
import { messageAt } from "../formats/protobuf/messages.ts";
import { scalars } from "../formats/protobuf/scalars.ts";
import { protobuf } from "./protobuf.ts";

const orderText = `syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
  message Order {
    int64 order_id = 1; repeated Item items = 2; Status status = 3; optional string note = 4; map<string, int32> counts = 5;
    oneof payment { string card = 6; Item voucher = 7; }
    google.protobuf.Timestamp at = 8; Order parent = 9;
    message Item { string sku = 1; uint32 amount = 2; }
  }
  enum Status { NEW = 0; PAID = 1; }`;
const orders = protobuf<Record<string, unknown>>(orderText);
const empty = { orderId: 0n, items: [], status: "NEW", counts: {} };
const hex = (text: string): Uint8Array => Buffer.from(text.replaceAll(" ", ""), "hex");

test("a value comes back with zeros for plain fields and without optional ones", () => {
  expect(orders.encode(empty)).toHaveLength(0);
  expect(orders.decode(orders.encode({}))).toStrictEqual(empty);
  const order = {
    orderId: 2n ** 63n - 1n,
    items: [{ sku: "é".repeat(70_000), amount: 0 }],
    status: "PAID",
    note: "",
    counts: { a: -1 },
    card: "",
    at: { seconds: 1n, nanos: 2 },
  };
  expect(orders.decode(orders.encode(order))).toStrictEqual(order);
});

test("the generated types describe those values", () => {
  const { declarations, typeName } = generateTypes({ type: "PROTOBUF", text: orderText, references: [] });
  expect(typeName).toBe("Order");
  expect(declarations.replace(/\/\*\*.*/g, "").replace(/\s+/g, " ")).toBe(
    "export interface Order { orderId: bigint; items: Order_Item[]; status: Status; note?: string; counts: { [key: string]: number }; " +
      "card?: string; voucher?: Order_Item; at?: Timestamp; parent?: Order; } " +
      "export interface Order_Item { sku: string; amount: number; } export interface Timestamp { seconds: bigint; nanos: number; } " +
      'export type Status = "NEW" | "PAID" | number; ',
  );
});

test.each(scalars)("$name has the bytes that another implementation writes", ({ name, typeScript, range }) => {
  const powers = Array.from({ length: 65 }, (_, bits) => 2n ** BigInt(bits)).flatMap((power) => [power, power - 1n, -power, -power - 1n]);
  const integers = powers.filter((value) => range !== undefined && value >= range[0] && value <= range[1]);
  const values: unknown[] = {
    bigint: integers,
    number: range === undefined ? [0, -0, 1.5, -(2 ** 100), Infinity, NaN] : integers.map(Number),
    boolean: [true, false],
    string: ["", "a", "abcdefg", "ü", "😀\ufffd", "\ufeffx", "x".repeat(127), "x".repeat(128), "x".repeat(16_384)],
    Uint8Array: [new Uint8Array(0), Uint8Array.of(0, 255), new Uint8Array(300)],
  }[typeScript];
  const text = `syntax = "proto3"; message M { ${name} one = 1; repeated ${name} many = 536870911; }`;
  const codec = protobuf(text);
  const type = messageAt(load({ text, references: [] }).file, [0]);
  if (type === undefined) throw new Error("no message");
  for (const value of [...values.map((one) => ({ one, many: [one] })), { one: values[0], many: values }]) {
    const bytes = codec.encode(value);
    expect(Buffer.compare(bytes, toBinary(type, { $typeName: "M", ...value }))).toBe(0);
    expect(codec.decode(new Uint8Array(bytes))).toEqual(value);
  }
});

test.each<[unknown, string]>([
  [{ items: [{}, { amount: -1 }] }, "Cannot write shop.Order at items[1].amount: expected an integer from 0 to 4294967295, got -1"],
  [{ orderId: 2 ** 53 }, "at orderId: expected a bigint"],
  [{ orderId: 2n ** 63n }, "at orderId: expected a bigint from -2^63 to 2^63 - 1"],
  [{ order_id: 1n }, "at order_id: shop.Order has no such field; write it as orderId"],
  [{ voucher: { price: 1 } }, "at voucher.price: shop.Order.Item has no such field; it has sku, amount"],
  [{ status: "SENT" }, 'at status: expected one of "NEW", "PAID", got "SENT"'],
  [{ card: "1", voucher: {} }, "at voucher: card is set too, and the oneof payment allows only one"],
  [{ counts: { a: "1" } }, 'at counts["a"]: expected an integer'],
  [{ counts: new Map([["a", 1]]) }, "at counts: expected an object, got a Map"],
  [{ at: new Date(0) }, "at at: expected an object with seconds and nanos, got a Date"],
  [{ items: [null] }, "at items[0]: expected an object, got null"],
  [{ items: {} }, "at items: expected an array"],
  [{ note: "\ud800" }, "at note: expected a string without half a surrogate pair"],
  [[], "Cannot write shop.Order: expected an object, got an array"],
])("a wrong value is rejected with its field (%#)", (value, message) => {
  expect(() => orders.encode(value as never)).toThrow(message);
  expect(() => orders.encode(value as never)).toThrow(ValueError);
});

describe("reading", () => {
  test("passes over unknown fields and keeps an unknown enum value as a number", () => {
    expect(orders.decode(hex("78 01 7a 01 00 7d 00000000 7b 08 01 7c 18 07"))).toEqual({ ...empty, status: 7 });
  });

  test("merges repeated occurrences of a message, and keeps the last field of a oneof", () => {
    expect(orders.decode(hex("32 01 61 3a 03 0a0162 3a 02 1005"))).toStrictEqual({ ...empty, voucher: { sku: "b", amount: 5 } });
    expect(orders.decode(hex("4a 03 320161 4a 02 3a00"))["parent"]).toStrictEqual({ ...empty, voucher: { sku: "", amount: 0 } });
  });

  test.each([
    ["0a 01 00", "at orderId: the record has another type than int64"],
    ["12 03 0a 01 ff", "at items[0].sku: the string is not valid UTF-8"],
    ["12 02 0a 01 61", "at items[0]: the bytes end in the middle of a value"],
    ["22 ffffffff0f", "at note: the bytes end"],
    ["00", "the bytes are not Protobuf"],
    ["7b".repeat(100_000), "nested more than 200 deep"],
  ])("rejects bad bytes (%#)", (bytes, message) => {
    expect(() => orders.decode(hex(bytes))).toThrow(message);
  });

  test("of damaged records yields a value or a ValueError, as does toJson", () => {
    const schema = parseSchema({ type: "PROTOBUF", text: orderText, references: [] });
    const whole = orders.encode({ orderId: 300n, items: [{ sku: "a" }], counts: { b: 1 }, parent: { voucher: {}, at: { nanos: 1 } } });
    for (let at = 0; at < whole.length; at++)
      for (const bytes of [whole.subarray(0, at), ...[0, 3, 11, 127, 255].map((byte) => whole.with(at, byte))])
        for (const read of [() => orders.decode(bytes), () => schema.toJson(bytes, [0])]) {
          try {
            read();
          } catch (error) {
            expect(error).toBeInstanceOf(ValueError);
          }
        }
  });
});

test("a circular value ends at the limit of nesting", () => {
  const order: Record<string, unknown> = {};
  order["parent"] = order;
  expect(() => orders.encode(order)).toThrow("nested more than 200 deep");
});

test("a few bytes cannot become any number of fields", { tags: "slow" }, () => {
  const fields = Array.from({ length: 500 }, (_, index) => `int32 f${index} = ${index + 2};`);
  const text = `syntax = "proto3"; message M { repeated M all = 1; ${fields.join(" ")} }`;
  const schema = parseSchema({ type: "PROTOBUF", text, references: [] });
  const bytes = hex("0a00".repeat(3000));
  expect(() => protobuf(text).decode(bytes)).toThrow("more than 1000000 fields");
  expect(() => schema.toJson(bytes, [0])).toThrow("more than 1000000 items");
  expect(() => schema.fromJson(JSON.stringify({ all: Array.from({ length: 3000 }, () => ({})) }), [0])).toThrow("more than 1000000 items");
});

test("names that JavaScript's objects have are ordinary fields and keys", () => {
  const codec = protobuf(`syntax = "proto3";
    message __proto__ { optional string constructor = 1; __proto__ to_string = 2; int32 __proto__ = 3; map<string, __proto__> map = 4; }`);
  expect(codec.encode({})).toHaveLength(0);
  const json = '{"Proto":1,"map":{"__proto__":{"Proto":2,"map":{}}},"constructor":"c","toString":{"Proto":0,"map":{}}}';
  expect(JSON.stringify(codec.decode(codec.encode(JSON.parse(json))))).toBe(json);
});

test("proto2 has required fields, groups and closed enums", () => {
  const codec = protobuf(`message M {
    required int32 id = 1; repeated group Line = 2 { optional E e = 1 [default = B]; } map<sint64, bool> flags = 3; enum E { A = 1; B = 2; } }`);
  const value = { id: 0, line: [{ e: "A" }, {}], flags: { "-9007199254740993": true } };
  expect(codec.decode(codec.encode(value))).toStrictEqual(value);
  expect(codec.decode(hex("08 01 13 08 09 14"))).toStrictEqual({ id: 1, line: [{}], flags: {} });
  expect(() => codec.encode({})).toThrow("at id: the required field is missing");
  expect(() => codec.decode(hex(""))).toThrow("at id: the required field is missing");
  expect(() => codec.encode({ id: 1, flags: { x: true } })).toThrow('at flags["x"]: expected a bigint');
});

test("the message is chosen by name, and imports come from references", () => {
  for (const message of ["Order.Item", "shop.Order.Item"])
    expect(protobuf(orderText, { message }).decode(hex("1001"))).toEqual({ sku: "", amount: 1 });
  expect(() => protobuf(orderText, { message: "Item" })).toThrow('no message "Item"; it has shop.Order, shop.Order.Item');
  const text = 'syntax = "proto3"; import "order.proto"; message Sent { shop.Order order = 1; }';
  expect(protobuf(text, { references: { "order.proto": orderText } }).decode(hex("0a00"))).toEqual({ order: empty });
  expect(() => protobuf(text)).toThrow('it imports "order.proto"; add a reference with that name');
});
