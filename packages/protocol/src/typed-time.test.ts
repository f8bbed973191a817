import { expect, test } from "vitest";
import { parseTypedTime, type TimeContext } from "./typed-time.ts";

/** A zone that is one hour further ahead of UTC between two instants. */
function withSummer(winterMinutes: number, from: string, until: string): TimeContext {
  return {
    offsetMinutesAt: (ms) => winterMinutes + (ms >= Date.parse(from) && ms < Date.parse(until) ? 60 : 0),
    nowMs: Date.parse("2027-01-06T23:30Z"),
  };
}
const berlin = withSummer(60, "2027-03-28T01:00Z", "2027-10-31T01:00Z");

test.each([
  ["2027-01-06 3:05", "2027-01-06T02:05Z"],
  ["2027/1/6T03:05:07,25", "2027-01-06T02:05:07.250Z"],
  ["2027-07-06", "2027-07-05T22:00Z"],
  ["9:05", "2027-01-07T08:05Z"],
  ["9:05 UTC", "2027-01-06T09:05Z"],
  ["2027-01-06 03:05 UTC+5:30", "2027-01-05T21:35Z"],
  ["2027-01-06T03:05-0500", "2027-01-06T08:05Z"],
  ["2027-03-28 1:59", "2027-03-28T00:59Z"],
  ["2027-03-28 3:00", "2027-03-28T01:00Z"],
  ["2027-10-31 2:30 UTC+1", "2027-10-31T01:30Z"],
  ["2028-02-29", "2028-02-28T23:00Z"],
  ["1800000000", "2027-01-15T08:00Z"],
])("in Berlin %j is %s", (text, instant) => {
  expect(parseTypedTime(text, berlin)).toMatchObject({ kind: "time", ms: Date.parse(instant) });
});

test.each([
  ["2027-02-31", "there is no day 2027-02-31"],
  ["2027-13-01 10:00", "there is no day 2027-13-01"],
  ["24:00", "there is no time of day 24:00"],
  ["9:05 +25:00", "there is no time zone +25:00"],
  ["2027-03-28 2:30", "2:30 does not exist on that day, because the clocks go forward; add the zone that you mean, UTC+1 or UTC+2"],
  ["2027-10-31 2:30", "2:30 occurs twice on that day, because the clocks go back; add the zone that you mean, UTC+2 or UTC+1"],
])("in Berlin %j is not guessed", (text, problem) => {
  expect(parseTypedTime(text, berlin)).toEqual({ kind: "impossible", problem });
});

test.each(["", "UTC", "42", "yesterday", "01/03/2027", "2027-01-06 9", "2027-01-0612:00", "2027-01-06-05", "9:05 pm", "9:05 CET"])(
  "%j is no time",
  (text) => expect(parseTypedTime(text, berlin)).toEqual({ kind: "unknown" }),
);

test("a day whose midnight is skipped begins when the clocks have gone forward", () => {
  const havana = withSummer(-300, "2027-03-14T05:00Z", "2027-11-07T05:00Z");
  expect(parseTypedTime("2027-03-14", havana)).toMatchObject({ ms: Date.parse("2027-03-14T05:00Z") });
});
