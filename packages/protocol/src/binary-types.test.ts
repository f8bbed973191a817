import { expect, test } from "vitest";
import { binaryText, guessBinaryType } from "./binary-types.ts";

const bytesOf = (hex: string): Buffer => Buffer.from(hex, "hex");

test.each([
  ["long", ["0000000000000041", "ffffffffffffffff", "0020000000000001"], ["65", "-1", "9007199254740993"]],
  ["long", ["0000000000000000", "0000000000000001", "0000000001000000"], ["0", "1", "16777216"]],
  ["integer", ["00000041", "ffffff85"], ["65", "-123"]],
  ["double", ["0000000000000000", "4029000000000000", "bfb999999999999a"], ["0", "12.5", "-0.1"]],
  ["uuid", ["123e4567e89b42d3a456426614174000"], ["123e4567-e89b-42d3-a456-426614174000"]],
] as const)("%s is guessed and shown for %j", (type, hex, shown) => {
  expect(guessBinaryType(hex.map(bytesOf))).toBe(type);
  expect(hex.map((each) => binaryText(type, bytesOf(each)))).toEqual(shown);
});

test.each([
  ["nothing", []],
  ["text that would be a double", [Buffer.from("ABCDEFGH"), Buffer.from("BERLIN-1")]],
  ["text of four bytes", [Buffer.from("anna")]],
  ["text that would be a UUID", [Buffer.from("abcdefgébcdefgh")]],
  ["several lengths", [bytesOf("00000041"), bytesOf("0000000000000041")]],
  ["Protobuf", [bytesOf("08011002")]],
  ["Avro after a schema id", [bytesOf("0000000001a29c01"), bytesOf("00000186a1a49c01")]],
  ["zeros, which a double has too", [bytesOf("0000000000000000")]],
  ["zeros, which a float has too", [bytesOf("00000000")]],
  ["a hash", [bytesOf("d41d8cd98f00b204e9800998ecf8427e")]],
])("no type is guessed for %s", (_, sample) => {
  expect(guessBinaryType(sample)).toBeNull();
});

test("bytes of another length are not shown as a type", () => {
  expect(binaryText("long", bytesOf("00000041"))).toBeNull();
});
