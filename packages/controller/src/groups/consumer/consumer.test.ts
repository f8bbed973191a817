import { silentLogger } from "@ottla/host";
import { errorName, kafka, pb, uuidFromBytes } from "@ottla/protocol";
import * as fc from "fast-check";
import { testConfig } from "@ottla/settings";
import { describe, expect, test } from "vitest";
import { RetryLaterError } from "../../commands/context.ts";
import { decodeFact, encodeFact } from "../../state/facts.ts";
import { UnusedGroups } from "../unused-groups.ts";
import { completeJoin } from "../rebalance.ts";
import { reassignAfterTopicChange } from "./assign.ts";
import { Decisions } from "../../commands/decisions.test.kit.ts";

type Command = pb.Command["command"];
type Kind = NonNullable<Command["case"]>;
type Asked<K extends Kind> = Extract<Command, { case: K }>["value"];
type Reply<K extends Kind> = Extract<pb.CommandReply["reply"], { case: K }>["value"];

const names = { topics: ["t"], pattern: "", assignor: "" };

/** A consumer of group "g" as its client keeps itself: what it holds, and in which epoch. */
class Member {
  readonly rig: Rig;
  readonly id: string;
  epoch = 0;
  held = new Set<string>();
  /** What the controllers said last. */
  told: pb.HeldPartitions | undefined;

  constructor(rig: Rig, id: string) {
    this.rig = rig;
    this.id = id;
  }

  /** Says what it holds, and takes what it is told. */
  beat(o: Partial<pb.ConsumerHeartbeatCall> = {}): string {
    const joins = this.epoch === 0 ? { subscription: names, rebalanceTimeoutMs: 60_000 } : {};
    if (this.epoch > 0 && this.isQuiet())
      expect(this.#ask({ held: undefined })).toMatchObject({ memberEpoch: this.epoch, assignment: undefined });
    const answer = this.#ask({ ...joins, ...o });
    if (typeof answer === "string") return answer;
    this.epoch = answer.memberEpoch;
    if (answer.assignment) this.held = this.rig.fromTopics(answer.assignment.topics);
    this.told = answer.assignment;
    return [...this.held].sort().join(" ");
  }

  /** Whether there is nothing to tell the member when it only says that it lives, together with others. */
  isQuiet(): boolean {
    const member = { group: "g", memberId: this.id, generation: this.epoch, instanceId: undefined, isConsumer: true };
    const answer = this.rig.ask("heartbeats", { members: [member] });
    return typeof answer !== "string" && answer.toAsk.length === 0;
  }

  #ask(o: Partial<pb.ConsumerHeartbeatCall>): pb.ConsumerHeartbeatAnswer | string {
    return this.rig.ask("consumerHeartbeat", {
      group: "g",
      memberId: this.id,
      memberEpoch: this.epoch,
      instanceId: undefined,
      rack: "",
      rebalanceTimeoutMs: 0,
      subscription: undefined,
      held: this.rig.toTopics(this.held),
      waitMs: 0,
      sameTopics: false,
      samePattern: false,
      sameAssignor: false,
      takesOver: false,
      disconnectTimeoutMs: 0,
      transactionalId: "",
      tasks: undefined,
      ...o,
    });
  }
}

class Rig {
  readonly decisions: Decisions;

  constructor(partitions = 4, config: ConstructorParameters<typeof Decisions>[0] = {}) {
    this.decisions = new Decisions(config);
    this.decisions.broker(1, 1);
    this.decisions.create({ name: "t", partitions });
  }

  ask<K extends Kind, R = Reply<K>>(kind: K, value: Asked<K>, member?: pb.GroupMember): R | string {
    try {
      const reply = this.decisions.command(1, { case: kind, value } as Command, member ? { member } : {});
      if (reply.errorCode !== 0 || reply.reply.case === undefined) return errorName(reply.errorCode);
      return reply.reply.value as R;
    } catch (error) {
      if (error instanceof RetryLaterError) return "waits";
      throw error;
    }
  }

