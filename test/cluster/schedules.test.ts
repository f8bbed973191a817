import { Ottla, type ScheduleOptions, type ScheduleRunOptions } from "@ottla/client";
import { type Clock, delay, silentLogger } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { kafka, pb } from "@ottla/protocol";
import { Cron } from "croner";
import { expect, onTestFinished, test, vi } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { clientAddress } from "./protocol.test.kit.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const TOPIC = "ottla-schedule-report";
const everyTenSeconds = { name: "report", everyMs: 10_000 };

interface ProcessOptions extends Partial<ScheduleRunOptions> {
  readonly schedule?: ScheduleOptions;
  /** How far the process's wall clock is ahead. */
  readonly skewMs?: number;
}

/** One node in virtual time, which begins at midnight on 1 January 2026. */
async function world(settings: Settings = {}) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  const startMs = clock.wallMs();
  await nodes.start([1], [1], settings);
  const observer = nodes.client(clientAddress(1));
  await clock.run(observer.admin().createTopic({ name: "ticks", partitions: 1 }));
  const logged: string[] = [];
  const logger = {
    ...silentLogger,
    warn: (_: object, text: string) => void logged.push(`warn: ${text}`),
    error: (_: object, text: string) => void logged.push(`error: ${text}`),
  };
  const living = new Set<Ottla>();
  const read = async (topic: string) => {
    const records = [];
    for await (const record of observer.consumer({ assign: [topic], until: "end" })) records.push(record);
    return records;
  };
  const until = (seconds: number): Promise<void> => clock.advance(startMs + 1_000 * seconds - clock.wallMs());
  return {
    nodes,
    clock,
    startMs,
    logged,
    admin: observer.admin(),
    producer: observer.producer(),
    until,
    records: (topic = "ticks") => clock.run(read(topic)),
    /** Each tick that was sent, as its process and its seconds since the beginning. */
    ticks: async () => (await clock.run(read("ticks"))).map(({ key, value }) => `${String(key)} ${String(value)}`),
    /** Starts a process that sends a record in each tick, and then calls `eachTick`. */
    start(name: string, { schedule: options = everyTenSeconds, skewMs = 0, eachTick, ...runOptions }: ProcessOptions = {}) {
      const machine = nodes.machine(name);
      /** The timers that have expired while the process is frozen. */
      let held: (() => void)[] | null = null;
      const after: Clock["after"] = (ms, run) => {
        let isCancelled = false;
        const runUnlessCancelled = (): void => void (isCancelled || run());
        machine.clock.after(ms, () => (held === null ? runUnlessCancelled() : void held.push(runUnlessCancelled)));
        return { cancel: () => void (isCancelled = true) };
      };
      const ownClock: Clock = {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => clock.wallMs() + skewMs,
        after,
        between: (_, untilMs, run) => after(untilMs, run),
        soon: (run) => after(0, run),
      };
      const ottla = new Ottla({ bootstrap: clientAddress(1), host: { ...machine, clock: ownClock }, logger });
      living.add(ottla);
      const schedule = ottla.schedule(options);
      const running = schedule.run({
        ...runOptions,
        async eachTick(tick, tx) {
          await tx.send("ticks", { key: name, value: String((tick.scheduledAt.getTime() - startMs) / 1_000) });
          await eachTick?.(tick, tx);
        },
      });
      return {
        ottla,
        schedule,
        running,
        close: () => clock.run(Promise.all([ottla.close(), running])),
        kill() {
          living.delete(ottla);
          held = [];
          machine.kill();
        },
        freeze() {
          held = [];
          machine.network.setFault({ stalled: true });
        },
        thaw() {
          const due = held ?? [];
          held = null;
          machine.network.setFault({});
          for (const run of due) run();
        },
      };
    },
    async [Symbol.asyncDispose]() {
      await clock.run(Promise.all([...living].map((ottla) => ottla.close())));
      await nodes[Symbol.asyncDispose]();
    },
  };
}

const times = (ticks: readonly string[]): number[] => ticks.map((tick) => Number(tick.split(" ")[1]));
const never = (): Promise<void> => new Promise(() => {});

