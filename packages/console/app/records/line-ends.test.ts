import { expect, test } from "vitest";
import { withLineEndsOf } from "./line-ends.ts";

test.each([
  ["a,1\r\nb,2\r\n", "a,1\nb,3\n", "a,1\r\nb,3\r\n"],
  ["a\r\nb\nc\rd", "A\nb\nc\nD", "A\r\nb\nc\rD"],
  ["a\r\nb\nc", "a\nnew\nb\nc", "a\r\nnew\r\nb\nc"],
  ["a\r\nb\rc\nd", "a\nc\nd", "a\r\nc\nd"],
  ["a\r\nb", "a\nb\n", "a\r\nb\r\n"],
  ["a\r\nb\nc", "a\nb", "a\r\nb"],
  ["a", "a\nb", "a\nb"],
])("%j, edited to %j, is stored as %j", (before, edited, stored) => {
  expect(withLineEndsOf(before, edited)).toBe(stored);
});
