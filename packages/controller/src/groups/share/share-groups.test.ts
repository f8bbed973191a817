import { errorName, pb } from "@ottla/protocol";
import { beforeEach, expect, test } from "vitest";
import { Decisions } from "../../commands/decisions.test.kit.ts";

let cluster: Decisions;

beforeEach(() => {
  cluster = new Decisions();
  cluster.broker(1, 1);
  cluster.broker(2, 2);
  cluster.create({ name: "emails", partitions: 6, replicationFactor: 2 });
});

const heartbeat = (memberId: string, o: Partial<pb.ShareHeartbeatCall> = {}): pb.CommandReply =>
  cluster.command(1, {
    case: "shareHeartbeat",
    value: { group: "senders", memberId, memberEpoch: 0, rack: "", topics: ["emails"], initialConfigs: [], ...o },
  });

function answerOf(reply: pb.CommandReply): pb.ShareHeartbeatAnswer {
  if (reply.reply.case !== "shareHeartbeat") throw new Error(`refused: ${errorName(reply.errorCode)} ${reply.errorMessage}`);
  return reply.reply.value;
}

function write(nodeId: number, o: Partial<pb.ShareProgressRecord> = {}, blocks: pb.ShareBlockRecord[] = []): string {
  const progress = {
    group: "senders",
    topicId: cluster.topicId("emails"),
    partition: 0,
    end: 10,
    reset: 0,
    leaderEpoch: epoch(),
    write: 1,
    origin: undefined,
    ...o,
  };
  const { reply } = cluster.command(nodeId, { case: "writeShareProgress", value: { changes: [{ progress, blocks }] } });
  if (reply.case !== "writeShareProgress") throw new Error("the whole command was refused");
  return errorName(reply.value.outcomes[0]?.errorCode ?? -1);
}

const epoch = (): number => cluster.partitions("emails")[0]?.leaderEpoch ?? -1;

function offsets(): pb.ShareOffset[] {
  const { reply } = cluster.command(1, { case: "describeShareOffsets", value: { group: "senders", partitions: [], withBlocks: false } });
  return reply.case === "describeShareOffsets" ? reply.value.partitions : [];
}

test("each partition has members that fetch from it, however many there are", () => {
  for (const count of [1, 2, 4, 7, 20]) {
    const members = Array.from({ length: count }, (_, at) => `member-${at}`);
    for (const member of members) heartbeat(member);
    const read = members.flatMap((memberId) => {
      const { memberEpoch } = answerOf(heartbeat(memberId, { memberEpoch: 1, topics: [] }));
      const again = answerOf(heartbeat(memberId, { memberEpoch, topics: [] }));
      expect(again.assignment).toBeUndefined();
      return answerOf(heartbeat(memberId, { memberEpoch: 1, topics: [] })).assignment?.topics.flatMap(({ partitions }) => partitions) ?? [];
    });
    expect(new Set(read).size).toBe(6);
    for (const memberId of members) heartbeat(memberId, { memberEpoch: -1 });
  }
});

test("a heartbeat of an unknown member rejoins the group if it names topics, and otherwise gets UNKNOWN_MEMBER_ID", () => {
  expect(errorName(heartbeat("late", { memberEpoch: 3, topics: [] }).errorCode)).toBe("UNKNOWN_MEMBER_ID");
  expect(answerOf(heartbeat("late", { memberEpoch: 3 })).assignment?.topics).toHaveLength(1);
});

test("the first member brings settings, which later ones do not change", () => {
  const starting = (value: string): pb.ConfigEntry[] => [{ name: "share.auto.offset.reset", value }];
  heartbeat("first", { initialConfigs: starting("earliest") });
  heartbeat("second", { initialConfigs: starting("latest") });
  expect(cluster.state.groupConfigs.of("senders").get("share.auto.offset.reset")).toBe("earliest");
  const wrong = heartbeat("third", { group: "others", initialConfigs: [{ name: "consumer.session.timeout.ms", value: "1" }] });
  expect(wrong.errorMessage).toContain('only settings that begin with "share."');
});

