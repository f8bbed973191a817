import { expect, test } from "vitest";
import { compactJson, indentedJson, membersOf } from "./json-text.ts";

test("members keep their digits, their order and their repetitions", () => {
  expect([...membersOf(String.raw` { "b" : 9007199254740993 , "1":1.10,"b":[ "]\\", {"a":"\"}"} ] }`)]).toEqual([
    ["b", "9007199254740993"],
    ["1", "1.10"],
    ["b", String.raw`[ "]\\", {"a":"\"}"} ]`],
  ]);
  expect(["[ ]", "{}", "7", '"[1]"'].flatMap((json) => [...membersOf(json)])).toEqual([]);
});

test("indenting and compacting change only whitespace", () => {
  const value = { a: [1e-7, {}, [], [[null]]], "b c": '{ "x", \\', d: { e: true } };
  expect(indentedJson(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
  expect(compactJson(JSON.stringify(value, null, 2))).toBe(JSON.stringify(value));
});

test("deeply nested JSON does not overflow the stack, and its indented text grows only linearly", () => {
  const deep = `${"[".repeat(20_000)}${"]".repeat(20_000)}`;
  expect([...membersOf(deep)]).toEqual([[0, deep.slice(1, -1)]]);
  expect(indentedJson(deep).length).toBeLessThan(30 * deep.length);
});
