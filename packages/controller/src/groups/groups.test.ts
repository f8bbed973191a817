import { silentLogger } from "@ottla/host";
import { errorName, kafka, pb } from "@ottla/protocol";
import { testConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { RetryLaterError } from "../commands/context.ts";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { UnusedGroups } from "./unused-groups.ts";
import { completeJoin } from "./rebalance.ts";
import { removeMember } from "./remove-member.ts";

type Command = pb.Command["command"];
type Kind = NonNullable<Command["case"]>;
type Asked<K extends Kind> = Extract<Command, { case: K }>["value"];
type Reply<K extends Kind> = Extract<pb.CommandReply["reply"], { case: K }>["value"];

const { REBALANCED } = pb.GroupEvent_Kind;

/** One group, "g", as its members' brokers ask for it. */
class GroupRig {
  readonly decisions = new Decisions();

  constructor() {
    this.decisions.broker(1, 1);
  }

  /** The answer, the name of the error, or "waits". */
  ask<K extends Kind, R = Reply<K>>(kind: K, value: Asked<K>): R | string {
    try {
      const reply = this.decisions.command(1, { case: kind, value } as Command);
      if (reply.errorCode !== 0 || reply.reply.case === undefined) return errorName(reply.errorCode);
      return reply.reply.value as R;
    } catch (error) {
      if (error instanceof RetryLaterError) return "waits";
      throw error;
    }
  }

  join(memberId: string, o: Partial<pb.JoinGroupCommand> = {}): pb.JoinGroupReply | string {
    return this.ask("joinGroup", {
      group: "g",
      memberId,
      instanceId: undefined,
      clientId: "c",
      clientHost: "/127.0.0.1",
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 60_000,
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: Buffer.from("orders") }],
      knowsRequiredId: false,
      reason: "",
      ...o,
    });
  }

  /** Joins and gives the member's id. */
  joined(o: Partial<pb.JoinGroupCommand> = {}): string {
    const reply = this.join("", o);
    if (typeof reply === "string") throw new Error(reply);
    return reply.memberId;
  }

  awaited(memberId: string): pb.AwaitGroupReply | string {
    return this.ask("awaitGroup", { group: "g", memberId, instanceId: undefined });
  }

  sync(memberId: string, generation: number, assignments: Record<string, string | Uint8Array> = {}): string {
    const reply = this.ask("syncGroup", {
      group: "g",
      member: { memberId, instanceId: undefined, generation },
      protocolType: undefined,
      protocol: undefined,
      assignments: Object.entries(assignments).map(([id, held]) => ({
        memberId: id,
        assignment: typeof held === "string" ? Buffer.from(held) : held,
      })),
    });
    return typeof reply === "string" ? reply : Buffer.from(reply.assignment).toString();
  }

  heartbeat(memberId: string, generation: number): string {
    const member = { memberId, instanceId: undefined, generation };
    const gathered = this.ask("heartbeats", { members: [{ ...member, group: "g", isConsumer: false }] });
    const reply = this.ask("heartbeatGroup", { group: "g", member });
    // One that goes with others tells the same: nothing, or that the member is to ask.
    expect(gathered).toMatchObject({ toAsk: typeof reply === "string" ? [0] : [] });
    return typeof reply === "string" ? reply : "ok";
  }

  leave(memberId: string, instanceId?: string, reason = ""): void {
    this.ask("leaveGroup", { group: "g", members: [{ memberId, instanceId, generation: 0 }], reason });
  }

  /** What happened, in order: which kind, to whom, and why or with which numbers. */
  history(): string[] {
    const reply = this.ask("groupHistory", { group: "g" });
    if (typeof reply === "string") throw new Error(reply);
    return reply.events.map(({ kind, clientId, reason, generation, members, moved, idleMs }) => {
      if (kind === REBALANCED) return `generation ${generation}: ${members} members, ${moved} moved, idle ${idleMs}`;
      const [name = ""] = Object.entries(pb.GroupEvent_Kind).find(([, value]) => value === kind) ?? [];
      return [clientId, name.toLowerCase(), ...(reason === "" ? [] : [reason])].join(" ");
    });
  }

  /** The time of those who have not joined is over. */
  timeIsOver(): void {
    this.decisions.entry((entry) => {
      const group = entry.state.groups.get("g");
      if (group) completeJoin(entry, group);
    });
  }

  commit(member?: pb.GroupMember): string {
    if (!this.decisions.state.topics.byName("t")) this.decisions.create({ name: "t" });
    const offset = { topicId: this.decisions.topicId("t"), partition: 0, offset: 5, leaderEpoch: -1, metadata: "" };
    const command: Command = {
      case: "commitOffsets",
      value: { member: undefined, transaction: undefined, retentionMs: 0, group: "g", offsets: [offset] },
    };
    return errorName(this.decisions.command(1, command, member ? { member } : {}).errorCode);
  }
}

