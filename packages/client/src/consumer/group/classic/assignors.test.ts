import { kafka } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { partitionKey, type GroupAssignment } from "./assignor.ts";
import { rangeAssignor, roundRobinAssignor } from "./eager-assignors.ts";
import { assignGroup, subscriberOf, type Subscriber } from "./group-leader.ts";
import { cooperativeStickyAssignor as sticky } from "./sticky-assignor.ts";

const TOPICS = ["a", "b", "c"];
const counts = fc.array(fc.integer({ min: 0, max: 12 }), { minLength: 3, maxLength: 3 }).map((sizes) => sizesOf(...sizes));
const claims = fc.array(fc.record({ topic: fc.constantFrom(...TOPICS), partition: fc.nat(13) }), { maxLength: 12 });

/** Members with any claims: double, outdated, and for partitions that do not exist. */
function groups(topics: fc.Arbitrary<string[]>): fc.Arbitrary<Subscriber[]> {
  const one = fc.record({ topics, owned: claims, generation: fc.integer({ min: -1, max: 2 }) });
  return fc.array(one, { minLength: 1, maxLength: 6 }).map((members) => members.map((fields, at) => member(`m${at}`, fields)));
}

function member(id: string, fields: Partial<Subscriber> = {}): Subscriber {
  return { id, instanceId: null, topics: TOPICS, owned: [], generation: 1, userData: null, ...fields };
}

function sizesOf(...sizes: number[]): Map<string, number> {
  return new Map(sizes.map((size, at) => [TOPICS[at] ?? "", size]));
}

function keysOf(assignment: GroupAssignment): Record<string, string[]> {
  return Object.fromEntries([...assignment].map(([id, partitions]) => [id, partitions.map(partitionKey).sort()]));
}

function withOwned(members: readonly Subscriber[], assignment: GroupAssignment): Subscriber[] {
  return members.map((each) => ({ ...each, owned: assignment.get(each.id) ?? [], generation: 3 }));
}

function subscribedPartitions(members: readonly Subscriber[], sizes: ReadonlyMap<string, number>): string[] {
  const subscribed = [...sizes].filter(([name]) => members.some(({ topics }) => topics.includes(name)));
  return subscribed.flatMap(([name, size]) => Array.from({ length: size }, (_, partition) => `${name}-${partition}`)).sort();
}

test.each([sticky, rangeAssignor, roundRobinAssignor])("$name gives each partition to one subscriber of its topic", async (assignor) => {
  await fc.assert(
    fc.property(groups(fc.subarray(TOPICS)), counts, (claiming, sizes) => {
      const members = claiming.map((each) => ({ ...each, owned: [] }));
      const assignment = assignGroup(assignor, members, sizes);
      expect(Object.values(keysOf(assignment)).flat().sort()).toEqual(subscribedPartitions(members, sizes));
      for (const { id, topics } of members) expect(assignment.get(id)?.filter(({ topic }) => !topics.includes(topic))).toEqual([]);
    }),
  );
});

test("a cooperative assignment gives no member a partition that another one still owns", async () => {
  await fc.assert(
    fc.property(groups(fc.subarray(TOPICS)), counts, (members, sizes) => {
      const claimsOn = (key: string) => members.filter(({ owned }) => owned.map(partitionKey).includes(key));
      const assigned = Object.entries(keysOf(assignGroup(sticky, members, sizes))).flatMap(([id, keys]) =>
        keys.map((key) => ({ id, key })),
      );
      for (const { id, key } of assigned) {
        const own = claimsOn(key).find((claimant) => claimant.id === id)?.generation ?? Number.NEGATIVE_INFINITY;
        expect(claimsOn(key).filter((rival) => rival.id !== id && rival.generation >= own)).toEqual([]);
      }
    }),
  );
});