  toTopics(held: Iterable<string>): pb.HeldPartitions {
    const topics = new Map<string, number[]>();
    for (const each of held) {
      const [name = "", partition] = each.split("-");
      topics.set(name, [...(topics.get(name) ?? []), Number(partition)]);
    }
    return { topics: Array.from(topics, ([name, partitions]) => ({ topicId: this.decisions.topicId(name), partitions })) };
  }

  fromTopics(topics: readonly pb.TopicPartitions[]): Set<string> {
    return new Set(
      topics.flatMap(({ topicId, partitions }) => {
        const name = this.decisions.state.topics.get(uuidFromBytes(topicId))?.name ?? "gone";
        return partitions.map((partition) => `${name}-${partition}`);
      }),
    );
  }

  /** Extends the topic, which its readers learn of. */
  grow(total: number): void {
    const topic = { name: "t", total, force: false, assignments: [] };
    this.ask("createPartitions", { topics: [topic], validateOnly: false });
    this.decisions.entry((entry) => reassignAfterTopicChange(entry, "g"));
  }

  history(): string[] {
    const answer = this.ask("groupHistory", { group: "g" });
    if (typeof answer === "string") return [answer];
    const kinds = Object.keys(pb.GroupEvent_Kind);
    return answer.events.map(({ kind, memberId, moved }) => `${kinds[kind]} ${memberId || moved}`);
  }
}

test("the first consumer gets all partitions, and a second one gets half after the first has revoked them", () => {
  const rig = new Rig();
  const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
  expect(a.beat()).toBe("t-0 t-1 t-2 t-3");
  expect(b.beat()).toBe("");
  // Two are to be revoked. Until a says so, b gets nothing.
  expect(a.beat()).toMatch(/^t-\d t-\d$/);
  expect(b.beat()).toBe("");
  a.beat();
  expect(b.beat()).toMatch(/^t-\d t-\d$/);
  expect(new Set([...a.held, ...b.held]).size).toBe(4);
  expect(rig.history()).toEqual(["JOINED a", "REBALANCED 4", "JOINED b", "REBALANCED 2"]);
});

test("a member that leaves or is silent frees its partitions, and one that is too slow is fenced", () => {
  const rig = new Rig();
  const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
  a.beat();
  b.beat();
  a.beat();
  a.beat();
  b.beat();
  b.beat({ memberEpoch: -1 });
  expect(a.beat()).toBe("t-0 t-1 t-2 t-3");
  expect(b.beat({ memberEpoch: 3 })).toBe("UNKNOWN_MEMBER_ID");
  expect(a.beat({ memberEpoch: 99 })).toBe("FENCED_MEMBER_EPOCH");
});

test("after a lost heartbeat response, the previous member epoch is accepted unless the member still owns revoked partitions", () => {
  const rig = new Rig();
  const a = new Member(rig, "a");
  a.beat();
  const { epoch, held } = a;
  new Member(rig, "b").beat();
  a.beat();
  a.beat();
  expect(a.epoch).toBeGreaterThan(epoch);
  expect(a.beat({ memberEpoch: epoch, held: rig.toTopics(held) })).toBe("FENCED_MEMBER_EPOCH");
  expect(a.beat({ memberEpoch: epoch })).toMatch(/^t-\d t-\d$/);
});

test("a long-polling heartbeat is answered when the member's assignment changes", () => {
  const rig = new Rig();
  const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
  a.beat();
  rig.decisions.mayWait = true;
  expect(a.beat({ waitMs: 5000 })).toBe("waits");
  b.beat();
  expect(a.beat({ waitMs: 5000 })).toMatch(/^t-\d t-\d$/);
  expect(b.beat({ waitMs: 5000 })).toBe("waits");
  a.beat();
  expect(b.beat({ waitMs: 5000 })).toMatch(/^t-\d t-\d$/);
  expect(a.beat({ waitMs: 5000 })).toBe("waits");
  rig.decisions.mayWait = false;
  expect(a.beat({ waitMs: 5000 })).toMatch(/^t-\d t-\d$/);
});

