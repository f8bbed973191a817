import { expect, test } from "vitest";
import { parseDurationMs } from "./duration.ts";

test.each([
  ["250ms", 250],
  ["5m", 300_000],
  ["5min", 300_000],
  ["1.5h", 5_400_000],
  ["1h30m", 5_400_000],
  ["PT1H30M", 5_400_000],
  ["2 d", 172_800_000],
  [`${"0".repeat(98)}1s`, 1000],
])("%s is %i ms", (text, ms) => {
  expect(parseDurationMs(text)).toBe(ms);
});

test.each(["", "5", "-5s", "5 minutes", "P", "PT", "P1Y", `${"0".repeat(99)}1s`])("%j is no duration", (text) => {
  expect(parseDurationMs(text)).toBeNull();
});
