import { expect, test } from "vitest";
import { read } from "./consumer/consumer.test.kit.ts";
import type { Ottla } from "./ottla.ts";
import { FakeCluster } from "./testing/fake-cluster.test.kit.ts";

/** A client that has the metadata of topic `t` in its cache, because it has sent to it. */
async function sender(cluster: FakeCluster): Promise<Ottla> {
  const client = cluster.client();
  await cluster.run(client.producer().send("t", { value: "0", partition: 0 }));
  return client;
}

test("partitions that another client has added are read, listed and reset at once", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const client = await sender(cluster);
  const other = cluster.client();
  await cluster.run(other.admin().createPartitions("t", 2));
  await cluster.run(other.producer().send("t", { value: "1", partition: 1 }));
  const startedMs = cluster.clock.monotonicMs();
  expect(await cluster.run(client.admin().listOffsets([{ topic: "t", partition: 1, at: "latest" }]))).toMatchObject([{ offset: 1 }]);
  await cluster.run(client.admin().resetGroupOffsets("g", ["t"], "end"));
  expect(cluster.groups.get("g")?.map(({ partition, offset }) => [partition, offset])).toEqual([
    [0, 1],
    [1, 1],
  ]);
  const consumer = client.consumer({ assign: ["t"], offsetReset: "earliest", until: "end" });
  expect((await read(cluster, consumer)).toSorted()).toEqual(["0", "1"]);
  expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(100);
});

test("partitions that another client has added take records at once, in the order of the calls", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = (await sender(cluster)).producer();
  await cluster.run(producer.send("t", { value: "1", partition: 0 }));
  await cluster.run(cluster.client().admin().createPartitions("t", 2));
  const startedMs = cluster.clock.monotonicMs();
  await cluster.run(Promise.all(["a", "b", "c"].map((value) => producer.send("t", { value, partition: 1 }))));
  expect(await cluster.values("t", 1)).toEqual(["a", "b", "c"]);
  expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(100);
});

test("records for a partition that does not exist are refused after one metadata request, and do not delay others", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = (await sender(cluster)).producer();
  await cluster.run(producer.send("t", { value: "1" }));
  const metadataRequests = () => cluster.calls.filter((name) => name === "metadata").length;
  const before = metadataRequests();
  const sends = [7, 0, 7, 7].map((partition) => producer.send("t", { value: "x", partition }));
  const outcomes = await cluster.run(Promise.allSettled(sends));
  expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "rejected", "rejected"]);
  expect(outcomes[0]).toMatchObject({
    reason: { message: 'Cannot send to "t": there is no partition 7; the topic has partitions 0 to 0' },
  });
  expect(metadataRequests() - before).toBe(1);
});

test("after another client has recreated a topic, this client uses the new topic", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const client = await sender(cluster);
  cluster.topics.delete("t");
  cluster.addTopic("t");
  expect(await cluster.run(client.admin().listOffsets([{ topic: "t", partition: 0, at: "latest" }]))).toMatchObject([{ offset: 0 }]);
  expect(await read(cluster, client.consumer({ assign: ["t"], offsetReset: "earliest", until: "end" }))).toEqual([]);
  expect(cluster.clock.monotonicMs()).toBeLessThan(1_000);
});

test("concurrent calls share one metadata request for their topic", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const client = await sender(cluster);
  const before = cluster.calls.filter((name) => name === "metadata").length;
  const calls = Array.from({ length: 10 }, () => client.admin().listOffsets([{ topic: "t", partition: 0, at: "latest" }]));
  await cluster.run(Promise.all(calls));
  expect(cluster.calls.filter((name) => name === "metadata").length - before).toBe(1);
});
