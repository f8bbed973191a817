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
