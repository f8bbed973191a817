import { SeededRandom } from "@ottla/runtime";
import { expect, test } from "vitest";
import type { Site } from "./sites.ts";
import { type Move, planBalance } from "./plan.ts";

interface Partition {
  replicas: readonly number[];
  readonly isFixed: boolean;
}

const SEEDS = Array.from({ length: 200 }, (_, seed) => seed + 1);
const plainSites = (count: number): Site[] => Array.from({ length: count }, (_, at) => ({ nodeId: at + 1, rack: "", machine: "" }));

/** Topics on random brokers. The last brokers are often empty. */
function randomCluster(seed: number, { isPlain }: { isPlain: boolean }): { sites: Site[]; topics: Partition[][] } {
  const random = new SeededRandom(seed);
  const label = (): string => (isPlain ? "" : (["", "a", "b", "c"][random.below(4)] ?? ""));
  const sites = plainSites(1 + random.below(7)).map(({ nodeId }) => ({ nodeId, rack: label(), machine: label() }));
  const used = 1 + random.below(sites.length);
  const topics = Array.from({ length: random.below(6) }, () => {
    const factor = 1 + random.below(Math.min(4, used));
    return Array.from({ length: 1 + random.below(random.below(2) === 0 ? 2 : 14) }, () => {
      const free = sites.slice(0, used).map(({ nodeId }) => nodeId);
      const replicas = Array.from({ length: factor }, () => free.splice(random.below(free.length), 1)).flat();
      return { replicas, isFixed: !isPlain && random.below(5) === 0 };
    });
  });
  return { sites, topics };
}

/** Each partition has its replicas on the next brokers after the one before. */
function roundRobin(brokers: number, topics: number, partitions: number): Partition[][] {
  let next = 0;
  const place = (first: number): Partition => ({ replicas: [0, 1, 2].map((at) => ((first + at) % brokers) + 1), isFixed: false });
  return Array.from({ length: topics }, () => Array.from({ length: partitions }, () => place(next++)));
}

function counts(sites: readonly Site[], partitions: readonly Partition[], positions = Infinity): number[] {
  return sites.map(({ nodeId }) => partitions.filter(({ replicas }) => replicas.slice(0, positions).includes(nodeId)).length);
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const gap = (values: readonly number[]): number => Math.max(...values) - Math.min(...values);
const copies = (moves: readonly Move<Partition>[]): Move<Partition>[] =>
  moves.filter(({ from, to }) => to.some((id) => !from.includes(id)));

/** How far the cluster is from a balance, the most important measure first. */
function imbalance(sites: readonly Site[], topics: readonly Partition[][]): number[] {
  const all = topics.flat();
  const shared = (field: "rack" | "machine"): number =>
    sum(all.map(({ replicas }) => replicas.length - new Set(replicas.map((nodeId) => sites[nodeId - 1]?.[field] || nodeId)).size));
  const squares = (partitions: readonly Partition[], positions: number): number =>
    sum(counts(sites, partitions, positions).map((n) => n * n));
  const spread = (positions: number): number[] => [sum(topics.map((topic) => squares(topic, positions))), squares(all, positions)];
  return [shared("rack"), shared("machine"), ...spread(Infinity), ...spread(1)];
}

function plan(sites: readonly Site[], topics: readonly Partition[][], onPause = (): void => {}): Move<Partition>[] {
  const planning = planBalance(sites, topics, { accepts: () => true, onPlanned: () => {} });
  for (; ; onPause()) {
    const { done, value } = planning.next();
    if (done) return value;
  }
}

function carryOut(moves: readonly Move<Partition>[]): void {
  for (const { partition, to } of moves) partition.replicas = to;
}

test("each move improves the balance, racks first, and a second plan is empty", { tags: "slow" }, () => {
  let moveCount = 0;
  for (const seed of SEEDS) {
    const { sites, topics } = randomCluster(seed, { isPlain: false });
    for (const { partition, from, to } of plan(sites, topics)) {
      expect([partition.isFixed, from, new Set(to).size], `seed ${seed}`).toEqual([false, partition.replicas, from.length]);
      const before = imbalance(sites, topics);
      partition.replicas = to;
      const changes = imbalance(sites, topics).map((value, at) => value - (before[at] ?? 0));
      expect(
        changes.find((change) => change !== 0),
        `seed ${seed}`,
      ).toBeLessThan(0);
      moveCount++;
    }
    expect(plan(sites, topics), `seed ${seed}`).toEqual([]);
    for (const { replicas } of topics.flat().filter(({ isFixed }) => !isFixed)) {
      const racksOf = (nodeIds: readonly number[]): number => new Set(nodeIds.map((nodeId) => sites[nodeId - 1]?.rack || nodeId)).size;
      expect(racksOf(replicas), `seed ${seed}`).toBe(Math.min(replicas.length, racksOf(sites.map(({ nodeId }) => nodeId))));
    }
  }
  expect(moveCount).toBeGreaterThan(1000);
});

test("without racks, the brokers end within one replica of each other, in each topic and in the cluster", () => {
  for (const seed of SEEDS) {
    const { sites, topics } = randomCluster(seed, { isPlain: true });
    carryOut(plan(sites, topics));
    for (const partitions of [...topics, topics.flat()]) expect(gap(counts(sites, partitions)), `seed ${seed}`).toBeLessThanOrEqual(1);
  }
});

test.each([
  { old: 3, added: 1, topics: 1, partitions: 48 },
  { old: 3, added: 1, topics: 48, partitions: 1 },
  { old: 3, added: 3, topics: 4, partitions: 12 },
  { old: 5, added: 1, topics: 10, partitions: 30 },
])("$added new brokers beside $old get their share of $topics topics, and nothing else is copied", ({ old, added, ...size }) => {
  const sites = plainSites(old + added);
  const topics = roundRobin(old, size.topics, size.partitions);
  const moves = plan(sites, topics);
  for (const move of moves) {
    carryOut([move]);
    const led = topics.flat().filter(({ replicas }) => replicas[0] === sites.length).length;
    expect(led).toBeLessThanOrEqual((1.5 * size.topics * size.partitions) / sites.length);
  }
  expect(copies(moves)).toHaveLength((3 * size.topics * size.partitions * added) / sites.length);
  expect([gap(counts(sites, topics.flat())), gap(counts(sites, topics.flat(), 1))]).toEqual([0, 0]);
});

test("a new broker in one of three racks takes replicas only from the other broker in its rack", () => {
  const sites = ["a", "b", "c", "c"].map((rack, at) => ({ nodeId: at + 1, rack, machine: "" }));
  const topics = roundRobin(3, 1, 12);
  carryOut(plan(sites, topics));
  expect(counts(sites, topics.flat())).toEqual([12, 12, 6, 6]);
  expect(counts(sites, topics.flat(), 1)).toEqual([3, 3, 3, 3]);
});

test("a partition with a replica on a broker that may have none is left to the drain", () => {
  expect(plan(plainSites(3), [[1, 2, 3].map(() => ({ replicas: [1, 9], isFixed: false }))])).toEqual([]);
});

test("the plan for 30,000 replicas pauses several times, and copies only the new broker's share", { tags: "slow" }, () => {
  let pauses = 0;
  expect(copies(plan(plainSites(4), roundRobin(3, 100, 100), () => void pauses++))).toHaveLength(7500);
  expect(pauses).toBeGreaterThan(2);
});
