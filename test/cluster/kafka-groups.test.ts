import { type Logger, silentLogger } from "@ottla/host";
import { Ottla } from "@ottla/client";
import { Gate } from "@ottla/testbed";
import { describe, expect, test } from "vitest";
import { groupRig, type Options, PARTITIONS } from "./kafka-groups.test.kit.ts";

const classic: Options = { sessionTimeoutMs: 6_000 };
const protocols: [string, Options][] = [
  ["classic", classic],
  ["consumer", { groupProtocol: "consumer" }],
];

test.each<[string, Options, string[]]>([
  ["cooperative-sticky", classic, ["got 4", "gave 2"]],
  ["range", { ...classic, assignor: "range" }, ["got 4", "gave 4", "got 2"]],
  ["RoundRobinAssigner", { assignor: "RoundRobinAssigner" }, ["got 4", "gave 4", "got 2"]],
  ["the consumer protocol", {}, ["got 4", "gave 2"]],
])("with %s, members come and go and each record is processed once", async (_, options, events) => {
  await using rig = await groupRig();
  const first = rig.start(options);
  await rig.settled([first]);
  await rig.send();
  const second = rig.start(options);
  await rig.settled([first, second]);
  expect(first.events).toEqual(events);
  await rig.send();
  await rig.clock.run(first.close());
  await rig.settled([second]);
  await rig.send();
  await rig.clock.advance(500);
  expect(rig.processed()).toEqual(rig.sent());
  expect([...first.errors, ...second.errors]).toEqual([]);
});

describe.each(protocols)("a member with the %s protocol", (_, options) => {
  test("reads topics that begin to match its pattern, and partitions that are added", async () => {
    await using rig = await groupRig();
    const worker = rig.start({ ...options, topics: /^t/ });
    await rig.settled([worker]);
    await rig.clock.run(Promise.all([rig.admin.createTopic({ name: "t2", partitions: 1 }), rig.admin.createTopic({ name: "other" })]));
    await rig.settled([worker], PARTITIONS + 1);
    await rig.clock.run(rig.admin.createPartitions("t2", 2));
    await rig.settled([worker], PARTITIONS + 2);
    await rig.clock.run(rig.admin.deleteTopics(["t"]));
    await rig.settled([worker], 2);
    expect([...worker.held]).toEqual(["t2-0", "t2-1"]);
  });

  test("with until: end, stops when the group has read all, also where a transaction's marker comes last", async () => {
    await using rig = await groupRig();
    const producer = rig.ottla.producer({ transactionalId: "writer" });
    await rig.clock.run(producer.transaction((tx) => [0, 1, 2].forEach((partition) => void tx.send("t", { value: "v", partition }))));
    const workers = [1, 2].map(() => rig.start({ ...options, until: "end" }));
    expect(await rig.clock.run(Promise.all(workers.map(({ ended }) => ended)))).toEqual([null, null]);
    expect(rig.processed()).toEqual(["v", "v", "v"]);
  });

  test("starts a partition only when the transaction that commits its offset has ended", async () => {
    await using rig = await groupRig();
    await rig.send();
    const previous = rig.ottla.consumer({ group: "g", assign: ["t"], offsetReset: "earliest", until: "end", autoCommit: false });
    await rig.clock.run(previous.run({ eachRecord: () => {} }));
    const open = new Gate();
    open.hold();
    const committed = rig.ottla.producer({ transactionalId: "previous" }).transaction(async (tx) => {
      await tx.commitOffsets(previous);
      await open.pass();
    });
    await rig.clock.advance(100);
    const worker = rig.start(options);
    await rig.clock.advance(5_000);
    open.open();
    await rig.clock.run(committed);
    await rig.send();
    await rig.clock.runUntil(() => worker.processed.length >= PARTITIONS);
    expect(rig.processed()).toEqual(["4", "5", "6", "7"]);
  });

  test("keeps its partitions while its coordinator restarts", async () => {
    await using rig = await groupRig();
    const worker = rig.start({ ...options, autoCommitIntervalMs: 500 });
    await rig.settled([worker]);
    await rig.restartNode();
    await rig.send();
    await rig.clock.advance(7_000);
    expect([worker.events, await rig.committed()]).toEqual([["got 4"], [1, 1, 1, 1]]);
  });
});

