import { beforeEach, expect, test } from "vitest";
import { Decisions } from "../../commands/decisions.test.kit.ts";
import { MAX_MISSING_TOPICS } from "./subscriptions.ts";

const group = "senders";
let cluster: Decisions;

beforeEach(() => {
  cluster = new Decisions();
  cluster.broker(1, 1);
  create("emails", 2);
});

function create(name: string, partitions: number): void {
  cluster.create({ name, partitions, replicationFactor: 1 });
}

function grow(total: number): void {
  cluster.command(1, {
    case: "createPartitions",
    value: { topics: [{ name: "emails", total, force: false, assignments: [] }], validateOnly: false },
  });
}

function joinAndLeave(topics = ["emails"]): void {
  for (const memberEpoch of [0, -1])
    cluster.command(1, { case: "shareHeartbeat", value: { group, memberId: "one", memberEpoch, rack: "", topics, initialConfigs: [] } });
}

function setOffsets(...startOffsets: number[]): void {
  const partitions = startOffsets.map((startOffset, partition) => ({
    topicId: cluster.topicId("emails"),
    partition,
    startOffset,
    mode: 0,
  }));
  cluster.command(1, { case: "alterShareOffsets", value: { group, partitions, copies: [] } });
}

/** The start offset in each partition; -1 where share.auto.offset.reset decides. */
function starts(topic = "emails"): number[] {
  const partitions = cluster.partitions(topic).map(({ topicId, partition }) => ({ topicId, partition }));
  const { reply } = cluster.command(1, { case: "describeShareOffsets", value: { group, partitions, withBlocks: false } });
  return reply.case === "describeShareOffsets" ? reply.value.partitions.map(({ startOffset }) => startOffset) : [];
}

const storedCount = (): number => cluster.state.shareSubscriptions.of(group).size;

test("share.auto.offset.reset applies only to the partitions that existed when the group subscribed", () => {
  create("later-subscribed", 1);
  joinAndLeave(["emails", "missing"]);
  grow(3);
  create("missing", 1);
  joinAndLeave(["emails", "missing", "later-subscribed"]);
  expect([starts(), starts("missing"), starts("later-subscribed")]).toEqual([[-1, -1, 0], [0], [-1]]);
});

test("offsets that an administrator sets subscribe the group, and deleting them all ends that", () => {
  setOffsets(7);
  grow(3);
  expect(starts()).toEqual([7, -1, 0]);
  setOffsets(-1, -1, -1);
  grow(4);
  expect(starts()).toEqual([-1, -1, -1, -1]);
});

test("a new group with the name of a deleted one has none of its subscriptions", () => {
  joinAndLeave();
  grow(3);
  cluster.command(1, { case: "deleteGroups", value: { groups: [group] } });
  joinAndLeave();
  expect(starts()).toEqual([-1, -1, -1]);
});

test("a group that began before the upgrade gets the partitions that were added since its last fetch", () => {
  joinAndLeave();
  const changes = cluster.partitions("emails").map(({ topicId, partition, leaderEpoch }) => ({
    progress: { group, topicId, partition, end: 5, reset: 0, leaderEpoch, write: 1, origin: undefined },
    blocks: [],
  }));
  cluster.command(1, { case: "writeShareProgress", value: { changes } });
  // Below metadata.version 9 the controllers stored no subscriptions.
  cluster.entry((entry) => entry.write({ case: "removeShareSubscription", value: { group, topic: "emails" } }));
  grow(3);
  expect(storedCount()).toBe(0);
  joinAndLeave();
  expect(starts()).toEqual([5, 5, 0]);
});

test("subscriptions to topics that do not exist are limited, and invalid names are not stored", () => {
  joinAndLeave(["no/topic", ...Array.from({ length: MAX_MISSING_TOPICS + 1 }, (_, at) => `missing-${at}`)]);
  expect([storedCount(), cluster.state.shareSubscriptions.of(group).has("no/topic")]).toEqual([MAX_MISSING_TOPICS, false]);
  for (const name of ["a", "b", "c"]) {
    create(name, 1);
    joinAndLeave([name]);
    cluster.command(1, { case: "deleteTopics", value: { names: [name], topicIds: [] } });
  }
  expect(storedCount()).toBe(MAX_MISSING_TOPICS + 1);
});
