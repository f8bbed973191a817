import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Calendar } from "./calendar.ts";

/** When a day, week or month begins and ends, in UTC. */
function around(unit: "day" | "week" | "month", timeZone: string, at: string): string[] {
  const calendar = new Calendar(unit, timeZone);
  return [calendar.startOf(Date.parse(at)), calendar.endOf(Date.parse(at))].map((ms) => new Date(ms).toISOString().slice(0, 16));
}

describe("a calendar", () => {
  test.each([
    ["has days of 24 hours", "day", "Europe/Berlin", "2026-12-20T23:30Z", ["2026-12-20T23:00", "2026-12-21T23:00"]],
    ["has a day of 23 hours", "day", "Europe/Berlin", "2026-03-29T12:00Z", ["2026-03-28T23:00", "2026-03-29T22:00"]],
    ["has a day of 25 hours", "day", "Europe/Berlin", "2026-10-25T12:00Z", ["2026-10-24T22:00", "2026-10-25T23:00"]],
    [
      "begins a day at 1:00 if clocks are set forward at midnight",
      "day",
      "Africa/Cairo",
      "2026-04-24T12:00Z",
      ["2026-04-23T22:00", "2026-04-24T21:00"],
    ],
    [
      "begins a day with the first of two midnights",
      "day",
      "America/Havana",
      "2025-11-02T12:00Z",
      ["2025-11-02T04:00", "2025-11-03T05:00"],
    ],
    ["leaves out a day that an island has left out", "day", "Pacific/Apia", "2011-12-31T12:00Z", ["2011-12-31T10:00", "2012-01-01T10:00"]],
    ["begins weeks on Monday", "week", "UTC", "2026-12-20T12:00Z", ["2026-12-14T00:00", "2026-12-21T00:00"]],
    ["has months", "month", "America/New_York", "2028-02-29T12:00Z", ["2028-02-01T05:00", "2028-03-01T05:00"]],
  ] as const)("%s", (_, unit, timeZone, at, expected) => {
    expect(around(unit, timeZone, at)).toEqual(expected);
  });

  test("has the days that clocks show, in any time zone", { tags: "slow" }, async () => {
    await fc.assert(
      fc.property(fc.constantFrom(...Intl.supportedValuesOf("timeZone")), fc.nat(2_200_000_000_000), (timeZone, ms) => {
        const calendar = new Calendar("day", timeZone);
        const dates = new Intl.DateTimeFormat("en", { timeZone, dateStyle: "short" });
        const [start, end] = [calendar.startOf(ms), calendar.endOf(ms)];
        expect(start).toBeLessThanOrEqual(ms);
        expect(end).toBeGreaterThan(ms);
        expect([start, end - 1].map((at) => dates.format(at))).toEqual([dates.format(ms), dates.format(ms)]);
        expect([start - 1, end].map((at) => dates.format(at))).not.toContain(dates.format(ms));
      }),
      { numRuns: 500 },
    );
  });
});
