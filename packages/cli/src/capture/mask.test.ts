import type { ConsumerRecord } from "@ottla/client";
import { expect, test } from "vitest";
import { Mask } from "./mask.ts";
import { MaskedTexts } from "./masked-texts.ts";

function recordOf(value: string, key: string | null = null): ConsumerRecord {
  return {
    topic: "orders",
    partition: 0,
    offset: 1,
    timestamp: 2,
    leaderEpoch: 0,
    key: key === null ? null : Buffer.from(key),
    value: Buffer.from(value),
    headers: [],
  };
}

const textOf = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();

test("equal values are replaced by equal ones, and nothing else changes", () => {
  const mask = new Mask(["email", "people.address.street", "age"], true);
  const before =
    '{ "email": "ann@example.com", "id": 12345678901234567890,\n "people": [{"name":"Bo","address":{"street":"ann@example.com"}}], "age": 41 }';
  const { key, value } = mask.apply(recordOf(before, "ann@example.com"));
  const replaced = textOf(key);
  expect(replaced).toMatch(/^masked-[0-9a-f]{12}$/);
  const age = /"age": (\d+)/.exec(textOf(value))?.[1];
  expect(age).not.toBe("41");
  expect(textOf(value)).toBe(before.replaceAll("ann@example.com", replaced).replace('"age": 41', `"age": ${age}`));
});

test("each capture masks the same value with a different replacement", () => {
  const once = (): string => textOf(new Mask([], true).apply(recordOf("{}", "ann")).key);
  expect(once()).not.toBe(once());
});

test("values that are no JSON stay as they are", () => {
  for (const value of ["tea", "{open", ""]) expect(textOf(new Mask(["email"], false).apply(recordOf(value)).value)).toBe(value);
});

test("ids that JavaScript would round to one number get different replacements", () => {
  const mask = new Mask(["user"], false);
  const masked = (id: string): string => textOf(mask.apply(recordOf(`{"user":${id}}`)).value);
  expect(masked("1234567890123456789")).not.toBe(masked("1234567890123456790"));
  expect(masked("1234567890123456789")).toBe(masked("1234567890123456789"));
});

test.each(["42", "1234567890123456789"])("the id %s gets one replacement as a key, a number and a text", (id) => {
  const { key, value } = new Mask(["number", "text"], true).apply(recordOf(`{"number":${id},"text":"${id}"}`, id));
  expect(textOf(key)).not.toBe(id);
  expect(textOf(value)).toBe(`{"number":${textOf(key)},"text":"${textOf(key)}"}`);
});

test("a value that is not UTF-8 keeps its other bytes", () => {
  const value = Buffer.from('{"city":"Köln","email":"ann@example.com"}', "latin1");
  const masked = new Mask(["email"], false).apply({ ...recordOf(""), value }).value;
  expect(Buffer.from(masked ?? []).toString("latin1")).toMatch(/^{"city":"Köln","email":"masked-[0-9a-f]{12}"}$/);
});

test("spaces around a name do not count", () => {
  const mask = new Mask("email, phone".split(","), false);
  expect(textOf(mask.apply(recordOf('{"email":"ann@example.com","phone":"555-1"}')).value)).not.toContain("555-1");
  mask.learn(recordOf('{"email":"ann@example.com","phone":"555-1"}'));
  expect(mask.check()).toEqual([]);
});

test("values that have no fields to search cause a warning, and an error if a schema has encoded them", () => {
  const mask = new Mask(["email"], false);
  const others = ['"{\\"email\\":\\"cy@example.com\\"}"', '{}\n{"email":"di@example.com"}'];
  for (const value of ['{"email":"ann@example.com"}', "", ...others]) mask.learn(recordOf(value));
  expect(mask.check()).toEqual([expect.stringContaining("--mask could not search 2 values")]);
  mask.learn(recordOf('\0\0\0\0\u0007{"email":"bo@example.com"}'));
  expect(() => mask.check()).toThrow("Add --schemas");
});

test.each([
  ['"Jürgen"', String.raw`{"a":"J\u00fcrgen","b":"{\"c\":\"J\\u00fcrgen\"}"}`, String.raw`{"a":"X","b":"{\"c\":\"X\"}"}`],
  ['"Ann@example.org"', "/mail?to=Ann%40example.org ann@example.org", "/mail?to=X X"],
  ['"ann@example.org"', '{"cut":"ann@example.org', '{"cut":"X'],
  ['"Al"', '["Al, hello","Also"]', '["X, hello","Also"]'],
  ["2024", '[2024,"C2024","120245","2024-01-02"]', '[X,"CX","120245","2024-01-02"]'],
  ["12", '{"quantity":12,"note":"12 cups"}', '{"quantity":12,"note":"12 cups"}'],
])("after masking %s, the value %s becomes %s", (secret, other, expected) => {
  const mask = new Mask(["secret"], false);
  const source = recordOf(`{"secret":${secret}}`);
  mask.learn(source);
  const pseudonym = String((JSON.parse(textOf(mask.apply(source).value)) as { secret: unknown }).secret);
  expect(textOf(mask.apply(recordOf(other)).value)).toBe(expected.replaceAll("X", pseudonym));
});

test("a short masked number is replaced in keys, so that joins still work", () => {
  const mask = new Mask(["id"], false);
  const record = recordOf('{"id":42}', "user-42");
  mask.learn(record);
  const { key, value } = mask.apply(record);
  expect(textOf(value)).toBe(`{"id":${textOf(key).slice("user-".length)}}`);
});

test("a masked text in the name of a topic is an error", () => {
  const mask = new Mask(["tenant"], false);
  mask.learn({ ...recordOf('{"tenant":"acme"}'), topic: "acme-orders" });
  expect(() => mask.check()).toThrow('topic "acme-orders"');
});

test("a named field is masked in a key and as a header, also in a tombstone", () => {
  const mask = new Mask(["email"], false);
  const headers = [{ key: "email", value: Buffer.from("bo@example.org") }];
  const tombstone = { ...recordOf("", '{"email":"ann@example.org","shop":"tea"}'), value: null, headers };
  for (const record of [recordOf('{"email":"cy@example.org"}'), tombstone]) mask.learn(record);
  const masked = mask.apply(tombstone);
  expect(textOf(masked.key)).toMatch(/^{"email":"masked-\w+","shop":"tea"}$/);
  expect(textOf(masked.headers[0]?.value ?? null)).toMatch(/^masked-\w+$/);
});

test("JSON that is nested too deeply is an error that names the record", () => {
  const nested = (depth: number): ConsumerRecord => recordOf(`${"[".repeat(depth)}{"email":"ann@example.org"}${"]".repeat(depth)}`);
  expect(textOf(new Mask(["email"], false).apply(nested(400)).value)).not.toContain("ann@");
  expect(() => new Mask(["email"], false).learn(nested(100_000))).toThrow(/value at offset 1 of orders\/0.*more than 500 levels/);
});

test("more texts than fit into the heap are an error, not a crash", () => {
  const texts = new MaskedTexts(1_000_000);
  const add = (count: number): void => {
    for (let at = 0; at < count; at++) texts.add(`user${at}@example.org`, "masked");
  };
  add(100);
  expect(() => add(10_000)).toThrow("Capture a shorter range");
});
