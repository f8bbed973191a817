import type { Uuid } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type Assignee, assignors } from "./assignors.ts";
import { PartitionSet } from "../../partitions/partition-set.ts";

const T = "00000000000000000000000000000001" as Uuid;
const U = "00000000000000000000000000000002" as Uuid;

function assign(name: string, members: readonly Assignee[], counts: Record<Uuid, number>): Map<string, PartitionSet> {
  const topics = (Object.keys(counts) as Uuid[]).map((id) => ({
    id,
    racks: Array.from({ length: counts[id] ?? 0 }, (_, at) => `r${at % 2}`),
  }));
  return assignors.get(name)?.(members, topics) ?? new Map();
}

const member = (id: string, held = new PartitionSet(), o: Partial<Assignee> = {}): Assignee => ({
  id,
  currentTarget: held,
  rack: "",
  topics: new Set([T]),
  tasks: null,
  ...o,
});

test("uniform: a new member takes at most one partition from each other member, and no other partition moves", () => {
  const forty = assign(
    "uniform",
    Array.from({ length: 40 }, (_, at) => member(`m${at}`)),
    { [T]: 400 },
  );
  const after = assign("uniform", [...Array.from(forty, ([id, held]) => member(id, held)), member("new")], { [T]: 400 });
  const lost = Array.from(forty, ([id, held]) => held.filter((topic, partition) => after.get(id)?.has(topic, partition) !== true).size);
  expect(after.get("new")?.size).toBe(9);
  expect(lost.filter((count) => count > 0)).toEqual(Array(9).fill(1));
});

test("uniform: the only subscriber of a topic gets fewer partitions of other topics, and ties go to the leader's rack", () => {
  const both = new Set([T, U]);
  const shares = assign("uniform", [member("a", undefined, { topics: both }), member("b")], { [T]: 4, [U]: 2 });
  expect([shares.get("a")?.size, shares.get("b")?.size]).toEqual([3, 3]);
  const racks = assign("uniform", [member("a", undefined, { rack: "r0" }), member("b", undefined, { rack: "r1" })], { [T]: 6 });
  expect(Array.from(racks.get("b") ?? [], ([, partition]) => partition)).toEqual([1, 3, 5]);
});

test("range: partitions with equal numbers in several topics go to one member", () => {
  const both = { topics: new Set([T, U]) };
  const shares = assign(
    "range",
    ["b", "a", "c"].map((id) => member(id, undefined, both)),
    { [T]: 7, [U]: 7 },
  );
  expect(["a", "b", "c"].map((id) => Array.from(shares.get(id) ?? [], ([, partition]) => partition))).toEqual([
    [0, 1, 2, 0, 1, 2],
    [3, 4, 3, 4],
    [5, 6, 5, 6],
  ]);
});
