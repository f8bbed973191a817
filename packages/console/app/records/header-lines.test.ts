import { expect, test } from "vitest";
import { parseHeaderLines, formatHeaderLines } from "./header-lines.ts";

test("headers that were not edited stay as they were, beside those that were", () => {
  const before = [
    ["source", "web"],
    ["trace", { base64: "AAE=" }],
    ["note", "two\nlines"],
    ["empty", null],
  ] as const;
  const lines = formatHeaderLines(before);
  expect(parseHeaderLines(lines, before)).toEqual(before);
  expect(parseHeaderLines(`${lines.replace("web", "shop")}\n\nurl = a=b\n`, before)).toEqual([
    ["source", "shop"],
    ...before.slice(1),
    ["url", "a=b"],
  ]);
});

test("editing the name of a header keeps its value, and editing its value keeps its name", () => {
  const before = [
    ["trace", { base64: "AAE=" }],
    ["a=b ", " padded 1 "],
    ["two\nlines", ""],
    ["", null],
  ] as const;
  expect(parseHeaderLines(formatHeaderLines(before).replace("trace", "span").replace("1", "2"), before)).toEqual([
    ["span", { base64: "AAE=" }],
    ["a=b ", " padded 2 "],
    ...before.slice(2),
  ]);
});
