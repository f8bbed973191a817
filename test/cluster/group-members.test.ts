import { Ottla, type TopicPartition } from "@ottla/client";
import { memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { PROTOCOL } from "./protocol.test.kit.ts";
import { BOOTSTRAP, cluster, IDS } from "./three-nodes.test.kit.ts";

const PARTITIONS = 6;
/** How long a partition takes to move. Over the Kafka protocol a member learns of a change only with its next heartbeat. */
const SETTLED_MS = PROTOCOL === "kafka" ? 11_000 : 1_000;

interface Worker {
  readonly host: MemoryHost;
  readonly processed: string[];
  readonly events: string[];
  readonly close: () => Promise<void>;
}

/** Starts a program of its own machine that processes orders as a member of group `shipping`. */
function worker(program: MemoryHost, number: number): Worker {
  const host = memoryHost({ seed: 20 + number, beside: program, hostName: `worker-${number}` });
  const ottla = new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger });
  const [processed, events]: [string[], string[]] = [[], []];
  const note = (what: string) => (partitions: readonly TopicPartition[]) => void events.push(`${what} ${partitions.length}`);
  const consumer = ottla.consumer({
    group: "shipping",
    topics: ["orders"],
    autoCommitIntervalMs: 500,
    onAssigned: note("got"),
    onRevoked: note("gave"),
    onLost: note("lost"),
  });
  const running = consumer.run({
    eachRecord: async ({ value }) => {
      await new Promise<void>((resolve) => void host.clock.after(2, resolve));
      processed.push(String(value));
    },
  });
  const close = async (): Promise<void> => {
    await consumer.close();
    await running;
    await ottla.close();
  };
  return { host, processed, events, close };
}

/** Sends a numbered record every 10 ms, to the partitions in turn, until told to stop. */
function sendSteadily(ottla: Ottla, clock: MemoryHost["clock"]) {
  const producer = ottla.producer();
  const seen = { sent: 0, stop: false };
  const done = (async () => {
    const sends: Promise<unknown>[] = [];
    while (!seen.stop) {
      sends.push(producer.send("orders", { value: String(seen.sent), partition: seen.sent % PARTITIONS }));
      seen.sent++;
      await new Promise<void>((resolve) => void clock.after(10, resolve));
    }
    await Promise.all(sends);
  })();
  return { seen, done };
}

const all = (workers: readonly Worker[]): string[] => workers.flatMap(({ processed }) => processed);

test("members share the work while one joins and one leaves: each record is processed once, and a change is settled soon", async () => {
  await using at = await cluster();
  const { clock, ottla, program } = at;
  await clock.run(ottla.admin().createTopic({ name: "orders", partitions: PARTITIONS, replicationFactor: 3 }));
  const startedMs = clock.monotonicMs();
  const first = worker(program, 1);
  await clock.runUntil(() => first.events.length > 0);
  expect(clock.monotonicMs() - startedMs).toBeLessThan(300);
  const { seen, done } = sendSteadily(ottla, clock);
  await clock.advance(500);
  const joinedMs = clock.monotonicMs();
  const second = worker(program, 2);
  await clock.runUntil(() => second.events.length > 0);
  expect(clock.monotonicMs() - joinedMs).toBeLessThan(SETTLED_MS);
  await clock.advance(1_000);
  await clock.run(first.close());
  await clock.advance(SETTLED_MS);
  seen.stop = true;
  await clock.run(done);
  await clock.runUntil(() => all([first, second]).length >= seen.sent);
  await clock.run(second.close());
  expect(
    all([first, second])
      .map(Number)
      .toSorted((one, other) => one - other),
  ).toEqual(Array.from({ length: seen.sent }, (_, n) => n));
  expect([first.events, second.events]).toEqual([
    ["got 6", "gave 3", "gave 3"],
    ["got 3", "got 3", "gave 6"],
  ]);
});

