import { expect, test } from "vitest";
import { Deliveries } from "./deliveries.ts";

const limits = { maxLocks: 2000, deliveryLimit: 5, hasDeadLetterTopic: false };
const found = (offset: number) => [{ offset, key: null, notBeforeMs: 0 }];

/** Offset 0 is available, 1 to 4,999 are in the backlog, and 5,000 is finished. */
function withBacklog(): Deliveries {
  const deliveries = new Deliveries(0);
  deliveries.addScanned(found(0), 1);
  deliveries.addToBacklog(5000);
  deliveries.addScanned(found(5000), 5001);
  deliveries.acquire("one", 2, 0, limits);
  deliveries.jobs.applyAt(5000, 5000, { kind: "accepted" });
  deliveries.jobs.applyAt(0, 0, { kind: "released untouched", pause: null });
  return deliveries;
}

test("a new leader delivers each record of the backlog once, without loading all of them into memory", () => {
  const { end = 0, blocks = new Map<number, never[]>() } = withBacklog().takeChanges() ?? {};
  const restored = new Deliveries(end, { runs: [...blocks.values()].flat(), now: { monotonicMs: 0, wallMs: 1e12 }, keyOf: () => null });
  expect([restored.jobs.size, restored.hasDueBacklog]).toEqual([1, false]);
  const delivered: number[] = [];
  while (restored.jobs.available.size > 0) {
    for (const { offset } of restored.acquire("one", 2000, 0, limits)) {
      delivered.push(offset);
      restored.jobs.applyAt(offset, offset, { kind: "accepted" });
    }
    expect(restored.start).toBe(delivered.length === 5000 ? 5001 : delivered.length);
    restored.takeFromBacklog();
  }
  expect(delivered).toEqual(Array.from({ length: 5000 }, (_, offset) => offset));
});

test("records that retention removes from the backlog are counted, and their stored blocks are emptied", () => {
  const deliveries = withBacklog();
  deliveries.takeChanges();
  deliveries.finishRemovedBelow(4500);
  expect([deliveries.removedCount, deliveries.start]).toEqual([4500, 4500]);
  const blocks = deliveries.takeChanges()?.blocks;
  expect([0, 1, 2, 3, 4].map((block) => blocks?.get(block))).toMatchObject([[], [], [], [], [{ offset: 4500, length: 500 }]]);
});
