import { errorName, NO_OFFSET, type pb } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { Decisions, idOf } from "../commands/decisions.test.kit.ts";
import { removeAbandonedGroups } from "./unused-groups.ts";

function cluster(config: Partial<NodeConfig> = {}): Decisions {
  const decisions = new Decisions({ offsetMetadataMaxBytes: 10, ...config });
  decisions.broker(1, 1);
  decisions.create({ name: "t", partitions: 2 });
  return decisions;
}

function commit(
  decisions: Decisions,
  group: string,
  partition: number,
  offset: number,
  o: { topicId?: Uint8Array; metadata?: string } = {},
): string {
  const reply = decisions.command(1, {
    case: "commitOffsets",
    value: {
      member: undefined,
      transaction: undefined,
      retentionMs: 0,
      group,
      offsets: [{ topicId: o.topicId ?? decisions.topicId("t"), partition, offset, leaderEpoch: 3, metadata: o.metadata ?? "" }],
    },
  });
  return errorName(reply.reply.case === "commitOffsets" ? (reply.reply.value.offsets[0]?.errorCode ?? -1) : reply.errorCode);
}

function fetch(decisions: Decisions, group: string, partitions: pb.TopicPartition[] = []): [number, number, string][] {
  const { reply } = decisions.command(1, { case: "fetchOffsets", value: { group, partitions } });
  if (reply.case !== "fetchOffsets") throw new Error("refused");
  return reply.value.offsets.map(({ partition, offset, metadata }) => [partition, offset, metadata]);
}

function groups(decisions: Decisions): [string, number, number][] {
  const { reply } = decisions.command(1, { case: "listGroups", value: { withEmptyId: false } });
  return reply.case === "listGroups"
    ? reply.value.groups.map(({ group, partitions, lastCommitMs }) => [group, partitions, lastCommitMs])
    : [];
}

test("a fetch returns the last commit, and -1 without one", () => {
  const decisions = cluster();
  expect(commit(decisions, "g", 0, 5)).toBe("NONE");
  expect(commit(decisions, "g", 0, 4, { metadata: "back" })).toBe("NONE");
  const topicId = decisions.topicId("t");
  expect(
    fetch(decisions, "g", [
      { topicId, partition: 0 },
      { topicId, partition: 1 },
    ]),
  ).toEqual([
    [0, 4, "back"],
    [1, -1, ""],
  ]);
  expect(fetch(decisions, "other")).toEqual([]);
});

test("the cluster keeps as many offsets as offsets.max.count allows; those that are there can still be raised", () => {
  const decisions = cluster({ offsetsMaxCount: 2 });
  expect([commit(decisions, "g", 0, 1), commit(decisions, "h", 0, 1), commit(decisions, "g", 1, 1)]).toEqual([
    "NONE",
    "NONE",
    "POLICY_VIOLATION",
  ]);
  expect(commit(decisions, "g", 0, 2)).toBe("NONE");
});

test("the empty group id is valid only for Kafka's clients", () => {
  const decisions = cluster();
  const [topicId, kafka] = [decisions.topicId("t"), { allowEmptyGroup: true }];
  const offset = { topicId, partition: 1, offset: 7, leaderEpoch: -1, metadata: "" };
  const call = { group: "", partitions: [] };
  expect(
    decisions.command(
      1,
      { case: "commitOffsets", value: { member: undefined, transaction: undefined, retentionMs: 0, group: "", offsets: [offset] } },
      kafka,
    ).errorCode,
  ).toBe(0);
  expect(decisions.command(1, { case: "fetchOffsets", value: call }, kafka).reply).toMatchObject({ value: { offsets: [offset] } });
  expect(decisions.command(1, { case: "listGroups", value: { withEmptyId: false } }, kafka).reply).toMatchObject({
    value: { groups: [{ group: "" }] },
  });
  expect(errorName(decisions.command(1, { case: "fetchOffsets", value: call }).errorCode)).toBe("INVALID_GROUP_ID");
  expect(groups(decisions)).toEqual([]);
  const deleted = decisions.command(1, { case: "deleteGroups", value: { groups: [""] } }, kafka);
  expect(deleted.reply).toMatchObject({ value: { groups: [{ group: "", errorCode: 0 }] } });
  expect(decisions.command(1, { case: "listGroups", value: { withEmptyId: false } }, kafka).reply).toMatchObject({ value: { groups: [] } });
});

