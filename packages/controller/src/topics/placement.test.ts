import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";

function cluster(brokers: number): Decisions {
  const decisions = new Decisions();
  for (let nodeId = 1; nodeId <= brokers; nodeId++) decisions.broker(nodeId, nodeId);
  return decisions;
}

function countsOf(decisions: Decisions, nodeIds: readonly (number | undefined)[]): number[] {
  return [...decisions.state.brokers.keys()].map((nodeId) => nodeIds.filter((each) => each === nodeId).length);
}

const gap = (values: readonly number[]): number => Math.max(...values) - Math.min(...values);

test("a new topic is spread over all brokers, although one of them is empty", () => {
  const decisions = cluster(3);
  decisions.create({ name: "old", partitions: 48, replicationFactor: 3 });
  decisions.broker(4, 4);
  decisions.create({ name: "new", partitions: 12, replicationFactor: 3 });
  const partitions = decisions.partitions("new");
  expect(
    countsOf(
      decisions,
      partitions.map(({ leader }) => leader),
    ),
  ).toEqual([3, 3, 3, 3]);
  expect(
    countsOf(
      decisions,
      partitions.flatMap(({ replicas }) => replicas),
    ),
  ).toEqual([9, 9, 9, 9]);
  const secondsOf = (nodeId: number) => new Set(partitions.filter(({ leader }) => leader === nodeId).map(({ replicas }) => replicas[1]));
  for (const nodeId of [1, 2, 3, 4]) expect(secondsOf(nodeId).size).toBeGreaterThan(1);
});

test("the brokers are within one leader and one replica of each other in a topic of any size", { tags: "slow" }, () => {
  for (let brokers = 2; brokers <= 7; brokers++) {
    const decisions = cluster(brokers);
    for (let factor = 1; factor <= Math.min(4, brokers); factor++)
      for (let count = 1; count <= 24; count++) {
        const name = `${brokers}-brokers-${factor}-replicas-${count}-partitions`;
        decisions.create({ name, partitions: count, replicationFactor: factor });
        const partitions = decisions.partitions(name);
        expect(
          gap(
            countsOf(
              decisions,
              partitions.map(({ leader }) => leader),
            ),
          ),
          name,
        ).toBeLessThanOrEqual(1);
        expect(
          gap(
            countsOf(
              decisions,
              partitions.flatMap(({ replicas }) => replicas),
            ),
          ),
          name,
        ).toBeLessThanOrEqual(1);
      }
  }
});

test("topics of one partition take turns in their leaders and second replicas", () => {
  const decisions = cluster(3);
  const names = ["a", "b", "c", "d", "e", "f"];
  for (const name of names) decisions.create({ name, partitions: 1, replicationFactor: 3 });
  expect(new Set(names.map((name) => decisions.partitions(name)[0]?.replicas.join())).size).toBe(6);
});

test("partitions that are added to a topic go to the brokers that have the fewest of that topic", () => {
  const decisions = cluster(2);
  decisions.create({ name: "t", partitions: 4, replicationFactor: 1 });
  decisions.broker(3, 3);
  decisions.create({ name: "other", partitions: -1, assignments: Array.from({ length: 9 }, () => ({ nodes: [3] })) });
  const topics = [{ name: "t", total: 6, force: false, assignments: [] }];
  decisions.command(1, { case: "createPartitions", value: { topics, validateOnly: false } });
  expect(
    countsOf(
      decisions,
      decisions.partitions("t").map(({ leader }) => leader),
    ),
  ).toEqual([2, 2, 2]);
});
