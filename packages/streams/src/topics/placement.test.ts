import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { stream } from "../index.ts";
import { planOf } from "../program/plan.ts";
import type { TopicLayout } from "./layout.ts";
import { chooseStandbys } from "./placement.ts";

const { stages } = planOf([stream("clicks", json()).group().count().to("counts"), stream("logs", json()).to("errors")]);
const inputs: TopicLayout["inputs"] = new Map(
  stages.flatMap((stage) =>
    Array.from(stage.sourceSteps.keys(), (name) => [name, { stage, name, partitions: 12, isInternal: false }] as const),
  ),
);

/** Processes with these partitions of the topic that is counted. */
function group(shares: Readonly<Record<string, readonly number[]>>) {
  return Object.entries(shares).map(([instanceId, partitions]) => ({
    instanceId,
    assigned: partitions.map((partition) => ({ topic: "clicks", partition })),
  }));
}

function copies(shares: Readonly<Record<string, readonly number[]>>, count = 1, has: readonly number[] = []): Record<string, number[]> {
  const members = group(shares);
  return Object.fromEntries(
    members.map(({ instanceId }) => [
      instanceId,
      chooseStandbys(instanceId, members, { inputs }, count, ({ partition }) => has.includes(partition)).map(({ partition }) => partition),
    ]),
  );
}

const numbers = Array.from({ length: 12 }, (_, at) => at);
const even = { a: [0, 1, 2, 3], b: [4, 5, 6, 7], c: [8, 9, 10, 11] };

test("each stateful task gets the configured number of standby copies, none of them on its own process", () => {
  for (const count of [1, 2]) {
    const found = copies(even, count);
    expect(Object.values(found).flat().sort()).toEqual(Array(count).fill(numbers).flat().sort());
    for (const [process, partitions] of Object.entries(even))
      expect(found[process]?.filter((each) => partitions.includes(each))).toEqual([]);
  }
  expect(copies({ a: numbers })).toEqual({ a: [] });
});

test("a new process gets copies of the tasks that it will take over", () => {
  expect(copies({ a: [0, 1, 2, 3, 4, 5], b: [6, 7, 8, 9, 10, 11], c: [] })).toEqual({ a: [], b: [], c: numbers });
});

test("a process keeps its copy while the task moves from one process to another", () => {
  const without = { b: even.b, c: even.c };
  expect(copies(without, 1, [1, 2]).b).toEqual(expect.arrayContaining([1, 2]));
  expect(copies(without, 1, [1, 2]).b).not.toEqual(expect.arrayContaining([0]));
});
