import { expect, test } from "vitest";
import { holdBatches } from "./read-budget.ts";

test("readers of huge batches are limited together, and never keep out readers of ordinary ones", () => {
  const held = Array.from({ length: 4 }, () => holdBatches(72 << 20));
  expect(() => holdBatches((8 << 20) + 1)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
  held.push(holdBatches(8 << 20));
  for (const each of held) each[Symbol.dispose]();
  expect(() => holdBatches(72 << 20)[Symbol.dispose]()).not.toThrow();
});
