import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import { SchemaError } from "../errors.ts";
import type { ParsedSchema } from "../schema.ts";
import { commonFiles, wellKnownFiles } from "./built-in.ts";
import { parseProtobuf } from "./protobuf-schema.ts";

function parse(text: string, references: Record<string, string> = {}): ParsedSchema {
  return parseProtobuf({ type: "PROTOBUF", text, references: Object.entries(references).map(([name, text]) => ({ name, text })) });
}

const proto3 = (text: string): string => `syntax = "proto3"; ${text}`;
const many = (count: number, text: (index: number) => string): string => Array.from({ length: count }, (_, index) => text(index)).join("");

function descriptor(file: MessageInitShape<typeof FileDescriptorProtoSchema>): string {
  return Buffer.from(toBinary(FileDescriptorProtoSchema, create(FileDescriptorProtoSchema, file))).toString("base64");
}

const orderText = `syntax = "proto3";
package shop; import "google/protobuf/timestamp.proto";
option java_package = "com.shop";
enum Status { NEW = 0; PAID = 1 [deprecated = true]; reserved 5 to max; }
message Order {
  message Note {}
  map<string, Item> by_sku = 6; // Its entries are the second nested message.
  message Item { optional string sku = 1 [json_name = "SKU"]; }
  uint64 id = 0x1;
  oneof payment { string card = 2; .shop.Order.Item voucher = 3; }
  google.protobuf.Timestamp at = 4;
  repeated Status history = 5 [packed = false];
  reserved 20, 30 to 40; reserved "old";
}`;

/** What protoc makes of `orderText` in a file named `default`. */
const orderDescriptor =
  "CgdkZWZhdWx0EgRzaG9wGh9nb29nbGUvcHJvdG9idWYvdGltZXN0YW1wLnByb3RvIvkCCgVPcmRlchItCgZieV9za3UYBiADKAsyFi5zaG9wLk9yZGVyLkJ5U2t1RW50" +
  "cnlSBWJ5U2t1Eg4KAmlkGAEgASgEUgJpZBIUCgRjYXJkGAIgASgJSABSBGNhcmQSLAoHdm91Y2hlchgDIAEoCzIQLnNob3AuT3JkZXIuSXRlbUgAUgd2b3VjaGVyEioK" +
  "AmF0GAQgASgLMhouZ29vZ2xlLnByb3RvYnVmLlRpbWVzdGFtcFICYXQSKgoHaGlzdG9yeRgFIAMoDjIMLnNob3AuU3RhdHVzQgIQAFIHaGlzdG9yeRoGCgROb3RlGkoK" +
  "CkJ5U2t1RW50cnkSEAoDa2V5GAEgASgJUgNrZXkSJgoFdmFsdWUYAiABKAsyEC5zaG9wLk9yZGVyLkl0ZW1SBXZhbHVlOgI4ARolCgRJdGVtEhUKA3NrdRgBIAEoCUgA" +
  "UgNTS1WIAQFCBgoEX3NrdUIJCgdwYXltZW50SgQIFBAVSgQIHhApUgNvbGQqKQoGU3RhdHVzEgcKA05FVxAAEgwKBFBBSUQQARoCCAEiCAgFEP////8HQgoKCGNvbS5z" +
  "aG9wYgZwcm90bzM=";

