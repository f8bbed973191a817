import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

describe("a consumer", () => {
  test("reads a partition's backlog promptly while many idle partitions wait in separate fetches", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 7);
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", maxPartitionBytes: 200 });
    let count = 0;
    const reading = consumer.run({ eachRecord: () => void count++ });
    await cluster.run(consumer.assignment());
    // Who goes on after a pause waits for its records by itself.
    for (let partition = 1; partition < 7; partition++) {
      consumer.pause([{ topic: "t", partition }]);
      await cluster.clock.advance(570);
      consumer.resume([{ topic: "t", partition }]);
    }
    await fill(cluster, "t", numbers(200), { batchBytes: 100 });
    await cluster.clock.advance(5_000);
    expect(count).toBe(200);
    await cluster.run(consumer.close());
    await cluster.run(reading);
  });

  test("reads partitions that are added later from their beginning", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 1);
    const consumer = cluster.client({ metadataMaxAgeMs: 1_000 }).consumer({ assign: ["t"] });
    await cluster.run(consumer.assignment());
    await cluster.run(cluster.client().admin().createPartitions("t", 2));
    await fill(cluster, "t", ["a", "b"], { partition: 1 });
    expect(await read(cluster, consumer, 2)).toEqual(["a", "b"]);
  });

  test("that is assigned a topic and one of its partitions also reads the other and added partitions", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    await fill(cluster, "t", ["a", "b"], { partition: 0 });
    await fill(cluster, "t", ["c"], { partition: 1 });
    const assign = [{ topic: "t", partition: 0, offset: 1 }, "t"];
    const consumer = cluster.client({ metadataMaxAgeMs: 1_000 }).consumer({ assign, offsetReset: "earliest" });
    expect((await read(cluster, consumer, 2)).sort()).toEqual(["b", "c"]);
    await cluster.run(cluster.client().admin().createPartitions("t", 3));
    await fill(cluster, "t", ["d"], { partition: 2 });
    expect(await read(cluster, consumer, 1)).toEqual(["d"]);
  });

  test("fetches no more than prefetchBytes ahead", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(2_000), { batchBytes: 1_000 });
    let fetched = 0;
    cluster.onFetch = () => void fetched++;
    const consumer = cluster
      .client()
      .consumer({ assign: ["t"], offsetReset: "earliest", prefetchBytes: 2_000, maxPartitionBytes: 1_000, until: "end" });
    expect(await read(cluster, consumer, 1)).toEqual(["0"]);
    await cluster.clock.advance(10_000);
    expect(fetched).toBeLessThan(9);
    expect(await read(cluster, consumer)).toEqual(numbers(1_999, 1));
  });

  test("sends the next fetch of a partition before its reader gets the records of the last one", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(3_000), { batchBytes: 1_000 });
    let fetched = 0;
    cluster.onFetch = () => void fetched++;
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", maxPartitionBytes: 2_000, until: "end" });
    const seen: number[] = [];
    await cluster.run(consumer.run({ eachBatch: () => void seen.push(fetched) }));
    // When the reader gets the records of one fetch, the next fetch is already at the broker.
    expect(seen.length).toBeGreaterThan(3);
    for (const [at, asked] of seen.slice(0, -2).entries()) expect(asked).toBeGreaterThan(at + 1);
  });

  test("reads each record once while streams break and leaders move", { tags: "slow" }, async () => {
    await fc.assert(
      fc.property(
        fc.integer(),
        fc.array(fc.record({ afterMs: fc.integer({ min: 1, max: 300 }), move: fc.boolean() }), { maxLength: 5 }),
        async (seed, troubles) => {
          await using cluster = await FakeCluster.start({ brokers: 2, seed });
          cluster.addTopic("t", 2);
          for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", numbers(300), { partition, batchBytes: 150 });
          const consumer = cluster
            .client()
            .consumer({ assign: ["t"], offsetReset: "earliest", until: "end", maxPartitionBytes: 500, prefetchBytes: 1_000 });
          let atMs = 0;
          for (const { afterMs, move } of troubles) {
            atMs += afterMs;
            cluster.clock.after(atMs, () => {
              for (const broker of cluster.brokers.values()) broker.breakStreams();
              if (move) cluster.move(cluster.partition("t", 0), 1 + (atMs % 2));
            });
          }
          const seen: number[][] = [[], []];
          await cluster.run(
            (async () => {
              for await (const { partition, offset } of consumer) {
                seen[partition]?.push(offset);
                if (offset % 20 === 0) await new Promise<void>((resolve) => cluster.clock.after(20, resolve));
              }
            })(),
          );
          expect(seen).toEqual([numbers(300).map(Number), numbers(300).map(Number)]);
        },
      ),
      { numRuns: 400 / Number(process.env["SWEEP_STRIDE"]) },
    );
  });

  test("ignores records from a leader of an older epoch", async () => {
    await using cluster = await FakeCluster.start({ brokers: 2 });
    cluster.addTopic("t");
    await fill(cluster, "t", ["a"]);
    cluster.move(cluster.partition("t"), 1);
    const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset: 0 }] });
    await cluster.run(consumer.assignment());
    cluster.partition("t").leaderEpoch = 0;
    cluster.clock.after(2_000, () => cluster.move(cluster.partition("t"), 2));
    cluster.clock.after(2_000, () => (cluster.partition("t").leaderEpoch = 2));
    expect(await read(cluster, consumer, 1)).toEqual(["a"]);
    expect(cluster.clock.monotonicMs()).toBeGreaterThanOrEqual(2_000);
  });
});