test("the active controller, a broker too, is killed under load: no partition changes its member, and each record is processed once", async () => {
  await using at = await cluster();
  const { clock, ottla, program } = at;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "orders", partitions: PARTITIONS, replicationFactor: 3 }));
  const workers = [worker(program, 1), worker(program, 2)];
  await clock.advance(SETTLED_MS);
  const before = workers.map(({ events }) => [...events]);
  const { seen, done } = sendSteadily(ottla, clock);
  await clock.advance(500);
  const { controllerId } = await clock.run(admin.describeCluster());
  at.kill(controllerId);
  await clock.advance(3_000);
  await clock.run(at.start(controllerId));
  await clock.advance(1_000);
  seen.stop = true;
  await clock.run(done);
  await clock.runUntil(() => all(workers).length >= seen.sent);
  for (const each of workers) await clock.run(each.close());
  expect(workers.map(({ events }) => events.slice(0, -1))).toEqual(before);
  expect(
    all(workers)
      .map(Number)
      .toSorted((one, other) => one - other),
  ).toEqual(Array.from({ length: seen.sent }, (_, n) => n));
});

test("nodes with members stop in less than half a second, and no partition changes its member", async () => {
  await using at = await cluster();
  const { clock, ottla, program } = at;
  await clock.run(ottla.admin().createTopic({ name: "orders", partitions: PARTITIONS, replicationFactor: 3 }));
  const member = worker(program, 1);
  await clock.runUntil(() => member.events.length > 0);
  for (const id of IDS) {
    await clock.advance(2_000);
    const stoppingMs = clock.monotonicMs();
    await clock.run(at.stop(id));
    expect(clock.monotonicMs() - stoppingMs).toBeLessThan(500);
    await clock.run(at.start(id));
  }
  expect(member.events).toEqual(["got 6"]);
  await clock.run(member.close());
});

test("a member is killed: the other gets its partitions when its session has ended, and nothing is lost", async () => {
  await using at = await cluster();
  const { clock, ottla, program } = at;
  await clock.run(ottla.admin().createTopic({ name: "orders", partitions: PARTITIONS, replicationFactor: 3 }));
  const [killed, other] = [worker(program, 1), worker(program, 2)];
  await clock.advance(2_000);
  const { seen, done } = sendSteadily(ottla, clock);
  await clock.advance(1_200);
  killed.host.kill();
  await clock.advance(500);
  seen.stop = true;
  await clock.run(done);
  await clock.advance(50_000);
  const processed = all([killed, other]).map(Number);
  expect(new Set(processed).size).toBe(seen.sent);
  // What the killed member had processed since its last commit is delivered again.
  expect(processed.length - seen.sent).toBeLessThan(150);
  await clock.run(other.close());
  expect(other.events).toEqual(["got 3", "got 3", "gave 6"]);
});

test("a member with an instance id gets its partitions back after a restart, and topics that a regular expression finds are read once they exist", async () => {
  await using at = await cluster();
  const { clock, ottla } = at;
  await clock.run(ottla.admin().createTopic({ name: "eu-orders", partitions: 2, replicationFactor: 3 }));
  const events: string[] = [];
  const seen: string[] = [];
  const start = (name: string) => {
    const note = (what: string) => (partitions: readonly TopicPartition[]) =>
      void events.push(`${name} ${what} ${partitions.map(({ topic, partition }) => `${topic}-${partition}`).join(" ")}`);
    const consumer = ottla.consumer({
      group: "audit",
      topics: /ORDERS$/i,
      instanceId: name,
      onAssigned: note("got"),
      onRevoked: note("gave"),
    });
    const running = consumer.run({ eachRecord: ({ topic }) => void seen.push(topic) });
    return { close: () => clock.run(Promise.all([consumer.close(), running])) };
  };
  const one = start("one");
  await clock.runUntil(() => events.length === 1);
  const two = start("two");
  await clock.runUntil(() => events.length === 3);
  await one.close();
  await clock.advance(5_000);
  const again = start("one");
  await clock.runUntil(() => events.length === 5);
  expect(events).toEqual([
    "one got eu-orders-0 eu-orders-1",
    expect.stringMatching(/^one gave eu-orders-\d$/),
    expect.stringMatching(/^two got eu-orders-\d$/),
    expect.stringMatching(/^one gave eu-orders-\d$/),
    expect.stringMatching(/^one got eu-orders-\d$/),
  ]);
  expect(events[4]?.slice(8)).toBe(events[3]?.slice(9));
  await clock.run(ottla.admin().createTopic({ name: "us-orders", partitions: 2, replicationFactor: 3 }));
  await clock.run(ottla.producer().send("us-orders", { value: "x" }));
  await clock.runUntil(() => seen.length > 0);
  expect(seen).toEqual(["us-orders"]);
  for (const member of [again, two]) await member.close();
});
