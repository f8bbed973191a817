import type { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const GROUP = "billing";

/** Starts a node whose topic "orders" has two partitions with three records each. */
async function start(nodes: SimulatedNodes): Promise<Ottla> {
  await nodes.start([1], [1], { "group.lag.sample.interval.ms": 1_000, "offsets.retention.minutes": 1 });
  const ottla = nodes.client();
  await nodes.clock.run(ottla.admin().createTopic({ name: "orders", partitions: 2 }));
  await nodes.clock.run(
    ottla.producer().sendAll(
      "orders",
      [0, 0, 0, 1, 1, 1].map((partition) => ({ value: "order", partition })),
    ),
  );
  await nodes.clock.advance(1_000);
  return ottla;
}

async function send(nodes: SimulatedNodes, topic: string, ...partitions: number[]): Promise<void> {
  const records = partitions.map((partition) => ({ value: "order", partition }));
  await nodes.clock.run(nodes.client().producer().sendAll(topic, records));
  await nodes.clock.advance(1_000);
}

/** Starts a member that begins at the end of its topics and commits nothing by itself, as kafkajs does in a quiet partition. */
async function join(nodes: SimulatedNodes, topics: string[], { group = GROUP, address = "node-1:9093" } = {}) {
  const consumer = nodes.client(address).consumer({ group, topics, offsetReset: "latest", autoCommit: false });
  void consumer.run({ eachRecord() {} });
  await nodes.clock.advance(5_000);
  return consumer;
}

/** A group's total lag according to the admin client over both protocols, the metrics and the lag history. */
async function lagsOf(nodes: SimulatedNodes, group = GROUP): Promise<number[]> {
  const { clock } = nodes;
  const sum = (values: readonly (number | null)[]): number => values.reduce<number>((total, each) => total + (each ?? 0), 0);
  const metric = () =>
    nodes.running
      .get(1)
      ?.samples()
      .find(({ name }) => name === "kafka_consumergroup_lag_sum");
  // The metrics are refreshed at most every 15 s.
  await clock.advance(15_000);
  metric();
  await clock.advance(2_000);
  const measured = sum((metric()?.values ?? []).map((each) => ("value" in each ? each.value : null)));
  const rows = await clock.run(Promise.all(["node-1:9093", "node-1:9092"].map((address) => nodes.client(address).admin().groupLag(group))));
  const [history] = await clock.run(nodes.client().admin().groupLagHistory(group));
  return [...rows.map((each) => sum(each.map(({ lag }) => lag))), measured, history?.points.at(-1)?.lag ?? 0];
}

test("a partition without a commit has a lag only from the first record that came after an administrator created the group", async () => {
  await using nodes = new SimulatedNodes();
  const admin = (await start(nodes)).admin();
  await nodes.clock.run(admin.commitGroupOffsets(GROUP, [{ topic: "orders", partition: 0, offset: 3 }]));
  expect(await lagsOf(nodes)).toEqual([0, 0, 0, 0]);
  await send(nodes, "orders", 1, 1);
  expect(await lagsOf(nodes)).toEqual([2, 2, 2, 2]);
  await nodes.clock.run(admin.deleteRecords([{ topic: "orders", partition: 1, before: 4 }]));
  expect(await lagsOf(nodes)).toEqual([1, 1, 1, 1]);
});

test.each(["node-1:9093", "node-1:9092"])(
  "a group at %s is not behind by records from before it began, and stays behind by later ones when it restarts",
  async (address) => {
    await using nodes = new SimulatedNodes();
    const admin = (await start(nodes)).admin();
    const first = await join(nodes, ["orders"], { address });
    await nodes.clock.run(first.commit([{ topic: "orders", partition: 0, offset: 3 }]));
    expect(await lagsOf(nodes)).toEqual([0, 0, 0, 0]);
    expect(await nodes.clock.run(admin.groupLag(GROUP))).toMatchObject([{ lag: 0 }, { committed: null, lag: null, lagMs: null }]);
    await send(nodes, "orders", 0, 1);
    await nodes.clock.run(first.close());
    const second = await join(nodes, ["orders"], { address });
    await nodes.clock.run(second.commit([{ topic: "orders", partition: 0, offset: 4 }]));
    expect(await lagsOf(nodes)).toEqual([1, 1, 1, 1]);
  },
);

test("a group that subscribes to a second topic is not behind by the records that this topic got before", async () => {
  await using nodes = new SimulatedNodes();
  const admin = (await start(nodes)).admin();
  await nodes.clock.run(admin.createTopic({ name: "refunds", partitions: 2 }));
  const first = await join(nodes, ["orders"]);
  await nodes.clock.run(first.commit([{ topic: "orders", partition: 0, offset: 3 }]));
  await send(nodes, "refunds", 0, 1, 1);
  await nodes.clock.run(first.close());
  const second = await join(nodes, ["orders", "refunds"]);
  expect(await lagsOf(nodes)).toEqual([0, 0, 0, 0]);
  await send(nodes, "refunds", 0, 1);
  await nodes.clock.run(second.commit([{ topic: "refunds", partition: 0, offset: 2 }]));
  expect(await lagsOf(nodes)).toEqual([1, 1, 1, 1]);
});

test("the lag of a stopped group includes a partition that is added later", async () => {
  await using nodes = new SimulatedNodes();
  const ottla = await start(nodes);
  await nodes.clock.run(ottla.consumer({ group: GROUP, topics: ["orders"], until: "end" }).run({ eachRecord() {} }));
  await nodes.clock.run(ottla.admin().createPartitions("orders", 3));
  await nodes.clock.run(nodes.client().producer().send("orders", { value: "order", partition: 2 }));
  expect(await lagsOf(nodes)).toEqual([1, 1, 1, 1]);
});

test.each([
  { group: GROUP, lag: 2 },
  { group: "ottla-schedule-nightly", lag: 0 },
])("the group $group has a lag of $lag while its member has committed nothing", async ({ group, lag }) => {
  await using nodes = new SimulatedNodes();
  await start(nodes);
  await join(nodes, ["orders"], { group });
  await send(nodes, "orders", 0, 1);
  expect(await lagsOf(nodes, group)).toEqual([lag, lag, lag, lag]);
});

test("a consumer that assigns itself one partition has no lag in the others", async () => {
  await using nodes = new SimulatedNodes();
  const ottla = await start(nodes);
  await nodes.clock.run(ottla.consumer({ group: GROUP, assign: [{ topic: "orders", partition: 0 }], count: 2 }).run({ eachRecord() {} }));
  expect(await lagsOf(nodes)).toEqual([1, 1, 1, 1]);
});

test("a topic that a group's members gave up more than offsets.retention.minutes ago is no lag", async () => {
  await using nodes = new SimulatedNodes();
  const ottla = await start(nodes);
  await nodes.clock.run(ottla.admin().createTopic({ name: "former", partitions: 1 }));
  await nodes.clock.run(ottla.producer().send("former", { value: "unread" }));
  await nodes.clock.run(ottla.admin().resetGroupOffsets(GROUP, ["former"], "beginning"));
  void ottla.consumer({ group: GROUP, topics: ["orders"], autoCommitIntervalMs: 100 }).run({ eachRecord() {} });
  await nodes.clock.advance(1_000);
  nodes.clock.shiftWall(180_000);
  expect(await lagsOf(nodes)).toEqual([0, 0, 0, 0]);
});

test("a topic that a consumer with assign gave up more than offsets.retention.minutes before its last commit is no lag", async () => {
  await using nodes = new SimulatedNodes();
  const ottla = await start(nodes);
  await nodes.clock.run(ottla.admin().createTopic({ name: "former", partitions: 1 }));
  await nodes.clock.run(ottla.producer().sendAll("former", [{ value: "read" }, { value: "unread" }]));
  await nodes.clock.run(ottla.consumer({ group: GROUP, assign: ["former"], count: 1 }).run({ eachRecord() {} }));
  nodes.clock.shiftWall(180_000);
  await nodes.clock.run(ottla.consumer({ group: GROUP, assign: ["orders"], until: "end" }).run({ eachRecord() {} }));
  expect(await lagsOf(nodes)).toEqual([0, 0, 0, 0]);
});

test("a consumer that assigns itself a whole topic has a lag in a partition that it has not reached", async () => {
  await using nodes = new SimulatedNodes();
  const ottla = await start(nodes);
  await nodes.clock.run(ottla.consumer({ group: GROUP, assign: ["orders"], count: 1 }).run({ eachRecord() {} }));
  expect(await lagsOf(nodes)).toEqual([5, 5, 5, 5]);
});

async function hintsOf(nodes: SimulatedNodes, address = "node-1:9093"): Promise<string[]> {
  const rows = await nodes.clock.run(nodes.client(address).admin().groupLag(GROUP));
  return rows.flatMap(({ topic, partition, hint }) => (hint === undefined ? [] : `${topic}-${partition}: ${hint}`));
}

test("a lag in a topic that the group seems to have given up has a hint, while its members run and after they stop", async () => {
  await using nodes = new SimulatedNodes();
  const ottla = await start(nodes);
  await nodes.clock.run(ottla.admin().createTopic({ name: "former", partitions: 1 }));
  await nodes.clock.run(ottla.producer().send("former", { value: "unread" }));
  await nodes.clock.run(ottla.admin().resetGroupOffsets(GROUP, ["former"], "beginning"));
  const consumer = ottla.consumer({ group: GROUP, topics: ["orders"], autoCommitIntervalMs: 100 });
  void consumer.run({ eachRecord() {} });
  await nodes.clock.advance(1_000);
  const expected = [expect.stringMatching(/^former-0: .*ottla group delete/)];
  for (const address of ["node-1:9093", "node-1:9092"]) expect(await hintsOf(nodes, address)).toEqual(expected);
  await nodes.clock.run(consumer.close());
  nodes.clock.shiftWall(2 * 86_400_000);
  await nodes.clock.run(ottla.admin().resetGroupOffsets(GROUP, ["orders"], "beginning"));
  expect(await hintsOf(nodes)).toEqual(expected);
});