test("three processes that start together send each tick once, send nothing at the start, and log no warning", async () => {
  await using w = await world();
  const processes = ["a", "b", "c"].map((name) => w.start(name));
  await w.until(75);
  for (const process of processes) await process.close();
  expect(times(await w.ticks())).toEqual([10, 20, 30, 40, 50, 60, 70]);
  expect([...w.logged, ...w.nodes.warnings]).toEqual([]);
});

test("after all processes were down for several ticks, the schedule fires once, and then keeps its rhythm", async () => {
  await using w = await world();
  const first = w.start("a");
  await w.until(15);
  await first.close();
  await w.until(62);
  const previous: unknown[] = [];
  w.start("b", { eachTick: ({ previousAt }) => previous.push(previousAt) });
  await w.until(85);
  expect(await w.ticks()).toEqual(["a 10", "b 20", "b 70", "b 80"]);
  expect(previous).toEqual([10_000, 20_000, 70_000].map((ms) => new Date(w.startMs + ms)));
});

test("a first tick that falls into an outage is sent afterwards", async () => {
  await using w = await world();
  const schedule = { name: "report", everyMs: 60_000 };
  const first = w.start("a", { schedule });
  await w.until(15);
  await first.close();
  await w.until(70);
  w.start("b", { schedule });
  await w.until(85);
  expect(await w.ticks()).toEqual(["b 60"]);
});

test("after the cluster was down for several ticks, the schedule fires once", async () => {
  await using w = await world();
  w.start("a");
  await w.until(15);
  await w.nodes.stop(1);
  await w.until(200);
  await w.nodes.start([1]);
  await w.until(305);
  const sent = times(await w.ticks());
  expect(sent.filter((seconds) => seconds <= 200)).toEqual([10, 20]);
  expect(sent.slice(-3)).toEqual([280, 290, 300]);
});

test("when a process is killed after it has sent a tick's records, another process sends that tick, and consumers get it once", async () => {
  await using w = await world();
  const first = w.start("a", { eachTick: never });
  await w.until(8);
  w.start("b");
  await w.until(11);
  first.kill();
  await w.until(45);
  const ticks = await w.ticks();
  expect([ticks[0], ...ticks.slice(-2)]).toEqual(["b 10", "b 30", "b 40"]);
  expect(ticks).not.toContain("a 10");
});

test.each([
  { when: "between two ticks", atSeconds: 9 },
  { when: "in the middle of a tick", atSeconds: 10.5 },
])("a process that is frozen $when is replaced, and repeats no tick when it continues", async ({ atSeconds }) => {
  await using w = await world();
  const first = w.start("a", { eachTick: () => delay(w.clock, 1_000) });
  await w.until(8);
  const second = w.start("b");
  await w.until(atSeconds);
  first.freeze();
  await w.until(95);
  first.thaw();
  await w.until(125);
  await second.close();
  await w.until(175);
  const ticks = await w.ticks();
  expect([ticks[0], ticks.at(-1)]).toEqual(["b 10", "a 170"]);
  expect(times(ticks)).toEqual([...new Set(times(ticks))].toSorted((one, other) => one - other));
});

test("a process that is frozen until the transactional id has expired does not repeat the ticks of another process", async () => {
  await using w = await world({ "transactional.id.expiration.ms": 60_000 });
  const schedule = { name: "report", everyMs: 60_000 };
  const first = w.start("a", { schedule });
  await w.until(8);
  first.freeze();
  const second = w.start("b", { schedule });
  await w.until(125);
  await second.close();
  await w.until(4_000);
  expect(await w.clock.run(w.admin.listTransactions())).toEqual([]);
  first.thaw();
  await w.until(4_100);
  expect((await w.ticks()).slice(0, 3)).toEqual(["b 60", "b 120", "a 180"]);
});

