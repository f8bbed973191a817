import { expect, test } from "vitest";
import { parseDuration, parseTime, readPosition } from "./times.ts";

const at = Date.UTC(2026, 2, 1, 2, 13);

test.each([
  ["2026-03-01T02:13:00Z", at],
  ["2026-03-01 02:13", at],
  ["2026/3/1 2:13 UTC", at],
  ["2026-03-01T03:13:00.000+01:00", at],
  ["2026-02-28 21:13 -0500", at],
  ["2026-03-01T02:13:00,5", at + 500],
  ["2026-03-01", Date.UTC(2026, 2, 1)],
  [String(at), at],
  [`@${at / 1000}`, at],
])("the time %j is understood", (text, timestamp) => {
  expect(parseTime("--to-datetime", text).timestamp).toBe(timestamp);
});

test("a time without a zone is read as UTC, and says so", () => {
  expect(parseTime("--to-datetime", "2026-03-01 02:13").interpretation).toMatch(/^2026-03-01T02:13:00.000Z \(read as UTC; .*\+01:00/);
  expect(parseTime("--to-datetime", "2026-03-01 02:13Z").interpretation).toBe("2026-03-01T02:13:00.000Z");
});

test.each(["", "02:13", "01/03/2026", "2026-02-30", "2026-25-03", "2026-03-01 25:00", "2026-03-01 02:61", "yesterday"])(
  "the time %j is refused",
  (text) => {
    expect(() => parseTime("--to-datetime", text)).toThrow(`--to-datetime is "${text}"; expected a date such as`);
  },
);

test.each([
  ["90s", 90_000],
  ["1h30m", 5_400_000],
  ["1.5 h", 5_400_000],
  ["PT1H30M", 5_400_000],
  ["P2D", 172_800_000],
  ["p1dt0.5s", 86_400_500],
])("the duration %j is understood", (text, ms) => {
  expect(parseDuration("--by-duration", text)).toBe(ms);
});

test.each(["", "90", "P", "PT", "P1M", "1 fortnight", "-1h"])("the duration %j is refused", (text) => {
  expect(() => parseDuration("--by-duration", text)).toThrow(`--by-duration is "${text}"; expected a duration such as`);
});

test.each([
  ["2026-03-01 02:13", ['--from "2026-03-01 02:13" is read as UTC; for another time zone add it, such as +01:00\n']],
  ["2026-03-01 02:13Z", []],
  ["-10m", []],
])("the position %j is told to be UTC only if its zone was assumed", (text, notices) => {
  const told: string[] = [];
  readPosition("--from", text, { error: (notice) => told.push(notice) });
  expect(told).toEqual(notices);
});
