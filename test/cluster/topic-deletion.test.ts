import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

test.each([
  ["the controller", 1],
  ["the broker", 2],
])("delete.topic.enable=false on %s rejects a deletion over both protocols", { tags: "slow" }, async (_, protectingId) => {
  await using nodes = new SimulatedNodes();
  const settings = (nodeId: number) => ({ "delete.topic.enable": nodeId !== protectingId });
  await nodes.start([1], [1], { ...settings(1), "process.roles": "controller" });
  await nodes.start([2], [1], settings(2));
  await nodes.clock.run(nodes.client("node-2:9093").admin().createTopic({ name: "orders" }));
  for (const address of ["node-2:9093", "node-2:9092"]) {
    const admin = nodes.client(address).admin();
    await expect(nodes.clock.run(admin.deleteTopics(["orders"]))).rejects.toMatchObject({ error: "TOPIC_DELETION_DISABLED" });
    expect(await nodes.clock.run(admin.describeTopics())).toMatchObject([{ name: "orders" }]);
  }
});
