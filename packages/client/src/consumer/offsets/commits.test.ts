import { describe, expect, test } from "vitest";
import { AdminError } from "../../errors.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

describe("a group", () => {
  const committed = async (cluster: FakeCluster): Promise<number[]> =>
    (await cluster.run(cluster.client().admin().fetchGroupOffsets("g"))).map(({ offset }) => offset);

  test("resumes where it committed", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(20));
    const options = { assign: ["t"], group: "g", offsetReset: "earliest" } as const;
    const first = cluster.client().consumer({ ...options, count: 8 });
    expect(await read(cluster, first)).toEqual(numbers(8));
    await cluster.run(first.close());
    expect(await read(cluster, cluster.client().consumer({ ...options, until: "end" }))).toEqual(numbers(12, 8));
  });

  test("automatically commits only records that the loop has finished", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(20));
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", autoCommitIntervalMs: 100 });
    const iterator = consumer[Symbol.asyncIterator]();
    for (let n = 0; n < 4; n++) await cluster.run(iterator.next());
    await cluster.clock.advance(1_000);
    expect(await committed(cluster)).toEqual([3]);
    await cluster.run(consumer.close());
    expect(await committed(cluster)).toEqual([3]);
  });

  test("run commits records whose callback has resolved, and delivers one again whose callback threw", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(10));
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", until: "end" });
    const seen: number[] = [];
    const error = await failure(
      cluster,
      consumer.run({
        eachRecord: async ({ offset }) => {
          await Promise.resolve();
          if (offset === 5) throw new Error("cannot process 5");
          seen.push(offset);
        },
      }),
    );
    expect(error.message).toBe("cannot process 5");
    expect(await cluster.run(consumer.position({ topic: "t", partition: 0 }))).toBe(5);
    await cluster.run(consumer.run({ eachRecord: ({ offset }) => void seen.push(offset) }));
    expect(seen).toEqual(numbers(10).map(Number));
    await cluster.run(consumer.close());
    expect(await committed(cluster)).toEqual([10]);
  });

  test("commit covers the delivered records, and refuses later offsets", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(10));
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", autoCommit: false });
    await read(cluster, consumer, 4);
    await cluster.run(consumer.commit());
    expect(await cluster.run(consumer.committed())).toEqual([{ topic: "t", partition: 0, offset: 4 }]);
    await expect(cluster.run(consumer.commit([{ topic: "t", partition: 0, offset: 5 }]))).rejects.toMatchObject({
      name: "OptionError",
      option: "offset",
    });
    await cluster.run(consumer.commit([{ topic: "t", partition: 0, offset: 2 }]));
    await cluster.run(consumer.close());
    expect(await committed(cluster)).toEqual([2]);
  });

  test("an automatic commit that begins while an explicit one is under way does not overwrite it with an older offset", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(20));
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", autoCommitIntervalMs: 100 });
    const iterator = consumer[Symbol.asyncIterator]();
    for (let n = 0; n < 4; n++) await cluster.run(iterator.next());
    const answers = cluster.brokers.get(1)?.host.network;
    answers?.setFault({ stalled: true });
    const explicit = consumer.commit();
    await cluster.clock.advance(500);
    expect(cluster.groups.get("g")?.map(({ offset }) => offset)).toEqual([4]);
    answers?.setFault({});
    await cluster.run(explicit);
    await cluster.clock.advance(500);
    expect(await committed(cluster)).toEqual([4]);
  });

  test("records that are delivered again after a failed callback do not undo an explicit commit", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(10), { batchBytes: 10_000 });
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", autoCommitIntervalMs: 100 });
    const eachBatch = async (): Promise<void> => {
      await consumer.commit();
      throw new Error("after the commit");
    };
    await failure(cluster, consumer.run({ eachBatch }));
    const iterator = consumer[Symbol.asyncIterator]();
    for (let n = 0; n < 4; n++) await cluster.run(iterator.next());
    await cluster.clock.advance(500);
    expect(await committed(cluster)).toEqual([10]);
  });

  test("without a committed offset fails with OFFSET_OUT_OF_RANGE if offsetReset is none", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "none" });
    expect(await failure(cluster, consumer.run({ eachRecord: () => {} }))).toMatchObject({
      error: "OFFSET_OUT_OF_RANGE",
      topic: "t",
      partition: 0,
    });
  });
});

test("an error of a commit names each offset", () => {
  expect(new AdminError('commit for group "g":', [{ item: "t-0 at offset 4", error: "INVALID_GROUP_ID", message: "bad" }]).message).toBe(
    'Cannot commit for group "g": t-0 at offset 4: bad [INVALID_GROUP_ID]',
  );
});