/** Two members that know their partitions, in generation 1. */
function stable(): { rig: GroupRig; leader: string; other: string } {
  const rig = new GroupRig();
  const [leader, other] = [rig.joined(), rig.joined()];
  rig.timeIsOver();
  rig.sync(leader, 1, { [leader]: "0", [other]: "1" });
  return { rig, leader, other };
}

test("members join, the leader shares out the partitions, and each gets its own", () => {
  const rig = new GroupRig();
  const [leader, other] = [rig.joined(), rig.joined()];
  expect([rig.awaited(leader), rig.awaited(other)]).toEqual(["waits", "waits"]);
  rig.timeIsOver();
  expect(rig.awaited(leader)).toMatchObject({
    generation: 1,
    protocol: "range",
    leader,
    members: [{ memberId: leader }, { memberId: other }],
  });
  expect(rig.awaited(other)).toMatchObject({ generation: 1, leader, members: [] });
  expect(rig.sync(other, 1)).toBe("waits");
  expect(rig.sync(leader, 1, { [leader]: "0", [other]: "1" })).toBe("0");
  expect(rig.sync(other, 1)).toBe("1");
  expect([rig.heartbeat(leader, 1), rig.heartbeat(other, 1)]).toEqual(["ok", "ok"]);
});

test("a new member makes the others join again, and the next generation begins with the last of them", () => {
  const { rig, leader, other } = stable();
  const third = rig.joined();
  expect([rig.heartbeat(leader, 1), rig.sync(other, 1)]).toEqual(["REBALANCE_IN_PROGRESS", "REBALANCE_IN_PROGRESS"]);
  rig.join(leader);
  expect(rig.awaited(third)).toBe("waits");
  rig.join(other);
  expect(rig.awaited(third)).toMatchObject({ generation: 2, leader });
  expect([rig.heartbeat(other, 1), rig.heartbeat(other, 2)]).toEqual(["ILLEGAL_GENERATION", "ok"]);
});

test("a member that does not join again in time is removed, and another one becomes the leader", () => {
  const { rig, leader, other } = stable();
  const third = rig.joined();
  rig.join(other);
  rig.timeIsOver();
  expect(rig.heartbeat(leader, 1)).toBe("UNKNOWN_MEMBER_ID");
  expect(rig.awaited(other)).toMatchObject({ generation: 2, leader: other, members: [{ memberId: other }, { memberId: third }] });
});

test("a member that leaves while others join does not hold them up, and the last one leaves an empty group with its offsets", () => {
  const { rig, leader, other } = stable();
  expect(rig.commit({ memberId: leader, instanceId: undefined, generation: 1 })).toBe("NONE");
  const third = rig.joined();
  rig.join(leader);
  rig.leave(other);
  expect(rig.awaited(third)).toMatchObject({ generation: 2 });
  for (const id of [leader, third]) rig.leave(id);
  expect(rig.decisions.state.groups.get("g")?.record).toMatchObject({ phase: pb.GroupRecord_Phase.EMPTY, leader: "" });
  expect(rig.decisions.state.offsets.groupCount).toBe(1);
});