test.each([-365 * DAY_MS, -25_000, 25_000, HOUR_MS / 2])(
  "a process whose clock is off by %i ms sends each tick on time",
  async (skewMs) => {
    await using w = await world({ "log.retention.ms": -1 });
    const calledAt: number[] = [];
    const eachTick = (): number => calledAt.push(Math.floor((w.clock.wallMs() - w.startMs) / 1_000));
    const first = w.start("a", { skewMs, eachTick });
    await w.until(8);
    w.start("b", { eachTick });
    await w.until(21);
    await first.close();
    await w.until(45);
    expect(await w.ticks()).toEqual(["a 10", "a 20", "b 30", "b 40"]);
    expect(calledAt).toEqual([10, 20, 30, 40]);
  },
);

test("when the broker rejects the timestamps of a process that is a year ahead, it logs an error and another process sends the tick", async () => {
  await using w = await world();
  w.start("a", { skewMs: 365 * DAY_MS });
  await w.until(8);
  w.start("b");
  await w.until(35);
  expect(await w.ticks()).toEqual(["b 10", "b 20", "b 30"]);
  expect(w.logged).toContainEqual(expect.stringMatching(/^error: schedule "report" will try again.*timestamp/));
});

test("when the cluster's clock goes back, the schedule sends no tick and logs an error, and deleting its topic starts it again", async () => {
  await using w = await world();
  w.start("a");
  await w.until(15);
  w.clock.shiftWall(-DAY_MS);
  await w.clock.advance(30_000);
  expect(await w.ticks()).toEqual(["a 10"]);
  expect(w.logged).toContainEqual(expect.stringMatching(/^error: .*already sent the tick of 2026-01-01T00:00:10.*delete topic/));
  await w.clock.run(w.admin.deleteTopics([TOPIC]));
  await w.clock.advance(100_000);
  expect((await w.ticks()).length).toBeGreaterThan(3);
});

test.each([
  { everyMs: 10_000, wrongFrom: 15, wrongUntil: 22, end: 55, expected: [10, 20, 30, 40, 50] },
  { everyMs: 900_000, wrongFrom: 500, wrongUntil: 700, end: 1_850, expected: [900, 1_800] },
])(
  "after the cluster's clock was days ahead for a moment, a schedule of $everyMs ms continues at its usual times",
  async ({ everyMs, wrongFrom, wrongUntil, end, expected }) => {
    await using w = await world();
    w.start("a", { schedule: { name: "report", everyMs } });
    await w.until(wrongFrom);
    w.clock.shiftWall(3 * DAY_MS);
    await w.clock.advance(1_000 * (wrongUntil - wrongFrom));
    w.clock.shiftWall(-3 * DAY_MS);
    await w.until(end);
    expect(times(await w.ticks())).toEqual(expected);
  },
);

test("after a restore from a backup, a running schedule continues from the last tick in the backup", async () => {
  await using w = await world();
  w.start("a");
  await w.until(15);
  await w.nodes.stop(1);
  const backup = await w.nodes.copy(1);
  await w.nodes.start([1]);
  await w.until(52);
  await w.nodes.stop(1);
  await w.nodes.replace(1, backup);
  await w.nodes.start([1]);
  await w.until(125);
  const sent = times(await w.ticks());
  expect([sent.filter((seconds) => seconds <= 50), sent.at(-1)]).toEqual([[10, 20], 120]);
});

test("during a deploy the old version's times hold until it stops, and the new version sends no tick for the time before", async () => {
  await using w = await world();
  const old = w.start("old", { schedule: { name: "report", everyMs: 60_000 } });
  await w.until(8);
  w.start("new", { schedule: { name: "report", everyMs: 20_000 } });
  await w.until(105);
  await old.close();
  await w.until(145);
  expect(await w.ticks()).toEqual(["old 60", "new 120", "new 140"]);
});

