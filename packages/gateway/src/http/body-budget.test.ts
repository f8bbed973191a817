import { expect, test } from "vitest";
import { BodyBudget } from "./body-budget.ts";

const MiB = 1 << 20;

test("a large body finds no room beside another until that has ended, and a small one always does", () => {
  const budget = new BodyBudget();
  using second = budget.open("ann");
  {
    using first = budget.open("ann");
    for (const bytes of [100 * MiB, 160 * MiB, MiB]) first.reserve(bytes);
    expect(() => second.reserve(MiB)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
    second.reserve(100_000);
    expect(second.parts).toBe(2);
  }
  second.reserve(128 * MiB);
  expect(second.parts).toBe(1);
});

test("a body that can never fit into a small node's budget is too large, and not to be tried again", () => {
  using memory = new BodyBudget(16 * MiB).open("ann");
  memory.reserve(16 * MiB + (256 << 10));
  expect(() => memory.reserve(16 * MiB + (256 << 10) + 1)).toThrow(expect.objectContaining({ error: "MESSAGE_TOO_LARGE" }));
});

test("a user whose bodies take all the memory that one user gets leaves room for another user's", () => {
  const budget = new BodyBudget(30 * MiB);
  using busy = budget.open("busy");
  using calm = budget.open("calm");
  busy.reserve(30 * MiB);
  expect(() => calm.reserve(5 * MiB)).not.toThrow();
  expect(() => calm.reserve(6 * MiB)).toThrow(expect.objectContaining({ error: "BROKER_NOT_AVAILABLE" }));
});

test("the many requests of one user do not shrink what another user may have in flight", () => {
  const budget = new BodyBudget();
  const busy = Array.from({ length: 200 }, () => budget.open("busy"));
  expect([budget.open("calm").parts, busy[0]?.parts]).toEqual([2, 400]);
});
