import { expect, test } from "vitest";
import type { Consumer, EachBatchPayload, Offsets } from "kafkajs";
import { useBoth } from "./both.ts";
import { append, payloadsOf, someHeartbeats, subscriber, until, untilCommitted } from "./consuming.ts";

const { onBoth } = useBoth();

/** Runs the consumer. The result grows by the offsets of each batch. */
async function batchesOf(
  consumer: Consumer,
  config: object,
  callback: (payload: EachBatchPayload, call: number) => unknown,
): Promise<string[]> {
  const batches: string[] = [];
  await consumer.run({
    ...config,
    eachBatch: async (payload) => void (await callback(payload, batches.push(payload.batch.messages.map(({ offset }) => offset).join("")))),
  });
  return batches;
}

test.concurrent.for([{ maxBytesPerPartition: 1 }, { maxBytes: 1, maxBytesPerPartition: 1, minBytes: 0 }])(
  "batches that are limited by %j tell their offsets and lag",
  async (config) => {
    const result = await onBoth(async (scene) => {
      const topic = await scene.topic("t", { records: 2 });
      await append(scene, topic, ["last"]);
      const seen: unknown[] = [];
      await batchesOf(await subscriber(scene, topic, config), {}, ({ batch }) =>
        seen.push([
          batch.topic,
          batch.partition,
          batch.isEmpty(),
          batch.highWatermark,
          batch.firstOffset(),
          batch.lastOffset(),
          batch.offsetLag(),
          batch.offsetLagLow(),
        ]),
      );
      await untilCommitted(scene, { "t-0": 3 });
      return seen;
    });
    expect(result).toEqual([
      ["t", 0, false, "3", "0", "1", "1", "2"],
      ["t", 0, false, "3", "2", "2", "0", "0"],
    ]);
  },
);

test.concurrent.for([1, 2])("unresolved messages come again, with concurrency %i", async (partitionsConsumedConcurrently) => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 4 });
    const consumer = await subscriber(scene, topic);
    const resolved = ["1", "0", "2", "3"];
    const batches = await batchesOf(consumer, { eachBatchAutoResolve: false, partitionsConsumedConcurrently }, (payload) =>
      payload.resolveOffset(resolved.shift() ?? ""),
    );
    await untilCommitted(scene, { "t-0": 4 });
    return batches;
  });
  expect(result).toEqual(["0123", "23", "123", "3"]);
});

test.concurrent("a callback may leave a batch unresolved until it has grown", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 2 });
    const consumer = await subscriber(scene, topic);
    const batches = await batchesOf(
      consumer,
      { eachBatchAutoResolve: false },
      (payload) => payload.batch.messages.length === 3 && payload.resolveOffset("2"),
    );
    await until(() => batches.length > 0);
    await append(scene, topic, ["third"]);
    await untilCommitted(scene, { "t-0": 3 });
    return [...new Set(batches)];
  });
  expect(result).toEqual(["01", "012"]);
});

test.concurrent("what is resolved before a throw is committed", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    const committed: object[] = [];
    const batches = await batchesOf(consumer, {}, async (payload, call) => {
      committed.push(await scene.committed());
      if (call > 1) return;
      payload.resolveOffset("0");
      throw new Error("once");
    });
    await untilCommitted(scene, { "t-0": 3 });
    return { batches, committed };
  });
  expect(result).toEqual({ batches: ["012", "12"], committed: [{}, { "t-0": 1 }] });
});

test.concurrent("messages that a callback takes out of its batch are resolved too", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    const batches = await batchesOf(consumer, {}, ({ batch }) => batch.messages.splice(2));
    await untilCommitted(scene, { "t-0": 3 });
    return batches;
  });
  expect(result).toEqual(["012"]);
});

test.concurrent("a paused partition may be resolved after its callback", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    let finish: (() => void) | undefined;
    const batches = await batchesOf(consumer, { eachBatchAutoResolve: false }, (payload, call) => {
      if (call > 1) return payload.resolveOffset("2");
      const resume = payload.pause();
      finish = () => {
        payload.resolveOffset("1");
        resume();
      };
    });
    await until(() => batches.length, 1);
    await someHeartbeats(consumer);
    finish?.();
    await untilCommitted(scene, { "t-0": 3 });
    return batches;
  });
  expect(result).toEqual(["012", "2"]);
});

