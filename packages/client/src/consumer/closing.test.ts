import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import type { Ottla } from "../ottla.ts";
import type { ConsumerRecord } from "../records.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";
import { fill, numbers } from "./consumer.test.kit.ts";
import type { Consumer } from "./consumer.ts";

const committed = (cluster: FakeCluster): number | undefined => cluster.groups.get("g")?.[0]?.offset;

const pause = (cluster: FakeCluster, ms: number): Promise<void> => new Promise((resolve) => cluster.clock.after(ms, resolve));

interface Parts {
  readonly consumer: Consumer<ConsumerRecord>;
  readonly client: Ottla;
  readonly controller: AbortController;
}

const ways: [string, (parts: Parts) => unknown][] = [
  ["its close", ({ consumer }) => consumer.close()],
  ["its close inside the callback, and then the client's", ({ consumer, client }) => consumer.close().then(() => void client.close())],
  ["the client's close", ({ client }) => void client.close()],
  ["its signal", ({ controller }) => controller.abort()],
];

async function started(cluster: FakeCluster): Promise<Parts> {
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(10), { batchBytes: 10_000 });
  const controller = new AbortController();
  const client = cluster.client();
  const consumer = client.consumer({ assign: ["t"], group: "g", offsetReset: "earliest", signal: controller.signal });
  return { consumer, client, controller };
}

test.each(ways)("a record that a callback is processing when %s ends the consumer is finished, then committed", async (_, end) => {
  await using cluster = await FakeCluster.start();
  const parts = await started(cluster);
  const running = parts.consumer.run({
    eachBatch: async () => {
      await end(parts);
      await pause(cluster, 3_000);
      expect(committed(cluster)).toBe(0);
    },
  });
  await cluster.run(running);
  expect(committed(cluster)).toBe(10);
});

test.each(ways.filter(([way]) => !way.includes("client")))(
  "a record that a loop is processing when %s ends the consumer is committed once the loop requests the next one",
  async (_, end) => {
    await using cluster = await FakeCluster.start();
    const parts = await started(cluster);
    const reading = (async () => {
      for await (const _ of parts.consumer.batches()) await end(parts);
    })();
    await cluster.run(reading);
    expect(committed(cluster)).toBe(10);
  },
);

test("a callback that never ends does not block the client's close for ever, and its record is not committed", async () => {
  await using cluster = await FakeCluster.start();
  const { consumer, client } = await started(cluster);
  void consumer.run({ eachBatch: () => new Promise(() => {}) });
  await cluster.clock.advance(1_000);
  await cluster.run(client.close());
  expect(cluster.clock.monotonicMs()).toBeLessThan(40_000);
  expect(committed(cluster)).toBe(0);
});

test("a last commit that fails is logged once as an error, and does not wait for an earlier one without an answer", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(10), { batchBytes: 10_000 });
  const errors: string[] = [];
  const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
  const consumer = client.consumer({ assign: ["t"], group: "g", offsetReset: "earliest", autoCommitIntervalMs: 100 });
  cluster.onCall = (name) => (name === "commitOffsets" ? "silent" : undefined);
  const iterator = consumer[Symbol.asyncIterator]();
  for (let n = 0; n < 4; n++) await cluster.run(iterator.next());
  await cluster.clock.advance(200);
  const closedMs = cluster.clock.monotonicMs();
  await cluster.run(Promise.all([consumer.close(), iterator.next()]));
  expect(cluster.clock.monotonicMs() - closedMs).toBeLessThanOrEqual(5_000);
  expect(errors).toEqual([
    'the last offsets of group "g" were not stored: the last commit took longer than 5000 ms. Records since the last commit will be delivered again',
  ]);
});
