import { memoryHost, type MemoryHost } from "@ottla/host";
import { errorName, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { startController, TestBroker } from "../controller.test.kit.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { GroupWatch } from "./group-watch.ts";

async function oneBroker(): Promise<{ host: MemoryHost; broker: TestBroker }> {
  const host = memoryHost();
  const { controller } = await startController(host);
  const broker = new TestBroker(host, controller);
  await broker.join(1);
  return { host, broker };
}

async function join(broker: TestBroker, memberId = ""): Promise<string> {
  const { reply } = await broker.run({
    case: "joinGroup",
    value: {
      group: "g",
      memberId,
      instanceId: undefined,
      clientId: "c",
      clientHost: "/127.0.0.1",
      sessionTimeoutMs: 6_000,
      rebalanceTimeoutMs: 20_000,
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: new Uint8Array(0) }],
      knowsRequiredId: false,
      reason: "",
    },
  });
  if (reply.case !== "joinGroup") throw new Error("the join was refused");
  return reply.value.memberId;
}

async function describe(broker: TestBroker): Promise<pb.DescribedGroup | undefined> {
  const { reply } = await broker.run({ case: "describeGroups", value: { groups: ["g"] } });
  return reply.case === "describeGroups" ? reply.value.groups[0] : undefined;
}

test("a new group's first generation starts 100 ms after the last member joined, and the waiting broker is notified", async () => {
  const { host, broker } = await oneBroker();
  const memberId = await join(broker);
  const waiting = await broker.run(
    { case: "awaitGroup", value: { group: "g", memberId, instanceId: undefined } },
    { sequence: 50, mayWait: true },
  );
  expect(waiting.waiting).toBe(true);
  const beganMs = host.clock.monotonicMs();
  await host.clock.runUntil(() => broker.replies.some(({ ready }) => ready.includes(50)));
  expect(host.clock.monotonicMs() - beganMs).toBeLessThanOrEqual(110);
  expect((await describe(broker))?.group).toMatchObject({ generation: 1, leader: memberId });
});

test("a member that is not heard for its session time leaves its place to the others", async () => {
  const { host, broker } = await oneBroker();
  const [silent, heard] = [await join(broker), await join(broker)];
  await host.clock.advance(200);
  for (let at = 0; at < 4; at++) {
    await host.clock.advance(2_000);
    // Whatever it asks for, it is heard.
    await broker.run({ case: "awaitGroup", value: { group: "g", memberId: heard, instanceId: undefined } }, { mayWait: true });
  }
  const described = await describe(broker);
  expect(described?.members.map(({ memberId }) => memberId)).toEqual([heard]);
  expect(described?.members.some(({ memberId }) => memberId === silent)).toBe(false);
});

/** Controllers that are busy: what the watch wants to decide waits behind the commands of the members, until `catchUp`. */
class BusyController {
  readonly decisions = new Decisions();
  readonly #clock = memoryHost().clock;
  readonly #queue: ((entry: PendingEntry) => void)[] = [];
  readonly #watch: GroupWatch;

  constructor() {
    const { config, state, unusedGroups } = this.decisions;
    this.#watch = new GroupWatch({
      clock: this.#clock,
      config,
      state,
      unusedGroups,
      proposer: { decide: (run) => void this.#queue.push(run) },
    });
    this.decisions.memberWatch = this.#watch;
    this.decisions.broker(1, 1);
    this.#watch.tick();
  }

  ask(command: pb.Command["command"]): pb.CommandReply["reply"] {
    const { errorCode, reply } = this.decisions.command(1, command);
    if (errorCode !== 0) throw new Error(errorName(errorCode));
    return reply;
  }

  join(memberId = ""): string {
    const who = { group: "g", memberId, instanceId: undefined, clientId: "c", clientHost: "/127.0.0.1" };
    const times = { sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 20_000 };
    const protocols = [{ name: "range", metadata: new Uint8Array(0) }];
    const reply = this.ask({
      case: "joinGroup",
      value: { ...who, ...times, protocolType: "consumer", protocols, knowsRequiredId: false, reason: "" },
    });
    if (reply.case !== "joinGroup") throw new Error("the join was not answered");
    return reply.value.memberId;
  }

  heartbeat(memberId: string): void {
    const member = { group: "g", memberId, instanceId: undefined, generation: 1, isConsumer: false };
    this.ask({ case: "heartbeats", value: { members: [member] } });
  }

  beat(memberId: string, o: { epoch?: number; held?: pb.TopicPartitions[] } = {}): pb.ConsumerHeartbeatAnswer {
    const subscription = { topics: ["t"], pattern: "", assignor: "" };
    const nothing = { sameTopics: false, samePattern: false, sameAssignor: false, takesOver: false, disconnectTimeoutMs: 0 };
    const who = { group: "g", memberId, memberEpoch: o.epoch ?? 0, instanceId: undefined, rack: "" };
    const what = { rebalanceTimeoutMs: 5_000, waitMs: 0, subscription, held: { topics: o.held ?? [] } };
    const reply = this.ask({
      case: "consumerHeartbeat",
      value: { ...who, ...what, ...nothing, transactionalId: "", tasks: undefined },
    });
    if (reply.case !== "consumerHeartbeat") throw new Error("the heartbeat was not answered");
    return reply.value;
  }

  async pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      await this.#clock.advance(100);
      this.#watch.tick();
    }
  }

  /** Time in which the process does not run. */
  standStill(ms: number): Promise<void> {
    return this.#clock.advance(ms);
  }

  /** Like {@link standStill}, but ends early if timers keep setting new ones.
   * @returns whether they did */
  async spinsWithin(ms: number): Promise<boolean> {
    let timers = 0;
    return await this.#clock.timeline.play(this.#clock.monotonicMs() + ms, () => ++timers > 100);
  }

  catchUp(): void {
    for (const run of this.#queue.splice(0)) this.decisions.entry(run);
  }

  get group(): pb.GroupRecord | undefined {
    return this.decisions.state.groups.get("g")?.record;
  }

  get members(): string[] {
    return [...(this.decisions.state.groups.get("g")?.members.keys() ?? [])];
  }
}

