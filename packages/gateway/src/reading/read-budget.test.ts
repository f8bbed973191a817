import { expect, onTestFinished, test } from "vitest";
import { holdBatches, limitHeldBatches } from "./read-budget.ts";

test("readers of huge batches are limited together, and never keep out readers of ordinary ones", () => {
  const held = Array.from({ length: 4 }, () => holdBatches(72 << 20));
  expect(() => holdBatches((8 << 20) + 1)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
  held.push(holdBatches(8 << 20));
  for (const each of held) each[Symbol.dispose]();
  expect(() => holdBatches(72 << 20)[Symbol.dispose]()).not.toThrow();
});

test("on a small node, a batch that exceeds the whole budget is read by one reader at a time", () => {
  limitHeldBatches(16 << 20);
  onTestFinished(() => limitHeldBatches(256 << 20));
  using _ = holdBatches(64 << 20);
  expect(() => holdBatches(64 << 20)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
  expect(() => holdBatches(1 << 20)[Symbol.dispose]()).not.toThrow();
});
