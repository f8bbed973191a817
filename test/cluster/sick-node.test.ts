import type { Ottla } from "@ottla/client";
import { delay, type MemoryHost } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const slow = { tags: "slow" } as const;
const NODE_PORT = 9095;

const times = <T>(length: number, item: T): T[] => Array.from({ length }, () => item);

const sicknesses = {
  "syncs take 500 ms": ({ disk }) => void (disk.latencyMs = (operation) => (operation.startsWith("sync") ? 500 : 0)),
  "syncs hang": ({ disk }) => disk.hang(),
  "whole disk hangs": ({ disk }) => disk.hang(() => true),
  "node listener is blocked": ({ network }) => network.block(NODE_PORT),
} satisfies Record<string, (host: MemoryHost) => void>;

/** A cluster with the topic `orders`, which has three replicas and a partition for each broker to lead. */
class Patients extends SimulatedNodes {
  readonly ottla: Ottla = this.client(["node-1:9093", "node-2:9093", "node-3:9093"]);
  readonly #producer = this.ottla.producer();
  #partitions = 0;
  sent = 0;

  static async of(ids: number[], settings: Settings = {}): Promise<Patients> {
    const nodes = new Patients();
    await nodes.start(ids, ids, settings);
    nodes.#partitions = ids.length;
    const assignments = ids.map((_, at) => [...ids, ...ids].slice(at, at + Math.min(3, ids.length)));
    await nodes.clock.run(nodes.ottla.admin().createTopic({ name: "orders", assignments }));
    await nodes.sendEverywhere();
    return nodes;
  }

  /** @returns how long it took */
  async sendEverywhere(): Promise<number> {
    const beganMs = this.clock.monotonicMs();
    const records = Array.from({ length: this.#partitions }, (_, partition) => ({ partition, value: String(this.sent++) }));
    await this.clock.run(Promise.all(records.map((record) => this.#producer.send("orders", record))));
    return this.clock.monotonicMs() - beganMs;
  }

  /** @returns how long the last round of sends took */
  async sendFor(ms: number): Promise<number> {
    let lastMs = 0;
    for (const untilMs = this.clock.monotonicMs() + ms; this.clock.monotonicMs() < untilMs; await this.clock.advance(100))
      lastMs = await this.sendEverywhere();
    return lastMs;
  }

  async activeController(): Promise<number> {
    return (await this.clock.run(this.ottla.admin().describeQuorum())).leaderId;
  }

  async partitions(topic = "orders"): Promise<{ leaders: (number | null)[]; inSync: number[][] }> {
    const partitions = (await this.clock.run(this.ottla.admin().describeTopics([topic]))).flatMap((each) => each.partitions);
    return { leaders: partitions.map(({ leader }) => leader), inSync: partitions.map(({ inSyncReplicas }) => inSyncReplicas.toSorted()) };
  }

  async demotions(): Promise<string[]> {
    const events = await this.clock.run(this.ottla.admin().describeEvents());
    return events.flatMap(({ kind, text }) => (kind === "demoted" ? text : []));
  }

  cure(nodeId: number): void {
    const { disk, network } = this.host(nodeId);
    disk.latencyMs = 0;
    disk.resume();
    network.unblock(NODE_PORT);
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    for (const nodeId of this.running.keys()) this.cure(nodeId);
    await super[Symbol.asyncDispose]();
  }
}

const cases = Object.entries(sicknesses).flatMap(([what, sicken]) =>
  ["the active controller", "another voter"].map((who) => ({ who, what, sicken })),
);

test.each(cases)("$who, whose $what, delays nobody after ten seconds, and returns when it is cured", slow, async ({ who, sicken }) => {
  await using nodes = await Patients.of([1, 2, 3]);
  const active = await nodes.activeController();
  const sick = who === "the active controller" ? active : (active % 3) + 1;
  const others = [1, 2, 3].filter((nodeId) => nodeId !== sick);
  sicken(nodes.host(sick));
  const beganMs = nodes.clock.monotonicMs();
  expect(await nodes.sendFor(9000)).toBeLessThan(100);
  expect(nodes.clock.monotonicMs() - beganMs).toBeLessThan(10_000);
  expect((await nodes.partitions()).inSync).toEqual([others, others, others]);

  // This client begins with the sick node.
  const ottla = nodes.client(`node-${sick}:9093`);
  const values: string[] = [];
  const work = async (): Promise<void> => {
    await ottla.producer({ transactionalId: "t" }).transaction((tx) => tx.send("orders", { value: String(nodes.sent++) }));
    const consumer = ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "earliest", until: "end" });
    await consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) });
  };
  await nodes.clock.run(work());
  expect(values.map(Number).toSorted((a, b) => a - b)).toEqual(Array.from({ length: nodes.sent }, (_, at) => at));

  const createdAtMs = nodes.clock.monotonicMs();
  await nodes.clock.run(
    nodes
      .client(`node-${sick}:9093`)
      .admin()
      .createTopic({ name: "later", assignments: [[...others, sick]] }),
  );
  expect(nodes.clock.monotonicMs() - createdAtMs).toBeLessThan(400);
  // Any broker relays these requests, so some of the ids have the sick one as their coordinator.
  for (const bootstrap of [`node-${sick}:9093`, `node-${sick}:9092`])
    for (const transactionalId of ["a", "b", "c", "d"]) {
      const producer = nodes.client(bootstrap).producer({ transactionalId });
      const startedMs = nodes.clock.monotonicMs();
      await nodes.clock.run(producer.transaction((tx) => tx.send("orders", { value: "" })));
      expect(nodes.clock.monotonicMs() - startedMs).toBeLessThan(400);
    }

  await nodes.clock.advance(40_000);
  expect((await nodes.partitions()).leaders).not.toContain(sick);
  nodes.cure(sick);
  await nodes.clock.advance(45_000);
  expect(await nodes.partitions()).toEqual({ leaders: [1, 2, 3], inSync: times(3, [1, 2, 3]) });
  expect(await nodes.demotions()).toEqual([expect.stringContaining(`Broker ${sick} is demoted: `)]);
});

