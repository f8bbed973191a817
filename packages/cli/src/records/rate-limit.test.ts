import { expect, onTestFinished, test, vi } from "vitest";
import { RateLimit } from "./rate-limit.ts";

test("an idle minute does not allow a burst of a minute's worth of records", () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const limit = new RateLimit(10, 100);
  now.mockReturnValue(60_000);
  const waits = Array.from({ length: 600 }, () => limit.waitForTurn(AbortSignal.abort()));
  expect(waits.filter((wait) => wait === null)).toHaveLength(2);
});