test("with equal subscriptions, the second cooperative round is complete and even, and revokes nothing", async () => {
  await fc.assert(
    fc.property(groups(fc.constant(TOPICS)), counts, (members, sizes) => {
      const first = assignGroup(sticky, members, sizes);
      const second = keysOf(assignGroup(sticky, withOwned(members, first), sizes));
      expect(Object.values(second).flat().sort()).toEqual(subscribedPartitions(members, sizes));
      const shares = Object.values(second).map(({ length }) => length);
      expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(1);
      for (const [id, keys] of Object.entries(keysOf(first))) expect(second[id]).toEqual(expect.arrayContaining(keys));
    }),
  );
});

test("with different subscriptions, cooperative rounds converge with every partition assigned", async () => {
  await fc.assert(
    fc.property(groups(fc.subarray(TOPICS)), counts, (members, sizes) => {
      let assignment = assignGroup(sticky, members, sizes);
      for (let round = 0; round < 4; round++) assignment = assignGroup(sticky, withOwned(members, assignment), sizes);
      expect(Object.values(keysOf(assignment)).flat().sort()).toEqual(subscribedPartitions(members, sizes));
      expect(keysOf(assignGroup(sticky, withOwned(members, assignment), sizes))).toEqual(keysOf(assignment));
    }),
  );
});

test("a member that joins moves only the partitions that it gets", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), counts, (size, sizes) => {
      const members = Array.from({ length: size }, (_, at) => member(`m${at}`));
      const kept = assignGroup(sticky, [...withOwned(members, assignGroup(sticky, members, sizes)), member("new")], sizes);
      const total = subscribedPartitions(members, sizes).length;
      expect(total - [...kept.values()].flat().length).toBe(Math.floor(total / (size + 1)));
    }),
  );
});

test("range gives neighboring partitions, and orders static members by instance id", () => {
  const members = [member("x", { instanceId: "2" }), member("y", { instanceId: "1" })];
  expect(keysOf(assignGroup(rangeAssignor, members, sizesOf(3, 2)))).toEqual({ y: ["a-0", "a-1", "b-0"], x: ["a-2", "b-1"] });
});

test("RoundRobinAssigner continues its turn from topic to topic", () => {
  const assignment = assignGroup(roundRobinAssignor, [member("y"), member("x")], sizesOf(3, 2));
  expect(keysOf(assignment)).toEqual({ x: ["a-0", "a-2", "b-1"], y: ["a-1", "b-0"] });
});

test.each([
  ["kafkajs's version 0", "0000 00000001 0001 61 00000000", { owned: [], generation: -1 }],
  ["Java's version 1", "0001 00000001 0001 61 00000004 00000007 00000001 0001 61 00000001 00000002", { generation: 7 }],
  ["librdkafka's version 1", "0001 00000001 0001 61 00000008 00000000 00000007 00000001 0001 61 00000001 00000002", { generation: 7 }],
  ["version 2", "0002 00000001 0001 61 ffffffff 00000001 0001 61 00000001 00000002 00000007", { generation: 7 }],
  ["bytes of another kind", "0003 ff", { topics: [], owned: [] }],
])("the leader reads a subscription in %s", (_, hex, expected) => {
  const metadata = Buffer.from(hex.replaceAll(" ", ""), "hex");
  const subscriber = subscriberOf({ memberId: "m", groupInstanceId: null, metadata });
  expect(subscriber).toMatchObject({ topics: ["a"], owned: [{ topic: "a", partition: 2 }], ...expected });
});

test("a subscription is read as it was written", () => {
  const subscription = { topics: ["a"], userData: null, ownedPartitions: [{ name: "a", partitions: [1] }], generationId: 4, rackId: "r" };
  expect(kafka.decodeSubscription(kafka.encodeSubscription(subscription))).toEqual(subscription);
});

test("a member whose subscription announces version 1 and ends after the fields of version 0 gets partitions", () => {
  const metadata = Buffer.from("0001 00000001 0001 61 ffffffff".replaceAll(" ", ""), "hex");
  const subscriber = subscriberOf({ memberId: "m", groupInstanceId: null, metadata });
  expect(assignGroup(rangeAssignor, [subscriber], new Map([["a", 1]])).get("m")).toEqual([{ topic: "a", partition: 0 }]);
});
