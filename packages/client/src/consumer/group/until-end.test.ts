import { silentLogger } from "@ottla/runtime";
import { describe, expect, test } from "vitest";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { GroupConsumerOptions } from "../options.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";
import { committed, member, type TestMember } from "./group.test.kit.ts";

const job = (cluster: FakeCluster, options: Partial<GroupConsumerOptions> & { workMs?: number } = {}): TestMember =>
  member(cluster, { until: "end", ...options });

describe("a group member with until: end", () => {
  test("does not end before the other members have processed their partitions", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    await fill(cluster, "t", numbers(20));
    const first = job(cluster, { workMs: 1_000 });
    await cluster.clock.advance(3_000);
    const second = job(cluster);
    let ended = false;
    void second.running.then(() => (ended = true));
    await cluster.clock.advance(5_000);
    expect(ended).toBe(false);
    await cluster.run(Promise.all([first.running, second.running]));
    expect([...first.processed, ...second.processed].toSorted()).toEqual(
      numbers(20)
        .map((value) => `0:${value}`)
        .toSorted(),
    );
  });

  test("takes over the remaining records of a member that closes or dies first", { tags: "slow" }, async () => {
    for (const end of ["close", "die"]) {
      await using cluster = await FakeCluster.start();
      cluster.addTopic("t", 2);
      for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", numbers(20), { partition });
      const first = job(cluster, { workMs: 1_000 });
      await cluster.clock.advance(3_500);
      const [id] = cluster.membership.memberIds("g");
      if (end === "close") void first.consumer.close();
      else cluster.membership.onHeartbeat = ({ memberId }) => (memberId === id ? "COORDINATOR_NOT_AVAILABLE" : undefined);
      const second = job(cluster);
      await cluster.run(second.running, 120_000);
      expect(committed(cluster)).toEqual([20, 20]);
      expect(new Set([...first.processed, ...second.processed]).size).toBe(40);
    }
  });

  test("ends when the records that were there are processed, also with empty partitions, several topics and callbacks at the same time", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 3);
    cluster.addTopic("other");
    await fill(cluster, "t", numbers(10), { partition: 1 });
    await fill(cluster, "other", numbers(10));
    for (const topics of [["t", "other"], /./]) {
      const consumer = cluster.client().consumer({ group: String(topics), topics, until: "end" });
      const seen: number[] = [];
      await cluster.run(consumer.run({ concurrency: 4, eachRecord: ({ offset }) => void seen.push(offset) }));
      expect(seen.length).toBe(20);
    }
  });

  test("ends with autoCommit: false before anything is committed, and the application can commit afterwards", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    await fill(cluster, "t", numbers(5));
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"], until: "end", autoCommit: false });
    expect(await read(cluster, consumer)).toEqual(numbers(5));
    await cluster.run(consumer.commit());
    expect(committed(cluster)).toEqual([5, 0]);
  });

  test("ends once each record is committed, even if only markers and aborted records follow the last one", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    const producer = cluster.client().producer({ transactionalId: "p" });
    for (const isAborted of [false, true]) {
      const transaction = producer.transaction(async (tx) => {
        await tx.sendAll(
          "t",
          [0, 1].map((partition) => ({ value: String(isAborted), partition })),
        );
        if (isAborted) throw new Error("aborted");
      });
      await cluster.run(transaction.catch(() => {}));
    }
    const members = [1, 2].map(() => {
      const consumer = cluster
        .client()
        .consumer({ group: "g", topics: ["t"], until: "end", autoCommit: false, rebalanceTimeoutMs: 60_000 });
      return consumer.run({ eachRecord: ({ topic, partition, offset }) => consumer.commit([{ topic, partition, offset: offset + 1 }]) });
    });
    await cluster.run(Promise.all(members), 50_000);
    expect(committed(cluster)).toEqual([1, 1]);
  });

  test("fails with advice if all members wait for each other because they commit only at the end", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", numbers(5), { partition });
    const options = { autoCommit: false, rebalanceTimeoutMs: 60_000 };
    const [first] = [job(cluster, options), job(cluster, options)];
    expect((await failure(cluster, first.running)).message).toMatch(
      /^Cannot read group "g" until the end: the other members have committed nothing for 60000 ms \(rebalanceTimeoutMs\), and t-1 from offset 0 to 5 is left; with autoCommit: false, commit while you read, not after it$/,
    );
  });

  test("does not wait for a topic that was deleted meanwhile", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    cluster.addTopic("other");
    await fill(cluster, "other", numbers(5));
    const { running } = job(cluster, { topics: ["t", "other"], workMs: 1_000 });
    await cluster.clock.advance(1_500);
    cluster.topics.delete("other");
    cluster.membership.rebalance("g");
    await cluster.run(running, 300_000);
  });

  test("fails when a topic is missing, and names it", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const client = cluster.client({ logger: silentLogger });
    const run = (topics: string[] | RegExp) =>
      failure(cluster, client.consumer({ group: "g", topics, until: "end" }).run({ eachRecord: () => {} }));
    expect((await run(["t", "oders"])).message).toMatch(/^Cannot consume "oders": there is no topic "oders"; check the name/);
    expect((await run(/oders/)).message).toBe("Cannot consume /oders/ until the end: no topic name matches");
  });
});

test.each([{ assign: ["t"] }, { topics: ["t"] }])(
  "records that arrive after the end offset are left for the group's next run (%o)",
  async (what) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(5));
    const next = () => cluster.client().consumer({ group: "g", until: "end", offsetReset: "earliest", ...what } as GroupConsumerOptions);
    const first = next();
    first.pause();
    await cluster.run(first.assignment());
    await fill(cluster, "t", numbers(5, 5));
    first.resume();
    expect(await read(cluster, first)).toEqual(numbers(5));
    await cluster.run(first.close());
    expect(await read(cluster, next())).toEqual(numbers(5, 5));
  },
);
