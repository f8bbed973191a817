import { describe, expect, test } from "vitest";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

/** A topic with 30 records, each in a batch of its own. */
async function filled(): Promise<FakeCluster> {
  const cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(30), { batchBytes: 1 });
  return cluster;
}

describe("when the cluster has lost records that were read", () => {
  test.each([
    ["a shorter log", ["new 20", "new 21"]],
    ["a log that has grown beyond them", numbers(20).map((n) => `new ${n}`)],
  ])("a consumer continues at the offset where the logs diverge, in %s", async (_, values) => {
    await using cluster = await filled();
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    expect(await read(cluster, consumer, 30)).toEqual(numbers(30));
    cluster.partition("t").lose(20);
    await fill(cluster, "t", values);
    expect(await read(cluster, consumer, values.length)).toEqual(values);
  });

  test.each([{}, { until: "end" }] as const)("a group's next consumer with %o starts where the logs diverge", async (options) => {
    await using cluster = await filled();
    const open = () => cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", ...options });
    const first = open();
    expect(await read(cluster, first, 30)).toEqual(numbers(30));
    await cluster.run(first.close());
    cluster.partition("t").lose(20);
    await fill(cluster, "t", ["a", "b"]);
    expect(await read(cluster, open(), 2)).toEqual(["a", "b"]);
  });

  test("a consumer continues from its group's offset if the log lacks the epoch of that offset", async () => {
    await using cluster = await filled();
    const open = () => cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", until: "end" });
    const first = open();
    expect(await read(cluster, first)).toEqual(numbers(30));
    await cluster.run(first.close());
    cluster.partition("t").lose(30);
    cluster.partition("t").divergesAt = (offset, lastEpoch) => (lastEpoch === 0 ? offset : undefined);
    await fill(cluster, "t", ["a", "b"]);
    expect(await read(cluster, open(), 2)).toEqual(["a", "b"]);
  });

  test("records that runExactlyOnce has processed and that are still in the log are not processed again", async () => {
    await using cluster = await filled();
    cluster.addTopic("results");
    const run = async () => {
      await using consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", until: "end" });
      await consumer.runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send("results", { value }) });
    };
    await cluster.run(run());
    cluster.partition("t").lose(20);
    await fill(cluster, "t", ["a", "b"]);
    await cluster.run(run());
    const results = cluster.client().consumer({ assign: [{ topic: "results", offset: "beginning" }], until: "end" });
    expect(await read(cluster, results)).toEqual([...numbers(30), "a", "b"]);
  });

  test("records that were fetched before and are still there are delivered", async () => {
    await using cluster = await filled();
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    expect(await read(cluster, consumer, 10)).toEqual(numbers(10));
    cluster.partition("t").lose(20);
    await fill(cluster, "t", ["a", "b"]);
    await cluster.run(new Promise<void>((resolve) => cluster.clock.after(1_000, resolve)));
    expect(await read(cluster, consumer, 12)).toEqual([...numbers(10, 10), "a", "b"]);
  });

  test("a consumer with offsetReset none fails, and continues after a seek", async () => {
    await using cluster = await filled();
    const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset: 0 }], offsetReset: "none" });
    await read(cluster, consumer, 30);
    cluster.partition("t").lose(20);
    await fill(cluster, "t", ["a", "b"]);
    const error = await failure(cluster, consumer.run({ eachRecord: () => {} }));
    expect(error.message).toBe(
      "Cannot consume t-0 from offset 30: the cluster has lost records that were already read, from offset 20 on, and offsetReset is none; seek to offset 20 to read the records that replaced them, or set offsetReset to earliest or latest",
    );
    await cluster.run(consumer.seek({ topic: "t", partition: 0 }, 20));
    expect(await read(cluster, consumer, 2)).toEqual(["a", "b"]);
  });
});

describe.each([5, 10, 15])("when a second unclean election takes back the %i records of the first", (count) => {
  /** Returns a consumer that has read 20 records that stay, and those that are taken back. */
  async function afterElections(cluster: FakeCluster, offsetReset: "earliest" | "none") {
    const firstReplica = cluster.partition("t").copy();
    cluster.partition("t").lose(20);
    await fill(cluster, "t", numbers(count, 100));
    const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset: 0 }], offsetReset });
    await read(cluster, consumer, 20 + count);
    cluster.partition("t").returnTo(firstReplica);
    await fill(cluster, "t", numbers(20, 30));
    return consumer;
  }

  test("a consumer reads all records that have replaced them", async () => {
    await using cluster = await filled();
    expect(await read(cluster, await afterElections(cluster, "earliest"), 15)).toEqual(numbers(15, 20));
  });

  test("a consumer with offsetReset none fails", async () => {
    await using cluster = await filled();
    await expect(read(cluster, await afterElections(cluster, "none"), 1)).rejects.toThrow("has lost records that were already read");
  });

  test("hasHistory is false for the records that were taken back, and true for those before them", async () => {
    await using cluster = await filled();
    await afterElections(cluster, "earliest");
    const admin = cluster.client().admin();
    const has = (leaderEpoch: number, endOffset: number) =>
      cluster.run(admin.hasHistory({ topic: "t", partition: 0, leaderEpoch, endOffset }));
    expect([await has(0, 20), await has(1, 20 + count)]).toEqual([true, false]);
  });
});