describe("a classic member", () => {
  test("rejoins while a callback runs on a partition that it keeps", async () => {
    await using rig = await groupRig();
    await rig.send();
    const slow = new Gate();
    slow.hold();
    const first = rig.start({ ...classic, eachRecord: ({ partition }) => (partition === 0 ? slow.pass() : undefined) });
    await rig.settled([first]);
    const second = rig.start(classic);
    await rig.settled([first, second]);
    expect(first.processed).not.toContain("0");
    slow.open();
    await rig.clock.advance(500);
    expect(rig.processed()).toEqual(rig.sent());
  });

  test("loses its partitions if it does not release one within rebalanceTimeoutMs", async () => {
    await using rig = await groupRig();
    await rig.send();
    const stuck = new Promise<void>(() => {});
    const first = rig.start({
      ...classic,
      rebalanceTimeoutMs: 3_000,
      eachRecord: ({ partition }) => (partition === 3 ? stuck : undefined),
    });
    await rig.settled([first]);
    rig.start(classic);
    await rig.clock.runUntil(() => first.events.includes("lost 4"));
    expect(first.errors.join("\n")).toContain("it has not released its partitions within 3000 ms (rebalanceTimeoutMs)");
  });

  test("repeats a commit that a rebalance has refused", async () => {
    await using rig = await groupRig();
    await rig.send();
    const first = rig.start({ ...classic, autoCommit: false });
    await rig.clock.runUntil(() => first.processed.length === PARTITIONS);
    first.syncs.hold();
    rig.start(classic);
    await rig.clock.advance(2_000);
    const committed = first.consumer.commit([{ topic: "t", partition: 0, offset: 1 }]);
    await rig.clock.advance(500);
    expect(await rig.committed()).toEqual([]);
    first.syncs.open();
    await rig.clock.run(committed);
    expect(await rig.committed()).toEqual([1]);
  });

  test("does not retry a rejected commit for partitions that have moved to another member", async () => {
    await using rig = await groupRig();
    await rig.send();
    const first = rig.start({ ...classic, autoCommit: false });
    await rig.clock.runUntil(() => first.processed.length === PARTITIONS);
    first.syncs.hold();
    rig.start({ ...classic, autoCommit: false });
    await rig.clock.advance(2_000);
    first.host.network.setFault({ delayMs: 10 });
    const commits = [first.consumer.commit([{ topic: "t", partition: 0, offset: 0 }]), first.consumer.commit()];
    await rig.clock.advance(500);
    first.syncs.open();
    const [, moved] = await rig.clock.run(Promise.allSettled(commits));
    expect(moved).toMatchObject({ reason: { name: "GroupError", message: expect.stringContaining("Cannot commit t-2, t-3") } });
    expect(await rig.committed()).toEqual([1, 1]);
  });

  test("gets onLost and commits nothing after its event loop was blocked beyond the session", async () => {
    await using rig = await groupRig();
    await rig.send();
    const worker = rig.start({ ...classic, autoCommit: false });
    await rig.clock.runUntil(() => worker.processed.length === PARTITIONS);
    worker.eventLoop.hold();
    await rig.clock.advance(6_500);
    await expect(worker.consumer.commit()).rejects.toMatchObject({ name: "GroupError", error: "UNKNOWN_MEMBER_ID" });
    worker.eventLoop.open();
    await rig.clock.runUntil(() => worker.events.length === 3);
    expect([worker.events, await rig.committed()]).toEqual([["got 4", "lost 4", "got 4"], []]);
  });

  test("waits longer than requestTimeoutMs for the session of a killed member", async () => {
    await using rig = await groupRig();
    const killed = rig.start({ sessionTimeoutMs: 35_000 });
    await rig.settled([killed]);
    killed.kill();
    const next = rig.start(classic);
    await rig.settled([next]);
    expect(next.events).toEqual(["got 4"]);
  });

  test("that leads notices a new topic that only another member subscribes to, which has logged it as missing", async () => {
    await using rig = await groupRig();
    await rig.settled([rig.start(classic)]);
    const other = rig.start({ ...classic, topics: ["late"] });
    await rig.clock.runUntil(() => other.errors.length > 0);
    expect(other.errors).toEqual([expect.stringContaining('"late"')]);
    await rig.clock.run(rig.admin.createTopic({ name: "late", partitions: 1 }));
    await rig.settled([other], 1);
  });

  test("loses all its partitions and gets a new assignment when a member with only an eager assignor joins", async () => {
    await using rig = await groupRig();
    const first = rig.start(classic);
    await rig.settled([first]);
    await rig.settled([first, rig.start({ assignor: "RoundRobinAssigner" })]);
    expect(first.events).toEqual(["got 4", "lost 4", "got 2"]);
  });

  test.each<[Options, string, string]>([
    [{ assignor: "RoundRobinAssigner" }, "INCONSISTENT_GROUP_PROTOCOL", "This consumer offers RoundRobinAssigner. All members must"],
    [{ sessionTimeoutMs: 1_000 }, "INVALID_SESSION_TIMEOUT", "sessionTimeoutMs is 1000; the brokers allow group.min.session.timeout.ms"],
  ])("with %o is told why the group refuses it", async (options, error, text) => {
    await using rig = await groupRig();
    await rig.settled([rig.start({ assignor: "cooperative-sticky" })]);
    expect(await rig.clock.run(rig.start(options).ended)).toMatchObject({
      name: "GroupError",
      error,
      message: expect.stringContaining(text),
    });
  });
});

