import * as fc from "fast-check";
import { expect, test } from "vitest";
import { inOneLine, jsonMember, splitJson } from "./json-parts.ts";

test("members and items are found as they were written", () => {
  const json = '{ "id" : 1460323737035677698, "a\\u0062" :\n [1.0, {"x": "]}"}] ,"t":"\\u00e9\\n" }';
  expect([...splitJson(json)]).toEqual([
    { name: "id", text: "1460323737035677698" },
    { name: "ab", text: '[1.0, {"x": "]}"}]' },
    { name: "t", text: '"\\u00e9\\n"' },
  ]);
  expect([...splitJson("[ ]")]).toEqual([]);
});

test("whatever JSON there is, its parts are those that JSON.parse finds", async () => {
  await fc.assert(
    fc.property(fc.array(fc.jsonValue()), fc.constantFrom(0, 1, "\t"), (list, indent) => {
      const texts = [...splitJson(JSON.stringify(list, null, indent))].map(({ text }) => text);
      expect(texts.map((text) => JSON.parse(text))).toEqual(JSON.parse(JSON.stringify(list)));
    }),
  );
});

test("JSON in one line loses only the space between its tokens", async () => {
  await fc.assert(fc.property(fc.array(fc.jsonValue()), (list) => inOneLine(JSON.stringify(list, null, 2)) === JSON.stringify(list)));
});

test("a member is found by its name as JSON.parse finds it", () => {
  const object = Buffer.from(String.raw`{ "a": 1, "ab": {"b": 2}, "\u0061" : "last", "K\u00f6ln": [ ], "":null }`);
  const found = ["a", "ab", "b", "Köln", "", "abc"].map((name) => jsonMember(object, Buffer.from(name))?.toString());
  expect(found).toEqual(['"last"', '{"b": 2}', undefined, "[ ]", "null", undefined]);
});
