import type { Admin } from "@ottla/client";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const IDS = [1, 2, 3];

async function cluster() {
  const nodes = new SimulatedNodes(1);
  const { clock } = nodes;
  await nodes.start(IDS);
  const ottla = nodes.client(IDS.map((id) => `node-${id}:9093`));
  return {
    ottla,
    admin: ottla.admin(),
    run: <T>(promise: Promise<T>): Promise<T> => clock.run(promise),
    pause: (ms: number) => clock.run(new Promise<void>((resolve) => void clock.after(ms, resolve))),
    stop: (id: number) => nodes.stop(id),
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

async function until(pause: (ms: number) => Promise<void>, holds: () => Promise<boolean>): Promise<void> {
  for (let tries = 0; tries < 100; tries++) {
    if (await holds()) return;
    await pause(100);
  }
  throw new Error("it did not come to hold within 10 s");
}

async function replicasOf(admin: Admin, topic: string): Promise<number[][]> {
  const [described] = await admin.describeTopics([topic]);
  return (described?.partitions ?? []).map(({ replicas }) => replicas.toSorted());
}

test("a broker is drained while records flow, stopped and forgotten, and nothing is lost", async () => {
  await using at = await cluster();
  const { admin, run, pause } = at;
  await run(admin.createTopic({ name: "orders", partitions: 4, replicationFactor: 2 }));
  const producer = at.ottla.producer();
  const send = (value: string) => run(Promise.all([0, 1, 2, 3].map((partition) => producer.send("orders", { value, partition }))));
  await send("before");
  await expect(run(admin.removeBroker(3))).rejects.toThrow("drain it first");
  let last = await run(admin.drainBroker(3));
  await send("during");
  await until(pause, async () => (last = await run(admin.drainBroker(3))).replicasLeft === 0);
  expect(last.stuck).toEqual([]);
  expect((await run(replicasOf(admin, "orders"))).flat()).not.toContain(3);
  await at.stop(3);
  await until(pause, async () => (await run(admin.describeCluster())).nodes.find(({ nodeId }) => nodeId === 3)?.fenced === true);
  await run(admin.removeBroker(3));
  await send("after");
  const read = async (): Promise<string[]> => {
    const values: string[] = [];
    const records = at.ottla.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
    for await (const { value } of records) values.push(Buffer.from(value ?? []).toString());
    return values;
  };
  expect((await run(read())).toSorted()).toEqual(["after", "before", "during"].flatMap((value) => [value, value, value, value]));
});

test("a partition is reassigned and its replication factor raised, and the events record both", async () => {
  await using at = await cluster();
  const { admin, run, pause } = at;
  await run(admin.createTopic({ name: "orders", assignments: [[1]] }));
  await run(admin.reassignPartitions([{ topic: "orders", partition: 0, replicas: [2] }]));
  await until(pause, async () => (await run(admin.listReassignments())).length === 0);
  expect(await run(replicasOf(admin, "orders"))).toEqual([[2]]);
  await run(admin.alterReplicationFactor("orders", 3));
  await until(pause, async () => (await run(admin.listReassignments())).length === 0);
  expect(await run(replicasOf(admin, "orders"))).toEqual([[1, 2, 3]]);
  await expect(run(admin.alterReplicationFactor("orders", 4))).rejects.toMatchObject({ error: "INVALID_REPLICATION_FACTOR" });
  expect(await run(admin.electLeaders([{ topic: "orders", partition: 0 }]))).toEqual([
    { topic: "orders", partition: 0, changed: false, failure: null },
  ]);
  const events = await run(admin.describeEvents());
  expect(events.filter(({ kind, topic }) => kind === "reassigned" && topic === "orders").length).toBeGreaterThanOrEqual(2);
  const quorum = await run(admin.describeQuorum());
  expect(quorum.members.map(({ nodeId, voter }) => [nodeId, voter])).toEqual(IDS.map((id) => [id, true]));
});
