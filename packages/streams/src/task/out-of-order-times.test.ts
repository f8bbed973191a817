import { SeededRandom } from "@ottla/host";
import { expect, test } from "vitest";
import { OutOfOrderTimes } from "./out-of-order-times.ts";

const random = new SeededRandom(1);
/** Two writers, of which one is far behind. */
const times = Array.from({ length: 500 }, (_, at) => at + random.below(5) + (random.below(2) === 0 ? 1_000 : 0));
const earliest = times.map((_, offset) => Math.min(...times.slice(offset)));

function earliestWith(maxEntries: number): number[] {
  const outOfOrder = new OutOfOrderTimes(maxEntries);
  for (const [offset, ms] of times.entries()) outOfOrder.add(offset, ms);
  return times.map((ms, offset) => Math.min(ms, outOfOrder.earliestMsFrom(offset)));
}

test("each record counts as early as the earliest record from its offset on", () => {
  expect(earliestWith(times.length)).toEqual(earliest);
});

test("with more out-of-order records than entries, no record counts as later than one behind it", () => {
  expect(earliestWith(8).filter((ms, offset) => ms > (earliest[offset] as number))).toEqual([]);
});