test("a static member that comes back gets what it had, and nobody else moves", () => {
  const rig = new Rig();
  const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
  a.beat({ instanceId: "first" });
  for (const member of [b, a, a, b]) member.beat();
  const had = [...a.held].sort().join(" ");
  expect(new Member(rig, "thief").beat({ instanceId: "first" })).toBe("UNRELEASED_INSTANCE_ID");
  a.beat({ memberEpoch: -2, instanceId: "first" });
  const back = new Member(rig, "a2");
  expect(back.beat({ instanceId: "first" })).toBe(had);
  expect(b.beat({ waitMs: 1 })).toMatch(/^t-\d t-\d$/);
});

test("a process that takes over a static member's instance id gets its partitions immediately, and the previous process is fenced", () => {
  const rig = new Rig();
  const killed = new Member(rig, "killed");
  const had = killed.beat({ instanceId: "first" });
  const next = new Member(rig, "next");
  expect(next.beat({ instanceId: "first", takesOver: true })).toBe(had);
  expect(killed.beat({ instanceId: "first" })).toBe("FENCED_INSTANCE_ID");
  expect(next.beat({ instanceId: "first" })).toBe(had);
});

test("a pattern takes in topics that match it; RE2 refuses what it cannot do in linear time", () => {
  const rig = new Rig();
  rig.decisions.create({ name: "orders.eu" }, { name: "orders.us" }, { name: "__own" });
  const a = new Member(rig, "a");
  expect(a.beat({ subscription: { topics: [], pattern: "orders\\..*|__.*", assignor: "" } })).toBe("__own-0 orders.eu-0 orders.us-0");
  const b = new Member(rig, "b");
  expect(b.beat({ subscription: { topics: [], pattern: "(a+)+\\1", assignor: "" } })).toBe("INVALID_REGULAR_EXPRESSION");
  expect(b.beat({ subscription: { topics: ["t"], pattern: "", assignor: "fastest" } })).toBe("UNSUPPORTED_ASSIGNOR");
  expect(b.beat({ instanceId: "i".repeat(250) })).toBe("INVALID_REQUEST");
  expect(b.beat({ subscription: { topics: ["t"], pattern: "", assignor: "range" } })).toBe("t-0 t-1 t-2 t-3");
});

test("a commit with a previous member epoch is accepted only for partitions that the member has owned since then", () => {
  const rig = new Rig();
  const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
  a.beat();
  const former = a.epoch;
  const commit = (memberId: string, generation: number, partition: number): string => {
    const offset = { topicId: rig.decisions.topicId("t"), partition, offset: 5, leaderEpoch: -1, metadata: "" };
    const member = { memberId, instanceId: undefined, generation };
    const answer = rig.ask(
      "commitOffsets",
      { group: "g", offsets: [offset], member: undefined, transaction: undefined, retentionMs: 0 },
      member,
    );
    return typeof answer === "string" ? answer : errorName(answer.offsets[0]?.errorCode ?? -1);
  };
  expect(commit("a", former, 0)).toBe("NONE");
  for (const member of [b, a, a, b]) member.beat();
  const [kept = ""] = a.held;
  const [lost = ""] = b.held;
  expect(commit("a", former, Number(kept.split("-")[1]))).toBe("NONE");
  expect(commit("a", former, Number(lost.split("-")[1]))).toBe("STALE_MEMBER_EPOCH");
  expect(commit("a", a.epoch + 1, 0)).toBe("STALE_MEMBER_EPOCH");
  // a gets back what b had meanwhile: what it committed before that comes too late.
  b.beat({ memberEpoch: -1 });
  a.beat();
  expect(commit("a", former, Number(lost.split("-")[1]))).toBe("STALE_MEMBER_EPOCH");
  expect(commit("c", 1, 0)).toBe("UNKNOWN_MEMBER_ID");
});

