import type { Consumer } from "kafkajs";
import { expect, test } from "vitest";
import { libraries, type Scene, useBoth } from "./both.ts";
import { collect, orderOf, payloadsOf, subscriber, until, untilCommitted } from "./consuming.ts";

const { onBoth, onOttla } = useBoth();
const ONE_RETRY = { retries: 1, initialRetryTime: 100 };
const EXCEEDED = { name: "KafkaJSNumberOfRetriesExceeded", retriable: false };
const failing = { eachMessage: (): Promise<never> => Promise.reject(new Error("always")) };

/** kafkajs may crash with "write after end" if it connects right after a disconnect, so it gets a new consumer. */
function reconnected(scene: Scene, consumer: Consumer): Promise<Consumer> {
  return scene.library === libraries.ottla ? scene.connect(consumer) : subscriber(scene, `${scene.prefix}t`);
}

test.concurrent("a retry gets the bytes as they were sent", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    const consumer = await subscriber(scene, topic);
    let calls = 0;
    const seen = await collect(consumer, {
      async eachMessage({ message }) {
        message.value?.fill("x");
        if (++calls === 1) throw new Error("once");
      },
    });
    await untilCommitted(scene, { "t-0": 1 });
    return seen;
  });
  expect(result).toEqual(["0:0", "0:0"]);
});

test.concurrent.for([
  ["is not set", {}],
  ["agrees", { restartOnFailure: async (): Promise<boolean> => true }],
  ["throws", { restartOnFailure: failing.eachMessage }],
] as const)("after its retries the consumer restarts if restartOnFailure %s", async ([, retry]) => {
  const result = await onBoth(async (scene) => {
    const consumer = await subscriber(scene, await scene.topic("t", { records: 2 }), { retry: { ...ONE_RETRY, ...retry } });
    const order = orderOf(consumer, ["CONNECT", "GROUP_JOIN", "STOP", "DISCONNECT", "CRASH"]);
    const crashes = payloadsOf(consumer, "CRASH");
    const seen = await collect(consumer, {
      async eachMessage({ message }) {
        if (message.offset === "1" && crashes.length === 0) throw new Error("not yet");
      },
    });
    await untilCommitted(scene, { "t-0": 2 });
    // kafkajs may crash once more when it reconnects.
    return { seen: seen.slice(0, 4), order: [...order.slice(0, 5), ...order.slice(-2)], crashes: crashes.slice(0, 1) };
  });
  expect(result).toEqual({
    seen: ["0:0", "0:1", "0:1", "0:1"],
    order: ["CONNECT", "GROUP_JOIN", "STOP", "DISCONNECT", "CRASH", "CONNECT", "GROUP_JOIN"],
    crashes: [{ error: EXCEEDED, groupId: "group", restart: true }],
  });
});

test.concurrent("restartOnFailure gets the error and may decline, and the program may run again", async () => {
  const result = await onBoth(async (scene) => {
    const asked: unknown[] = [];
    const restartOnFailure = async (error: Error): Promise<boolean> => {
      asked.push(error, error.message, String(error.cause), Reflect.get(error, "retryCount"));
      return false;
    };
    const consumer = await subscriber(scene, await scene.topic("t", { records: 1 }), { retry: { ...ONE_RETRY, restartOnFailure } });
    const crashes = payloadsOf(consumer, "CRASH");
    await collect(consumer, failing);
    await until(() => crashes.length, 1);
    const seen = await collect(await reconnected(scene, consumer));
    await untilCommitted(scene, { "t-0": 1 });
    return { asked, crashes, seen };
  });
  expect(result).toMatchObject({ asked: [EXCEEDED, "always", "Error: always", 1], crashes: [{ restart: false }], seen: ["0:0"] });
});

test.concurrent.for([new TypeError("a bug"), Object.assign(new Error("not retriable"), { retriable: false })])(
  "%s is neither retried nor followed by a restart",
  async (thrown) => {
    const result = await onBoth(async (scene) => {
      const topic = await scene.topic("t", { records: 1 });
      const consumer = await subscriber(scene, topic);
      const crashes = payloadsOf<{ error: Error }>(consumer, "CRASH");
      const seen = await collect(consumer, { eachMessage: () => Promise.reject(thrown) });
      await until(() => crashes.length, 1);
      return { seen, crashes, hasCause: crashes[0]?.error.cause === thrown, committed: await scene.committed() };
    });
    expect(result).toMatchObject({
      seen: ["0:0"],
      crashes: [{ error: { name: "KafkaJSNonRetriableError" }, restart: false }],
      hasCause: true,
    });
  },
);

