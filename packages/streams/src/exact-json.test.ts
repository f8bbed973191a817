import * as fc from "fast-check";
import { expect, test } from "vitest";
import { losesParts, parseExactly, stringifyExactly } from "./exact-json.ts";

test("every value comes back as it was, from text that is JSON", { tags: "slow" }, async () => {
  const settings = { withBigInt: true, withDate: true, withMap: true, withSet: true, withNullPrototype: true, withTypedArray: true };
  const key = fc.oneof(fc.string({ unit: "binary" }), fc.constantFrom("__proto__", "0", "7"));
  const values = fc.array(
    fc.oneof(
      fc.anything({ ...settings, key }),
      fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    ),
  );
  await fc.assert(
    fc.property(values, (value) => {
      const text = stringifyExactly(value);
      // The printed form also shows the order of properties, prototypes and -0.
      expect(fc.stringify(parseExactly(text))).toBe(fc.stringify(value));
      expect(JSON.parse(text)).toHaveLength(value.length);
    }),
    { numRuns: 500 },
  );
});

test("a reader of plain JSON gets what JSON makes of the value", () => {
  const value = { at: new Date(0), missing: undefined, list: [NaN, undefined], bytes: Buffer.from("a") };
  expect(stringifyExactly(value).trimEnd()).toBe(JSON.stringify(value));
  expect(stringifyExactly({ a: [1, "b", null] })).toBe('{"a":[1,"b",null]}');
});

test("a stored value in the existing format, with its type annotations in trailing whitespace, is read and written unchanged", () => {
  const stored = '{"a":1,"at":"1970-01-01T00:00:00.000Z","ids":["5"]} \n \n\t\n\t\n\t\t   \t \n\t \n\t\n\t\n\t  \t\n\t\n\t\t\t\n';
  const value = { a: 1, b: undefined, at: new Date(0), ids: new Set([5n]) };
  expect(parseExactly(stored)).toStrictEqual(value);
  expect(stringifyExactly(value)).toBe(stored);
});

test("instances of other classes and functions are written as JSON writes them", () => {
  class Visit {
    readonly at = new Date(0);
  }
  const value = { visit: new Visit(), url: new URL("https://example.com/"), count: Object(1), next: () => 1 };
  expect(parseExactly(stringifyExactly(value))).toStrictEqual({ visit: { at: new Date(0) }, url: "https://example.com/", count: 1 });
  expect([value, new Map([[1, [value.visit]]]), { at: new Date(0), ids: new Set([1n]) }].map((each) => losesParts(each))).toEqual([
    true,
    true,
    false,
  ]);
});

test("a value that contains itself is rejected, and one that contains another twice is not", () => {
  const loop: unknown[] = [];
  loop.push(new Set([loop]));
  expect(() => stringifyExactly(loop)).toThrow(TypeError);
  const twice = [new Date(0)];
  expect(parseExactly(stringifyExactly([twice, twice]))).toEqual([twice, twice]);
});