describe.each(["plain", "transactional"])("a %s commit with an earlier member epoch", (kind) => {
  /** Commits an offset of a partition such as "t-0", and returns the name of the error. */
  function commit(rig: Rig, { id: memberId }: Member, generation: number, held: string): string {
    const transactionalId = `tx ${rig.decisions.index}`;
    const producer = rig.ask("initProducer", { transactionalId, timeoutMs: 1000, former: undefined });
    if (typeof producer === "string") throw new Error(producer);
    const transaction = kind === "plain" ? undefined : { ...producer, transactionalId };
    const [name = "", partition] = held.split("-");
    const offsets = [{ topicId: rig.decisions.topicId(name), partition: Number(partition), offset: 5, leaderEpoch: -1, metadata: "" }];
    const member = { memberId, instanceId: undefined, generation };
    const answer = rig.ask("commitOffsets", { group: "g", offsets, member: undefined, transaction, retentionMs: 0 }, member);
    return typeof answer === "string" ? answer : errorName(answer.offsets[0]?.errorCode ?? -1);
  }

  test("is accepted from the epoch in which the member got the partition", () => {
    const rig = new Rig(1);
    const a = new Member(rig, "a");
    a.beat();
    for (const total of [2, 3, 4]) {
      rig.grow(total);
      a.beat();
    }
    expect(a.epoch).toBe(4);
    const acceptedEpochs = (held: string): number[] => [0, 1, 2, 3, 4, 5].filter((epoch) => commit(rig, a, epoch, held) === "NONE");
    expect([...a.held].map(acceptedEpochs)).toEqual([[1, 2, 3, 4], [2, 3, 4], [3, 4], [4]]);
  });

  test("is accepted for a partition that the member is still revoking, and rejected once it has revoked it", () => {
    const rig = new Rig(2);
    const a = new Member(rig, "a");
    a.beat();
    for (const total of [3, 4]) {
      rig.grow(total);
      a.beat();
    }
    a.beat({ subscription: { ...names, topics: ["other"] } });
    expect(commit(rig, a, 1, "t-0")).toBe("NONE");
    a.beat();
    expect(commit(rig, a, 1, "t-0")).toBe("STALE_MEMBER_EPOCH");
  });

  test("is rejected if another member held the partition in between, even if the epoch rose only once", () => {
    const rig = new Rig(4);
    rig.decisions.create({ name: "u" });
    const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
    const subscribe = (...topics: string[]) => ({ subscription: { ...names, topics } });
    a.beat(subscribe("t", "u"));
    const first = a.epoch;
    // Member "a" keeps its epoch while it has something to revoke: first the topic "u", and then a partition of "t".
    a.beat(subscribe("t"));
    b.beat(subscribe("t", "u"));
    a.beat();
    expect(b.beat()).toBe("u-0");
    b.beat({ memberEpoch: -1 });
    expect(a.epoch).toBe(first);
    expect(a.beat(subscribe("t", "u"))).toBe("t-0 t-1 t-2 t-3 u-0");
    expect(["t-3", "u-0"].map((held) => commit(rig, a, first, held))).toEqual(["NONE", "STALE_MEMBER_EPOCH"]);
  });

  test("is rejected for a partition that the member has revoked, even if it got the partition back immediately", () => {
    const rig = new Rig(2);
    const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
    a.beat();
    const first = a.epoch;
    b.beat();
    const kept = a.beat();
    const revoked = kept === "t-0" ? "t-1" : "t-0";
    b.beat({ memberEpoch: -1 });
    // The consumer now reads the revoked partition again from the committed offset.
    expect(a.beat()).toBe("t-0 t-1");
    expect([kept, revoked].map((held) => commit(rig, a, first, held))).toEqual(["NONE", "STALE_MEMBER_EPOCH"]);
  });

  test("is accepted from the previous epoch by a controller that has started from a checkpoint, also after further rebalances", () => {
    const rig = new Rig(1);
    const a = new Member(rig, "a");
    a.beat();
    for (const total of [2, 3]) {
      rig.grow(total);
      a.beat();
    }
    const { state } = rig.decisions;
    const [fact] = [...state.facts().values()].filter((each) => each.case === "groupMember");
    if (!fact) throw new Error("the group has no member");
    const encoded = encodeFact(fact);
    rig.decisions.entry((entry) => entry.write({ case: "removeGroupMember", value: { group: "g", memberId: "a" } }));
    state.restore(decodeFact(encoded), encoded);

    expect([1, 2, 3].map((epoch) => commit(rig, a, epoch, "t-0"))).toEqual(["STALE_MEMBER_EPOCH", "NONE", "NONE"]);
    rig.grow(4);
    a.beat();
    expect(["t-0", "t-3"].map((held) => commit(rig, a, 2, held))).toEqual(["NONE", "STALE_MEMBER_EPOCH"]);
  });

  test("stays rejected for a newly acquired partition after the removal of the member was undone", () => {
    const rig = new Rig(1);
    const a = new Member(rig, "a");
    a.beat();
    rig.grow(2);
    a.beat();
    const removal = rig.decisions.entry((entry) => entry.write({ case: "removeGroupMember", value: { group: "g", memberId: "a" } }));
    rig.decisions.state.undo(removal.changes);
    expect(commit(rig, a, 1, "t-1")).toBe("STALE_MEMBER_EPOCH");
  });

  test("is rejected after the member has joined again", () => {
    const rig = new Rig(1);
    const a = new Member(rig, "a");
    a.beat();
    const first = a.epoch;
    a.epoch = 0;
    a.held.clear();
    expect(a.beat()).toBe("t-0");
    expect(commit(rig, a, first, "t-0")).toBe("STALE_MEMBER_EPOCH");
  });

  test("is accepted by another controller that has replayed the log, and after the removal of the member was undone", () => {
    const rig = new Rig(1);
    const a = new Member(rig, "a");
    a.beat();
    for (const total of [2, 3]) {
      rig.grow(total);
      a.beat();
    }
    const successor = new Rig(1);
    for (const entry of rig.decisions.entries.slice(successor.decisions.entries.length))
      for (const record of pb.Entry.decode(entry.encode()).records) successor.decisions.state.replay(record, []);
    successor.decisions.broker(1, 2);
    expect(commit(successor, a, 1, "t-0")).toBe("NONE");

    const removal = rig.decisions.entry((entry) => entry.write({ case: "removeGroupMember", value: { group: "g", memberId: "a" } }));
    rig.decisions.state.undo(removal.changes);
    expect(commit(rig, a, 1, "t-0")).toBe("NONE");
  });
});

