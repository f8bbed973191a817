import type { ConsumerRecord } from "@ottla/client";
import { limits } from "@ottla/protocol";
import { UsageError } from "../errors.ts";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { compileFilter } from "./filter.ts";
import type { RecordPredicate } from "./where.ts";

const parseCondition = (text: string): RecordPredicate => compileFilter({ where: [text] });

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
])("the condition %s matches the record", (condition) => {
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
  'value.item.name!="tea"',
  "value~total and headers.source=shop",
  "value.total > 100 && value.item.name=coffee",
  "headers.source && value.none",
])("the condition %s does not match the record", (condition) => {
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

test('the word "and" inside a search text does not split the condition', () => {
  const value = Buffer.from("salt and pepper, key and value");
  expect(parseCondition("value~salt and pepper")({ ...record, value })).toBe(true);
  expect(parseCondition("value~key and value")({ ...record, value })).toBe(true);
});

test("a value that is no JSON has no members, and no error", () => {
  expect(parseCondition("value.total>100")({ ...record, value: Buffer.from("{total: 150") })).toBe(false);
  expect(parseCondition("value=x")({ ...record, value: null })).toBe(false);
});

/** Those of the values that the condition finds. */
function found(condition: string, values: readonly (string | null)[]): (string | null)[] {
  const matches = parseCondition(condition);
  return values.filter((value) => matches({ ...record, value: value === null ? null : Buffer.from(value) }));
}

const totals = [
  null,
  ...["5", "500", '"500"', "null", "false", "true", '"n/a"', '""', '{"net":1}', "[500]"].map((total) => `{"total":${total}}`),
];

test.each([
  ["value.total>100", ['{"total":500}', '{"total":"500"}']],
  ["value.total>=-1e3", ['{"total":5}', '{"total":500}', '{"total":"500"}']],
  ["value.total<100", ['{"total":5}']],
  ["value.total>m", ['{"total":"n/a"}']],
  ['value.total>"m"', ['{"total":"n/a"}']],
  ["value.total~ul", []],
  ["value>100", []],
])("only what can be compared matches %s", (condition, expected) => {
  expect(found(condition, totals)).toEqual(expected);
});

const order = JSON.stringify({
  items: [{ sku: "A7", tags: ["new"] }, { sku: "B2" }],
  "unit price": 3,
  "a.b": 1,
  "row[0]": 2,
  "weight(kg)": 9,
  day: "2026-03-01",
  note: "green tea (hot) or key=lime",
});

test.each([
  ["value.items[0].sku=A7", true],
  ["value.items[1].sku=A7", false],
  ["value.items[2]", false],
  ["value.items[0].tags[0]=new", true],
  ["value.items.length=2", true],
  ["value[\"unit price\"]>2 and value['a.b']=1", true],
  ["value.row[0]=2", true],
  ["(value.weight(kg)>5)", true],
  ['value.day>"2026-02-28" and value.day<2027', true],
  ['value.note~"green tea"', true],
  ['value~"green"', false],
  ['value~"sku":"B2" and key="customer-7"', true],
  ['value~"(hot) or key=lime"', true],
  ["(value.note~tea (hot))", true],
  ["key=x or key=customer-7", true],
  ["key=x||key=y", false],
  ["value.none OR value.day", true],
  ["key=customer-7 or key=x and key=y", true],
  ["(key=customer-7 or key=x) and key=y", false],
  ["key!=Trinidad and Tobago", true],
])("%s is %s", (condition, isSo) => {
  expect(found(condition, [order])).toHaveLength(isSo ? 1 : 0);
});

test("the name of a header may have dots", () => {
  const headers = [
    { key: "dead-letter.topic", value: Buffer.from("orders") },
    { key: "trace", value: Buffer.from('{"id":7}') },
  ];
  expect(parseCondition("headers.dead-letter.topic=orders and headers.trace.id=7")({ ...record, headers })).toBe(true);
});

test.each([
  ["offset=7 or (value.none)", true],
  ["value.item.name=tea or (value.none)", true],
  ["value.item.name=tea and ((value.item))", true],
  ["value.item.name=tea and (value.none)", false],
])("a field in parentheses is a condition of its own, and not a part of the value before it: %s", (text, isSo) => {
  expect(parseCondition(text)(record)).toBe(isSo);
});

test("and, or and parentheses mean what they mean in JavaScript", async () => {
  type Drawn = readonly [text: string, isSo: boolean];
  const leaf = fc.constantFrom<Drawn>(["offset=7", true], ["value.item.name = tea", true], ["value.none", false], ['key="a or b"', false]);
  const joined = (part: fc.Arbitrary<Drawn>, words: string[], method: "some" | "every"): fc.Arbitrary<Drawn> =>
    fc
      .tuple(fc.array(part, { minLength: 1, maxLength: 3 }), fc.constantFrom(...words))
      .map(([parts, word]) => [parts.map(([text]) => text).join(word), parts[method](([, isSo]) => isSo)]);
  const expression = (term: fc.Arbitrary<Drawn>): fc.Arbitrary<Drawn> =>
    joined(joined(term, [" and ", "&&"], "every"), [" or ", " || "], "some");
  const group = expression(leaf).map(([text, isSo]): Drawn => [`(${text})`, isSo]);
  await fc.assert(fc.property(expression(fc.oneof(leaf, group)), ([text, isSo]) => parseCondition(text)(record) === isSo));
});

test.each([
  "",
  "total>100",
  "values=1",
  "value..a=1",
  "value.a=1 or b=2",
  "value.a=1 or 2",
  "value.a=1&value.b=2",
  "value.a~x | headers.b=y",
  "value.a=x, value.b > 2",
  "value.a=x value.items[0].sku=A7",
  "value.a=1 and",
  "value.a>1 and <5",
  "value.a=x and not value.b=y",
  "value.a=x and value.items[*].sku=A7",
  "value.items[-1]=1",
  "value.*.sku=A7",
  "value.a===1",
  "value.a<>1",
  "value.a=>1",
  "value.a=~x",
  "value.a>",
  "value.a>null",
  "value.a>1,000",
  "value.a in (1,2)",
  "(value.a=1",
  "value.a)",
  "headers~web",
  "offset.x=7",
  "timestamp>2026-01-01",
])("%j is rejected", (condition) => {
  expect(() => parseCondition(condition)).toThrow(UsageError);
});

test("a value may look like a query string, and in quotes like a condition", () => {
  const value = Buffer.from('{"url":"/?a=1&key=2&value=3","rule":"x,value.b=2"}');
  expect(parseCondition("value.url=/?a=1&key=2&value=3")({ ...record, value })).toBe(true);
  expect(parseCondition('value.rule="x,value.b=2"')({ ...record, value })).toBe(true);
});

test("a condition on a bare column name is told how to name the column", () => {
  expect(() => parseCondition("city=Köln")).toThrow("value.city");
});

test.each<[string, number, (count: number) => string[]]>([
  ["conditions", limits.whereConditions, (count) => ["key", Array.from({ length: count - 1 }, () => "offset=7").join(" or ")]],
  ["levels of a member", limits.whereDepth, (count) => [`key or value${".a".repeat(count)}`]],
  ["parentheses", limits.whereDepth, (count) => [`${"(".repeat(count)}key${")".repeat(count)}`]],
  ["characters", limits.filterLength, (count) => [`key!=a${" ".repeat(count - 7)}b`]],
])("%s are accepted up to their limit", (_, limit, where) => {
  expect(compileFilter({ where: where(limit) })(record)).toBe(true);
  expect(() => compileFilter({ where: where(limit + 1) })).toThrow(`at most ${limit}`);
});

test.each([
  ["value.id=1200", '{"id": 1.2e3}'],
  ["value.id=1200", '{"id":1199.99999999999999999}'],
  ["value.id=1200", String.raw`{"id":"\u0031200"}`],
  ["value.id=1.2e3", '{"id":1200}'],
  ["value.ids[1]=1200", '{"ids":[1,12E2]}'],
  ["value.ids.length=2", '{"ids":[0,0]}'],
  ["value.id=a/b", String.raw`{"id":"a\/b"}`],
])("%s finds %s, which spells it differently", (condition, value) => {
  expect(parseCondition(condition)({ ...record, value: Buffer.from(value) })).toBe(true);
});