test("members keep their places when another joins right after a new group has begun", async () => {
  const busy = new BusyController();
  const first = busy.join();
  await busy.pass(100);
  const second = busy.join();
  for (busy.catchUp(); busy.group?.generation !== 1; busy.catchUp()) await busy.pass(100);
  const third = busy.join();
  await busy.pass(500);
  busy.catchUp();
  expect(busy.members).toEqual([first, second, third]);
  expect(busy.group).toMatchObject({ generation: 1, phase: pb.GroupRecord_Phase.PREPARING });
});

test("a member stays if its heartbeat is ahead of the end of its session in the queue", async () => {
  const busy = new BusyController();
  const [heard, silent] = [busy.join(), busy.join()];
  await busy.pass(100);
  busy.catchUp();
  await busy.pass(6_000);
  busy.heartbeat(heard);
  busy.catchUp();
  expect(busy.members).toEqual([heard]);
  expect(busy.members).not.toContain(silent);
});

test("a silent member is removed when its session times out, without waiting for the next periodic scan", async () => {
  const busy = new BusyController();
  const member = busy.join();
  await busy.pass(100);
  busy.catchUp();
  await busy.pass(5_800);
  expect(busy.members).toEqual([member]);
  await busy.standStill(101);
  busy.catchUp();
  expect(busy.members).toEqual([]);
});

test("sessions that end shortly after each other each end on time", async () => {
  const busy = new BusyController();
  const [first, second] = [busy.join(), busy.join()];
  await busy.pass(100);
  busy.catchUp();
  busy.heartbeat(first);
  await busy.standStill(30);
  busy.heartbeat(second);
  await busy.pass(5_900);
  await busy.standStill(99);
  busy.catchUp();
  expect(busy.members).toEqual([second]);
  await busy.standStill(1);
  busy.catchUp();
  expect(busy.members).toEqual([]);
});

test("a session ends even if rounding leaves less of it than the clock can advance by", async () => {
  const busy = new BusyController();
  const member = busy.join();
  await busy.pass(5_000);
  busy.catchUp();
  // In floating point, 5000.3 + 6000 - 5000.3 is a trillionth less than 6000.
  await busy.standStill(0.3);
  busy.heartbeat(member);
  await busy.pass(5_900);
  busy.catchUp();
  expect(busy.members).toEqual([member]);
  expect(await busy.spinsWithin(102)).toBe(false);
  busy.catchUp();
  expect(busy.members).toEqual([]);
});

test.each([
  { protocol: "classic", outcome: "restarts", memberCount: 1 },
  { protocol: "consumer", outcome: "does not restart", memberCount: 0 },
])("as in Kafka, a commit $outcome the session of a member with the $protocol protocol", async ({ protocol, memberCount }) => {
  const busy = new BusyController();
  const { decisions } = busy;
  decisions.create({ name: "t", partitions: 1 });
  const memberId = protocol === "classic" ? busy.join() : busy.beat("a").memberId;
  await busy.pass(100);
  busy.catchUp();
  const { generation = 0, sessionTimeoutMs = 0 } = decisions.state.groups.get("g")?.members.get(memberId) ?? {};
  const member = { memberId, instanceId: undefined, generation };
  if (protocol === "classic")
    busy.ask({ case: "syncGroup", value: { group: "g", member, protocolType: undefined, protocol: undefined, assignments: [] } });
  await busy.pass(1_000);
  const offsets = [{ topicId: decisions.topicId("t"), partition: 0, offset: 1, leaderEpoch: -1, metadata: "" }];
  const value = { group: "g", offsets, member, retentionMs: 0, transaction: undefined };
  expect(decisions.command(1, { case: "commitOffsets", value }, { member })).toMatchObject({ errorCode: 0 });
  await busy.pass(sessionTimeoutMs - 900);
  busy.catchUp();
  expect(busy.members).toHaveLength(memberCount);
});

test("a pause of the controllers does not extend the session of a member that dies right after it", async () => {
  const busy = new BusyController();
  const member = busy.join();
  await busy.pass(100);
  busy.catchUp();
  await busy.standStill(60_000);
  busy.heartbeat(member);
  await busy.pass(5_900);
  busy.catchUp();
  expect(busy.members).toEqual([member]);
  await busy.pass(200);
  busy.catchUp();
  expect(busy.members).toEqual([]);
});

test("a consumer that revokes its partitions just before the rebalance timeout stays, and gets the full timeout for the next revocation", async () => {
  const busy = new BusyController();
  busy.decisions.create({ name: "t", partitions: 6 });
  const { assignment, memberEpoch: epoch } = busy.beat("a");
  busy.beat("b");
  const { topics: kept } = busy.beat("a", { epoch, held: assignment?.topics ?? [] }).assignment ?? { topics: [] };
  expect(kept).toMatchObject([{ partitions: { length: 3 } }]);
  await busy.pass(4_900);
  busy.beat("c");
  await busy.pass(300);
  const { topics: fewer } = busy.beat("a", { epoch, held: kept }).assignment ?? { topics: [] };
  expect(fewer).toMatchObject([{ partitions: { length: 2 } }]);
  await busy.pass(4_900);
  busy.catchUp();
  expect(busy.members).toEqual(["a", "b", "c"]);
  await busy.pass(300);
  busy.catchUp();
  expect(busy.members).toEqual(["b", "c"]);
});
