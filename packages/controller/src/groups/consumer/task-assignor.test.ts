import type { MemberTasks, Uuid } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PartitionSet } from "../../partitions/partition-set.ts";
import { assignByTasks, type Assignee } from "./assignors.ts";

const [T, U, V] = [1, 2, 3].map((number) => `0000000000000000000000000000000${number}` as Uuid) as [Uuid, Uuid, Uuid];
const all = new Set([T, U, V]);

type Shares = ReadonlyMap<string, PartitionSet>;

function assign(members: readonly Assignee[], counts: Partial<Record<Uuid, number>>): Shares {
  return assignByTasks(
    members,
    [T, U, V].flatMap((id) => (counts[id] === undefined ? [] : [{ id, racks: Array<string>(counts[id]).fill("") }])),
  );
}

const member = (id: string, before: Shares = new Map(), o: Partial<Assignee> = {}): Assignee => ({
  id,
  rack: "",
  topics: all,
  currentTarget: before.get(id) ?? new PartitionSet(),
  tasks: { stages: [{ topics: [T, U], prepared: new Set() }], keepsCopies: false },
  ...o,
});

/** A member that has copies of these partitions of T and U. */
const prepared = (...partitions: number[]): { readonly tasks: MemberTasks<Uuid> } => ({
  tasks: { stages: [{ topics: [T, U], prepared: new Set(partitions) }], keepsCopies: true },
});

const of = (shares: Shares, id: string, topic: Uuid): number[] =>
  Array.from(shares.get(id) ?? [])
    .flatMap(([found, partition]) => (found === topic ? [partition] : []))
    .sort();

test("partitions with equal numbers in the topics of a stage go to one member, also where one topic has fewer; other topics are shared out by themselves", () => {
  const shares = assign([member("a"), member("b")], { [T]: 5, [U]: 2, [V]: 1 });
  for (const id of ["a", "b"]) expect(of(shares, id, U)).toEqual(of(shares, id, T).filter((partition) => partition < 2));
  expect([of(shares, "a", T).length + of(shares, "a", V).length, of(shares, "b", T).length + of(shares, "b", V).length]).toEqual([3, 3]);
});

test("a member that is added gets tasks of every stage", () => {
  const alone = assign([member("a")], { [T]: 4, [U]: 4, [V]: 4 });
  const both = assign([member("a", alone), member("b", alone)], { [T]: 4, [U]: 4, [V]: 4 });
  expect([of(both, "b", T).length, of(both, "b", V).length]).toEqual([2, 2]);
});

test("when a member leaves, each of its tasks goes to the member with a standby copy, and no other task moves", () => {
  const before = assign([member("a"), member("b"), member("c")], { [T]: 6, [U]: 6 });
  const left = of(before, "a", T);
  const after = assign([member("b", before, prepared(left[0] ?? 0)), member("c", before, prepared(left[1] ?? 0))], { [T]: 6, [U]: 6 });
  expect(of(after, "b", T)).toEqual([...of(before, "b", T), left[0]].sort());
  expect(of(after, "c", U)).toEqual([...of(before, "c", T), left[1]].sort());
});

test("a member that uses standby copies gets another member's task only once its copy is ready, and unassigned tasks immediately", () => {
  const alone = assign([member("a", undefined, prepared())], { [T]: 4, [U]: 4 });
  expect(of(alone, "a", T)).toEqual([0, 1, 2, 3]);
  const joined = assign([member("a", alone, prepared()), member("b", alone, prepared())], { [T]: 4, [U]: 4 });
  expect(of(joined, "b", T)).toEqual([]);
  const ready = assign([member("a", alone, prepared()), member("b", alone, prepared(1, 3))], { [T]: 4, [U]: 4 });
  expect(of(ready, "b", T)).toEqual([1, 3]);
});

test("while a topology is being upgraded, a stage goes to the members that subscribe to most of its topics", () => {
  const shares = assign([member("old", undefined, { topics: new Set([T]) }), member("new")], { [T]: 2, [U]: 2 });
  expect([of(shares, "old", T), of(shares, "new", T), of(shares, "new", U)]).toEqual([[], [0, 1], [0, 1]]);
});

test(
  "after any change of the members each partition has one member, equal numbers are together, shares are even, and no more moves than needed",
  { tags: "slow" },
  async () => {
    const counts = fc.record({
      [T]: fc.integer({ min: 1, max: 9 }),
      [U]: fc.integer({ min: 1, max: 9 }),
      [V]: fc.integer({ min: 1, max: 9 }),
    });
    const groups = fc.array(fc.uniqueArray(fc.constantFrom("a", "b", "c", "d", "e"), { minLength: 1 }), { minLength: 2, maxLength: 6 });
    await fc.assert(
      fc.property(counts, groups, (partitions, steps) => {
        let shares: Shares = new Map();
        for (const ids of steps) {
          const before = shares;
          shares = assign(
            ids.map((id) => member(id, before)),
            partitions,
          );
          const sizes: number[] = [];
          for (const id of ids) {
            const [t, u] = [of(shares, id, T), of(shares, id, U)];
            const both = Math.min(partitions[T] ?? 0, partitions[U] ?? 0);
            expect(t.filter((partition) => partition < both)).toEqual(u.filter((partition) => partition < both));
            sizes.push(new Set([...t, ...u]).size + of(shares, id, V).length);
          }
          expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
          for (const topic of [T, U, V])
            expect(ids.flatMap((id) => of(shares, id, topic)).sort()).toEqual(
              Array.from({ length: partitions[topic] ?? 0 }, (_, at) => at),
            );
          const again = assign(
            ids.map((id) => member(id, shares)),
            partitions,
          );
          for (const id of ids) expect(again.get(id)?.equals(shares.get(id) ?? new PartitionSet())).toBe(true);
        }
      }),
      { numRuns: 30 },
    );
  },
);