test.concurrent("commitOffsetsIfNecessary commits at the threshold or what it is given, and uncommittedOffsets has the rest", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 5 });
    const consumer = await subscriber(scene, topic);
    const seen: unknown[] = [];
    await batchesOf(consumer, { autoCommit: false, autoCommitThreshold: 2 }, async (payload) => {
      const step = async (resolved: string, given?: () => Offsets): Promise<void> => {
        payload.resolveOffset(resolved);
        await payload.commitOffsetsIfNecessary(given?.());
        seen.push([(await scene.committed())["t-0"], payload.uncommittedOffsets().topics[0]?.partitions[0]?.offset]);
      };
      await step("0");
      await step("1");
      await step("3", () => ({ topics: [{ topic, partitions: [{ partition: 0, offset: "3" }] }] }));
      await step("4", () => payload.uncommittedOffsets());
    });
    await until(() => seen.length, 4);
    return seen;
  });
  expect(result).toEqual([
    [null, "1"],
    [2, null],
    [3, "4"],
    [5, null],
  ]);
});

test.concurrent("isStale returns true after a seek, and isRunning returns false after a stop", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    const seen: boolean[][] = [];
    const stops = payloadsOf(consumer, "STOP");
    const batches = await batchesOf(consumer, {}, async (payload, call) => {
      await payload.heartbeat();
      if (call === 1) consumer.seek({ topic, partition: 0, offset: "1" });
      else void consumer.stop();
      seen.push([payload.isStale(), payload.isRunning()]);
    });
    await until(() => stops.length, 1);
    return { batches, seen, committed: await scene.committed() };
  });
  expect(result).toEqual({
    batches: ["012", "12"],
    seen: [
      [true, true],
      [false, false],
    ],
    committed: { "t-0": 3 },
  });
});

test.concurrent("the lag is 0 at the end of a partition that ends with a transaction", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 0 });
    const consumer = await subscriber(scene, topic);
    await using producer = scene.native.producer({ transactionalId: scene.group });
    await producer.transaction((transaction) => transaction.send(topic, { value: "a" }));
    const ends = payloadsOf(consumer, "END_BATCH_PROCESS");
    const seen: string[] = [];
    await batchesOf(consumer, {}, ({ batch }) => seen.push(batch.lastOffset(), batch.offsetLag()));
    await untilCommitted(scene, { "t-0": 2 });
    return [seen, ends.at(-1)?.["offsetLag"]];
  });
  expect(result).toEqual([["1", "0"], "0"]);
});

test.concurrent("a callback that empties its batch skips no later message", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 2 });
    await append(scene, topic, ["last"]);
    const batches = await batchesOf(await subscriber(scene, topic, { maxBytesPerPartition: 1 }), {}, ({ batch }) =>
      batch.messages.splice(0),
    );
    await untilCommitted(scene, { "t-0": 3 });
    return batches;
  });
  expect(result).toEqual(["01", "2"]);
});

test.concurrent("maxBytes bounds a batch, also if more has arrived during a slow callback", async () => {
  const largest = await onBoth(async (scene) => {
    const topic = await scene.topic("t");
    const producer = await scene.producer();
    for (let count = 0; count < 10; count++) await producer.send({ topic, messages: [{ value: "x".repeat(1_000) }] });
    const consumer = await subscriber(scene, topic, { maxBytes: 2_500 });
    const heartbeats = payloadsOf(consumer, "HEARTBEAT");
    const sizes: number[] = [];
    await consumer.run({
      async eachBatch(payload) {
        sizes.push(payload.batch.messages.length);
        await until(() => payload.heartbeat().then(() => heartbeats.length >= 5));
      },
    });
    await untilCommitted(scene, { "t-0": 10 });
    return Math.max(...sizes);
  });
  expect(largest).toBe(2);
});
