import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

/** Node 1 is the controller. The only replica of the topic "orders" is on broker 2, and has been synced there. */
async function cluster(policy: string) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1], [1], { "process.roles": "controller" });
  await nodes.start([2, 3], [1]);
  const client = nodes.client(["node-2:9093", "node-3:9093"]);
  const admin = client.admin();
  const producer = client.producer();
  await clock.run(admin.createTopic({ name: "orders", assignments: [[2]], configs: { "flush.policy": policy } }));
  await clock.run(producer.send("orders", { value: "old" }));
  await nodes.stop(2);
  await nodes.start([2], [1]);
  return {
    nodes,
    client,
    producer,
    async move(): Promise<void> {
      await clock.run(admin.reassignPartitions([{ topic: "orders", partition: 0, replicas: [3] }]));
      for (let tries = 0; (await clock.run(admin.listReassignments())).length > 0; tries++) {
        expect(tries, "the move does not end").toBeLessThan(100);
        await clock.advance(100);
      }
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

test.each(["os", "interval:600000"])("old records survive a power failure just after a move, with %s", { tags: "slow" }, async (policy) => {
  await using at = await cluster(policy);
  const { nodes, client } = at;
  await at.move();
  nodes.host(3).crash({ keep: "none" });
  nodes.crash(3);
  await nodes.start([3], [1]);
  const read: string[] = [];
  const consumer = client.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
  await nodes.clock.run(consumer.run({ eachRecord: ({ value }) => void read.push(String(value)) }));
  expect(read).toEqual(["old"]);
});

test("a move ends although records arrive faster than the new replica can sync them", { tags: "slow" }, async () => {
  await using at = await cluster("os");
  const { nodes, producer } = at;
  nodes.host(3).disk.latencyMs = (operation) => (operation.startsWith("sync") ? 50 : 0);
  const moved = new AbortController();
  const sending = (async () => {
    while (!moved.signal.aborted) {
      await producer.send("orders", { value: "new" });
      await new Promise<void>((resolve) => nodes.clock.after(10, resolve));
    }
  })();
  await expect(at.move().finally(() => moved.abort())).resolves.toBeUndefined();
  await nodes.clock.run(sending);
});
