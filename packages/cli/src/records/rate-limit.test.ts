import { expect, onTestFinished, test, vi } from "vitest";
import { RateLimit } from "./rate-limit.ts";

test("a minute without records does not let a minute's records go at once", () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const limit = new RateLimit(10, 100);
  now.mockReturnValue(60_000);
  const waits = Array.from({ length: 600 }, () => limit.waitForTurn(AbortSignal.abort()));
  expect(waits.filter((wait) => wait === null)).toHaveLength(2);
});
