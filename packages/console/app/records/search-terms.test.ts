import { expect, test } from "vitest";
import { asCondition, asText, termsOf, withColumns, withTextFirst } from "./search-terms.ts";

test.each([
  ["tea", "tea", ""],
  ["value.total>100", "", "value.total>100"],
  ["value.total>100 and value.city=Köln", "", "value.total>100 and value.city=Köln"],
  ["tea and headers.source=web", "tea", "headers.source=web"],
  ["green tea && headers.source=web and key=7", "green tea", "headers.source=web and key=7"],
  ['value.items[0]["unit price"]>2', "", 'value.items[0]["unit price"]>2'],
  ["tea and (key=1 or key=2)", "tea", "(key=1 or key=2)"],
  ["value.error or value.total>100", "", "value.error or value.total>100"],
  ["value.error", "", "value.error"],
  ["salt and pepper and headers.trace", "salt and pepper", "headers.trace"],
  ["salt and pepper", "salt and pepper", ""],
  ["key", "key", ""],
  ["offset out of range", "offset out of range", ""],
  ['"disk full"', "disk full", ""],
  ['"a and key=1" and key=2', "a and key=1", "key=2"],
  ['"state":"failed"', '"state":"failed"', ""],
  ["", "", ""],
])("%j searches for the text %j and the condition %j", (input, text, condition) => {
  expect(termsOf(input)).toEqual({ text, condition, problem: null });
});

test.each([
  ["value.a===1", "there is no operator ==="],
  ["tea and headers=web", "a text without a condition is searched for in all headers"],
  ["x".repeat(100_000), "Search for a part of this text"],
])("a search that cannot work says why (%#)", (input, problem) => expect(termsOf(input).problem).toContain(problem));

test.each(["value.error", 'value.a="b"', `value.a="it's"`])("%j can be searched for as a text", (text) => {
  expect(termsOf(asText(text) ?? "")).toEqual({ text, condition: "", problem: null });
});

test.each([
  ["total>100", "value.total>100"],
  ["item = tea", "value.item = tea"],
  ["Value.total>100", "value.total>100"],
  ["Value.error", "value.error"],
  ["example.com", null],
  ["tea", null],
  ['"total>100"', null],
  ["value.total>100", null],
])("%j was probably meant as the condition %j", (input, condition) => expect(asCondition(input)).toBe(condition));

test.each([
  ["value=7", "value.value=7"],
  ["tea and (key=a or value>7) and offset>1", "tea and (value.key=a or value.value>7) and offset>1"],
  ["value.value=7", null],
  ["value", null],
])("with columns named key and value, %j may mean %j", (input, meant) => {
  expect(withColumns(input, (name) => name === "key" || name === "value")).toBe(meant);
});

test.each([
  ["value.ok=true and disk full", "disk full and value.ok=true"],
  ["key=a and value.city=Köln AND tea", "tea and key=a and value.city=Köln"],
  ['value~"salt and pepper"', null],
  ["key=a and value.ok=true", null],
  ["tea and value~salt and pepper", null],
])("for the search %j, the suggestion with its text first is %j", (input, meant) => expect(withTextFirst(input)).toBe(meant));
