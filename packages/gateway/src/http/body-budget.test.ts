import { expect, test } from "vitest";
import { BodyBudget } from "./body-budget.ts";

const MiB = 1 << 20;

test("a large body finds no room beside another until that has ended, and a small one always does", () => {
  const budget = new BodyBudget();
  using second = budget.open();
  {
    using first = budget.open();
    for (const bytes of [100 * MiB, 160 * MiB, MiB]) first.reserve(bytes);
    expect(() => second.reserve(MiB)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
    second.reserve(100_000);
    expect(second.requests).toBe(2);
  }
  second.reserve(128 * MiB);
  expect(second.requests).toBe(1);
});

test("a body that can never fit into a small node's budget is too large, and not to be tried again", () => {
  using memory = new BodyBudget(16 * MiB).open();
  memory.reserve(16 * MiB + (256 << 10));
  expect(() => memory.reserve(16 * MiB + (256 << 10) + 1)).toThrow(expect.objectContaining({ error: "MESSAGE_TOO_LARGE" }));
});
