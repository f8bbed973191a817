import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, read } from "../consumer.test.kit.ts";

test("a consumer reads more partitions than fit into one fetch request", async () => {
  await using cluster = await FakeCluster.start();
  for (const broker of cluster.brokers.values()) broker.attributes = { "ottla-max-message-bytes": "10000" };
  cluster.addTopic("t", 400);
  const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset: 0 }] });
  await fill(cluster, "t", ["last"], { partition: 399 });
  expect(await read(cluster, consumer, 1)).toEqual(["last"]);
});