test("a tick whose callback throws or hangs is retried with the same time, and the records of failed attempts are not delivered", async () => {
  await using w = await world();
  const signals: AbortSignal[] = [];
  w.start("a", {
    schedule: { name: "report", everyMs: 60_000 },
    timeoutMs: 2_000,
    eachTick({ signal }) {
      if (signals.push(signal) === 1) throw new Error("the database is down");
      return signals.length === 2 ? never() : undefined;
    },
  });
  await w.until(125);
  expect(await w.ticks()).toEqual(["a 60", "a 120"]);
  expect(signals.map(({ aborted }) => aborted)).toEqual([false, true, false, false]);
  const failed = 'error: schedule "report" will try again: the tick of 2026-01-01T00:01:00.000Z has failed:';
  expect(w.logged).toEqual([`${failed} the database is down`, `${failed} eachTick took longer than 2000 ms`]);
});

test("a schedule whose tick fails needs attention after a minute, until the tick succeeds", async () => {
  await using w = await world();
  const health = () => w.clock.run(w.admin.describeHealth());
  let isDown = false;
  w.start("a", { eachTick: () => (isDown ? Promise.reject(new Error("the database is down")) : undefined) });
  await w.until(15);
  isDown = true;
  await w.until(75);
  expect(await health()).toMatchObject({ verdict: "healthy", schedules: [{ name: "report", state: "on-time" }] });
  await w.until(300);
  const overdue = { state: "overdue", lastTickMs: w.startMs + 10_000, nextTickMs: w.startMs + 20_000 };
  const failing = await health();
  expect(failing).toMatchObject({ verdict: "needs-attention", healthy: true, schedules: [overdue] });
  expect(failing.schedules?.[0]?.lastActiveMs).toBeGreaterThan(w.startMs + 240_000);
  isDown = false;
  await w.until(360);
  expect(await health()).toMatchObject({ verdict: "healthy", schedules: [{ state: "on-time" }] });
});

test("a tick that hangs is overdue although its open transaction holds the next plan", async () => {
  await using w = await world();
  const process = w.start("a", { timeoutMs: 600_000, eachTick: never });
  await w.until(75);
  expect((await w.clock.run(w.admin.describeHealth())).schedules).toMatchObject([{ state: "overdue", lastTickMs: null }]);
  process.kill();
});

test("a schedule that has ended needs no attention", async () => {
  await using w = await world();
  const onlyMs = w.startMs + 10_000;
  await w.clock.run(w.start("a", { schedule: { name: "report", next: (after) => (after.getTime() < onlyMs ? onlyMs : null) } }).running);
  await w.until(200);
  expect(await w.clock.run(w.admin.describeHealth())).toMatchObject({ verdict: "healthy", schedules: [{ state: "ended" }] });
});