const idleCases = [
  { who: "leader", what: "whole disk hangs", replicas: [1, 2, 3], idleMs: 0 },
  { who: "leader", what: "whole disk hangs", replicas: [1, 2, 3], idleMs: 60_000 },
  { who: "follower", what: "whole disk hangs", replicas: [2, 1, 3], idleMs: 60_000 },
  { who: "leader", what: "syncs hang", replicas: [1, 2, 3], idleMs: 60_000 },
] as const;

test.each(idleCases)("a partition's first record takes under ten seconds after $idleMs idle ms if its $who's $what", slow, async (each) => {
  await using nodes = new Patients();
  await nodes.start([1, 2, 3]);
  await nodes.clock.run(nodes.ottla.admin().createTopic({ name: "empty", assignments: [[...each.replicas]] }));
  await nodes.clock.advance(each.idleMs);
  sicknesses[each.what](nodes.host(1));
  const beganMs = nodes.clock.monotonicMs();
  await nodes.clock.run(nodes.ottla.producer().send("empty", { value: "" }));
  expect(nodes.clock.monotonicMs() - beganMs).toBeLessThan(10_000);
  expect(await nodes.demotions()).toEqual([expect.stringMatching(/^Broker 1 is demoted: its disk hangs/)]);
});

test("a leader that cannot write a record does not blame its followers, so that one of them can take over", slow, async () => {
  // The lag limit passes before the demotion, as it does when the controllers first have to elect a leader.
  await using nodes = await Patients.of([1, 2, 3], { "replica.lag.time.max.ms": "2000" });
  const send = () => nodes.ottla.producer().send("orders", { partition: 1, value: "" });
  // The followers report the first record after the leader has accepted the second.
  for (const id of [1, 3]) nodes.host(id).disk.latencyMs = (operation) => (operation.startsWith("sync") ? 100 : 0);
  const first = send();
  await nodes.clock.advance(50);
  sicknesses["whole disk hangs"](nodes.host(2));
  const beganMs = nodes.clock.monotonicMs();
  await nodes.clock.run(Promise.all([first, send()]));
  expect(nodes.clock.monotonicMs() - beganMs).toBeLessThan(10_000);
});

