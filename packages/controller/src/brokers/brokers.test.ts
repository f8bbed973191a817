import { errorName, type pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { writeEvent } from "../cluster/events.ts";
import { Decisions, idOf, registration } from "../commands/decisions.test.kit.ts";
import { fence, fenceTogether, unfence } from "./fencing.ts";
import { canMoveLeaders, moveLeadersAway, electPreferredLeaders } from "../partitions/elections.ts";
import { changePartition } from "../partitions/partition-change.ts";
import { electLongestLog } from "../partitions/unclean-election.ts";
import { beforeRegistration, registerBroker } from "./registration.ts";

function cluster(brokers: number, topic: Partial<pb.NewTopic> = {}): Decisions {
  const decisions = new Decisions();
  for (let nodeId = 1; nodeId <= brokers; nodeId++) decisions.broker(nodeId, nodeId);
  decisions.create({ name: "t", partitions: 1, ...topic });
  return decisions;
}

const epochOf = (decisions: Decisions, nodeId: number): number => decisions.state.brokers.get(nodeId)?.brokerEpoch ?? -1;
const fenceNode = (decisions: Decisions, nodeId: number) =>
  decisions.entry((entry) => void fence(entry, decisions.environment, nodeId, epochOf(decisions, nodeId), "it is gone"));
const unfenceNode = (decisions: Decisions, nodeId: number) =>
  decisions.entry((entry) => void unfence(entry, decisions.environment, nodeId, epochOf(decisions, nodeId)));
const startAgain = (decisions: Decisions, nodeId: number, incarnation: number, o: Partial<pb.RegisterCommand> = {}) =>
  decisions.entry((entry) => void registerBroker(decisions.context(entry, nodeId), { ...registration(nodeId, incarnation), ...o }, "gone"));
const events = (decisions: Decisions, kind: string): string[] =>
  [...decisions.state.events.after(0)].filter((event) => event.kind === kind).map(({ text }) => text);

function only(decisions: Decisions): pb.PartitionRecord {
  const [partition] = decisions.partitions("t");
  if (!partition) throw new Error("no partition");
  return partition;
}

test("brokers that are fenced one after the other leave the in-sync replicas, and the eligible ones lead when they come back", () => {
  const decisions = cluster(3);
  const [a = 0, b = 0, c = 0] = only(decisions).replicas;
  fenceNode(decisions, a);
  expect(only(decisions)).toMatchObject({ leader: b, leaderEpoch: 1, isr: [b, c], elr: [] });
  fenceNode(decisions, b);
  expect(only(decisions)).toMatchObject({ leader: c, leaderEpoch: 2, isr: [c], elr: [b] });
  fenceNode(decisions, c);
  expect(only(decisions)).toMatchObject({ leader: -1, leaderEpoch: 3, isr: [], elr: expect.arrayContaining([b, c]) });
  expect(only(decisions).lastEligible.toSorted()).toEqual([b, c].toSorted());
  // This broker may lack records that were acknowledged while it was fenced.
  unfenceNode(decisions, a);
  expect(only(decisions).leader).toBe(-1);
  unfenceNode(decisions, b);
  expect(only(decisions)).toMatchObject({ leader: b, leaderEpoch: 4, isr: [b], elr: [c], lastEligible: [] });
  expect(events(decisions, "fenced")[2]).toBe(
    `Broker ${c} is fenced: it is gone; it left the in-sync replicas of 1 partition; 1 partition that it led has no leader`,
  );
  expect(events(decisions, "elected").at(-1)).toBe(`Broker ${b} leads t-0 in leader epoch 4: broker ${b} is live`);
});

test("a broker with outdated metadata is elected only when no other replica can lead", () => {
  const decisions = cluster(3);
  const [a = 0, b = 0, c = 0] = only(decisions).replicas;
  decisions.lastResort.add(b);
  fenceNode(decisions, a);
  expect(only(decisions).leader).toBe(c);
  fenceNode(decisions, c);
  expect(only(decisions).leader).toBe(b);
});

test("a broker that returns with another directory, an old copy of its directory, or damaged logs is not eligible (P9)", () => {
  for (const [past, reason] of [
    [{ directoryId: idOf(99) }, "with another data directory"],
    [{ cleanShutdownEpoch: 1 }, "an old copy"],
    [{ damaged: [{ partition: 0, kind: 1, lastEpoch: 0, endOffset: 3 }] }, "0 logs cut at the end, 1 damaged, 0 not synced"],
  ] as const) {
    const decisions = cluster(3, { configs: [{ name: "min.insync.replicas", value: "3" }] });
    const topicId = decisions.topicId("t");
    const damaged = "damaged" in past ? past.damaged.map((each) => ({ ...each, topicId })) : [];
    startAgain(decisions, 2, 77, { ...past, damaged });
    expect(only(decisions)).toMatchObject({ isr: only(decisions).replicas.filter((each) => each !== 2), elr: [] });
    expect(events(decisions, "registered").at(-1)).toContain(reason);
    startAgain(decisions, 3, 78);
    expect(only(decisions)).toMatchObject({ elr: [3] });
  }
});

test("a directory that lacks the last registered incarnation is an old copy, whether or not it was copied after a clean stop (P9)", () => {
  const start = (former: number[], cleanShutdownEpoch = 0) => {
    const decisions = cluster(3, { configs: [{ name: "min.insync.replicas", value: "3" }] });
    startAgain(decisions, 2, 77, { formerIncarnations: [present(decisions, 2).incarnation] });
    expect(only(decisions)).toMatchObject({ elr: [2] });
    const formerIncarnations = former.map((each) => idOf(each));
    startAgain(decisions, 2, 78, { formerIncarnations, cleanShutdownEpoch });
    return { elr: only(decisions).elr, told: events(decisions, "registered").at(-1) };
  };
  expect(start([76])).toMatchObject({ elr: [], told: expect.stringContaining("an old copy") });
  expect(start([76], 1)).toMatchObject({ elr: [], told: expect.stringContaining("an old copy") });
  expect(start([76, 77])).toMatchObject({ elr: [2], told: expect.stringContaining("without a clean stop") });
  // An incarnation in between never registered. It stopped cleanly and left the epoch of the one before it.
  expect(start([77, 80], 1)).toMatchObject({ elr: [2] });
});

test("a log that was not synced when the broker ended is not eligible, whatever the flush policy is now; a log without such a report is", () => {
  for (const unsynced of [true, false]) {
    const decisions = cluster(2);
    const damaged = unsynced ? [{ topicId: decisions.topicId("t"), partition: 0, kind: 2, lastEpoch: 0, endOffset: 7 }] : [];
    startAgain(decisions, 2, 77, { damaged });
    expect(only(decisions).elr).toEqual(unsynced ? [] : [2]);
  }
});

test("when all candidates may lack records, the longest log is elected after all of them have reported, and the loss is recorded (P21)", () => {
  const decisions = cluster(3);
  const topicId = decisions.topicId("t");
  const replicas = [...only(decisions).replicas];
  const cut = (endOffset: number, lastEpoch: number) => ({ damaged: [{ topicId, partition: 0, kind: 0, lastEpoch, endOffset }] });
  // All at once: nobody was fenced when the power went.
  const [a = 0, b = 0, c = 0] = replicas;
  const brokers = replicas.map((nodeId) => present(decisions, nodeId));
  decisions.entry((entry) => void fenceTogether(entry, decisions.environment, brokers));
  startAgain(decisions, a, 71, cut(900, 1));
  unfenceNode(decisions, a);
  const electNow = () =>
    decisions.entry((entry) => void electLongestLog(entry, decisions.environment, only(decisions), { isWaitOver: true }));
  electNow();
  expect(only(decisions).leader, "one of three is too few").toBe(-1);
  startAgain(decisions, b, 72, cut(700, 2));
  unfenceNode(decisions, b);
  electNow();
  expect(only(decisions), "the third may be intact").toMatchObject({ leader: -1, elr: [c], lastEligible: [a, b, c] });
  const waited = structuredClone(only(decisions).reports);
  expect(waited).toEqual([
    { nodeId: a, lastEpoch: 1, endOffset: 900, isReplaced: false },
    { nodeId: b, lastEpoch: 2, endOffset: 700, isReplaced: false },
  ]);
  startAgain(decisions, c, 73, cut(600, 2));
  unfenceNode(decisions, c);
  expect(only(decisions)).toMatchObject({ leader: b, isr: [b], elr: [], lastEligible: [], reports: [] });
  expect(events(decisions, "unclean")).toEqual([
    `Broker ${b} leads t-0 in leader epoch ${only(decisions).leaderEpoch}: the logs of all candidates were truncated, damaged or replaced, and broker ${b} has the most complete log; its log ends at offset 700 of epoch 2. Acknowledged records that the new leader lacks may be lost; candidates were [${a}, ${b}, ${c}]`,
  ]);
});

test("a partition remembers its last unclean election", () => {
  const decisions = new Decisions();
  for (const nodeId of [1, 2]) decisions.broker(nodeId, nodeId);
  decisions.create({ name: "t", partitions: 1 });
  const [a = 0, b = 0] = only(decisions).replicas;
  fenceNode(decisions, a);
  expect(only(decisions)).toMatchObject({ leader: b, leaderEpoch: 1, completeSinceEpoch: 0 });
  unfenceNode(decisions, a);
  decisions.entry((entry) => void changePartition(entry, decisions.environment, only(decisions), { forced: a }));
  fenceNode(decisions, a);
  unfenceNode(decisions, a);
  expect(only(decisions)).toMatchObject({ leader: a, leaderEpoch: 4, completeSinceEpoch: 2 });
});

test.each([false, true])("an upgrade to metadata.version 16 keeps what the events say of earlier elections (unclean: %s)", (isUnclean) => {
  const decisions = new Decisions();
  for (const nodeId of [1, 2]) decisions.broker(nodeId, nodeId);
  decisions.create({ name: "t", partitions: 1 });
  const [a = 0, b = 0] = only(decisions).replicas;
  fenceNode(decisions, a);
  decisions.entry((entry) => {
    if (isUnclean) writeEvent(entry, "unclean", { partition: only(decisions) }, "it was asked for");
    // As a lower level has stored it.
    entry.write({ case: "partition", value: { ...only(decisions), completeSinceEpoch: undefined } });
  });
  fenceNode(decisions, b);
  expect(only(decisions).completeSinceEpoch).toBe(isUnclean ? 1 : 0);
});

test("a leader that was dead when it was elected, and has a damaged log, is not preferred to a replica with a longer log that was torn earlier", () => {
  const decisions = cluster(3);
  const topicId = decisions.topicId("t");
  const [a = 0, b = 0, c = 0] = only(decisions).replicas;
  const left = (kind: number, lastEpoch: number, endOffset: number) => ({
    damaged: [{ topicId, partition: 0, kind, lastEpoch, endOffset }],
  });
  // The power went for all at once; it is noticed one after the other.
  fenceNode(decisions, a);
  const next = only(decisions).leader;
  const other = next === b ? c : b;
  startAgain(decisions, other, 71, left(0, 0, 38));
  unfenceNode(decisions, other);
  expect(only(decisions)).toMatchObject({ leader: next, isr: [next] });
  startAgain(decisions, next, 72, left(1, -1, 0));
  expect(only(decisions)).toMatchObject({ leader: -1, elr: [], lastEligible: [next] });
  unfenceNode(decisions, next);
  expect(only(decisions)).toMatchObject({ leader: other, isr: [other], elr: [], reports: [] });
  expect(events(decisions, "unclean").at(-1)).toContain(`broker ${other} has the most complete log; its log ends at offset 38 of epoch 0`);
});

test.each([
  { otherEnd: 13, winner: "emptied" },
  { otherEnd: 16, winner: "other" },
] as const)(
  "a candidate that has deleted all its 15 records, and a log that ends at $otherEnd: the $winner one is elected",
  ({ otherEnd, winner }) => {
    const decisions = cluster(3);
    const topicId = decisions.topicId("t");
    const [a = 0, b = 0, c = 0] = only(decisions).replicas;
    const left = (lastEpoch: number, endOffset: number) => ({ damaged: [{ topicId, partition: 0, kind: 2, lastEpoch, endOffset }] });
    fenceNode(decisions, a);
    const emptied = only(decisions).leader;
    const other = emptied === b ? c : b;
    startAgain(decisions, other, 71, left(0, otherEnd));
    unfenceNode(decisions, other);
    startAgain(decisions, emptied, 72, left(-1, 15));
    unfenceNode(decisions, emptied);
    expect(only(decisions).leader).toBe({ emptied, other }[winner]);
  },
);

test("the report of an unclean replica is dropped once a leader acts, because the replica follows that leader's log", () => {
  const decisions = cluster(3);
  const topicId = decisions.topicId("t");
  const [a = 0, b = 0, c = 0] = only(decisions).replicas;
  startAgain(decisions, c, 71, { damaged: [{ topicId, partition: 0, kind: 0, lastEpoch: 0, endOffset: 38 }] });
  unfenceNode(decisions, c);
  expect(only(decisions).reports.map(({ nodeId }) => nodeId)).toEqual([c]);
  const { leader, leaderEpoch, partitionEpoch } = only(decisions);
  const isr = [a].map((nodeId) => ({ nodeId, brokerEpoch: present(decisions, nodeId).brokerEpoch }));
  const asked = { topicId, partition: 0, leaderEpoch, partitionEpoch, isr, damaged: [], handsOver: false, guarded: [], reason: "" };
  decisions.command(leader, { case: "alterPartitions", value: { partitions: [asked] } });
  expect(only(decisions)).toMatchObject({ isr: [a], elr: [b], reports: [] });
});

test("a candidate with a complete log is elected at once, whatever the others have reported", () => {
  const decisions = cluster(3);
  const [a = 0, b = 0, c = 0] = only(decisions).replicas;
  fenceNode(decisions, a);
  fenceNode(decisions, b);
  fenceNode(decisions, c);
  startAgain(decisions, b, 72, { directoryId: idOf(99) });
  unfenceNode(decisions, b);
  expect(only(decisions).leader).toBe(-1);
  startAgain(decisions, c, 73);
  unfenceNode(decisions, c);
  expect(only(decisions)).toMatchObject({ leader: c, isr: [c], elr: [] });
  expect(events(decisions, "unclean")).toEqual([]);
});

test("a single replica with a torn log leads again when its broker is live, and the possible loss is recorded", () => {
  const decisions = cluster(1);
  const damaged = [{ topicId: decisions.topicId("t"), partition: 0, kind: 0, lastEpoch: 0, endOffset: 5 }];
  startAgain(decisions, 1, 2, { damaged });
  expect(only(decisions).leader).toBe(-1);
  unfenceNode(decisions, 1);
  expect(only(decisions)).toMatchObject({ leader: 1, isr: [1] });
  expect(events(decisions, "unclean").length).toBe(1);
});

test("preferred leaders are elected again once their brokers have been live for a while and are in sync", () => {
  const decisions = cluster(3, { partitions: 3 });
  const home = decisions.partitions("t").findIndex(({ leader }) => leader === 1);
  fenceNode(decisions, 1);
  unfenceNode(decisions, 1);
  const sendHome = (settled: boolean) =>
    decisions.entry((entry) => void electPreferredLeaders(entry, decisions.environment, () => settled, 10));
  sendHome(true);
  expect(decisions.partitions("t")[home]?.leader, "not in sync").not.toBe(1);
  rejoin(decisions, home, [1, 2, 3]);
  sendHome(false);
  expect(decisions.partitions("t")[home]?.leader, "not settled").not.toBe(1);
  sendHome(true);
  expect(decisions.partitions("t").map(({ leader, replicas: [preferred] }) => leader === preferred)).toEqual([true, true, true]);
});

test("a broker that runs or has replicas cannot be removed; a stopped one without replicas is removed with everything that waited for it", () => {
  const decisions = cluster(3, { replicationFactor: 2 });
  decisions.create({ name: "u", partitions: -1, replicationFactor: -1, assignments: [{ nodes: [3] }] });
  const remove = (nodeId: number) => errorName(decisions.command(1, { case: "removeBroker", value: { nodeId } }).errorCode);
  expect(remove(9)).toBe("BROKER_ID_NOT_REGISTERED");
  expect(remove(1)).toBe("INVALID_REQUEST");
  decisions.command(1, { case: "deleteTopics", value: { names: ["u", "t"], topicIds: [] } });
  expect(remove(3)).toBe("INVALID_REQUEST");
  fenceNode(decisions, 3);
  expect(remove(3)).toBe("NONE");
  expect(decisions.state.brokers.get(3)).toBeUndefined();
  expect([...decisions.state.deletedTopics.values()].some(({ homes }) => homes.some(({ nodeId }) => nodeId === 3))).toBe(false);
  expect(events(decisions, "removed")).toEqual(["Broker 3 was removed from the cluster"]);
});

test(
  "the loss of a broker with thousands of partitions gives one event for each new leader, not one for each partition",
  { tags: "slow" },
  () => {
    const decisions = cluster(3, { partitions: 6000, replicationFactor: 3 });
    const before = decisions.state.events.lastNumber;
    const entry = fenceNode(decisions, 1);
    expect(entry.records.filter(({ record }) => record.case === "partition").length).toBe(6000);
    expect(decisions.state.partitions.leaderless.size).toBe(0);
    expect([...decisions.state.events.after(before)].map(({ kind }) => kind)).toEqual(["fenced", "elected", "elected"]);
    expect(events(decisions, "elected").toSorted()).toEqual([
      expect.stringMatching(/^Broker 2 now also leads 1000 partitions \((?:t-\d+, ){5}…\): broker 1 is fenced$/),
      expect.stringMatching(/^Broker 3 now also leads 1000 partitions \((?:t-\d+, ){5}…\): broker 1 is fenced$/),
    ]);
  },
);

function present(decisions: Decisions, nodeId: number): pb.BrokerRecord {
  const broker = decisions.state.brokers.get(nodeId);
  if (!broker) throw new Error(`no broker ${nodeId}`);
  return broker;
}

function rejoin(decisions: Decisions, partition: number, isr: number[]): void {
  const { leader, leaderEpoch, partitionEpoch, topicId } = decisions.partitions("t")[partition] ?? only(decisions);
  const members = isr.map((nodeId) => ({ nodeId, brokerEpoch: epochOf(decisions, nodeId) }));
  decisions.command(leader, {
    case: "alterPartitions",
    value: {
      partitions: [
        { topicId, partition, leaderEpoch, partitionEpoch, isr: members, damaged: [], handsOver: false, guarded: [], reason: "" },
      ],
    },
  });
}

test("a broker with a full disk hands over the partitions that a healthy replica can lead, and leads them again once it has space", () => {
  const decisions = cluster(3);
  const [a = 0, b = 0, c = 0] = only(decisions).replicas;
  const moveAway = () => decisions.entry((entry) => void moveLeadersAway(entry, decisions.environment, a, "its disk is full"));
  const isStuck = () => !canMoveLeaders(decisions.state, decisions.environment, a);
  for (const each of [a, b, c]) decisions.lastResort.add(each);
  moveAway();
  expect([only(decisions).leader, isStuck()]).toEqual([a, true]);
  decisions.lastResort.delete(c);
  expect(isStuck()).toBe(false);
  moveAway();
  expect(only(decisions)).toMatchObject({ leader: c, leaderEpoch: 1, isr: expect.arrayContaining([a, b, c]) });
  expect(events(decisions, "elected").at(-1)).toBe(`Broker ${c} leads t-0 instead of broker ${a} in leader epoch 1: its disk is full`);
  const sendHome = () => decisions.entry((entry) => void electPreferredLeaders(entry, decisions.environment, () => true, 10));
  const asked = () => {
    const { reply } = decisions.command(1, {
      case: "electLeaders",
      value: { partitions: [{ topicId: decisions.topicId("t"), partition: 0 }], unclean: false, leader: undefined },
    });
    return reply.case === "electLeaders" ? errorName(reply.value.partitions[0]?.errorCode ?? -1) : "refused";
  };
  sendHome();
  expect(asked()).toBe("PREFERRED_LEADER_NOT_AVAILABLE");
  expect(only(decisions).leader).toBe(c);
  decisions.lastResort.delete(a);
  sendHome();
  expect(only(decisions).leader).toBe(a);
});

const gone = (): "gone" => "gone";

test(
  "very many replicas that may lack records are handled in several entries before the registration, with the same result",
  { tags: "slow" },
  () => {
    const count = 450;
    const ends = [true, false].map((inParts) => {
      const decisions = cluster(3, { partitions: count, replicationFactor: 3, configs: [{ name: "min.insync.replicas", value: "3" }] });
      fenceNode(decisions, 2);
      const topicId = decisions.topicId("t");
      const damaged = Array.from({ length: count }, (_, partition) => ({
        topicId,
        partition,
        kind: 1,
        lastEpoch: 0,
        endOffset: partition,
      }));
      const command = { ...registration(2, 77), damaged };
      const parts = inParts ? beforeRegistration(decisions.state, decisions.environment, 2, command, gone) : [];
      const entries = [...parts.map((part) => decisions.entry(part)), startAgain(decisions, 2, 77, { damaged })];
      return { partitions: decisions.partitions("t"), entries: entries.map(({ records }) => records.length) };
    });
    expect(ends[0]?.partitions).toEqual(ends[1]?.partitions);
    expect(ends[0]?.partitions[9]).toMatchObject({ elr: [], reports: [{ nodeId: 2, lastEpoch: 0, endOffset: 9 }] });
    expect(ends[0]?.entries.slice(0, -1)).toEqual([100, 100, 100, 100]);
    expect(ends[0]?.entries.at(-1)).toBeLessThan(60);
    expect(ends[1]?.entries[0]).toBeGreaterThan(count);
  },
);

test("a registration is split into several entries only if it is valid and the broker is fenced", () => {
  const decisions = cluster(3, { partitions: 450, replicationFactor: 3 });
  const replaced = { ...registration(2, 77), directoryId: idOf(99) };
  expect(beforeRegistration(decisions.state, decisions.environment, 2, replaced, gone)).toEqual([]);
  fenceNode(decisions, 2);
  expect(beforeRegistration(decisions.state, decisions.environment, 2, replaced, gone).length).toBe(4);
  const malformed = { ...replaced, damaged: [{ topicId: new Uint8Array(3), partition: 0, kind: 1, lastEpoch: 0, endOffset: 0 }] };
  expect(beforeRegistration(decisions.state, decisions.environment, 2, malformed, gone)).toEqual([]);
});

/** Broker `behind` leaves the in-sync replicas and keeps its disk. The other two then return with empty data directories. */
function loseCandidates({ isBehindLive }: { isBehindLive: boolean }): { decisions: Decisions; behind: number; emptied: number[] } {
  const decisions = cluster(3);
  const [a = 0, b = 0, behind = 0] = only(decisions).replicas;
  for (const nodeId of [behind, a, b]) fenceNode(decisions, nodeId);
  if (isBehindLive) unfenceNode(decisions, behind);
  for (const nodeId of [a, b]) {
    startAgain(decisions, nodeId, 70 + nodeId, { directoryId: idOf(900 + nodeId) });
    unfenceNode(decisions, nodeId);
  }
  return { decisions, behind, emptied: [a, b] };
}

test("when all candidates have lost their disks, a replica that was out of sync leads instead of an empty one (P21)", () => {
  const { decisions, behind } = loseCandidates({ isBehindLive: true });
  expect(only(decisions).leader).toBe(behind);
  expect(events(decisions, "unclean")).toHaveLength(1);
});

test("empty replicas wait for a broker that is down and may have the only copy of the records (P21)", () => {
  const { decisions, behind } = loseCandidates({ isBehindLive: false });
  decisions.entry((entry) => void electLongestLog(entry, decisions.environment, only(decisions), { isWaitOver: true }));
  expect(only(decisions).leader).toBe(-1);
  unfenceNode(decisions, behind);
  expect(only(decisions).leader).toBe(behind);
});

test("an operator can elect an empty replica while the only other one is down", () => {
  const { decisions, emptied } = loseCandidates({ isBehindLive: false });
  decisions.command(emptied[0] ?? 0, { case: "electLeaders", value: { partitions: [], unclean: true, leader: undefined } });
  expect(emptied).toContain(only(decisions).leader);
});

test("an operator's unclean election prefers a replica that was out of sync to an empty one", () => {
  const decisions = cluster(3);
  const [a = 0, b = 0, behind = 0] = only(decisions).replicas;
  for (const nodeId of [behind, a, b]) fenceNode(decisions, nodeId);
  startAgain(decisions, a, 71, { directoryId: idOf(901) });
  for (const nodeId of [a, behind]) unfenceNode(decisions, nodeId);
  decisions.command(a, { case: "electLeaders", value: { partitions: [], unclean: true, leader: undefined } });
  expect(only(decisions).leader).toBe(behind);
});
