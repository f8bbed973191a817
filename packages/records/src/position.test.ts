import { expect, onTestFinished, test, vi } from "vitest";
import { parsePosition } from "./position.ts";

test.each([
  ["beginning", { kind: "beginning" }],
  ["42", { kind: "offset", offset: 42 }],
  ["-10", { kind: "last", count: 10 }],
  ["@986083200000", { kind: "time", timestamp: 986083200000 }],
  ["2001-04-01", { kind: "time", timestamp: 986083200000 }],
])("%s is understood", (text, position) => {
  expect(parsePosition("--from", text)).toEqual(position);
});

test.each(["", "yesterday", "12x", "2001-13-01", "2027-02-31"])("%j is rejected, and the error lists the accepted forms", (text) => {
  expect(() => parsePosition("--from", text)).toThrow(`--from is "${text}"; expected beginning, end`);
});

test("seconds since 1970 are not taken for milliseconds", () => {
  expect(() => parsePosition("--from", "@1800000000")).toThrow("For 2027-01-15T08:00:00.000Z write @1800000000000");
});

test("a date before 1970 lies before all records", () => {
  expect(parsePosition("--from", "1969-12-31T23:59:59.999Z")).toEqual({ kind: "time", timestamp: 0 });
});

test("a time without a zone does not depend on the zone of the process", () => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(parsePosition("--from", "2027-01-06 3:05")).toEqual({ kind: "time", timestamp: Date.parse("2027-01-06T03:05Z") });
});