test("a disk that hangs in an idle cluster is found before a record needs it", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  await nodes.clock.advance(60_000);
  sicknesses["whole disk hangs"](nodes.host(2));
  // An idle broker uses its disk only every five seconds, to measure the free space.
  await nodes.clock.advance(5000 + 7000);
  expect(nodes.running.get(2)?.health.reasons).toEqual([expect.stringMatching(/^demoted: its disk hangs/)]);
  expect(await nodes.sendEverywhere()).toBeLessThan(1000);
});

test("a broker that takes long to delete a topic's files, but syncs quickly meanwhile, is not demoted", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  let removals = 0;
  nodes.host(2).disk.latencyMs = (operation) => (operation === "removeDirectory" && ++removals ? 20_000 : 0);
  await nodes.clock.run(nodes.ottla.admin().deleteTopics(["orders"]));
  await nodes.clock.advance(90_000);
  expect(removals).toBeGreaterThan(0);
  expect(await nodes.demotions()).toEqual([]);
});

test.each(["syncs hang", "whole disk hangs", "node listener is blocked"] as const)(
  "running consumers and workers read on when a leader's %s",
  slow,
  async (what) => {
    await using nodes = await Patients.of([1, 2, 3]);
    const ottla = nodes.client("node-2:9093");
    const readers = [new Set<string>(), new Set<string>()] as const;
    void ottla.consumer({ group: "billing", topics: ["orders"] }).run({ eachRecord: ({ value }) => void readers[0].add(String(value)) });
    void ottla.consumer({ shareGroup: "mail", topics: ["orders"] }).run({ eachRecord: ({ value }) => void readers[1].add(String(value)) });
    await nodes.clock.advance(10_000);
    for (const values of readers) values.clear();
    sicknesses[what](nodes.host(2));
    const beganMs = nodes.clock.monotonicMs();
    await nodes.sendEverywhere();
    await nodes.clock.advance(beganMs + 10_000 - nodes.clock.monotonicMs());
    expect(readers.map((values) => [...values].toSorted())).toEqual(times(2, ["3", "4", "5"]));
  },
);

test("a demoted broker is refused as preferred leader, and can be drained while its disk hangs", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3, 4]);
  const admin = nodes.ottla.admin();
  sicknesses["syncs hang"](nodes.host(2));
  await nodes.sendEverywhere();
  await expect(nodes.clock.run(admin.electLeaders([{ topic: "orders", partition: 1 }]))).rejects.toThrow("is demoted: its disk hangs");
  await nodes.clock.run(admin.drainBroker(2));
  await nodes.clock.advance(5000);
  expect((await nodes.partitions()).inSync).toEqual(times(4, [1, 3, 4]));
  expect((await nodes.clock.run(admin.drainBroker(2))).replicasLeft).toBe(0);
});

test("one slow disk of five is demoted, although its peers have little to write", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3, 4, 5]);
  sicknesses["syncs take 500 ms"](nodes.host(4));
  expect(await nodes.sendFor(9000)).toBeLessThan(100);
  expect(await nodes.demotions()).toEqual([expect.stringMatching(/^Broker 4 is demoted: its disk is slow: a sync takes 500 ms/)]);
  const metric = nodes.running
    .get(4)
    ?.samples()
    .find(({ name }) => name === "ottla_broker_disk_sync_seconds");
  expect(metric).toMatchObject({ values: [{ value: expect.closeTo(0.5) }] });
});

test("a follower that can connect to no other broker is demoted, and its leaders are not", slow, async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start([9], [9], { "process.roles": "controller" });
  await nodes.start([1, 2, 3], [9]);
  const ottla = nodes.client();
  await nodes.clock.run(ottla.admin().createTopic({ name: "orders", assignments: [[1, 2, 3]] }));
  for (const peer of ["node-1", "node-2"]) {
    nodes.host(3).network.setFault({ refused: true }, peer);
    nodes.host(3).network.reset(peer);
  }
  const beganMs = nodes.clock.monotonicMs();
  await nodes.clock.run(ottla.producer().send("orders", { value: "" }));
  expect(nodes.clock.monotonicMs() - beganMs).toBeLessThan(8000);
  expect(nodes.warnings).toContainEqual(
    expect.stringContaining("Broker 3 is demoted: it cannot connect to the node listeners of brokers 1, 2"),
  );
});

