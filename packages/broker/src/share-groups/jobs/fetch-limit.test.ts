import { SeededRandom } from "@ottla/host";
import { expect, test } from "vitest";
import { Deliveries } from "./deliveries.ts";

function groupWith(count: number): Deliveries {
  const group = new Deliveries(0);
  group.addScanned(
    Array.from({ length: count }, (_, offset) => ({ offset, key: null, notBeforeMs: 0 })),
    count,
  );
  return group;
}

test.each([
  [2, [64, 1]],
  [3, [64, 64, 1]],
  [5, [64, 64, 64, 32, 1]],
  [10, [64, 64, 64, 64, 64, 32, 16, 8, 4, 1]],
])("with a delivery limit of %i, the first fetch of each round has %j records", (deliveries, expected) => {
  const limits = { maxLocks: 2_000, deliveryLimit: deliveries, hasDeadLetterTopic: false };
  const group = groupWith(64);
  const sizes = expected.map(() => {
    const { length } = group.acquire("ann", 500, 10, limits);
    while (group.jobs.available.size > 0) group.acquire("ann", 500, 10, limits);
    group.jobs.applyToLocked(() => true, { kind: "lock lost", rules: limits });
    return length;
  });
  expect(sizes).toEqual(expected);
});

test("a record on its last attempt does not join a fetch that has records of another partition", () => {
  const limits = { maxLocks: 2_000, deliveryLimit: 2, hasDeadLetterTopic: false };
  const group = groupWith(1);
  group.acquire("ann", 500, 10, limits);
  group.jobs.applyAt(0, 0, { kind: "released", pause: null, rules: limits });
  expect(group.acquire("ann", 500, 10, limits, 1)).toEqual([]);
  expect(group.acquire("ann", 500, 10, limits, 0)).toEqual([{ offset: 0, deliveries: 2 }]);
});

test.each([1, 2, 3, 4, 5, 6, 7, 8])("only the records that crash their consumer reach the delivery limit (seed %i)", (seed) => {
  const random = new SeededRandom(seed);
  const limits = { maxLocks: 2_000, deliveryLimit: 2 + random.below(9), hasDeadLetterTopic: true };
  const group = groupWith(300);
  const poison = new Set(Array.from({ length: 1 + random.below(20) }, () => random.below(300)));
  while (group.jobs.available.size > 0) {
    const fetched = group.acquire("ann", 1 + random.below(500), 10, limits);
    if (fetched.some(({ offset }) => poison.has(offset))) group.jobs.applyToLocked(() => true, { kind: "lock lost", rules: limits });
    else for (const { offset } of fetched) group.jobs.applyAt(offset, offset, { kind: "accepted" });
  }
  expect(new Set(group.deadRecords(300).map(({ offset }) => offset))).toEqual(poison);
});