test.concurrent("retries that take longer than rebalanceTimeout end in a crash, without a rebalance", async () => {
  const result = await onOttla(async (scene) => {
    const retry = { retries: 1, initialRetryTime: 2_500, restartOnFailure: async () => false };
    const consumer = await subscriber(scene, await scene.topic("t", { records: 1 }), { rebalanceTimeout: 1_500, retry });
    const order = orderOf(consumer, ["GROUP_JOIN", "CRASH"]);
    await collect(consumer, failing);
    await until(() => order.length > 1);
    return order;
  });
  expect(result).toEqual(["GROUP_JOIN", "CRASH"]);
});

test.concurrent("run resolves after a crash if the join is rejected", async () => {
  const result = await onBoth(async (scene) => {
    const consumer = await subscriber(scene, await scene.topic("t"), { sessionTimeout: 3_600_000 });
    const crashes = payloadsOf(consumer, "CRASH");
    await collect(consumer);
    return crashes;
  });
  expect(result).toMatchObject([{ error: { type: "INVALID_SESSION_TIMEOUT" }, restart: false }]);
});

test.concurrent("a second run has no effect", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    const consumer = await subscriber(scene, topic);
    const seen = await Promise.all([collect(consumer), collect(consumer)]);
    await untilCommitted(scene, { "t-0": 1 });
    return seen;
  });
  expect(result).toEqual([["0:0"], []]);
});

test.concurrent.for(["stop", "disconnect"] as const)("%s waits for the callback, commits it and leaves the group", async (end) => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    let isEnding = false;
    const seen = await collect(consumer, { eachMessage: () => until(() => isEnding) });
    await until(() => seen.length, 1);
    isEnding = true;
    await consumer[end]();
    const committed = await scene.committed();
    const next = end === "stop" ? consumer : await reconnected(scene, consumer);
    const { state } = await next.describeGroup();
    const rest = await collect(next);
    await untilCommitted(scene, { "t-0": 3 });
    return { seen, committed, state, rest };
  });
  expect(result).toEqual({ seen: ["0:0"], committed: { "t-0": 1 }, state: "Empty", rest: ["0:1", "0:2"] });
});

test.concurrent.for([
  ["stop", 1],
  ["disconnect", 2],
] as const)("a callback may await %s, subscribe and run again, with concurrency %i", async ([end, partitionsConsumedConcurrently]) => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 2 });
    const consumer = await subscriber(scene, topic);
    const other = await scene.topic("u", { records: 1 });
    let rest: string[] = [];
    const seen = await collect(consumer, {
      partitionsConsumedConcurrently,
      async eachMessage() {
        await consumer[end]();
        await consumer.connect();
        await consumer.subscribe({ topic: other, fromBeginning: true });
        rest = await collect(consumer);
      },
    });
    await untilCommitted(scene, { "t-0": 2, "u-0": 1 });
    return [seen, rest.toSorted()];
  });
  expect(result).toEqual([["0:0"], ["0:0", "0:1"]]);
});

test.concurrent("pauses and seeks outlast a restart", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic, { retry: { retries: 0 } });
    const joins = payloadsOf(consumer, "GROUP_JOIN");
    consumer.on(consumer.events.CRASH, () => consumer.seek({ topic, partition: 0, offset: "2" }));
    const seen = await collect(consumer, {
      async eachMessage(payload) {
        if (joins.length > 1) return;
        payload.pause();
        throw new Error("once");
      },
    });
    await until(() => joins.length, 2);
    const paused = consumer.paused();
    consumer.resume([{ topic }]);
    await untilCommitted(scene, { "t-0": 3 });
    return { seen, paused };
  });
  expect(result).toEqual({ seen: ["0:0", "0:2"], paused: [{ topic: "t", partitions: [0] }] });
});