describe("text and descriptors", () => {
  test("the descriptor is protoc's, and both forms are the same schema", () => {
    expect(parse(orderText).serialized?.()).toBe(orderDescriptor);
    expect(parse(orderDescriptor).text).toBe(parse(orderText).text);
  });

  test("a descriptor from generated code, which has no JSON names, is the same schema too", () => {
    const field = ["a_b", "c"].map((name, index) => ({ name, number: index + 1, label: 1, type: 5 }));
    const schema = parse(descriptor({ name: "m.proto", syntax: "proto3", messageType: [{ name: "M", field }] }));
    expect(schema.text).toBe(parse(proto3("message M { int32 a_b = 1; int32 c = 2; }")).text);
    expect(schema.toJson(new Uint8Array(0), [0])).toBe('{"aB":0,"c":0}');
  });

  test("message indexes count the entries of maps, in every form", () => {
    const schema = parse(orderText);
    for (const form of [orderText, orderDescriptor, schema.text, schema.normalized()]) {
      const names = [[0], [0, 0], [0, 1], [0, 2], [0, 3], [1], [-1]].map((indexes) => parse(form).recordName(indexes));
      expect(names).toEqual(["shop.Order", "shop.Order.Note", null, "shop.Order.Item", null, null, null]);
    }
  });

  test.each([
    [
      `message M { required int64 a = 1 [default = -9223372036854775807]; optional bytes b = 2 [default = "\\xff\\""];
        repeated group G = 3 { optional float f = 1 [default = .10]; } extensions 9 to max; } extend M { optional M more = 9; }`,
      ["[default = -9223372036854775807]", '[default = "\\377\\""]', "repeated group G = 3 {", "[default = 0.1]", "extend M {"],
    ],
    [
      proto3(`import public "confluent/meta.proto"; message M { string a = 1 [(confluent.field_meta).tags = "PII", (confluent.field_meta).doc = "d"]; }
        service S { rpc Get(stream M) returns (M); }`),
      ['import public "confluent/meta.proto";', '[(confluent.field_meta) = { doc: "d" tags: "PII" }]', "rpc Get(stream M) returns (M);"],
    ],
    [
      'edition = "2023"; message M { int32 a = 1 [features.field_presence = IMPLICIT]; reserved b; }',
      ['edition = "2023";', "[features.field_presence = IMPLICIT]", "reserved b;"],
    ],
    [
      `edition = "2023"; import "google/protobuf/cpp_features.proto"; option features = { [pb.cpp] { legacy_closed_enum: true } };
        message M { string a = 1 [features.(pb.cpp).string_type = CORD, features.field_presence = IMPLICIT]; }`,
      ["option features.(pb.cpp).legacy_closed_enum = true;", "[features.(pb.cpp).string_type = CORD, features.field_presence = IMPLICIT]"],
    ],
    [
      `edition = "2024"; import option "google/protobuf/cpp_features.proto"; import option "unregistered.proto";
        option features.(pb.cpp).string_type = VIEW; option features.(pb.cpp).enum_name_uses_string_view = false;
        local message M { export enum E { A = 0; } message local {} local one = 1; }`,
      [
        'edition = "2024";',
        'import option "unregistered.proto";',
        "string_type = VIEW;",
        "view = false;",
        "local message M",
        "export enum E",
      ],
    ],
    [
      proto3("package a; message B {} message string {} message M { message B {} .a.B outer = 1; B inner = 2; .a.string s = 3; }"),
      ["  a.B outer = 1;", "  B inner = 2;", "  a.string s = 3;"],
    ],
  ])("nothing is lost on the way through a descriptor (%#)", (text, parts) => {
    const schema = parse(text);
    for (const part of parts) expect(schema.text).toContain(part);
    expect(parse(schema.serialized?.() ?? "").text).toBe(schema.text);
  });

  test("an option that no import declares stays in the text, and changes no prototype", () => {
    const { text } = parse(proto3("option (__proto__).polluted = { constructor: { a: -1 } }; message M {}"));
    expect(text).toContain("option (__proto__).polluted = { constructor: { a: -1 } };");
    expect(parse(text).text).toBe(text);
    expect({}).not.toHaveProperty("polluted");
  });

  test("normalizing removes the order of fields, imports and reservations", () => {
    const [a, b] = ['import "google/type/date.proto";', 'import "google/type/money.proto";'];
    const one = parse(proto3(`${a} ${b} message M { int32 x = 1; int32 y = 2; reserved 5 to 6; }`));
    const other = parse(proto3(`${b} ${a} message M { reserved 6, 5; int32 y = 2; int32 x = 1; }`));
    expect(other.text).not.toBe(one.text);
    expect(other.normalized()).toBe(one.normalized());
  });

  test("common files need no reference, and clients can register them all the same", { tags: "slow" }, () => {
    expect(parse([...wellKnownFiles.keys(), ...commonFiles.keys()].map((name) => `import "${name}";`).join("")).text).toContain(
      "confluent/type/decimal.proto",
    );
    for (const { proto } of wellKnownFiles.values()) expect(parse(descriptor(proto)).text).toContain("package ");
  });

  test("imports that share imports are loaded once", () => {
    const imports = (count: number): string => many(count, (index) => `import public "f${index}";`);
    const files = Object.fromEntries(Array.from({ length: 50 }, (_, index) => [`f${index}`, `${imports(index)} message M${index} {}`]));
    expect(parse('import "f49"; message M { optional M0 m = 1; }', files).fields()).toEqual([{ path: "M.m", description: "M0, number 1" }]);
  });
});

