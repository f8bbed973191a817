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
