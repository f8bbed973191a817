import { expect, test } from "vitest";
import { isGrowing } from "./lag-points.ts";

test("a lag grows if it rises steadily, not between commits or after one burst", () => {
  const grows = (lags: number[]): boolean => isGrowing(lags.map((lag, at) => ({ timeMs: at * 5000, lag })));
  expect(grows([100, 130, 150, 190, 200, 240])).toBe(true);
  expect(grows([10, 400, 30, 380, 20, 420])).toBe(false);
  expect(grows([0, 0, 900, 900, 900, 900])).toBe(false);
  expect(grows([0, 100, 200, 300, 400, 500, 600, 700, 800, 900, 700])).toBe(false);
  expect(grows([500, 400, 300, 200, 100])).toBe(false);
});
