import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { read } from "../consumer/consumer.test.kit.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

const names = Array.from({ length: 12 }, (_, n) => `t${n}`);

beforeEach(() => void vi.spyOn(process, "emitWarning"));
afterEach(() => void vi.restoreAllMocks());

test("a consumer and a producer of many topics cause no warning of a leak, also while brokers are down", { tags: "slow" }, async () => {
  await using cluster = await FakeCluster.start();
  for (const name of names) cluster.addTopic(name);
  cluster.host.network.setFault({ refused: true }, "broker1");
  cluster.clock.after(1_000, () => cluster.host.network.setFault({}, "broker1"));
  const client = cluster.client();
  const producer = client.producer();
  const { signal } = new AbortController();
  await cluster.run(Promise.all(names.map((name) => producer.send(name, { value: name }, { signal }))));
  const consumer = cluster.client().consumer({ assign: names, offsetReset: "earliest", until: "end" });
  cluster.host.network.setFault({ refused: true }, "broker1");
  cluster.clock.after(1_000, () => cluster.host.network.setFault({}, "broker1"));
  expect((await read(cluster, consumer)).toSorted()).toEqual(names.toSorted());
  expect(process.emitWarning).not.toHaveBeenCalled();
});

test("many calls with one signal cause no warning of a leak", async () => {
  await using cluster = await FakeCluster.start();
  for (const name of names) cluster.addTopic(name);
  const admin = cluster.client().admin();
  const { signal } = new AbortController();
  await cluster.run(Promise.all(names.map((name) => admin.describeTopics([name], { signal }))));
  expect(process.emitWarning).not.toHaveBeenCalled();
});