test("when a subscribed topic is deleted, members keep their other partitions, and get the topic again when it is recreated", () => {
  const rig = new Rig();
  rig.decisions.create({ name: "u" });
  const a = new Member(rig, "a");
  const both = { subscription: { ...names, topics: ["t", "u"] } };
  expect(a.beat(both)).toBe("t-0 t-1 t-2 t-3 u-0");
  rig.ask("deleteTopics", { names: ["u"], topicIds: [] });
  rig.decisions.entry((entry) => reassignAfterTopicChange(entry, "g"));
  a.held.delete("u-0");
  expect(a.beat()).toBe("t-0 t-1 t-2 t-3");
  rig.decisions.create({ name: "u" });
  rig.decisions.entry((entry) => reassignAfterTopicChange(entry, "g"));
  expect(a.beat()).toBe("t-0 t-1 t-2 t-3 u-0");
});

test("offsets of topics that a live group reads neither expire nor can be deleted; those of others do", () => {
  const rig = new Rig();
  rig.decisions.create({ name: "former" });
  const offsets = ["t", "former"].map((name) => ({
    topicId: rig.decisions.topicId(name),
    partition: 0,
    offset: 5,
    leaderEpoch: -1,
    metadata: "",
  }));
  rig.ask("commitOffsets", { group: "g", offsets, member: undefined, transaction: undefined, retentionMs: 0 });
  const a = new Member(rig, "a");
  a.beat();
  const remove = rig.ask("deleteOffsets", { group: "g", partitions: offsets });
  expect(typeof remove === "string" ? remove : remove.offsets.map(({ errorCode }) => errorName(errorCode))).toEqual([
    "GROUP_SUBSCRIBED_TO_TOPIC",
    "NONE",
  ]);
  const retained = { topicId: rig.decisions.topicId("former"), partition: 0, offset: 6, leaderEpoch: -1, metadata: "" };
  const member = { memberId: "a", instanceId: undefined, generation: a.epoch };
  const ofFullCluster = new UnusedGroups(testConfig({ offsetsMaxCount: 1, offsetsRetentionMinutes: 10 }), silentLogger);
  const left = (minutes: number): number => {
    rig.decisions.nowMs += minutes * 60_000;
    rig.decisions.entry((entry) => ofFullCluster.makeRoom(entry));
    return [...(rig.decisions.state.offsets.ofGroup("g") ?? [])].length;
  };
  rig.ask("commitOffsets", { group: "g", offsets: [retained], member: undefined, transaction: undefined, retentionMs: 3_600_000 }, member);
  expect([left(11), left(50)]).toEqual([2, 1]);
  a.beat({ memberEpoch: -1 });
  expect([left(9), left(2)]).toEqual([1, 0]);
});

