import { expect, onTestFinished, test } from "vitest";
import { holdBatches, limitHeldBatches } from "./read-budget.ts";

test("readers of huge batches are limited together, and never keep out readers of ordinary ones", () => {
  const held = Array.from({ length: 4 }, () => holdBatches("ann", 72 << 20));
  expect(() => holdBatches("ann", (8 << 20) + 1)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
  held.push(holdBatches("ann", 8 << 20));
  for (const each of held) each[Symbol.dispose]();
  expect(() => holdBatches("ann", 72 << 20)[Symbol.dispose]()).not.toThrow();
});

test("on a small node, a batch that exceeds the whole budget is read by one reader at a time", () => {
  limitHeldBatches(16 << 20);
  onTestFinished(() => limitHeldBatches(256 << 20));
  using _ = holdBatches("ann", 64 << 20);
  expect(() => holdBatches("ann", 64 << 20)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
  expect(() => holdBatches("ann", 1 << 20)[Symbol.dispose]()).not.toThrow();
});

test("the readers of one user leave room for a large batch of another user", () => {
  using _ = holdBatches("busy", (256 + 8) << 20);
  expect(() => holdBatches("busy", 9 << 20)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
  expect(() => holdBatches("calm", 48 << 20)[Symbol.dispose]()).not.toThrow();
});