test("invalid commits are refused", () => {
  const decisions = cluster();
  expect(commit(decisions, "", 0, 5)).toBe("INVALID_GROUP_ID");
  expect(commit(decisions, "g".repeat(249), 0, 5)).toBe("NONE");
  expect(commit(decisions, "g".repeat(250), 0, 5)).toBe("INVALID_GROUP_ID");
  expect(commit(decisions, "g", 2, 5)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  expect(commit(decisions, "g", 0, 5, { topicId: idOf(999) })).toBe("UNKNOWN_TOPIC_ID");
  expect(commit(decisions, "g", 0, 5, { topicId: new Uint8Array(3) })).toBe("INVALID_REQUEST");
  expect(commit(decisions, "g", 0, 5, { metadata: "äääää" })).toBe("NONE");
  expect(commit(decisions, "g", 0, 5, { metadata: "äääääx" })).toBe("OFFSET_METADATA_TOO_LARGE");
});

test("groups are listed with their latest commit and deleted with all their offsets", () => {
  const decisions = cluster();
  commit(decisions, "a", 0, 1);
  decisions.nowMs += 50;
  commit(decisions, "a", 1, 1);
  commit(decisions, "b", 1, 1);
  expect(groups(decisions)).toEqual([
    ["a", 2, 1_000_050],
    ["b", 1, 1_000_050],
  ]);
  const { reply } = decisions.command(1, { case: "deleteGroups", value: { groups: ["a", "never", ""] } });
  expect(reply.case === "deleteGroups" && reply.value.groups.map(({ errorCode }) => errorName(errorCode))).toEqual([
    "NONE",
    "GROUP_ID_NOT_FOUND",
    "INVALID_GROUP_ID",
  ]);
  expect(groups(decisions)).toEqual([["b", 1, 1_000_050]]);
});

test("single offsets of a group are deleted", () => {
  const decisions = cluster();
  commit(decisions, "g", 0, 1);
  commit(decisions, "g", 1, 2);
  const topicId = decisions.topicId("t");
  const { reply } = decisions.command(1, {
    case: "deleteOffsets",
    value: {
      group: "g",
      partitions: [
        { topicId, partition: 0 },
        { topicId, partition: 9 },
      ],
    },
  });
  expect(reply.case === "deleteOffsets" && reply.value.offsets.map(({ errorCode }) => errorName(errorCode))).toEqual([
    "NONE",
    "UNKNOWN_TOPIC_OR_PARTITION",
  ]);
  expect(fetch(decisions, "g")).toEqual([[1, 2, ""]]);
});

test("a group whose last offset was deleted stays listed until the next check for abandoned groups", () => {
  const decisions = cluster();
  commit(decisions, "g", 0, 1);
  const remove = () => {
    const partitions = [{ topicId: decisions.topicId("t"), partition: 0 }];
    const { reply, errorCode } = decisions.command(1, { case: "deleteOffsets", value: { group: "g", partitions } });
    return errorName(reply.case === "deleteOffsets" ? (reply.value.offsets[0]?.errorCode ?? -1) : errorCode);
  };
  expect([remove(), remove(), groups(decisions)]).toEqual(["NONE", "NONE", [["g", 0, -1]]]);
  expect(commit(decisions, "h", 0, NO_OFFSET)).toBe("NONE");
  expect(groups(decisions).map(([group]) => group)).toEqual(["g", "h"]);
  decisions.entry(removeAbandonedGroups);
  expect([groups(decisions), remove()]).toEqual([[], "GROUP_ID_NOT_FOUND"]);
});

test.each([
  { offsetsMaxCount: 2, offsetsRetentionMinutes: 2 },
  { groupMaxCount: 2, offsetsRetentionMinutes: 2 },
])("with %j a commit at the limit removes an unused group, but none within its retention time", (config) => {
  const decisions = cluster(config);
  commit(decisions, "newer", 0, 1);
  commit(decisions, "older", 0, 1);
  decisions.nowMs += 60_000;
  commit(decisions, "newer", 0, 2);
  decisions.nowMs += 60_000;
  expect(commit(decisions, "third", 0, 1)).toBe("POLICY_VIOLATION");
  decisions.nowMs += 1;
  expect(commit(decisions, "third", 0, 1)).toBe("NONE");
  expect(groups(decisions).map(([group]) => group)).toEqual(["newer", "third"]);
});

test("a commit for one partition protects the quiet partitions of its topic, and a group that needs room keeps its own offsets", () => {
  const decisions = cluster({ offsetsMaxCount: 2, offsetsRetentionMinutes: 1 });
  decisions.create({ name: "other", partitions: 1 });
  commit(decisions, "g", 0, 1);
  decisions.nowMs += 120_000;
  commit(decisions, "g", 1, 1);
  expect(commit(decisions, "h", 0, 1)).toBe("POLICY_VIOLATION");
  decisions.nowMs += 120_000;
  expect(commit(decisions, "g", 0, 1, { topicId: decisions.topicId("other") })).toBe("POLICY_VIOLATION");
  expect(fetch(decisions, "g")).toHaveLength(2);
});

test("many unused offsets are removed in several entries", { tags: "slow" }, () => {
  const decisions = cluster({ offsetsMaxCount: 12_000, offsetsRetentionMinutes: 1 });
  decisions.create({ name: "wide", partitions: 100 });
  const topicId = decisions.topicId("wide");
  const offsets = Array.from({ length: 100 }, (_, partition) => ({ topicId, partition, offset: 1, leaderEpoch: -1, metadata: "" }));
  const call = { member: undefined, transaction: undefined, retentionMs: 0, offsets };
  for (let at = 0; at < 120; at++) decisions.command(1, { case: "commitOffsets", value: { ...call, group: `g${at}` } });
  decisions.nowMs += 120_000;
  const countAfterEntry = (): number => decisions.entry((entry) => decisions.unusedGroups.makeRoom(entry)).state.offsets.count;
  expect([countAfterEntry(), countAfterEntry(), countAfterEntry()]).toEqual([9000, 8400, 8400]);
});

test("producer ids come in blocks that never overlap", () => {
  const decisions = cluster();
  const block = (count: number): unknown => {
    const { reply, errorCode } = decisions.command(1, { case: "allocateProducerIds", value: { count } });
    return reply.case === "allocateProducerIds" ? [reply.value.firstId, reply.value.count] : errorName(errorCode);
  };
  expect([block(1000), block(1), block(1000), block(0)]).toEqual([[0, 1000], [1000, 1], [1001, 1000], "INVALID_REQUEST"]);
});

test("a command that is sent again gets the same answer and is executed once", () => {
  const decisions = cluster();
  const send = (lowestUnanswered = 0): pb.CommandReply =>
    decisions.command(1, { case: "allocateProducerIds", value: { count: 10 } }, { sequence: 500, lowestUnanswered });
  const first = send();
  expect(send()).toEqual(first);
  expect(decisions.state.nextProducerId).toBe(10);
  expect(errorName(send(501).errorCode)).toBe("NONE");
});

test("a refused command is decided again each time", () => {
  const decisions = cluster();
  const send = (): pb.CommandReply =>
    decisions.command(
      1,
      { case: "commitOffsets", value: { member: undefined, transaction: undefined, retentionMs: 0, group: "", offsets: [] } },
      { sequence: 600 },
    );
  expect([send().errorCode, send().errorCode]).toEqual([24, 24]);
  expect(decisions.state.replies.get(1, 600)).toBeUndefined();
});

test("kept replies are limited: they are dropped once the broker has confirmed them, and commands are refused if it never does", () => {
  const decisions = cluster();
  const send = (sequence: number, lowestUnanswered: number): string =>
    errorName(decisions.command(1, { case: "allocateProducerIds", value: { count: 1 } }, { sequence, lowestUnanswered }).errorCode);
  for (let sequence = 1000; sequence < 2000; sequence++) expect(send(sequence, sequence - 5)).toBe("NONE");
  expect(decisions.state.replies.count(1)).toBeLessThanOrEqual(70);
  const outcomes = new Set<string>();
  for (let sequence = 2000; sequence < 2600; sequence++) outcomes.add(send(sequence, 2000));
  expect([...outcomes]).toEqual(["NONE", "THROTTLING_QUOTA_EXCEEDED"]);
  expect(decisions.state.replies.count(1)).toBeLessThanOrEqual(500);
  expect(send(2600, 2500)).toBe("NONE");
});

test("a command that exceeds the size of an entry is refused as a whole", { tags: "slow" }, () => {
  const decisions = cluster();
  const topicId = decisions.topicId("t");
  const group = "g".repeat(249);
  const offsets = Array.from({ length: 200_000 }, (_, at) => ({ topicId, partition: at % 2, offset: at, leaderEpoch: 0, metadata: "" }));
  const before = decisions.state.digest;
  const reply = decisions.command(1, {
    case: "commitOffsets",
    value: { member: undefined, transaction: undefined, retentionMs: 0, group, offsets },
  });
  expect(errorName(reply.errorCode)).toBe("POLICY_VIOLATION");
  expect(decisions.state.digest).toEqual(before);
});

test("when offsets are committed in lists, the answer names the refused ones, and the others are committed", () => {
  const decisions = cluster();
  const topicId = decisions.topicId("t");
  const topics = [
    { topicId, partitions: [0, 7, 1], offsets: [5, 6, 7], leaderEpochs: [3, 3, 3], metadata: ["here", "", "far too long a text"] },
  ];
  const { reply } = decisions.command(1, {
    case: "commitTopicOffsets",
    value: { group: "g", retentionMs: 0, transaction: undefined, lease: undefined, topics },
  });
  const refused = reply.case === "commitTopicOffsets" ? reply.value.refused : [];
  expect(refused.map(({ partition, errorCode }) => [partition, errorName(errorCode)])).toEqual([
    [7, "UNKNOWN_TOPIC_OR_PARTITION"],
    [1, "OFFSET_METADATA_TOO_LARGE"],
  ]);
  expect(fetch(decisions, "g")).toEqual([[0, 5, "here"]]);
});
