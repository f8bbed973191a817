import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import type { Ottla } from "../ottla.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

function withErrors(cluster: FakeCluster, bootstrap: string): { client: Ottla; errors: string[] } {
  const errors: string[] = [];
  return { client: cluster.client({ bootstrap, logger: { ...silentLogger, error: (_, message) => void errors.push(message) } }), errors };
}

test.each<[string, (client: Ottla) => Promise<unknown>]>([
  ["producer", (client) => client.producer().send("t", { value: "x" })],
  ["consumer", (client) => client.consumer({ assign: ["t"] }).run({ eachRecord: () => {} })],
  ["consumer", (client) => client.consumer({ group: "g", topics: ["t"] }).runExactlyOnce({ eachRecord: () => {} })],
])("a %s with a wrong port logs one error after a few seconds, with the address and how to start a node", async (_, use) => {
  await using cluster = await FakeCluster.start();
  const { client, errors } = withErrors(cluster, "broker1:9193");
  use(client).catch(() => {});
  await cluster.clock.advance(2_000);
  expect(errors).toEqual([]);
  await cluster.clock.advance(20_000);
  expect(errors).toEqual([
    expect.stringMatching(
      /^no broker has answered yet: Cannot connect to broker1:9193: .*; check the option bootstrap, and that the brokers run\. If you use Ottla, start a node with: npx ottla start$/,
    ),
  ]);
});

test("a client whose broker comes up within the first seconds logs no error", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  cluster.host.network.setFault({ refused: true }, "broker1");
  const { client, errors } = withErrors(cluster, "broker1:9093");
  const sent = client.producer().send("t", { value: "x" });
  await cluster.clock.advance(1_000);
  cluster.host.network.setFault({}, "broker1");
  await cluster.run(sent);
  await cluster.clock.advance(20_000);
  expect(errors).toEqual([]);
});

test("a client logs once when its cluster becomes unreachable and once when it returns, for each outage", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const messages: string[] = [];
  const note = (_: object, message: string): void => void messages.push(message);
  const producer = cluster.client({ logger: { ...silentLogger, error: note, info: note } }).producer();
  await cluster.run(producer.send("t", { value: "x" }));
  for (const _ of [1, 2]) {
    cluster.host.network.setFault({ refused: true }, "broker1");
    cluster.host.network.reset("broker1");
    await cluster.clock.advance(2_000);
    expect(messages).toEqual([]);
    await cluster.clock.advance(18_000);
    expect(messages).toEqual([expect.stringMatching(/^no broker answers any more: Cannot connect to .*\. Trying again$/)]);
    cluster.host.network.setFault({}, "broker1");
    await cluster.run(producer.send("t", { value: "x" }));
    expect(messages.splice(0)).toEqual([expect.any(String), expect.stringMatching(/^the cluster answers again after \d+ s$/)]);
  }
});

test("a client that loses one of its brokers logs no error", async () => {
  await using cluster = await FakeCluster.start({ brokers: 2 });
  cluster.addTopic("t");
  const { client, errors } = withErrors(cluster, "broker1:9093,broker2:9093");
  await cluster.run(client.producer().send("t", { value: "x" }));
  cluster.kill(1, 500, 2);
  await cluster.clock.advance(20_000);
  expect(errors).toEqual([]);
});

test("a client that is closed while it connects logs no error afterwards", async () => {
  await using cluster = await FakeCluster.start();
  cluster.host.network.setFault({ stalled: true }, "broker1");
  const { client, errors } = withErrors(cluster, "broker1:9093");
  client.connect().catch(() => {});
  await cluster.clock.advance(100);
  await cluster.run(client.close());
  await cluster.clock.advance(20_000);
  expect(errors).toEqual([]);
});
