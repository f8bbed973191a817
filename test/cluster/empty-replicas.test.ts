import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

test("a stopped broker keeps its records when the other two replicas lose their disks (P21)", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start([1], [1], { "process.roles": "controller" });
  await nodes.start([2, 3, 4], [1]);
  await nodes.clock.run(nodes.client("node-2:9093").producer().send("orders", { value: "kept" }));
  await nodes.stop(4);
  for (const nodeId of [2, 3]) nodes.lose(nodeId);
  await nodes.start([2, 3], [1]);
  await nodes.clock.advance(60_000);
  await nodes.start([4], [1]);
  const values: string[] = [];
  const consumer = nodes.client("node-2:9093").consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
  await nodes.clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
  expect(values).toEqual(["kept"]);
});
