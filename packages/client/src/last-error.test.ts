// An error that ends a wait names the last error that was retried. These cases need a broker that rejects chosen calls.
import { silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { failure } from "./testing/failure.test.kit.ts";
import { FakeCluster } from "./testing/fake-cluster.test.kit.ts";

test("a send that times out while the producer waits for its id names the error of that request", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  cluster.onCall = (name) => (name === "initProducerId" ? "NOT_CONTROLLER" : undefined);
  const error = await failure(cluster, cluster.client().producer({ deliveryTimeoutMs: 2_000 }).send("t", { value: "a" }));
  expect(error).toMatchObject({ error: "REQUEST_TIMED_OUT", message: expect.stringMatching(/; last: .*as scripted/) });
});

test("a send that times out because its partition has no leader says so", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  cluster.move(cluster.partition("t"), -1);
  const error = await failure(cluster, cluster.client().producer({ deliveryTimeoutMs: 2_000 }).send("t", { value: "a" }));
  expect(error).toMatchObject({ error: "REQUEST_TIMED_OUT", message: expect.stringContaining("; last: t-0 has no leader") });
});

test("a consumer that cannot read its committed offsets in time names the broker's error", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  cluster.onCall = (name) => (name === "fetchOffsets" ? "NOT_CONTROLLER" : undefined);
  const error = await failure(
    cluster,
    cluster
      .client()
      .consumer({ group: "g", assign: ["t"] })
      .run({ eachRecord: () => {} }),
  );
  expect(error.message).toMatch(/^Cannot start to consume within .*as scripted/);
});

test.each([
  { when: "at once", waitMs: 100 },
  { when: "behind an automatic commit", waitMs: 7_000 },
])("a last commit that begins $when and times out logs the broker's error", async ({ waitMs }) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const logged: string[] = [];
  const ottla = cluster.client({ logger: { ...silentLogger, error: (_: object, text: string) => void logged.push(text) } });
  await cluster.run(ottla.producer().send("t", { value: "a" }));
  cluster.onCall = (name) => (name === "commitOffsets" ? "NOT_CONTROLLER" : undefined);
  const consumer = ottla.consumer({ group: "g", assign: [{ topic: "t", offset: "beginning" }] });
  const running = consumer.run({ eachRecord: () => {} });
  await cluster.clock.advance(waitMs);
  await cluster.run(Promise.all([consumer.close(), running]));
  expect(logged.find((text) => text.startsWith("the last offsets"))).toMatch(/took longer than \d+ ms; last error: .*as scripted/);
});
