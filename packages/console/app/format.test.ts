import { afterEach, expect, test, vi } from "vitest";
import { timeText } from "./format.ts";
import { startOf } from "./records/search-request.ts";
import { chooseTimeZone } from "./time-zone.ts";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
  chooseTimeZone("local");
});

test("times are those of the browser's zone, whatever zone the node runs in", () => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  vi.useFakeTimers({ now: Date.parse("2026-02-03T20:00:00Z") });
  const evening = Date.parse("2026-01-31T20:30:00Z");
  expect(timeText(evening)).toBe("2026-02-01 05:30:00 UTC+9");
  for (const typed of ["2026-02-01 05:30", "2026-02-01T05:30:00", "2026-01-31T20:30:00Z", "2026-01-31T21:30+01:00"])
    expect(startOf(typed).from).toBe(`@${evening}`);
  expect(startOf("2026-02-01").from).toBe(`@${Date.parse("2026-01-31T15:00:00Z")}`);
  expect(startOf("04:30:10").from).toBe(`@${Date.parse("2026-02-03T19:30:10Z")}`);
});

test.each([
  ["Asia/Kolkata", "local", "2026-02-01 02:00:00.250 UTC+5:30"],
  ["America/New_York", "local", "2026-01-31 15:30:00.250 UTC-5"],
  ["Asia/Tokyo", "utc", "2026-01-31 20:30:00.250 UTC"],
] as const)("in %s a %s time names its zone, and can be typed with or without it", (zone, choice, text) => {
  vi.stubEnv("TZ", zone);
  chooseTimeZone(choice);
  const ms = Date.parse("2026-01-31T20:30:00.250Z");
  expect(timeText(ms, { exact: true })).toBe(text);
  for (const typed of [text, text.replace(/ UTC.*/, "")]) expect(startOf(typed).from).toBe(`@${ms}`);
});

test("a timestamp that is no date is shown as a number", () => expect(timeText(9e15)).toBe("9000000000000000"));

test.each(["", "42", "-10m", "end", "@1000", "1800000000", "yesterday", "25:99"])("%j is not converted", (typed) =>
  expect(startOf(typed).from).toBe(typed),
);