test("the verdict is Healthy for a user who may describe a schedule but not read it", async () => {
  await using w = await world({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": "true" });
  await w.clock.run(w.admin.createTopic({ name: TOPIC, partitions: 1 }));
  const principal = "User:ANONYMOUS";
  await w.clock.run(
    w.admin.createAcls([
      { principal, operation: "all", resourceType: "cluster", resource: "kafka-cluster" },
      { principal, operation: "describe", resourceType: "topic", resource: "*" },
    ]),
  );
  expect(await w.clock.run(w.admin.describeHealth())).toMatchObject({
    verdict: "healthy",
    unchecked: [],
    schedules: [{ state: "unknown", error: expect.stringContaining("lacks the permission Read") }],
  });
});

test("if Produce responses lack the append time, ticks are sent once and still follow the cluster's clock", async () => {
  let hidden = 0;
  const hideAppendTimes = (partitions: readonly object[]): void => {
    for (const partition of partitions) Object.assign(partition, { logAppendTimeMs: -1 });
    hidden += partitions.length;
  };
  const decode = pb.ProduceResponse.decode.bind(pb.ProduceResponse);
  vi.spyOn(pb.ProduceResponse, "decode").mockImplementation((...args) => {
    const response = decode(...args);
    hideAppendTimes(response.partitions);
    return response;
  });
  const read = kafka.apis.produce.response.read.bind(kafka.apis.produce.response);
  vi.spyOn(kafka.apis.produce.response, "read").mockImplementation((version) => (...args) => {
    const response = read(version)(...args);
    hideAppendTimes(response.responses.flatMap(({ partitionResponses }) => partitionResponses));
    return response;
  });
  onTestFinished(() => void vi.restoreAllMocks());
  await using w = await world();
  w.start("a");
  await w.until(35);
  expect(hidden).toBeGreaterThan(0);
  expect([await w.ticks(), w.logged]).toEqual([["a 10", "a 20", "a 30"], []]);
  w.clock.shiftWall(-DAY_MS);
  await w.clock.advance(30_000);
  expect(await w.ticks()).toHaveLength(3);
});

test("a yearly schedule of croner keeps its state after its group and transactional id have expired, and fires on time", async () => {
  await using w = await world({ "log.retention.ms": -1 });
  const cron = new Cron("0 0 1 1 *", { timezone: "UTC" });
  const schedule = { name: "report", next: (after: Date) => cron.nextRun(after) };
  const first = w.start("a", { schedule });
  await w.until(700);
  await first.close();
  w.clock.shiftWall(400 * DAY_MS);
  await w.clock.advance(700_000);
  expect(await w.clock.run(w.admin.listTransactions())).toEqual([]);
  w.start("b", { schedule });
  await w.clock.advance(20_000);
  expect(await w.ticks()).toEqual([`b ${365 * 86_400}`]);
  w.clock.shiftWall(Date.UTC(2028, 0, 1) - 700_000 - w.clock.wallMs());
  await w.clock.advance(699_000);
  expect(await w.ticks()).toHaveLength(1);
  await w.until(2 * 365 * 86_400 + 1);
  expect(await w.ticks()).toEqual([`b ${365 * 86_400}`, `b ${2 * 365 * 86_400}`]);
  // The second jump has expired the transactional id of the running process, which is worth a warning.
  expect(w.logged.filter((line) => line.startsWith("error"))).toEqual([]);
});

test("compaction removes old plans, and a process that starts afterwards continues after the last tick", async () => {
  await using w = await world({ "log.roll.ms": 20_000 });
  const first = w.start("a", { schedule: { name: "report", everyMs: 1_000 } });
  await w.until(200.5);
  await first.close();
  await w.until(260);
  expect((await w.records(TOPIC)).length).toBeLessThan(100);
  w.start("b");
  await w.until(275);
  expect((await w.ticks()).slice(-3)).toEqual(["a 200", "b 201", "b 270"]);
});

test("restarts do not postpone a schedule whose next time is relative to the last", async () => {
  await using w = await world();
  const schedule = { name: "report", next: (after: Date) => after.getTime() + 50_000 };
  for (let seconds = 20; seconds <= 120; seconds += 20) {
    const process = w.start(`p${seconds}`, { schedule });
    await w.until(seconds);
    await process.close();
  }
  const [first = 0, second = 0] = times(await w.ticks());
  expect(second - first).toBeCloseTo(50);
});

test("run resolves in every process once next returns null", async () => {
  await using w = await world();
  const onlyMs = w.startMs + 10_000;
  const schedule = { name: "report", next: (after: Date) => (after.getTime() < onlyMs ? onlyMs : null) };
  await w.clock.run(Promise.all(["a", "b"].map((name) => w.start(name, { schedule }).running)));
  expect(times(await w.ticks())).toEqual([10]);
});

test.each(["signal", "schedule", "client"] as const)("a tick whose callback stops its own %s is sent, and is the last", async (what) => {
  await using w = await world();
  const stop = new AbortController();
  const stops = { signal: () => stop.abort(), schedule: () => process.schedule.close(), client: () => process.ottla.close() };
  const process: ReturnType<typeof w.start> = w.start("a", { signal: stop.signal, eachTick: async () => await stops[what]() });
  await w.clock.run(process.running);
  await w.until(25);
  expect(await w.ticks()).toEqual(["a 10"]);
  expect(w.logged).toEqual([]);
});

test("a client closes within 30 s although the network has failed in the middle of a tick", async () => {
  await using w = await world();
  const process = w.start("a");
  await w.until(9.9);
  w.nodes.host(1).network.setFault({ stalled: true });
  await w.until(11);
  await w.clock.run(process.ottla.close(), 30_000);
  await w.clock.run(process.running, 30_000);
  w.nodes.host(1).network.setFault({});
  expect(await w.ticks()).toEqual([]);
});

test.each([
  { next: (after: Date) => after, message: "it must return a later Date" },
  { next: () => new Date(Number.NaN), message: "has returned Invalid Date" },
  { next: (): number => JSON.parse("{"), message: "next has thrown SyntaxError" },
])("run rejects if next fails: $message", async ({ next, message }) => {
  await using w = await world();
  await expect(w.clock.run(w.start("a", { schedule: { name: "report", next } }).running)).rejects.toThrow(message);
});

test("run rejects if the schedule's topic lacks LogAppendTime, or has a plan that no schedule wrote", async () => {
  await using w = await world();
  await w.clock.run(w.admin.createTopic({ name: TOPIC, partitions: 1 }));
  await expect(w.clock.run(w.start("a").running)).rejects.toThrow("the topic must have message.timestamp.type=LogAppendTime");
  await w.clock.run(w.admin.alterConfigs([{ resource: { topic: TOPIC }, set: { "message.timestamp.type": "LogAppendTime" } }]));
  await w.clock.run(w.producer.send(TOPIC, { key: "plan", value: "{}" }));
  await expect(w.clock.run(w.start("b").running)).rejects.toThrow("is not from a schedule");
});

test("run rejects while one of the documented permissions is missing, and sends ticks with all of them", async () => {
  await using w = await world({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": "true" });
  const needed = [
    { resourceType: "topic", operation: "create" },
    { resourceType: "topic", operation: "read" },
    { resourceType: "group", operation: "read" },
    { resourceType: "transactionalId", operation: "write" },
    { resourceType: "topic", operation: "write" },
  ] as const;
  const aclFor = (user: string, acl: (typeof needed)[number]) => ({ ...acl, principal: `User:${user}`, resource: TOPIC });
  // A resource that has any ACL is closed to all whom no ACL allows.
  const onCluster = { principal: "User:ANONYMOUS", operation: "alter", resourceType: "cluster", resource: "kafka-cluster" } as const;
  await w.clock.run(w.admin.createAcls([onCluster, ...needed.map((acl) => aclFor("other", acl))]));
  for (const [at, acl] of needed.entries()) {
    await expect(w.clock.run(w.start(`p${at}`).running)).rejects.toMatchObject({ error: expect.stringContaining("AUTHORIZATION_FAILED") });
    await w.clock.run(w.admin.createAcls([aclFor("ANONYMOUS", acl)]));
  }
  w.start("a");
  await w.until(65);
  expect((await w.ticks()).at(-1)).toBe("a 60");
});

test("options are accepted up to their limits, and a schedule runs once at a time and not after close", async () => {
  await using w = await world();
  const { ottla, schedule, running } = w.start("a", { timeoutMs: 600_000, schedule: { name: "n".repeat(200), everyMs: 366 * DAY_MS } });
  const eachTick = (): void => {};
  const idle = ottla.schedule({ name: "a", everyMs: 100 });
  for (const everyMs of [99, 366 * DAY_MS + 1]) expect(() => ottla.schedule({ name: "a", everyMs })).toThrow("Cannot use everyMs");
  for (const name of ["", "a b", "n".repeat(201)]) expect(() => ottla.schedule({ name, everyMs: 100 })).toThrow("Cannot use name");
  // @ts-expect-error A schedule needs its times.
  expect(() => ottla.schedule({ name: "a" })).toThrow("either everyMs or next");
  // @ts-expect-error A cron expression needs a parser.
  expect(() => ottla.schedule({ name: "a", next: "0 3 * * *" })).toThrow("it must be a function");
  for (const timeoutMs of [99, 600_001]) await expect(idle.run({ eachTick, timeoutMs })).rejects.toThrow("Cannot use timeoutMs");
  await expect(schedule.run({ eachTick })).rejects.toThrow("it is already running");
  await w.until(10);
  await w.clock.run(Promise.all([schedule.close(), running]));
  await expect(schedule.run({ eachTick })).rejects.toThrow("it is closed");
});
