import { expect, test } from "vitest";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

test("records for a partition that a topic no longer has after it was created again fail at once, and say why", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  const producer = cluster.client().producer({ lingerMs: 1_000 });
  await cluster.run(Promise.all([0, 1].map((partition) => producer.send("t", { value: "old", partition }))));
  const sends = [0, 1].map((partition) => producer.send("t", { value: "new", partition }));
  cluster.topics.delete("t");
  cluster.addTopic("t", 1);
  const startedMs = cluster.clock.monotonicMs();
  const [kept, lost] = await cluster.run(Promise.allSettled(sends));
  expect(kept).toMatchObject({ status: "fulfilled", value: { partition: 0, offset: 0 } });
  expect(lost).toMatchObject({
    reason: {
      name: "ProduceError",
      error: "UNKNOWN_TOPIC_OR_PARTITION",
      outcome: "not-appended",
      message:
        "Cannot deliver a record to t-1: the topic was deleted and created again, and has partitions 0 to 0 now. It is certainly not in the log and may be sent again",
    },
  });
  expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(2_000);
  expect(await cluster.values("t")).toEqual(["new"]);
});

test("a transaction works if its topic was recreated before it began, and fails if the topic is recreated between its sends", async () => {
  await using cluster = await FakeCluster.start();
  const createAgain = (): void => {
    cluster.topics.delete("t");
    cluster.addTopic("t");
  };
  cluster.addTopic("t");
  const producer = cluster.client().producer({ transactionalId: "payments" });
  await cluster.run(producer.transaction((tx) => void tx.send("t", { value: "old" })));
  createAgain();
  await cluster.run(producer.transaction((tx) => void tx.send("t", { value: "new" })));
  expect(await cluster.values("t")).toEqual(["new"]);
  const halved = producer.transaction(async (tx) => {
    await tx.send("t", { value: "lost" });
    createAgain();
    await tx.send("t", { value: "half" });
  });
  await expect(cluster.run(halved)).rejects.toMatchObject({ error: "OUT_OF_ORDER_SEQUENCE_NUMBER" });
});
