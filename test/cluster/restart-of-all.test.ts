import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

test("after all nodes were killed, no node reports the logs of a recently created topic as belonging to no topic", async () => {
  await using nodes = new SimulatedNodes();
  const ids = [1, 2, 3];
  await nodes.start(ids, ids, { "controller.log.checkpoint.records": 1 });
  // The controllers' checkpoints are then older than the topic.
  await nodes.stop(...ids);
  await nodes.start(ids);
  await nodes.clock.run(nodes.client().admin().createTopic({ name: "orders", partitions: 1, replicationFactor: 3 }));
  await nodes.clock.run(nodes.client().producer().send("orders", { value: "a" }));
  for (const id of ids) nodes.kill(id);
  const first = nodes.starting([1], ids);
  await nodes.clock.advance(3_000);
  await nodes.clock.run(Promise.all([first, nodes.starting([2, 3], ids)]));
  expect(nodes.warnings.join("\n")).not.toContain("belong to no topic");
});

test.each([
  [1, 2],
  [2, 1],
  [2, 3],
  [3, 1],
])(
  "all nodes lose power, and one stays down: if the last write of node %i is damaged, node %i provides it and writes continue",
  { tags: "slow" },
  async (damaged, intact) => {
    await using nodes = new SimulatedNodes();
    const { clock } = nodes;
    const ids = [1, 2, 3];
    await nodes.start(ids);
    const client = nodes.client(ids.map((id) => `node-${id}:9093`));
    const producer = client.producer();
    await clock.run(client.admin().createTopic({ name: "orders", assignments: [[damaged, ...ids.filter((id) => id !== damaged)]] }));
    await clock.run(producer.send("orders", { value: "before" }));
    // The record's only durable copy on this node is in the first frame of the journal.
    nodes.host(damaged).disk.flipBit("/data/log/writes-0.journal", 70);
    for (const id of ids) nodes.crash(id);

    await nodes.start([damaged, intact], ids);
    await clock.run(producer.send("orders", { value: "after" }), 200_000);
    const read: string[] = [];
    const consumer = client.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
    await clock.run(consumer.run({ eachRecord: ({ value }) => void read.push(String(value)) }));
    expect(read).toEqual(["before", "after"]);
  },
);