test.each<[string, string, Record<string, string>?]>([
  [proto3("message M {\n int32 a = 1 }"), 'line 2: expected ";", found "}"'],
  ["message M { int32 a = 1; }", 'start the text with syntax = "proto3";'],
  ['edition = "2099";', 'edition "2099" is not supported'],
  ["nonsense", "neither .proto text nor a FileDescriptorProto"],
  ["/* message M {}", "the comment has no end"],
  [proto3("message M { int32 a = 1; int32 b = 1; }"), "a and b of M both have the number 1"],
  [proto3("message M { int32 a = 1; reserved 1 to 3; }"), "M.a has the number 1, which is reserved"],
  [proto3("message M { int32 a_b = 1; int32 aB = 2; }"), "the same name in JSON"],
  [proto3("message M { Missing a = 1; }"), "M.a uses the type Missing, which is not declared"],
  [proto3("enum E { A = 1; }"), "the first value of E must be 0"],
  [proto3("enum E { A = 0; } enum F { A = 0; }"), "A is declared twice"],
  [proto3("option __proto__.polluted = 1;"), "the option __proto__.polluted is invalid"],
  [proto3('import "../order.proto";'), 'it imports "../order.proto"; add a reference with that name'],
  ['import "a";', "a imports itself", { a: 'import "b";', b: 'import "a";' }],
  ['import "a"; message M { optional B b = 1; }', 'add import "b";', { a: 'import "b";', b: "message B {}" }],
  ["message M {".repeat(40) + "}".repeat(40), "nested more than 31 deep"],
  [`option (a) = { ${"a <".repeat(200)}`, "nested more than 100 deep"],
  [`package ${"a.".repeat(300)}a;`, "longer than 512 characters"],
  [`message M { reserved ${many(50_000, (index) => `${index + 2},`)} 1; }`, "more than 50000 fields"],
  [
    proto3(`import "google/protobuf/descriptor.proto"; option (wide) = {}; extend google.protobuf.FileOptions { W wide = 5000; }
      message W { ${many(201, (index) => `int32 f${index} = ${index + 1};`)} }`),
    "an option uses W, which has more than 200 fields",
  ],
  [descriptor({ messageType: [{ name: "A {} message B" }] }), "is not a valid name"],
  [descriptor({ messageType: [{ name: "A", field: [{ name: "a", number: 1, type: 5, defaultValue: "1]; //" }] }] }), "the default of a"],
])("an invalid schema is rejected with the reason (%#)", (text, reason, references) => {
  expect(() => parse(text, references)).toThrow(
    expect.objectContaining({ name: SchemaError.name, message: expect.stringContaining(reason) as string }),
  );
});

describe("JSON", () => {
  const schema = parse(orderText);
  const roundTrip = (json: string): string => schema.toJson(schema.fromJson(json, [0]), [0]);

  test("follows Protobuf's mapping, and keeps the digits of 64-bit numbers", () => {
    const json =
      '{"id":18446744073709551615,"card":"\\" 12345678901234567","at":"2024-01-02T03:04:05Z","by_sku":{"__proto__":{"sku":"a"}}}';
    expect(roundTrip(json)).toBe(
      '{"id":"18446744073709551615","card":"\\" 12345678901234567","at":"2024-01-02T03:04:05Z","history":[],"bySku":{"__proto__":{"SKU":"a"}}}',
    );
  });

  test("converts an Any whose type the schema has", () => {
    const any = parse(proto3('import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; int64 n = 2; }'));
    const bytes = any.fromJson('{"a":{"@type":"type.googleapis.com/M","n":9007199254740993}}', [0]);
    expect(JSON.parse(any.toJson(bytes, [0]))).toEqual({ a: { "@type": "type.googleapis.com/M", n: "9007199254740993" }, n: "0" });
  });

  test("errors name the field", () => {
    expect(() => roundTrip('{"history":["SENT"]}')).toThrow('shop.Order.history: "SENT" is not one of its values (NEW, PAID)');
    expect(() => roundTrip('{"at":"noon"}')).toThrow("field shop.Order.at: ");
    expect(() => roundTrip('{"price":1}')).toThrow("price");
    expect(() => roundTrip('{"card":12345678901234567}')).toThrow("shop.Order.card");
    expect(() => schema.toJson(Uint8Array.of(0x1a, 2, 8, 1), [0])).toThrow("at voucher.sku: the record has another type than string");
    expect(() => schema.toJson(new Uint8Array(0), [7])).toThrow("no message at the indexes [7]");
  });
});