test("only the current leader of a partition may store a share group's progress, and an outdated write is ignored", () => {
  heartbeat("one");
  const { leader = -1 } = cluster.partitions("emails")[0] ?? {};
  const block = {
    group: "",
    topicId: new Uint8Array(0),
    partition: 0,
    block: 0,
    starts: [2, 7],
    lengths: [3, 1],
    deliveries: [1, 2],
    notBeforeMs: [],
    pausedUntilMs: [],
    pauseMs: [],
    states: [],
  };
  write(leader);
  expect(write(leader, { write: 2 }, [block])).toBe("NONE");
  expect(offsets()).toMatchObject([{ startOffset: 2, endOffset: 10, unfinished: 4 }]);
  expect(write(3 - leader, { write: 3, end: 0 })).toBe("FENCED_LEADER_EPOCH");
  expect(write(leader, { leaderEpoch: epoch() - 1, end: 0 })).toBe("FENCED_LEADER_EPOCH");
  // This one was overtaken.
  expect(write(leader, { write: 1, end: 0 })).toBe("NONE");
  expect(offsets()).toMatchObject([{ startOffset: 2, endOffset: 10 }]);
});

test("a share group's offsets can be altered only without members, and the leader's writes from before are then fenced", () => {
  heartbeat("one");
  const { leader = -1 } = cluster.partitions("emails")[0] ?? {};
  write(leader);
  const alter = (startOffset: number): pb.CommandReply => {
    const partitions = [{ topicId: cluster.topicId("emails"), partition: 0, startOffset, mode: 0 }];
    return cluster.command(1, { case: "alterShareOffsets", value: { group: "senders", partitions, copies: [] } });
  };
  expect(errorName(alter(3).errorCode)).toBe("NON_EMPTY_GROUP");
  heartbeat("one", { memberEpoch: -1 });
  expect(errorName(alter(3).errorCode)).toBe("NONE");
  expect(write(leader, { write: 9 })).toBe("FENCED_STATE_EPOCH");
  expect(offsets()).toMatchObject([{ startOffset: 3, endOffset: 3, unfinished: 0 }]);
});

test.each([
  { job: "a finished job follows", offset: 6, notBeforeMs: [], error: "NONE", progress: { startOffset: 2, endOffset: 6, unfinished: 2 } },
  { job: "none follows", offset: 8, notBeforeMs: [], error: "NONE", progress: { startOffset: 8, endOffset: 8, unfinished: 0 } },
  { job: "none follows, but one waits", offset: 10, notBeforeMs: [5e12, 0], error: "POLICY_VIOLATION", progress: { unfinished: 4 } },
])("a reset by Kafka's tools drops older jobs only if it cannot be a rewind: $job", ({ offset, notBeforeMs, error, progress }) => {
  heartbeat("one");
  const { leader = -1 } = cluster.partitions("emails")[0] ?? {};
  const place = { topicId: cluster.topicId("emails"), partition: 0 };
  const runs = { starts: [2, 8], lengths: [2, 2], deliveries: [0, 0], notBeforeMs, pausedUntilMs: [], pauseMs: [], states: [] };
  write(leader, {}, [{ group: "senders", ...place, block: 0, ...runs }]);
  heartbeat("one", { memberEpoch: -1 });
  const partitions = [{ ...place, startOffset: offset, mode: pb.ShareResetMode.SHARE_RESET_INFERRED }];
  const { reply } = cluster.command(1, { case: "alterShareOffsets", value: { group: "senders", partitions, copies: [] } });
  expect(reply.case === "alterShareOffsets" && reply.value.partitions.map(({ errorCode }) => errorName(errorCode))).toEqual([error]);
  expect(offsets()).toMatchObject([progress]);
});

test("an administrator says where a group begins before anybody has joined it", () => {
  const partitions = [{ topicId: cluster.topicId("emails"), partition: 0, startOffset: 7, mode: 0 }];
  const alter = (group: string): string =>
    errorName(cluster.command(1, { case: "alterShareOffsets", value: { group, partitions, copies: [] } }).errorCode);
  expect(alter("senders")).toBe("NONE");
  expect(offsets()).toMatchObject([{ startOffset: 7 }]);
  expect(errorName(heartbeat("one").errorCode)).toBe("NONE");
  expect(alter("")).toBe("INVALID_GROUP_ID");
});