test("a demoted broker stays in sync where min.insync.replicas needs it, and leads its only copy", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  const admin = nodes.ottla.admin();
  await nodes.clock.run(admin.createTopic({ name: "narrow", assignments: [[2]] }));
  await nodes.clock.run(admin.createTopic({ name: "strict", assignments: [[2, 1, 3]], configs: { "min.insync.replicas": "3" } }));
  sicknesses["syncs take 500 ms"](nodes.host(2));
  await nodes.sendFor(10_000);
  expect(await nodes.partitions("narrow")).toEqual({ leaders: [2], inSync: [[2]] });
  expect(await nodes.partitions("strict")).toEqual({ leaders: [expect.toBeOneOf([1, 3])], inSync: [[1, 2, 3]] });
});

test("a demotion leaves no partition with a single copy, even if min.insync.replicas is 1", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  const configs = { "min.insync.replicas": "1" };
  await nodes.clock.run(nodes.ottla.admin().createTopic({ name: "pair", assignments: [[1, 2]], configs }));
  sicknesses["syncs take 500 ms"](nodes.host(2));
  await nodes.sendFor(10_000);
  await nodes.clock.run(nodes.ottla.producer().send("pair", { value: "" }));
  nodes.lose(1);
  await nodes.clock.advance(8000);
  expect(await nodes.partitions("pair")).toEqual({ leaders: [2], inSync: [[2]] });
});

test("a demoted broker is not ready, so that a tool which waits for readiness stops no other node", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  const readiness = (): boolean[] => [1, 2, 3].map((nodeId) => nodes.running.get(nodeId)?.health.ready === true);
  sicknesses["syncs hang"](nodes.host(2));
  await nodes.sendFor(10_000);
  expect(readiness()).toEqual([true, false, true]);
  expect(nodes.running.get(2)?.health).toMatchObject({
    live: true,
    serving: true,
    reasons: [expect.stringMatching(/^demoted: its disk hangs/)],
  });
  nodes.cure(2);
  await nodes.clock.advance(45_000);
  expect(readiness()).toEqual([true, true, true]);
});

test.each(["syncs hang", "node listener is blocked"] as const)(
  "no record is lost if another node restarts beside a broker whose %s",
  slow,
  async (what) => {
    await using nodes = await Patients.of([1, 2, 3]);
    sicknesses[what](nodes.host(2));
    await nodes.sendFor(10_000);
    await nodes.stop(3);
    const restarted = delay(nodes.clock, 20_000).then(() => nodes.starting([3], [1, 2, 3]));
    expect(await nodes.sendEverywhere()).toBeLessThan(30_000);
    await nodes.clock.run(restarted);
    expect(await nodes.sendFor(5000)).toBeLessThan(100);
    const values: number[] = [];
    const consumer = nodes.ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "earliest", until: "end" });
    await nodes.clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(Number(String(value))) }));
    expect(values.toSorted((a, b) => a - b)).toEqual(Array.from({ length: nodes.sent }, (_, at) => at));
  },
);

test.each(["kill", "stop"] as const)("a demoted broker serves again at once if a second node gets a %s", slow, async (how) => {
  await using nodes = await Patients.of([1, 2, 3]);
  sicknesses["syncs take 500 ms"](nodes.host(2));
  await nodes.sendFor(10_000);
  await nodes[how](3);
  expect(await nodes.sendEverywhere()).toBeLessThan(8000);
  expect((await nodes.partitions()).inSync).toEqual(times(3, [1, 2]));
  await nodes.start([3], [1, 2, 3]);
  expect(await nodes.sendFor(5000)).toBeLessThan(100);
  expect((await nodes.partitions()).inSync).toEqual(times(3, [1, 3]));
  expect(await nodes.demotions()).toHaveLength(1);
});

test("a leader that has dropped the followers which cannot reach it still hands over to them", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3], { "replica.lag.time.max.ms": 1000 });
  const sick = ((await nodes.activeController()) % 3) + 1;
  sicknesses["node listener is blocked"](nodes.host(sick));
  expect(await nodes.sendEverywhere()).toBeLessThan(10_000);
});

