import { afterEach, expect, test, vi } from "vitest";
import { toFromParameter, localTimeText } from "./format.ts";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

test("times are those of the browser's zone, whatever zone the node runs in", () => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  vi.useFakeTimers({ now: Date.parse("2026-02-03T20:00:00Z") });
  const evening = Date.parse("2026-01-31T20:30:00Z");
  expect(localTimeText(evening)).toBe("2026-02-01 05:30:00");
  for (const typed of ["2026-02-01 05:30", "2026-02-01T05:30:00"]) expect(toFromParameter(typed)).toBe(`@${evening}`);
  expect(toFromParameter("2026-02-01")).toBe(`@${Date.parse("2026-01-31T15:00:00Z")}`);
  expect(toFromParameter("04:30:10")).toBe(`@${Date.parse("2026-02-03T19:30:10Z")}`);
});

test.each(["", "42", "-10m", "end", "@1000", "2026-01-31T12:00:00Z", "2026-01-31T12:00+01:00", "yesterday", "25:99"])(
  "%j goes to the node as it is",
  (typed) => expect(toFromParameter(typed)).toBe(typed),
);
