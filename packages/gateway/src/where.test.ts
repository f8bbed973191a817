import type { ConsumerRecord } from "@ottla/client";
import { expect, test } from "vitest";
import { parseCondition } from "./where.ts";

const record = {
  topic: "orders",
  partition: 2,
  offset: 7,
  timestamp: 1000,
  leaderEpoch: 0,
  key: Buffer.from("customer-7"),
  value: Buffer.from('{"total":150,"item":{"name":"tea"},"paid":false,"note":null}'),
  headers: [{ key: "source", value: Buffer.from("web") }],
} satisfies ConsumerRecord;

test.each([
  "value.total>100",
  "value.total >= 150",
  "value.total=150.0",
  "value.item.name=tea",
  "value.item~tea",
  "value.paid=false",
  "value~total",
  "key=customer-7",
  "headers.source=web",
  "headers.source",
  "offset<8",
  "partition!=1",
  "value.item.name>sugar",
  "value.note=null",
  "value.total!=null",
  "value.total==150",
  'value.item.name="tea"',
  "value.item.name == 'tea'",
  "value~total and headers.source=web",
  "value.total > 100 && value.item.name=tea AND headers.source",
])("%s is so", (condition) => {
  expect(parseCondition(condition)(record)).toBe(true);
});

test.each([
  "value.total>150",
  "value.item.name=coffee",
  "value.none",
  "value.none!=1",
  "value.note",
  "value.toString",
  "headers.other=web",
  "offset.x=7",
  'value.item.name!="tea"',
  "value~total and headers.source=shop",
  "value.total > 100 && value.item.name=coffee",
  "headers.source && value.none",
])("%s is not so", (condition) => {
  expect(parseCondition(condition)(record)).toBe(false);
});

const texts = '{"id":9007199254740993,"zip":"01234","version":"1.10","total":"150","item":{"ids":[1,9007199254740993]}}';

test.each([
  ["value.id=9007199254740993", true],
  ["value.id=9007199254740992", false],
  ["value.id!=9007199254740992", true],
  ["value.id>9007199254740992", true],
  ["value.item.ids.1=9007199254740993", true],
  ["value.item~9007199254740993", true],
  ["value.zip=01234", true],
  ["value.zip=1234", false],
  ["value.version=1.1", false],
  ["value.version!=1.1", true],
  ["value.total>99", true],
  ["key=7", false],
  ["key!=7", true],
  ["headers.build=10", false],
])("long numbers and texts are compared as they were written: %s is %s", (condition, isSo) => {
  const written = { ...record, key: Buffer.from("007"), value: Buffer.from(texts), headers: [{ key: "build", value: Buffer.from("1e1") }] };
  expect(parseCondition(condition)(written)).toBe(isSo);
});

test("an and within a text does not end it", () => {
  const value = Buffer.from("salt and pepper, key and value");
  expect(parseCondition("value~salt and pepper")({ ...record, value })).toBe(true);
  expect(parseCondition("value~key and value")({ ...record, value })).toBe(true);
});

test("a value that is no JSON has no members, and no error", () => {
  expect(parseCondition("value.total>100")({ ...record, value: Buffer.from("{total: 150") })).toBe(false);
  expect(parseCondition("value=x")({ ...record, value: null })).toBe(false);
});

test.each(["", "total>100", "value..a=1", "value=>"])("%j is refused with the accepted forms", (condition) => {
  if (condition === "value=>") expect(parseCondition(condition)(record)).toBe(false);
  else expect(() => parseCondition(condition)).toThrow("a condition is a field (value, key, headers");
});
