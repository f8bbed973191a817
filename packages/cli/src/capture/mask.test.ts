import type { ConsumerRecord } from "@ottla/client";
import { expect, test } from "vitest";
import { Mask } from "./mask.ts";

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
  expect(mask.warnings).toEqual([]);
});

test("names that were not found, and values that cannot be searched, are warned of", () => {
  const mask = new Mask(["email", "adress.street"], false);
  const searched = ['{"email":"ann@example.com","address":{"street":"Elm"}}', ""];
  const others = ['\0\0\0\0\u0007{"email":"bo@example.com"}', '"{\\"email\\":\\"cy@example.com\\"}"', '{}\n{"email":"di@example.com"}'];
  for (const value of [...searched, ...others]) mask.apply(recordOf(value));
  expect(mask.warnings).toEqual([
    '--mask found no "adress.street" in any value. Check its spelling; a nested field is written with dots, such as address.street',
    "--mask could not search 3 values: only a JSON object or list can be searched. They may still contain personal data",
    "1 of them is probably encoded by a schema, and NOT masked: add --schemas",
  ]);
});
