import type { Admin, BalanceProgress } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const VOTERS = [1, 2, 3];
const joining = { "controller.quorum.bootstrap.servers": "node-1:9095,node-2:9095,node-3:9095" };
const bootstrap = VOTERS.map((id) => `node-${id}:9093`);
const KB = new Uint8Array(1000);

/** @param eachSecond runs before each look at the progress */
async function until(
  nodes: SimulatedNodes,
  admin: Admin,
  holds: (progress: BalanceProgress) => boolean,
  eachSecond: () => Promise<unknown> = async () => {},
): Promise<BalanceProgress> {
  for (let second = 0; ; second++) {
    await nodes.clock.run(eachSecond());
    const progress = await nodes.clock.run(admin.describeBalance());
    if (progress !== null && holds(progress)) return progress;
    if (second === 120) throw new Error(`The balance has stayed at ${JSON.stringify(progress)}`);
    await nodes.clock.advance(1000);
  }
}

const isFinished = ({ phase }: BalanceProgress): boolean => phase === "finished";

async function replicaCounts(admin: Admin, nodeIds: readonly number[]): Promise<number[]> {
  const replicas = (await admin.describeTopics(["orders"])).flatMap(({ partitions }) => partitions.flatMap((each) => each.replicas));
  return nodeIds.map((nodeId) => replicas.filter((each) => each === nodeId).length);
}

/** Three nodes with 4 partitions of `batches` times 10 kB. */
async function filled(nodes: SimulatedNodes, batches: number, replicationFactor = 3) {
  await nodes.start(VOTERS);
  const ottla = nodes.client(bootstrap);
  const admin = ottla.admin();
  await nodes.clock.run(admin.createTopic({ name: "orders", partitions: 4, replicationFactor }));
  const producer = ottla.producer({ compression: "none" });
  const send = (count: number) =>
    producer.sendAll(
      "orders",
      Array.from({ length: 4 * count }, (_, at) => ({ value: KB, partition: at % 4 })),
    );
  for (let batch = 0; batch < batches; batch++) await nodes.clock.run(send(10));
  return { ottla, admin, send };
}

test("a node that grows to three keeps its only copies, and shares the leaders once there are more", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start([1], []);
  const admin = nodes.client().admin();
  await nodes.clock.run(admin.createTopic({ name: "orders", partitions: 6 }));
  await nodes.start([2, 3], [], joining);
  await until(nodes, admin, isFinished);
  expect(await nodes.clock.run(replicaCounts(admin, VOTERS))).toEqual([6, 0, 0]);
  await nodes.clock.run(admin.alterReplicationFactor("orders", 3));
  await nodes.clock.advance(5000);
  const [topic] = await nodes.clock.run(admin.describeTopics(["orders"]));
  expect(topic?.partitions.map(({ leader }) => leader).toSorted()).toEqual([1, 1, 2, 2, 3, 3]);
});

test.for(["restarts", "loses its disk"])(
  "no record is lost if the new broker %s while it gets only copies",
  { tags: "slow" },
  async (fault) => {
    await using nodes = new SimulatedNodes();
    const { ottla, admin, send } = await filled(nodes, 20, 1);
    await nodes.start([4], [], joining);
    await nodes.clock.run(admin.startBalance());
    await nodes.clock.run(admin.startBalance({ rate: 100 }));
    await until(nodes, admin, ({ moving }) => moving.length > 0);
    if (fault === "restarts") nodes.kill(4);
    else nodes.lose(4);
    await until(nodes, admin, ({ waiting }) => waiting?.includes("broker 4 is down") === true);
    await nodes.clock.run(send(10));
    await nodes.start([4], [], joining);
    await nodes.clock.run(admin.startBalance({ rate: 1_000_000 }));
    await until(nodes, admin, isFinished);
    expect(await nodes.clock.run(replicaCounts(admin, [1, 2, 3, 4]))).toEqual([1, 1, 1, 1]);
    const records = ottla.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
    expect(await nodes.clock.run(Array.fromAsync(records))).toHaveLength(840);
  },
);