test("a follower that lost its answer gets it again, a leader that joins again starts a rebalance", () => {
  const { rig, leader, other } = stable();
  expect(rig.join(other)).toMatchObject({ generation: 1 });
  expect(rig.sync(other, 1)).toBe("1");
  expect(rig.join(leader)).toMatchObject({ generation: 2 });
  expect(rig.heartbeat(other, 1)).toBe("REBALANCE_IN_PROGRESS");
});

test("a static member that comes back takes its place without a rebalance, and the former process is fenced", () => {
  const rig = new GroupRig();
  const former = rig.joined({ instanceId: "i" });
  const other = rig.joined();
  rig.timeIsOver();
  rig.sync(former, 1, { [former]: "0", [other]: "1" });
  const back = rig.join("", { instanceId: "i" });
  if (typeof back === "string") throw new Error(back);
  expect(back).toMatchObject({ generation: 1, skipAssignment: true });
  expect([rig.sync(back.memberId, 1), rig.heartbeat(other, 1)]).toEqual(["0", "ok"]);
  expect(rig.join(former, { instanceId: "i" })).toBe("FENCED_INSTANCE_ID");
});

test("a static member that comes back while the others join again is waited for like them", () => {
  const rig = new GroupRig();
  const first = rig.joined({ instanceId: "i" });
  rig.timeIsOver();
  rig.sync(first, 1, { [first]: "all" });
  const other = rig.joined();
  const back = rig.joined({ instanceId: "i" });
  const awaits = (memberId: string) => rig.ask("awaitGroup", { group: "g", memberId, instanceId: "i" });
  expect(awaits(back)).toMatchObject({ generation: 2, leader: back });
  expect(awaits(first)).toBe("FENCED_INSTANCE_ID");
  expect(rig.heartbeat(first, 1)).toBe("UNKNOWN_MEMBER_ID");
  rig.sync(back, 2, { [back]: "one half", [other]: "the other" });
  expect([rig.sync(back, 2), rig.sync(other, 2)]).toEqual(["one half", "the other"]);
});

test("a new member must rejoin with the member id that it was given, and an invented id is rejected", () => {
  const rig = new GroupRig();
  const first = rig.join("", { knowsRequiredId: true });
  if (typeof first === "string") throw new Error(first);
  expect(first.idRequired).toBe(true);
  expect(rig.decisions.state.groups.get("g")).toBeUndefined();
  expect(rig.join(first.memberId)).toMatchObject({ memberId: first.memberId, idRequired: false });
  expect(rig.join("made-up")).toBe("UNKNOWN_MEMBER_ID");
});

test("only members commit while there are any, in their generation, and not before they know their partitions", () => {
  const { rig, leader, other } = stable();
  const member = (memberId: string, generation: number): pb.GroupMember => ({ memberId, instanceId: undefined, generation });
  expect([rig.commit(), rig.commit(member(leader, 1)), rig.commit(member(leader, 0))]).toEqual([
    "UNKNOWN_MEMBER_ID",
    "NONE",
    "ILLEGAL_GENERATION",
  ]);
  rig.leave(other);
  expect(rig.commit(member(leader, 1))).toBe("NONE");
  rig.join(leader);
  expect(rig.commit(member(leader, 2))).toBe("REBALANCE_IN_PROGRESS");
});