test("other groups do not take the id of a share group, nor the other way round", () => {
  heartbeat("one");
  const topicId = cluster.topicId("emails");
  const offset = { topicId, partition: 0, offset: 1, leaderEpoch: -1, metadata: "" };
  const commit = (group: string): pb.CommandReply =>
    cluster.command(1, {
      case: "commitOffsets",
      value: { group, offsets: [offset], member: undefined, retentionMs: 0, transaction: undefined },
    });
  expect(commit("senders").errorMessage).toContain("share group");
  commit("billing");
  expect(errorName(heartbeat("one", { group: "billing" }).errorCode)).toBe("GROUP_ID_NOT_FOUND");
  const alter = cluster.command(1, { case: "alterShareOffsets", value: { group: "billing", partitions: [], copies: [] } });
  expect(errorName(alter.errorCode)).toBe("GROUP_ID_NOT_FOUND");
});

test("deleting a topic removes a share group's progress but keeps its subscription, and deleting the group removes everything", () => {
  heartbeat("one");
  const { leader = -1 } = cluster.partitions("emails")[0] ?? {};
  const block = {
    group: "",
    topicId: new Uint8Array(0),
    partition: 0,
    block: 0,
    starts: [2],
    lengths: [3],
    deliveries: [1],
    notBeforeMs: [],
    pausedUntilMs: [],
    pauseMs: [],
    states: [],
  };
  write(leader, {}, [block]);
  heartbeat("one", { memberEpoch: -1 });
  const left = (): string[] => [...cluster.state.facts().keys()].filter((key) => key.includes("share"));
  expect(left()).toHaveLength(3);
  cluster.command(1, { case: "deleteTopics", value: { names: ["emails"], topicIds: [] } });
  expect(left()).toEqual(["8/share-subscription/emails/senders"]);
  expect(cluster.command(1, { case: "deleteGroups", value: { groups: ["senders"] } }).reply).toMatchObject({
    value: { groups: [{ errorCode: 0 }] },
  });
  expect([cluster.state.groups.get("senders"), left()]).toEqual([undefined, []]);
  // Nor does a leader that has not heard of it, when another group takes the name.
  cluster.create({ name: "emails", partitions: 1, replicationFactor: 2 });
  heartbeat("two");
  expect(write(cluster.partitions("emails")[0]?.leader ?? -1, { write: 2 })).toBe("FENCED_STATE_EPOCH");
});

function copy(o: Partial<pb.ShareProgressCopy>): string {
  const copies = [{ topicId: cluster.topicId("emails"), partition: 0, endOffset: 10, blocks: [], seenReset: 0, ...o }];
  const { reply } = cluster.command(1, { case: "alterShareOffsets", value: { group: "senders", partitions: [], copies } });
  if (reply.case !== "alterShareOffsets") throw new Error("the whole command was refused");
  return errorName(reply.value.partitions[0]?.errorCode ?? -1);
}

test("progress that is copied from another cluster overwrites neither newer copied progress nor the group's own progress", () => {
  expect(copy({})).toBe("NONE");
  expect(copy({ endOffset: 5 })).toBe("NON_EMPTY_GROUP");
  expect(copy({ endOffset: 20, seenReset: 1 })).toBe("NONE");
  expect(write(cluster.partitions("emails")[0]?.leader ?? -1, { end: 21, reset: 2 })).toBe("NONE");
  expect(copy({ endOffset: 30, seenReset: 2 })).toBe("NON_EMPTY_GROUP");
  expect(offsets()).toMatchObject([{ startOffset: 21 }]);
});

test.each([
  ["overlap", [0, 1], [2, 1]],
  ["pass the end", [9], [2]],
  ["lack a length", [0, 5], [1]],
])("copied ranges of unfinished records that %s are rejected", (_, starts, lengths) => {
  const blocks = [{ block: 0, starts, lengths, deliveries: [], notBeforeMs: [], pausedUntilMs: [], pauseMs: [] }];
  expect(copy({ blocks })).toBe("INVALID_REQUEST");
  expect(offsets()).toEqual([]);
});
