import { delay, silentLogger } from "@ottla/runtime";
import { expect, test, vi } from "vitest";
import { ClosedError } from "../../errors.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";
import { Consumer } from "../consumer.ts";
import { committed, member } from "./group.test.kit.ts";

const JOB = { group: "g", topics: ["t"], until: "end", rebalanceTimeoutMs: 20_000 } as const;

test("members that start at different times process each record once, and all leave the group", { tags: "slow" }, async () => {
  for (let delayMs = 0; delayMs < 1_000; delayMs += 250) {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 4);
    for (let partition = 0; partition < 4; partition++) await fill(cluster, "t", numbers(10), { partition });
    const jobs = [member(cluster, { ...JOB, workMs: 200 })];
    await cluster.clock.advance(delayMs);
    jobs.push(member(cluster, { ...JOB, workMs: 200 }), member(cluster, { ...JOB, workMs: 150 }));
    await cluster.run(Promise.all(jobs.map(({ running }) => running)));
    const processed = jobs.flatMap((job) => job.processed);
    expect([processed.length, new Set(processed).size, committed(cluster)]).toEqual([40, 40, [10, 10, 10, 10]]);
    expect(cluster.membership.memberIds("g")).toEqual([]);
  }
});

test("a member that is assigned a partition with newer records after it has reached the end still leaves the group", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  for (const partition of [0, 1]) await fill(cluster, "t", ["old"], { partition });
  const consumer = cluster.client().consumer({ ...JOB, autoCommit: false });
  await cluster.run(consumer.assignment());
  const other = member(cluster);
  await cluster.clock.advance(10_000);
  const running = consumer.run({ concurrency: 2, eachRecord: () => delay(cluster.clock, 15_000) });
  await cluster.clock.advance(2_000);
  other.consumer.pause();
  for (const partition of [0, 1]) await fill(cluster, "t", ["new"], { partition });
  await cluster.run(other.consumer.close());
  await cluster.run(running.then(() => consumer.commit()));
  expect([committed(cluster), cluster.membership.memberIds("g")]).toEqual([[1, 1], []]);
});

test("a finished member that is read again after rebalanceTimeoutMs gets the new records", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const consumer = cluster.client().consumer(JOB);
  for (const from of [0, 2, 4]) {
    await fill(cluster, "t", numbers(2, from));
    await cluster.clock.advance(15_000);
    if (from > 0) expect(await read(cluster, consumer)).toEqual([]);
    await cluster.clock.advance(15_000);
    expect([await read(cluster, consumer), cluster.membership.memberIds("g")]).toEqual([numbers(2, from), []]);
  }
});

test("a finished member that never commits is freed after rebalanceTimeoutMs, and its next loop gets the records again", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(2));
  const ottla = cluster.client({ logger: silentLogger });
  const consumer = ottla.consumer({ ...JOB, autoCommit: false });
  for (let loop = 0; loop < 2; loop++) {
    expect(await read(cluster, consumer)).toEqual(numbers(2));
    await cluster.clock.advance(40_000);
  }
  // The client closes the consumers that it still holds.
  using dispose = vi.spyOn(Consumer.prototype, Symbol.asyncDispose);
  await cluster.run(ottla.close());
  expect(dispose).not.toHaveBeenCalled();
});

test.each([JOB, { assign: ["t"], until: "end" } as const])("reading a finished consumer of a closed client fails (%o)", async (options) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const ottla = cluster.client();
  const consumer = "assign" in options ? ottla.consumer(options) : ottla.consumer(options);
  await read(cluster, consumer);
  await cluster.run(ottla.close());
  await expect(consumer.run({ eachRecord: () => {} })).rejects.toThrow(ClosedError);
  await expect(read(cluster, consumer)).rejects.toThrow(ClosedError);
});
