import { expect, test } from "vitest";
import { checkMinInSync } from "./min-in-sync.ts";

/** Node 1 commits up to offset 10, and needs three replicas in sync. */
const commit = (isr: number[], formerIsr: number[], ends: Record<number, number>) => () =>
  checkMinInSync({
    name: "orders-0",
    nodeId: 1,
    leader: { highWatermark: 10, isr, minInSync: 3 },
    formerIsr,
    endOffsetAt: (nodeId) => ends[nodeId] ?? 0,
  });
const violation = "P7: orders-0 commits at node 1 with 2 in sync, but needs 3";

test("a leader may commit with enough replicas in sync", () => {
  expect(commit([1, 2, 3], [1, 2], { 1: 10, 2: 10, 3: 10 })).not.toThrow();
});

test("a leader with too few in sync may not commit, even if a replica outside the ISR has the records", () => {
  expect(commit([1, 2], [1, 2], { 1: 10, 2: 10, 3: 10 })).toThrow(violation);
});

test("in the step in which the ISR shrinks, a leader may commit only what enough former members have", () => {
  expect(commit([1, 2], [1, 2, 3], { 1: 10, 2: 10, 3: 10 })).not.toThrow();
  expect(commit([1, 2], [1, 2, 3], { 1: 10, 2: 10, 3: 9 })).toThrow(violation);
});