test.each([
  [{ protocolType: "connect" }, "INCONSISTENT_GROUP_PROTOCOL"],
  [{ protocols: [{ name: "sticky", metadata: new Uint8Array(0) }] }, "INCONSISTENT_GROUP_PROTOCOL"],
  [{ protocols: [] }, "INCONSISTENT_GROUP_PROTOCOL"],
  [{ sessionTimeoutMs: 5_999 }, "INVALID_SESSION_TIMEOUT"],
  [{ sessionTimeoutMs: 1_800_001 }, "INVALID_SESSION_TIMEOUT"],
  [{ group: "" }, "INVALID_GROUP_ID"],
])("a member with %j is refused, and the others go on", (o, error) => {
  const { rig, leader } = stable();
  expect(rig.join("", o)).toBe(error);
  expect(rig.heartbeat(leader, 1)).toBe("ok");
});

test("a group with members is not deleted; an empty one goes with its offsets", () => {
  const { rig, leader, other } = stable();
  const remove = (): string => {
    const reply = rig.ask("deleteGroups", { groups: ["g"] });
    return typeof reply === "string" ? reply : errorName(reply.groups[0]?.errorCode ?? -1);
  };
  expect(remove()).toBe("NON_EMPTY_GROUP");
  for (const id of [leader, other]) rig.leave(id);
  expect([remove(), remove()]).toEqual(["NONE", "GROUP_ID_NOT_FOUND"]);
});

test("offsets of a topic that members read are not deleted; those of others are", () => {
  const { rig, leader } = alone(subscribed("t"));
  expect(rig.commit({ memberId: leader, instanceId: undefined, generation: 1 })).toBe("NONE");
  const remove = (): string => {
    const reply = rig.ask("deleteOffsets", { group: "g", partitions: [{ topicId: rig.decisions.topicId("t"), partition: 0 }] });
    return typeof reply === "string" ? reply : errorName(reply.offsets[0]?.errorCode ?? -1);
  };
  expect(remove()).toBe("GROUP_SUBSCRIBED_TO_TOPIC");
  rig.join(leader, { protocols: subscribed("payments") });
  expect(remove()).toBe("NONE");
  expect(rig.decisions.state.offsets.groupCount).toBe(0);
});

test("offsets do not age while their group has members, and a full cluster removes the group once they are old", () => {
  const unusedGroups = new UnusedGroups(testConfig({ offsetsMaxCount: 1, offsetsRetentionMinutes: 10 }), silentLogger);
  const { rig, leader, other } = stable();
  rig.commit({ memberId: leader, instanceId: undefined, generation: 1 });
  const later = (minutes: number): unknown => {
    rig.decisions.nowMs += minutes * 60_000;
    rig.decisions.entry((entry) => unusedGroups.makeRoom(entry));
    return [rig.decisions.state.offsets.groupCount, rig.decisions.state.groups.get("g") !== undefined];
  };
  expect(later(11)).toEqual([1, true]);
  for (const id of [leader, other]) rig.leave(id);
  expect(later(9)).toEqual([1, true]);
  expect(later(2)).toEqual([0, false]);
});

/** The assignment of partitions of topic "orders". */
function holding(...partitions: number[]): Uint8Array {
  return kafka.encodeAssignment([{ name: "orders", partitions }]);
}

/** The protocol of a consumer of these topics. */
function subscribed(...topics: string[]): pb.GroupProtocol[] {
  const number = (value: number, bytes: number): Buffer => {
    const buffer = Buffer.alloc(bytes);
    buffer.writeIntBE(value, 0, bytes);
    return buffer;
  };
  const names = topics.flatMap((topic) => [number(topic.length, 2), Buffer.from(topic)]);
  return [{ name: "range", metadata: Buffer.concat([number(0, 2), number(topics.length, 4), ...names, number(-1, 4)]) }];
}

/** One member, "a", that holds partitions 0 to 2. */
function alone(protocols = subscribed("orders")): { rig: GroupRig; leader: string } {
  const rig = new GroupRig();
  const a = rig.joined({ clientId: "a", protocols });
  rig.timeIsOver();
  rig.sync(a, 1, { [a]: holding(0, 1, 2) });
  return { rig, leader: a };
}