test("each relapse doubles the probation, and a restart of the broker ends it", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  for (const waitMs of [45_000, 75_000, 45_000]) {
    sicknesses["syncs hang"](nodes.host(2));
    await nodes.sendEverywhere();
    nodes.cure(2);
    await nodes.clock.advance(waitMs);
  }
  expect((await nodes.demotions()).map((text) => /well for (\d+) s$/.exec(text)?.[1])).toEqual(["30", "60", "120"]);
  expect((await nodes.partitions()).leaders).not.toContain(2);
  await nodes.stop(2);
  await nodes.start([2], [1, 2, 3]);
  await nodes.clock.advance(8000);
  expect((await nodes.partitions()).leaders).toEqual([1, 2, 3]);
});

test("a broker that only waits for the end of its probation makes way for one that is sick now", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  sicknesses["syncs hang"](nodes.host(2));
  await nodes.sendEverywhere();
  nodes.cure(2);
  await nodes.clock.advance(3000);
  sicknesses["syncs hang"](nodes.host(3));
  expect(await nodes.sendEverywhere()).toBeLessThan(10_000);
  expect((await nodes.partitions()).inSync).toEqual(times(3, [1, 2]));
});

test("nobody is demoted when all disks are slow, one stalls for four seconds, or the nodes restart", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  for (const nodeId of [1, 2, 3]) sicknesses["syncs take 500 ms"](nodes.host(nodeId));
  await nodes.sendFor(15_000);
  for (const nodeId of [1, 2, 3]) nodes.cure(nodeId);
  await nodes.sendFor(2000);
  sicknesses["syncs hang"](nodes.host(2));
  void delay(nodes.clock, 4000).then(() => nodes.cure(2));
  await nodes.sendFor(8000);
  for (const nodeId of [1, 2, 3]) {
    await nodes.stop(nodeId);
    await nodes.start([nodeId], [1, 2, 3]);
    await nodes.sendFor(3000);
  }
  expect(await nodes.demotions()).toEqual([]);
});

test("a broker whose quick writes overlap without a pause, and need no sync, is not demoted", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  const configs = { "flush.policy": "os" };
  await nodes.clock.run(nodes.ottla.admin().createTopic({ name: "clicks", assignments: times(2, [1, 2, 3]), configs }));
  nodes.host(2).disk.latencyMs = (operation) => (operation === "write" ? 30 : 0);
  const producers = [0, 1].map(() => nodes.client().producer({ acks: 1 }));
  for (let at = 0; at < 800; at++) {
    void producers[at % 2]?.send("clicks", { partition: at % 2, value: "" });
    await nodes.clock.advance(11);
  }
  expect(await nodes.demotions()).toEqual([]);
});

test("a healthy cluster makes no probes, so that an idle one leaves its disks alone", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  await nodes.sendFor(3000);
  await nodes.clock.advance(10_000);
  for (const nodeId of [1, 2, 3]) expect(await nodes.clock.run(nodes.host(nodeId).disk.exists("/data/log/sync.probe"))).toBe(false);
});

test("the leaders of a node that dies are spread over the others", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  // Each of these has too few partitions for its own placement to spread them.
  const names = Array.from({ length: 12 }, (_, at) => `small-${at}`);
  for (const name of names) await nodes.clock.run(nodes.ottla.admin().createTopic({ name, partitions: 3 }));
  nodes.kill(2);
  await nodes.clock.advance(3000);
  const leaders: (number | null)[] = [];
  for (const name of ["orders", ...names]) leaders.push(...(await nodes.partitions(name)).leaders);
  expect([1, 3].map((nodeId) => leaders.filter((leader) => leader === nodeId).length).toSorted((a, b) => a - b)).toEqual([19, 20]);
});

test("replicas that were assigned by hand take over in their order, so a distant broker that comes last does not lead", slow, async () => {
  await using nodes = await Patients.of([1, 2, 3]);
  await nodes.clock.run(nodes.ottla.admin().createTopic({ name: "near", assignments: [...times(3, [2, 1, 3]), ...times(3, [1, 2, 3])] }));
  nodes.kill(2);
  await nodes.clock.advance(3000);
  expect((await nodes.partitions("near")).leaders).toEqual(times(6, 1));
});
