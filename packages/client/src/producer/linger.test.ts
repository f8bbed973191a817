import { expect, test } from "vitest";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";
import type { ProducerOptions } from "./api.ts";

const PARTITIONS = 10;

/** A producer that has its connection, metadata and producer id, and the simulated times at which its later requests arrive. */
async function warmProducer(cluster: FakeCluster, options: ProducerOptions, responseMs: number) {
  cluster.addTopic("t", PARTITIONS);
  const producer = cluster.client().producer(options);
  const send = (partition: number): Promise<unknown> => producer.send("t", { partition, value: "x" });
  await cluster.run(Promise.all(Array.from({ length: PARTITIONS }, (_, partition) => send(partition))));
  const startMs = cluster.clock.monotonicMs();
  const requestsMs: number[] = [];
  cluster.onProduce = () => {
    requestsMs.push(cluster.clock.monotonicMs() - startMs);
    return { kind: "slow", ms: responseMs };
  };
  return { send, requestsMs };
}

test.each([
  [{}, [0, 1, 2]],
  [{ lingerMs: 5 }, [5, 11, 17]],
])("with %o, awaited sends that take 1 ms leave at %o ms", async (options, expected) => {
  await using cluster = await FakeCluster.start();
  const { send, requestsMs } = await warmProducer(cluster, options, 1);
  for (const partition of [0, 0, 1]) await cluster.run(send(partition));
  expect(requestsMs).toEqual(expected);
});

test.each([
  ["share the request that follows its response", {}, 4, [0, 4]],
  ["wait at most 5 ms for a slow response", {}, 100, [0, 6, 7, 8]],
  ["do not wait with lingerMs: 0", { lingerMs: 0 }, 4, [0, 1, 2, 3]],
])("records for other partitions than that of a request in flight %s", async (_, options, responseMs, expected) => {
  await using cluster = await FakeCluster.start();
  const { send, requestsMs } = await warmProducer(cluster, options, responseMs);
  const sends: Promise<unknown>[] = [];
  for (const partition of [0, 1, 2, 3]) {
    sends.push(send(partition));
    await cluster.clock.advance(1);
  }
  await cluster.run(Promise.all(sends));
  expect(requestsMs).toEqual(expected);
});

test("records that are sent in one turn of the event loop share a request", async () => {
  await using cluster = await FakeCluster.start();
  const { send, requestsMs } = await warmProducer(cluster, {}, 1);
  await cluster.run(Promise.all([0, 0, 1, 2].map(send)));
  expect(requestsMs).toEqual([0]);
});