test(
  "after any joins, leaves and crashes, no partition has two owners, and the assignment becomes balanced and stable",
  { tags: "slow" },
  async () => {
    const step = fc.tuple(fc.nat(5), fc.constantFrom("beat", "beat", "beat", "leave", "crash", "both", "grow"));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const rig = new Rig(5);
        rig.decisions.create({ name: "u", partitions: 3 });
        const members = new Map<number, Member>();
        let [made, partitions] = [0, 5];
        const both = { subscription: { ...names, topics: ["t", "u"] } };
        for (const [at, action] of steps) {
          const member = members.get(at) ?? new Member(rig, `m${at}.${made++}`);
          members.set(at, member);
          if (action === "grow" && partitions < 12) rig.grow((partitions += 2));
          else if (action === "leave" && member.epoch > 0) member.beat({ memberEpoch: -1 });
          else member.beat(action === "both" ? both : {});
          if (action === "leave" || action === "crash") members.delete(at);
          expectOneOwner(rig);
        }
        const alive = [...members.values()].filter(({ epoch }) => epoch > 0);
        const known = rig.decisions.state.groups.get("g")?.members ?? new Map();
        for (const id of [...known.keys()]) if (!alive.some((member) => member.id === id)) new Member(rig, id).beat({ memberEpoch: -1 });
        if (alive.length === 0) return;
        for (let round = 0; round < 4; round++) for (const member of alive) member.beat(both);
        const shares = alive.map(({ held }) => held.size);
        expect(shares.reduce((sum, size) => sum + size, 0)).toBe(partitions + 3);
        expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(1);
        const before = alive.map(({ held }) => [...held].sort());
        for (const member of alive) member.beat();
        expect(alive.map(({ held }) => [...held].sort())).toEqual(before);
      }),
      { numRuns: 60 },
    );
  },
);

function expectOneOwner(rig: Rig): void {
  const owners = [...(rig.decisions.state.groups.get("g")?.members.values() ?? [])].flatMap(({ consumer }) =>
    consumer ? [...rig.fromTopics(consumer.assigned), ...rig.fromTopics(consumer.revoking)] : [],
  );
  expect(new Set(owners).size).toBe(owners.length);
}

/** A client of the classic protocol that joins, syncs and follows what it is told. */
class ClassicMember {
  readonly rig: Rig;
  id = "";
  generation = 0;
  held: string[] = [];

  constructor(rig: Rig) {
    this.rig = rig;
  }

  /** @param owned what a cooperative consumer has not revoked */
  join(
    owned: readonly string[] = [],
    { assignor = "cooperative-sticky", instanceId }: { assignor?: string; instanceId?: string } = {},
  ): string {
    const joined = this.rig.ask("joinGroup", {
      ...{
        group: "g",
        memberId: this.id,
        instanceId,
        clientId: "old",
        clientHost: "/127.0.0.1",
        knowsRequiredId: false,
        reason: "",
      },
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      protocolType: "consumer",
      protocols: [{ name: assignor, metadata: subscriptionBytes(owned) }],
    });
    if (typeof joined === "string") return joined;
    this.id = joined.memberId;
    return "joined";
  }

  /** @returns what it has after the sync, or the error */
  sync(assignments: Record<string, string[]> = {}): string {
    const awaited = this.rig.ask("awaitGroup", { group: "g", memberId: this.id, instanceId: undefined });
    if (typeof awaited === "string") return awaited;
    this.generation = awaited.generation;
    const synced = this.rig.ask("syncGroup", {
      group: "g",
      protocolType: undefined,
      protocol: undefined,
      member: { memberId: this.id, instanceId: undefined, generation: this.generation },
      assignments: Object.entries(assignments).map(([memberId, held]) => ({ memberId, assignment: kafka.encodeAssignment(named(held)) })),
    });
    if (typeof synced === "string") return synced;
    const assigned = kafka.decodeAssignment(synced.assignment)?.assignedPartitions ?? [];
    this.held = assigned.flatMap(({ name, partitions }) => partitions.map((partition) => `${name}-${partition}`));
    return this.held.join(" ");
  }

