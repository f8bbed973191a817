import { expect, test } from "vitest";
import { LineRanges } from "./line-ranges.ts";
import { UnsentLines } from "./unsent-lines.ts";

test.each([
  ["1002-", "1002-"],
  ["20-,5,9-12,10-13,6", "5-6,9-13,20-"],
])("%s are the lines %s", (text, lines) => {
  expect(LineRanges.parse("--lines", text).toString()).toBe(lines);
});

test.each(["", "0", "5-3", "a", "1,,2", "-5"])("%j is refused with what --lines takes", (text) => {
  expect(() => LineRanges.parse("--lines", text)).toThrow(`--lines is "${text}"; expected line numbers (starting at 1)`);
});

test("after a failure exactly the lines that are not stored are named, also when only some were to be sent", () => {
  const lines = new UnsentLines(LineRanges.parse("--lines", "5,10-20,30-"));
  for (const line of [5, 10, 11, 12]) lines.sent({ line, sharesLine: false });
  expect(lines.resumeAdvice()).toBe("Everything before it is stored; to resume from there, repeat the command with --lines 13-20,30-");
  lines.failed(5, "not-appended");
  lines.failed(11, "unknown");
  expect(lines.resumeAdvice()).toBe(
    "To resume after line 12, repeat the command with --lines 13-20,30-. Earlier lines that were not stored: 5; use --lines 5,13-20,30- to retry them too. " +
      "It is unknown whether line 11 is stored; sending it again may duplicate it.",
  );
});