describe("a static classic member", () => {
  test("restarts without a rebalance, and fences a process that still runs", async () => {
    await using rig = await groupRig();
    const [first, other] = ["a", "b"].map((instanceId) => rig.start({ ...classic, instanceId }));
    await rig.settled(rig.workers);
    await rig.clock.advance(1_500);
    const [held, events] = [[...(first?.held ?? [])], [...(other?.events ?? [])]];
    const next = rig.start({ ...classic, instanceId: "a" });
    expect(await rig.clock.run(Promise.resolve(first?.ended))).toMatchObject({
      error: "FENCED_INSTANCE_ID",
      message: 'Cannot join group "g": another process has instanceId "a"; give each process its own',
    });
    await rig.clock.run(next.close());
    const last = rig.start({ ...classic, instanceId: "a" });
    await rig.settled([last], 2);
    expect([[...last.held], other?.events]).toEqual([held, events]);
  });

  test("that restarts with another topic gets its partitions", async () => {
    await using rig = await groupRig();
    await rig.clock.run(rig.admin.createTopic({ name: "added", partitions: 1 }));
    const before = rig.start({ ...classic, instanceId: "a" });
    await rig.settled([before]);
    await rig.clock.run(before.close());
    const after = rig.start({ ...classic, instanceId: "a", topics: ["t", "added"] });
    await rig.settled([after], PARTITIONS + 1);
    expect(after.held).toContain("added-0");
  });

  test.each([
    [true, 1],
    [false, 0],
  ])("with returns: %s leaves %i members in the group", async (returns, count) => {
    await using rig = await groupRig();
    const worker = rig.start({ ...classic, instanceId: "a", returns });
    await rig.settled([worker]);
    await rig.clock.run(worker.close());
    const [group] = await rig.clock.run(rig.admin.describeGroups(["g"]));
    expect(group?.members).toHaveLength(count);
  });
});

test("by default a consumer uses the consumer protocol, but does not convert a group with classic members", async () => {
  await using rig = await groupRig();
  await rig.settled([rig.start({ groupProtocol: "classic" }), rig.start({ groupProtocol: "classic" })]);
  await rig.settled([rig.start({}), rig.start({})], 2);
  await rig.settled([rig.start({ group: "new" })]);
  const groups = await rig.clock.run(rig.admin.describeGroups(["g", "new"]));
  expect(groups.map(({ type }) => type)).toEqual(["classic", "consumer"]);
});

test("options without an effect on the transport are logged by name", async () => {
  await using rig = await groupRig();
  const worker = rig.start({ disconnectTimeoutMs: 1_000 });
  await rig.settled([worker]);
  expect(worker.errors).toEqual([expect.stringContaining("disconnectTimeoutMs has no effect over the Kafka protocol")]);
  const errors: string[] = [];
  const logger: Logger = { ...silentLogger, error: (_, message) => void errors.push(message) };
  const ottla = new Ottla({ bootstrap: "node-1:9093", protocol: "grpc", host: worker.host, logger });
  const consumer = ottla.consumer({ group: "other", topics: ["t"], assignor: "RoundRobinAssigner", sessionTimeoutMs: 6_000 });
  expect(await rig.clock.run(consumer.assignment())).toHaveLength(PARTITIONS);
  expect(errors.map((text) => text.split(" has no effect over gRPC")[0])).toEqual(['assignor: "RoundRobinAssigner"', "sessionTimeoutMs"]);
  await rig.clock.run(ottla.close());
});

test.each<[Options, string]>([
  [
    { groupProtocol: "classic", assignor: "uniform" },
    'assignor: "uniform" with groupProtocol: "classic": it needs groupProtocol: "consumer"',
  ],
  [
    { groupProtocol: "consumer", sessionTimeoutMs: 6_000 },
    'sessionTimeoutMs with groupProtocol: "consumer": it needs groupProtocol: "classic"',
  ],
])("the options %o contradict each other", async (options, text) => {
  await using ottla = new Ottla({ bootstrap: "127.0.0.1:9092" });
  expect(() => ottla.consumer({ group: "g", topics: ["t"], ...options })).toThrow(`Cannot use ${text}`);
});

test("a member that waits for a dead one to expire outlasts a short outage at the moment of its deadline", async () => {
  await using rig = await groupRig();
  const options = { groupProtocol: "classic", sessionTimeoutMs: 60_000 } as const;
  const dead = rig.start(options);
  await rig.settled([dead]);
  dead.kill();
  const waiting = rig.start(options);
  await rig.clock.advance(28_500);
  await rig.restartNode(3_000);
  await rig.clock.runUntil(() => waiting.held.size === PARTITIONS, 120_000);
  expect(waiting.events).toEqual([`got ${PARTITIONS}`]);
});