test("transactions that are open while their partitions move are committed and aborted", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { ottla, admin } = await filled(nodes, 1);
  const records = Array.from({ length: 4 }, (_, partition) => ({ value: KB, partition }));
  const moved = Promise.withResolvers<void>();
  const outcomes = ["committed", "aborted"].map((transactionalId) =>
    ottla
      .producer({ transactionalId })
      .transaction(async (transaction) => {
        await transaction.sendAll("orders", records);
        await moved.promise;
        if (transactionalId === "aborted") throw new Error("aborted");
      })
      .then(() => "committed", messageOf),
  );
  await nodes.start([4], [], joining);
  await until(nodes, admin, isFinished);
  moved.resolve();
  expect(await nodes.clock.run(Promise.all(outcomes))).toEqual(["committed", "aborted"]);
  const read = ottla.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
  expect(await nodes.clock.run(Array.fromAsync(read))).toHaveLength(44);
});

test("a balance shows its bytes, survives the death of the active controller, and loses no record", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { ottla, admin } = await filled(nodes, 20);
  await nodes.start([4], [], joining);
  const copies = (await nodes.clock.run(admin.planBalance())).filter(({ bytes }) => bytes !== 0);
  expect(copies.map(({ to, bytes }) => [to.includes(4), Math.round((bytes ?? 0) / 100_000)])).toEqual(
    Array.from({ length: 3 }, () => [true, 2]),
  );
  await nodes.clock.run(admin.startBalance({ rate: 100 }));
  await until(nodes, admin, ({ moving }) => moving.length > 0);
  const { controllerId } = await nodes.clock.run(admin.describeCluster());
  nodes.kill(controllerId ?? 1);
  await until(nodes, admin, ({ waiting }) => waiting?.includes(`broker ${controllerId} is down`) === true);
  await nodes.start([controllerId ?? 1], VOTERS);
  await nodes.clock.run(admin.startBalance({ rate: 1_000_000 }));
  await until(nodes, admin, isFinished);
  expect(await nodes.clock.run(replicaCounts(admin, [1, 2, 3, 4]))).toEqual([3, 3, 3, 3]);
  expect(await nodes.clock.run(admin.planBalance())).toEqual([]);
  const records = ottla.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
  expect(await nodes.clock.run(Array.fromAsync(records))).toHaveLength(800);
});

test("partitions that are written faster than the rate of the balance finish their moves", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { admin, send } = await filled(nodes, 20);
  await nodes.start([4], [], joining);
  await nodes.clock.run(admin.startBalance({ rate: 20_000 }));
  await until(nodes, admin, isFinished, () => send(50));
  expect(await nodes.clock.run(replicaCounts(admin, [4]))).toEqual([3]);
});

test("a new broker whose disk is too small for a partition gets none, and the balance says so", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { admin } = await filled(nodes, 1);
  nodes.host(4, 100 << 20);
  await nodes.start([4], [], { ...joining, "log.min.free.bytes": 60 << 20 });
  await until(nodes, admin, isFinished);
  expect(await nodes.clock.run(replicaCounts(admin, [4]))).toEqual([0]);
  expect(await nodes.clock.run(admin.planBalance())).toEqual([]);
  expect(JSON.stringify(await nodes.clock.run(admin.describeEvents()))).toContain(
    "Brokers [4] have less than their share for lack of space",
  );
});

test.for([1, 2])(
  "a partition of %i replicas that outgrows a small disk moves, and every write succeeds",
  { tags: "slow" },
  async (factor) => {
    await using nodes = new SimulatedNodes();
    await nodes.start(VOTERS);
    nodes.host(4, 40 << 20);
    await nodes.start([4], [], joining);
    const ottla = nodes.client(bootstrap);
    const admin = ottla.admin();
    await nodes.clock.run(admin.createTopic({ name: "orders", partitions: 4, replicationFactor: factor }));
    const describe = async () => (await nodes.clock.run(admin.describeTopics(["orders"]))).flatMap(({ partitions }) => partitions);
    const partition = (await describe()).findIndex(({ leader }) => leader === 4);
    const producer = ottla.producer({ compression: "none" });
    for (let sent = 0; sent < 50; sent++) await nodes.clock.run(producer.send("orders", { partition, value: new Uint8Array(900_000) }));
    expect((await describe())[partition]?.replicas).not.toContain(4);
    const records = ottla.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
    expect(await nodes.clock.run(Array.fromAsync(records))).toHaveLength(50);
  },
);

test("a new broker takes over the replicas of one whose disk is full", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { admin, send } = await filled(nodes, 1);
  nodes.host(3).disk.fill();
  await nodes.clock.advance(6000);
  await nodes.clock.run(send(1));
  await nodes.start([4], [], joining);
  await until(nodes, admin, isFinished);
  expect(await nodes.clock.run(replicaCounts(admin, [1, 2, 3, 4]))).toEqual([4, 4, 0, 4]);
});
