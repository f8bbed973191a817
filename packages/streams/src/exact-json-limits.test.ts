import { expect, test } from "vitest";
import { parseExactly } from "./exact-json.ts";

const notes = (...numbers: number[]): string =>
  numbers.map((number) => `${number.toString(2).replaceAll("0", " ").replaceAll("1", "\t")}\n`).join("");

test("a few bytes that claim a huge name or Buffer are rejected instead of allocated", () => {
  expect(() => parseExactly(`{}${notes(0, 0, 0, 2 ** 30)}`)).toThrow(SyntaxError);
  expect(() => parseExactly(`{"data":{"length":2000000000}}${notes(0, 11)}`)).toThrow(TypeError);
});
