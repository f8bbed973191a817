import { expect, test, vi } from "vitest";
import { deadline, delay } from "./deadline.ts";
import { ManualClock } from "./memory/manual-clock.ts";

test("many waits for one signal cause no warning of a leak, and all end with it", async () => {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const clock = new ManualClock();
  const ending = new AbortController();
  const delays = Array.from({ length: 12 }, () => delay(clock, 1000, ending.signal));
  const deadlines = Array.from({ length: 12 }, () => deadline(clock, 1000, "a call", ending.signal));
  const ended = Promise.allSettled(delays);
  ending.abort(new Error("over"));
  expect((await ended).map(({ status }) => status)).toEqual(delays.map(() => "rejected"));
  expect(deadlines.every(({ signal }) => signal.aborted)).toBe(true);
  expect(warned).not.toHaveBeenCalled();
  warned.mockRestore();
});

test("a deadline passes also where DOMException is no global, as in Jest 27", async () => {
  const clock = new ManualClock();
  const { signal } = deadline(clock, 10, "The call");
  vi.stubGlobal("DOMException", undefined);
  await clock.advance(10).finally(() => vi.unstubAllGlobals());
  expect(signal.reason).toMatchObject({ name: "TimeoutError", message: "The call took longer than 10 ms" });
});