  commit(partition: number): string {
    const offset = { topicId: this.rig.decisions.topicId("t"), partition, offset: 5, leaderEpoch: -1, metadata: "" };
    const member = { memberId: this.id, instanceId: undefined, generation: this.generation };
    const answer = this.rig.ask(
      "commitOffsets",
      { group: "g", offsets: [offset], member: undefined, transaction: undefined, retentionMs: 0 },
      member,
    );
    return typeof answer === "string" ? answer : errorName(answer.offsets[0]?.errorCode ?? -1);
  }

  heartbeat(): string {
    const member = { memberId: this.id, instanceId: undefined, generation: this.generation };
    const answer = this.rig.ask("heartbeatGroup", { group: "g", member });
    return typeof answer === "string" ? answer : "ok";
  }
}

function named(held: readonly string[]): { name: string; partitions: number[] }[] {
  return held.map((each) => ({ name: each.split("-")[0] ?? "", partitions: [Number(each.split("-")[1])] }));
}

/** Version 1 of what a consumer says in JoinGroup: topic "t", no user data, and what it has not revoked. */
function subscriptionBytes(owned: readonly string[]): Uint8Array {
  const number = (value: number, bytes: number): Buffer => {
    const buffer = Buffer.alloc(bytes);
    buffer.writeIntBE(value, 0, bytes);
    return buffer;
  };
  const text = (value: string): Buffer => Buffer.concat([number(value.length, 2), Buffer.from(value)]);
  const parts = named(owned).flatMap(({ name, partitions: [partition = 0] }) => [text(name), number(1, 4), number(partition, 4)]);
  return Buffer.concat([number(1, 2), number(1, 4), text("t"), number(-1, 4), number(owned.length, 4), ...parts]);
}

const all = ["t-0", "t-1", "t-2", "t-3"];

/** A group whose only member speaks the classic protocol and holds everything. */
function oldMember(o: { instanceId?: string } = {}): { rig: Rig; old: ClassicMember } {
  const rig = new Rig();
  const old = new ClassicMember(rig);
  old.join([], o);
  rig.decisions.entry((entry) => {
    const group = entry.state.groups.get("g");
    if (group) completeJoin(entry, group);
  });
  expect(old.sync({ [old.id]: all })).toBe(all.join(" "));
  return { rig, old };
}

test("a live group switches between the classic and the consumer protocol, and members keep the partitions that do not move", () => {
  const { rig, old } = oldMember();

  const fresh = new Member(rig, "new");
  expect(fresh.beat()).toBe("");
  expect(old.heartbeat()).toBe("REBALANCE_IN_PROGRESS");
  expect(old.commit(0)).toBe("NONE");
  // A cooperative consumer joins with what it has, learns what to revoke, and joins again without it.
  old.join(old.held);
  const kept = old.sync();
  expect(kept).toMatch(/^t-\d t-\d$/);
  expect(fresh.beat()).toBe("");
  old.join(old.held);
  expect(old.sync()).toBe(kept);
  expect(old.heartbeat()).toBe("ok");
  expect(fresh.beat()).toMatch(/^t-\d t-\d$/);
  expect(new Set([...old.held, ...fresh.held]).size).toBe(4);

  // The last consumer of the new protocol goes: the members share out the partitions themselves again.
  fresh.beat({ memberEpoch: -1 });
  expect(old.heartbeat()).toBe("REBALANCE_IN_PROGRESS");
  // A consumer commits what it has read before it joins again.
  expect(old.commit(Number(old.held[0]?.split("-")[1]))).toBe("NONE");
  old.join(old.held);
  expect(old.sync({ [old.id]: all })).toBe(all.join(" "));
  expect(old.heartbeat()).toBe("ok");
});

