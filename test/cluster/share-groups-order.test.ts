import { afterEach, beforeEach, expect, test } from "vitest";
import { IDS, cluster as startCluster } from "./three-nodes.test.kit.ts";

let cluster: Awaited<ReturnType<typeof startCluster>>;

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);

beforeEach(async () => {
  cluster = await startCluster();
  await run(cluster.ottla.admin().createTopic({ name: "jobs", partitions: 1 }));
});

afterEach(() => cluster[Symbol.asyncDispose]());

/** Sends three jobs of one key, and starts a worker whose jobs last until the test finishes them. */
async function begin(): Promise<{ readonly begun: number[]; finish(): void; close(): Promise<unknown> }> {
  const { ottla, clock } = cluster;
  const producer = ottla.producer({ lingerMs: 0 });
  for (const value of ["a", "b", "c"]) await run(producer.send("jobs", { key: "ann", value }));
  const begun: number[] = [];
  const ends: (() => void)[] = [];
  const consumer = ottla.consumer({ shareGroup: "workers", topics: ["jobs"] });
  const running = consumer.run({
    concurrency: 10,
    order: "key",
    eachRecord({ offset }) {
      begun.push(offset);
      return new Promise<void>((resolve) => void ends.push(resolve));
    },
  });
  await clock.advance(1_000);
  const finish = (): void => ends.splice(0).forEach((end) => end());
  return {
    begun,
    finish,
    close() {
      finish();
      return run(Promise.all([consumer.close(), running]));
    },
  };
}

test("the next job of a key begins as soon as the controllers have committed that the one before is done", async () => {
  const worker = await begin();
  cluster.slow(200);
  worker.finish();
  await cluster.clock.advance(100);
  const early = [...worker.begun];
  // The fetch that waits would end by itself after ten seconds.
  await cluster.clock.advance(1_000);
  const late = [...worker.begun];
  await worker.close();
  expect([early, late]).toEqual([[0], [0, 1]]);
});

test("the jobs of a key stay in order when their leader is cut off from the controllers and replaced", async () => {
  const worker = await begin();
  const [topic] = await run(cluster.ottla.admin().describeTopics(["jobs"]));
  const leader = topic?.partitions[0]?.leader ?? -1;
  cluster.separate(leader);
  for (let count = 0; count < 60; count++) {
    worker.finish();
    await cluster.clock.advance(1_000);
  }
  for (const nodeId of IDS) cluster.heal(nodeId);
  await worker.close();
  expect(worker.begun).toEqual([0, 1, 2]);
});
