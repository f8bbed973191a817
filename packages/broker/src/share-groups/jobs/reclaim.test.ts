import { expect, test } from "vitest";
import { Deliveries } from "./deliveries.ts";

const limits = { maxLocks: 2, deliveryLimit: 5, hasDeadLetterTopic: false };

/** What a new leader restores if three records have had one delivery that has ended. */
function restored(keyOf: (offset: number) => number | null = () => null): Deliveries {
  const runs = [{ offset: 0, length: 3, state: "available", deliveries: 1, notBeforeMs: 0, pausedUntilMs: 0, pauseMs: 0 }] as const;
  return new Deliveries(3, { runs, now: { monotonicMs: 0, wallMs: 0 }, keyOf });
}

function reclaims(state: Deliveries, member: string, offset: number, deliveries: number, mayDisplace = true): boolean {
  return state.reclaim(member, [{ offset, deliveries }], 30_000, limits, mayDisplace).length > 0;
}

test.each([
  [1, false],
  [2, true],
  [5, true],
  [6, false],
])("after one delivery has ended and with a limit of five, reclaiming delivery %i succeeds: %s", (deliveries, succeeds) => {
  expect(reclaims(restored(), "one", 0, deliveries)).toBe(succeeds);
});

test("if a stale member reclaims a record first, the member with the later delivery still gets the lock, but only during the handover", () => {
  const state = restored();
  expect(reclaims(state, "stale", 0, 2)).toBe(true);
  expect(reclaims(state, "other", 0, 2)).toBe(false);
  expect(reclaims(state, "current", 0, 3, false)).toBe(false);
  expect(reclaims(state, "current", 0, 3)).toBe(true);
  expect(reclaims(state, "stale", 0, 2)).toBe(false);
  expect([state.firstNotHeld("stale", 0, 0), state.firstNotHeld("current", 0, 0)]).toEqual([0, null]);
});

test("a new leader gives a member its locks back even beyond share.partition.max.record.locks, and again for a retried request", () => {
  const state = restored();
  expect([0, 1, 2, 1].map((offset) => reclaims(state, "one", offset, 2))).toEqual([true, true, true, true]);
});

test("with key order, only one record of a key can be reclaimed, and no other is delivered", () => {
  const state = restored(() => 7);
  expect([1, 0].map((offset) => reclaims(state, "one", offset, 2))).toEqual([true, false]);
  expect(state.acquire("two", 9, 30_000, limits)).toEqual([]);
});
