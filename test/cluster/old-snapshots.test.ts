import { expect, test } from "vitest";
import type { Copy } from "../rigs/directory-copy.ts";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const BROKERS = [2, 3, 4];
/** Long enough for a broker to save its high watermarks, to be fenced, or to catch up. */
const SETTLE_MS = 20_000;

/** Node 1 is the controller. The topic "orders" has one partition on the three brokers, and a first record. */
async function cluster(configs: Record<string, string> = {}) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1], [1], { "process.roles": "controller" });
  await nodes.start(BROKERS, [1]);
  const client = () => nodes.client([...nodes.running.keys()].filter((id) => id !== 1).map((id) => `node-${id}:9093`));
  const send = (value: string) => clock.run(client().producer().send("orders", { value }));
  await clock.run(
    client()
      .admin()
      .createTopic({ name: "orders", assignments: [BROKERS], configs }),
  );
  await send("first");
  const settle = () => clock.advance(SETTLE_MS);
  const start = async (...ids: number[]): Promise<void> => {
    await nodes.start(ids, [1]);
    await settle();
  };
  return {
    nodes,
    client,
    send,
    settle,
    start,
    /** Starts a new leader epoch without restarting a broker. After a restart, the controllers would recognize its copy as old. */
    async moveLeader(): Promise<void> {
      const admin = client().admin();
      await clock.run(admin.reassignPartitions([{ topic: "orders", partition: 0, replicas: [4, 3, 2] }]));
      await clock.run(admin.electLeaders());
    },
    /** Broker 2 is the last to be fenced, so it is eligible when it returns. */
    async killAll(): Promise<void> {
      for (const id of [4, 3, 2]) {
        nodes.kill(id);
        await clock.advance(1_000);
      }
      await settle();
    },
    async read(): Promise<string[]> {
      const values: string[] = [];
      const consumer = client().consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
      return values;
    },
    elect: (broker: number) =>
      clock.run(
        client()
          .admin()
          .electLeaders([{ topic: "orders", partition: 0 }], { unclean: true, broker }),
      ),
    /** What `ottla cluster status` prints beside a replica that is out of sync. */
    whyHeldUp: async (nodeId: number) =>
      (
        await clock.run(
          client()
            .admin()
            .describeLogDirs({ nodes: [nodeId] }),
        )
      )[0]?.partitions[0]?.hindered,
    troubles: async () => (await clock.run(client().admin().describeHealth())).troubles,
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

/** Adds the beginning of a write to the partition's segment. */
function tear(copy: Copy): void {
  const [path, bytes] = [...copy].find(([each]) => /^\/data\/log\/.*-0\/0+\.log$/.test(each)) ?? [];
  if (path === undefined || !bytes) throw new Error(`No segment is among ${[...copy.keys()].join(", ")}`);
  copy.set(path, Buffer.concat([bytes, bytes.subarray(0, 30)]));
}

test.each([
  { isSaved: true, isTorn: false, movesLeader: false },
  // Broker 4 is killed before it has saved its high watermark.
  { isSaved: false, isTorn: false, movesLeader: false },
  { isSaved: false, isTorn: false, movesLeader: true },
  // The controllers know that a torn log may have lost records, and elect it by an unclean election.
  { isSaved: true, isTorn: true, movesLeader: true },
])("a snapshot of a running broker that starts first costs no record (P25): %j", { tags: "slow" }, async (given) => {
  await using at = await cluster();
  const snapshot = await at.nodes.copy(2);
  if (given.isTorn) tear(snapshot);
  if (given.movesLeader) await at.moveLeader();
  await at.send("second");
  if (given.isSaved) await at.settle();
  await at.killAll();
  await at.nodes.replace(2, snapshot);
  await at.nodes.replace(3);
  await at.start(2);
  await at.start(3);
  await at.start(4);
  await at.send("third");
  expect([await at.read(), await at.troubles()]).toEqual([["first", "second", "third"], []]);
});

test.each([
  [2, 3, 4],
  [2, 4, 3],
  [3, 2, 4],
])("of snapshots from different times and leaders, the newest wins: brokers start as %i, %i, %i", { tags: "slow" }, async (...order) => {
  await using at = await cluster();
  const snapshots = new Map([[2, await at.nodes.copy(2)]]);
  await at.send("second");
  await at.settle();
  snapshots.set(3, await at.nodes.copy(3));
  await at.moveLeader();
  await at.send("third");
  await at.settle();
  await at.killAll();
  for (const [id, snapshot] of snapshots) await at.nodes.replace(id, snapshot);
  for (const id of order) await at.start(id);
  expect([await at.read(), await at.troubles()]).toEqual([["first", "second", "third"], []]);
});

type Cluster = Awaited<ReturnType<typeof cluster>>;

interface Restore {
  /** Whether broker 4 has saved a high watermark that covers "second". */
  readonly isSaved: boolean;
  /** Torn snapshots lead by an unclean election. */
  readonly isTorn: boolean;
  /** What broker 3 comes back with. Only an empty directory shows the controllers that something was replaced. */
  readonly third: "empty" | "snapshot";
}

/** Leaves "second" on broker 4 alone, which is down, while a snapshot of broker 2 leads and has committed "since". */
async function writeToSnapshot(at: Cluster, { isSaved, isTorn, third }: Restore): Promise<void> {
  const snapshots = [await at.nodes.copy(2), await at.nodes.copy(3)];
  if (isTorn) snapshots.forEach(tear);
  await at.send("second");
  if (isSaved) await at.settle();
  await at.killAll();
  await at.nodes.replace(2, snapshots[0]);
  await at.nodes.replace(3, third === "snapshot" ? snapshots[1] : undefined);
  await at.start(2, 3);
  await at.send("since");
}

const RESTORES: Restore[] = [
  { isSaved: true, isTorn: false, third: "empty" },
  { isSaved: true, isTorn: true, third: "snapshot" },
  { isSaved: false, isTorn: false, third: "empty" },
  { isSaved: false, isTorn: true, third: "empty" },
];

test.each(
  RESTORES.flatMap((restore) => [
    { restore, broker: 2, left: ["first", "since"] },
    { restore, broker: 4, left: ["first", "second"] },
  ]),
)("if the snapshot has taken writes, both logs stay until one is chosen: %j", { tags: "slow" }, async ({ restore, broker, left }) => {
  await using at = await cluster();
  await writeToSnapshot(at, restore);
  await at.start(4);
  expect(await at.read()).toEqual(["first", "since"]);
  expect(await at.troubles()).toEqual(["1 partition is under-replicated"]);
  const why = await at.whyHeldUp(4);
  expect(why).toContain("Broker 4 keeps records of partition 0 of topic orders");
  expect(why).toContain(`ottla partition elect-leader orders 0 --unclean --broker ${broker}`);
  await expect(at.elect(1)).rejects.toThrow("choose a live broker among its replicas");
  await at.elect(broker);
  await at.settle();
  expect([await at.read(), await at.troubles()]).toEqual([left, []]);
  await expect(at.elect(3)).rejects.toThrow("All replicas of orders-0 are in sync");
});

test("a topic that allows unclean elections drops what their winner lacks", { tags: "slow" }, async () => {
  await using at = await cluster({ "unclean.leader.election.enable": "true" });
  await writeToSnapshot(at, { isSaved: true, isTorn: true, third: "empty" });
  await at.start(4);
  expect([await at.read(), await at.troubles()]).toEqual([["first", "since"], []]);
});

/** Commits "paid" in a transaction, and returns snapshots of brokers 2 and 3 in which it is still open. */
async function snapshotsInTransaction(at: Cluster): Promise<Copy[]> {
  const { clock } = at.nodes;
  const [sent, copied] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const producer = at.client().producer({ transactionalId: "checkout" });
  const committed = producer.transaction(async (transaction) => {
    await transaction.send("orders", { value: "paid" });
    sent.resolve();
    await copied.promise;
  });
  await clock.run(sent.promise);
  const snapshots = [await at.nodes.copy(2), await at.nodes.copy(3)];
  copied.resolve();
  await clock.run(committed);
  return snapshots;
}

test.each<Restore>([
  { isSaved: false, isTorn: false, third: "snapshot" },
  { isSaved: false, isTorn: false, third: "empty" },
  { isSaved: true, isTorn: true, third: "snapshot" },
])("a marker that a snapshot writes by itself costs no record: %j", { tags: "slow" }, async ({ isSaved, isTorn, third }) => {
  await using at = await cluster();
  const snapshots = await snapshotsInTransaction(at);
  await at.send("second");
  if (isTorn) snapshots.forEach(tear);
  if (isSaved) await at.settle();
  await at.killAll();
  await at.nodes.replace(2, snapshots[0]);
  await at.nodes.replace(3, third === "snapshot" ? snapshots[1] : undefined);
  // A torn snapshot is elected only once the other candidate has reported, and the two then commit the marker.
  await at.start(...(isTorn ? [2, 3] : [2]));
  await at.start(4);
  if (isTorn) await at.elect(4);
  else await at.start(3);
  await at.settle();
  expect([await at.read(), await at.troubles()]).toEqual([["first", "paid", "second"], []]);
});

test("a replica that keeps its log is neither drained nor reassigned", { tags: "slow" }, async () => {
  await using at = await cluster();
  await writeToSnapshot(at, { isSaved: true, isTorn: false, third: "snapshot" });
  await at.start(4, 5);
  const { clock } = at.nodes;
  const admin = at.client().admin();
  const choice = "ottla partition elect-leader orders 0 --unclean --broker 4";
  await expect(clock.run(admin.drainBroker(4))).rejects.toThrow(choice);
  await expect(clock.run(admin.reassignPartitions([{ topic: "orders", partition: 0, replicas: [2, 3] }]))).rejects.toThrow(choice);
  await at.elect(4);
  await at.settle();
  await clock.run(admin.drainBroker(4));
  await at.settle();
  expect(await clock.run(admin.drainBroker(4))).toMatchObject({ replicasLeft: 0 });
  expect([await at.read(), await at.troubles()]).toEqual([["first", "second"], []]);
});

test("a move that began before the restore waits for the replica that it would delete", { tags: "slow" }, async () => {
  await using at = await cluster();
  const { clock } = at.nodes;
  await at.start(5);
  at.nodes.kill(5);
  const move = { topic: "orders", partition: 0, replicas: [2, 3, 5] };
  await clock.run(at.client().admin().reassignPartitions([move]));
  await writeToSnapshot(at, { isSaved: true, isTorn: false, third: "empty" });
  await at.start(5);
  await at.start(4);
  await at.elect(4);
  await at.settle();
  expect(await clock.run(at.client().admin().listReassignments())).toEqual([]);
  expect([await at.read(), await at.troubles()]).toEqual([["first", "second"], []]);
});

test.each([false, true])("in the manual's order, snapshots cost no record that lacks proof; torn: %s", { tags: "slow" }, async (isTorn) => {
  await using at = await cluster();
  const snapshots = await snapshotsInTransaction(at);
  if (isTorn) snapshots.forEach(tear);
  await at.send("second");
  await at.killAll();
  await at.nodes.replace(2, snapshots[0]);
  await at.nodes.replace(3, snapshots[1]);
  await at.start(4);
  await at.start(2, 3);
  expect([await at.read(), await at.troubles()]).toEqual([["first", "paid", "second"], []]);
});

test("a replica whose disk is lost after all needs no choice", { tags: "slow" }, async () => {
  await using at = await cluster();
  await writeToSnapshot(at, { isSaved: true, isTorn: false, third: "empty" });
  await at.nodes.replace(4);
  await at.start(4);
  expect([await at.read(), await at.troubles()]).toEqual([["first", "since"], []]);
});