test("partitions that a classic member has not revoked yet are not reassigned when the group switches protocols twice", () => {
  const { rig, old } = oldMember();
  const fresh = new Member(rig, "new");
  fresh.beat();
  old.join(old.held);
  // The new consumer restarts before the old one has revoked anything.
  fresh.beat({ memberEpoch: -1 });
  expect(new Member(rig, "again").beat()).toBe("");
});

test("a classic static member that restarts with the newer protocol takes its own place; its former process is fenced", () => {
  const { rig, old } = oldMember({ instanceId: "one" });
  const fresh = new Member(rig, "new");
  expect(fresh.beat({ instanceId: "one" })).toBe("t-0 t-1 t-2 t-3");
  expect(new Member(rig, "third").beat({ instanceId: "one" })).toBe("UNRELEASED_INSTANCE_ID");
  expect(new Member(rig, "other").beat({ instanceId: "one", memberEpoch: 3 })).toBe("FENCED_INSTANCE_ID");
  expect(old.heartbeat()).toBe("UNKNOWN_MEMBER_ID");
});

test("a static member that stops while it revokes partitions does not keep them from other members", () => {
  const rig = new Rig();
  const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
  a.beat({ instanceId: "one" });
  b.beat();
  a.beat();
  expect(b.beat()).toBe("");
  a.beat({ instanceId: "one", memberEpoch: -2 });
  expect(b.beat()).toMatch(/^t-\d t-\d$/);
});

test("classic members among consumers need an assignor in common, because the group may become a classic one again", () => {
  const { rig } = oldMember();
  new Member(rig, "new").beat();
  const other = new ClassicMember(rig);
  expect(other.join([], { assignor: "range" })).toBe("INCONSISTENT_GROUP_PROTOCOL");
});

test("classic members count for the limit of a group of consumers", () => {
  const rig = new Rig(4, { groupConsumerMaxSize: 2 });
  new Member(rig, "new").beat();
  const [second, third] = [new ClassicMember(rig), new ClassicMember(rig)];
  expect([second.join(), third.join(), second.join()]).toEqual(["joined", "GROUP_MAX_SIZE_REACHED", "joined"]);
});

test("a consumer cannot join a classic group of another protocol type, such as Connect's", () => {
  const rig = new Rig();
  const connect = {
    group: "g",
    memberId: "",
    instanceId: undefined,
    clientId: "",
    clientHost: "",
    knowsRequiredId: false,
    reason: "",
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocolType: "connect",
    protocols: [{ name: "sessioned", metadata: new Uint8Array(2) }],
  };
  rig.ask("joinGroup", connect);
  expect(new Member(rig, "a").beat()).toBe("GROUP_ID_NOT_FOUND");
});

test("a heartbeat without changes tells a consumer whether it must send a full heartbeat to get a new assignment", () => {
  const rig = new Rig();
  const [a, b] = [new Member(rig, "a"), new Member(rig, "b")];
  a.beat();
  expect(a.isQuiet()).toBe(true);
  b.beat();
  expect(a.isQuiet()).toBe(false);
  for (let count = 0; count < 2; count++) for (const member of [a, b]) member.beat();
  expect([a.isQuiet(), b.isQuiet()]).toEqual([true, true]);
  a.beat({ memberEpoch: -1 });
  expect([a.isQuiet(), b.isQuiet()]).toEqual([false, false]);
});

test("committed offsets are given to members of the present epoch, and to tools that name no member", () => {
  const rig = new Rig();
  const member = new Member(rig, "a");
  member.beat();
  const as = (memberId: string, generation: number) => {
    const answer = rig.ask("fetchOffsets", { group: "g", partitions: [] }, { memberId, generation, instanceId: undefined });
    return typeof answer === "string" ? answer : "told";
  };
  expect([as("a", member.epoch), as("a", member.epoch + 1), as("b", member.epoch)]).toEqual([
    "told",
    "STALE_MEMBER_EPOCH",
    "UNKNOWN_MEMBER_ID",
  ]);
  expect(rig.ask("fetchOffsets", { group: "g", partitions: [] })).toEqual({ offsets: [] });
});