test("the history tells who came and went, how many partitions moved and how long they stood idle", () => {
  const { rig, leader: a } = alone();
  rig.decisions.nowMs += 60_000;
  const b = rig.joined({ clientId: "b", reason: "scaled up", protocols: subscribed("orders") });
  rig.decisions.nowMs += 2_000;
  rig.join(a, { clientId: "a", protocols: subscribed("orders") });
  rig.sync(a, 2, { [a]: holding(0, 1), [b]: holding(2) });
  rig.leave(b, undefined, "max.poll.interval.ms is over");
  rig.join(a, { clientId: "a", protocols: subscribed("orders") });
  rig.sync(a, 3, { [a]: holding(0, 1, 2) });
  expect(rig.history()).toEqual([
    "a joined",
    "generation 1: 1 members, 3 moved, idle 0",
    "b joined scaled up",
    "generation 2: 2 members, 1 moved, idle 2000",
    "b left max.poll.interval.ms is over",
    "generation 3: 1 members, 1 moved, idle 0",
  ]);
});

test("the history counts the partitions of a timed-out member as idle since its last heartbeat", () => {
  const { rig, leader: a } = alone();
  const b = rig.joined({ clientId: "b" });
  rig.join(a, { clientId: "a" });
  rig.sync(a, 2, { [a]: holding(0, 1), [b]: holding(2) });
  rig.decisions.entry((entry) => removeMember(entry, "g", b, pb.GroupEvent_Kind.TIMED_OUT));
  rig.decisions.nowMs += 1_000;
  rig.join(a, { clientId: "a" });
  rig.sync(a, 3, { [a]: holding(0, 1, 2) });
  expect(rig.history().at(-1)).toBe("generation 3: 1 members, 1 moved, idle 11000");
});

test("replacing a static member adds no idle time to the history, and a changed subscription is recorded", () => {
  const rig = new GroupRig();
  const first = rig.joined({ instanceId: "i", protocols: subscribed("orders") });
  rig.timeIsOver();
  rig.sync(first, 1, { [first]: holding(0) });
  const back = rig.join("", { instanceId: "i", protocols: subscribed("orders") });
  if (typeof back === "string") throw new Error(back);
  rig.decisions.nowMs += 3_600_000;
  rig.join(back.memberId, { instanceId: "i", protocols: subscribed("payments", "orders") });
  rig.sync(back.memberId, 2, { [back.memberId]: holding(0, 1) });
  expect(rig.history().slice(2)).toEqual([
    "c replaced another process joined as i",
    "c subscribed now subscribes to orders, payments",
    "generation 2: 1 members, 1 moved, idle 0",
  ]);
});

test("the history ends with the latest hundred events, and a group that was never there has none", () => {
  const { rig, leader: a } = alone();
  for (let generation = 2; generation < 70; generation++) {
    rig.join(a, { protocols: subscribed("orders") });
    rig.sync(a, generation, { [a]: holding(0) });
  }
  expect(rig.history()).toHaveLength(100);
  expect(rig.history().at(-1)).toContain("generation 69:");
  expect(rig.ask("groupHistory", { group: "nobody" })).toBe("GROUP_ID_NOT_FOUND");
});

test("a subscription that announces version 1 and ends after the fields of version 0 protects only the offsets of its own topics", () => {
  const rig = new GroupRig();
  rig.decisions.create({ name: "a" }, { name: "b" });
  rig.joined({ protocols: [{ name: "range", metadata: Buffer.from("0001 00000001 0001 61 ffffffff".replaceAll(" ", ""), "hex") }] });
  const partitions = ["a", "b"].map((name) => ({ topicId: rig.decisions.topicId(name), partition: 0 }));
  const answer = rig.ask("deleteOffsets", { group: "g", partitions });
  const outcomes = typeof answer === "string" ? answer : answer.offsets.map(({ errorCode }) => errorName(errorCode));
  expect(outcomes).toEqual(["GROUP_SUBSCRIBED_TO_TOPIC", "NONE"]);
});
