import { expect, test } from "vitest";
import { OptionError } from "../errors.ts";
import type { Ottla } from "../ottla.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";
import { string } from "./codec.ts";
import { topic } from "./topic.ts";

const nowhere = { topic: "", partition: 0 };

test.each<[string, (client: Ottla) => unknown]>([
  ["topic", () => topic("", string())],
  ["send", (client) => client.producer().send("", { value: "x" })],
  ["sendAll", (client) => client.producer().sendAll("", [{ value: "x" }])],
  ["consumer", (client) => client.consumer({ assign: [""] })],
  ["consumer of a partition", (client) => client.consumer({ assign: [nowhere] })],
  ["createTopic", (client) => client.admin().createTopic({ name: "" })],
  ["deleteTopics", (client) => client.admin().deleteTopics([""])],
  ["describeTopics", (client) => client.admin().describeTopics([""])],
  ["createPartitions", (client) => client.admin().createPartitions("", 2)],
  ["describeConfigs", (client) => client.admin().describeConfigs([{ topic: "" }])],
  ["alterConfigs", (client) => client.admin().alterConfigs([{ resource: { topic: "" }, set: {} }])],
  ["listOffsets", (client) => client.admin().listOffsets([{ ...nowhere, at: "latest" }])],
  ["commitGroupOffsets", (client) => client.admin().commitGroupOffsets("g", [{ ...nowhere, offset: 0 }])],
  ["resetGroupOffsets", (client) => client.admin().resetGroupOffsets("g", [""], "end")],
  ["electLeaders", (client) => client.admin().electLeaders([nowhere])],
  ["alterReplicationFactor", (client) => client.admin().alterReplicationFactor("", 1)],
])("%s refuses an empty topic name at once", async (_, use) => {
  await using cluster = await FakeCluster.start();
  const client = cluster.client();
  const error: unknown = await cluster.run((async () => await use(client))().catch((reason: unknown) => reason));
  expect(error).toBeInstanceOf(OptionError);
  expect(error).toMatchObject({ option: "topic", message: 'Cannot use topic "": a topic name must not be empty' });
  expect(cluster.calls).toEqual([]);
});

test("a codec that is made from another one is written and read by its own functions", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const shouted = topic("t", { ...string(), encode: (value: string) => Buffer.from(value.toUpperCase()) });
  await cluster.run(cluster.client().producer().send(shouted, { key: "k", value: "hello" }));
  const values: unknown[] = [];
  const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", until: "end" });
  await cluster.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
  expect(values).toEqual(["HELLO"]);
});
