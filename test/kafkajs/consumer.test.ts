import { expect, test } from "vitest";
import type { Offsets } from "kafkajs";
import { libraries, outcomeOf, useBoth } from "./both.ts";
import { append, collect, orderOf, payloadsOf, someHeartbeats, subscriber, until, untilCommitted } from "./consuming.ts";

const { onBoth, onOttla } = useBoth();

test.concurrent("eachMessage gets every field of a message", async () => {
  const timestamp = `${Date.now() - 1_000}`;
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 0 });
    const consumer = await subscriber(scene, topic);
    const producer = await scene.producer();
    const messages = [
      { key: "k", value: "", timestamp, headers: { a: "1", b: ["2", "3"] } },
      { value: null, timestamp },
    ];
    const seen: object[] = [];
    await collect(consumer, {
      eachMessage: async (payload) => void seen.push({ ...payload, message: { ...payload.message, batchContext: undefined } }),
    });
    await producer.send({ topic, messages });
    await untilCommitted(scene, { "t-0": 2 });
    return seen;
  });
  expect(result).toMatchObject([
    {
      topic: "t",
      partition: 0,
      message: { offset: "0", key: "<k>", value: "<>", timestamp, headers: { a: "<1>", b: ["<2>", "<3>"] } },
    },
    { message: { offset: "1", key: null, value: null } },
  ]);
});

test.concurrent("subscriptions add up, by name and by pattern, each with its own fromBeginning", async () => {
  const result = await onBoth(async (scene) => {
    const [first, second] = await Promise.all([
      scene.topic("a", { records: 1 }),
      scene.topic("b", { records: 2 }),
      scene.topic("c", { records: 3 }),
    ]);
    const consumer = await subscriber(scene, first, { rackId: "east", metadataMaxAge: 1_000, maxInFlightRequests: 5 });
    await consumer.subscribe({ topic: new RegExp(`^${scene.prefix}B$`, "i") });
    const seen = await collect(consumer);
    await until(() => seen, ["0:0"]);
    if (scene.library === libraries.ottla) await untilCommitted(scene, { "a-0": 1, "b-0": 2 });
    await append(scene, second, ["new"]);
    await untilCommitted(scene, { "a-0": 1, "b-0": 3 });
    return seen;
  });
  expect(result).toEqual(["0:0", "new"]);
});

test.concurrent("a pattern reads no default dead-letter topic that it does not name", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    await scene.native.admin().createTopic({ name: `ottla-dead-letters-${topic}`, partitions: 1 });
    const consumer = await subscriber(scene, topic);
    await consumer.subscribe({ topic: new RegExp(topic), fromBeginning: true });
    const joins = payloadsOf<{ memberAssignment: object }>(consumer, "GROUP_JOIN");
    const seen = await collect(consumer);
    await until(() => seen, ["0:0"]);
    return Object.keys(joins[0]?.memberAssignment ?? {});
  });
  expect(result).toEqual(["t"]);
});

test.concurrent("a new group that starts at the end does not skip what arrives while it is stopped", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 2 });
    const consumer = await subscriber(scene, topic);
    await consumer.subscribe({ topic });
    await collect(consumer);
    await untilCommitted(scene, { "t-0": 2 });
    await consumer.stop();
    await append(scene, topic, ["new"]);
    const seen = await collect(consumer);
    await untilCommitted(scene, { "t-0": 3 });
    return seen;
  });
  expect(result).toEqual(["new"]);
});

test.concurrent("calls at the wrong time or with wrong arguments are rejected", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 0 });
    const consumer = await subscriber(scene, topic);
    const at = { topic, partition: 0, offset: "0" };
    const early = await Promise.all(
      [
        () => scene.kafka().consumer({ groupId: "" }),
        () => scene.kafka().consumer({ groupId: "g", heartbeatInterval: 9_000, sessionTimeout: 9_000 }),
        () => consumer.subscribe({} as never),
        () => consumer.subscribe({ topics: topic as never }),
        () => consumer.subscribe({ topics: [1 as never] }),
        () => consumer.on("nothing" as never, () => {}),
        () => consumer.seek(at),
        () => consumer.pause([{ topic }]),
        () => consumer.resume([{ topic }]),
        () => consumer.commitOffsets([at]),
      ].map(outcomeOf),
    );
    await collect(consumer);
    const running = await Promise.all(
      [
        () => consumer.subscribe({ topic }),
        () => consumer.seek({ ...at, topic: "" }),
        () => consumer.seek({ ...at, partition: Number.NaN }),
        () => consumer.seek({ ...at, offset: "-3" }),
        () => consumer.pause([{ topic, partitions: ["a" as never] }]),
        () => consumer.commitOffsets([{ ...at, offset: "-1" }]),
        () => consumer.commitOffsets([{ ...at, metadata: 1 as never }]),
      ].map(outcomeOf),
    );
    await consumer.stop();
    return [...early, ...running, await outcomeOf(() => consumer.seek(at))];
  });
  expect(result).toEqual(Array.from({ length: 18 }, () => ({ name: "KafkaJSNonRetriableError", retriable: false })));
});

test.concurrent("a missing topic is rejected without allowAutoTopicCreation", async () => {
  const result = await onBoth(async (scene) => {
    return await outcomeOf(() => subscriber(scene, `${scene.prefix}missing`, { allowAutoTopicCreation: false, retry: { retries: 1 } }));
  });
  expect(result).toMatchObject({ name: "KafkaJSProtocolError", type: "UNKNOWN_TOPIC_OR_PARTITION" });
});

test.concurrent("pauses of topics and partitions combine", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { partitions: 2, records: 1 });
    const consumer = await subscriber(scene, topic);
    const paused = [consumer.paused()];
    const running = collect(consumer);
    consumer.pause([{ topic }]);
    const seen = await running;
    paused.push(consumer.paused());
    consumer.resume([{ topic, partitions: [1] }]);
    paused.push(consumer.paused());
    await someHeartbeats(consumer);
    await untilCommitted(scene, { "t-1": 1 });
    consumer.resume([{ topic }]);
    await untilCommitted(scene, { "t-0": 1, "t-1": 1 });
    return { seen, paused: [...paused, consumer.paused()] };
  });
  expect(result).toEqual({
    seen: ["1:0", "0:0"],
    paused: [[], [{ topic: "t", partitions: [0, 1] }], [{ topic: "t", partitions: [0] }], []],
  });
});

test.concurrent("pause in eachMessage ends the batch, and the function that it returns resumes the partition", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    let resume: (() => void) | undefined;
    const seen = await collect(consumer, { eachMessage: async (payload) => void (resume ??= payload.pause()) });
    await someHeartbeats(consumer);
    await untilCommitted(scene, { "t-0": 1 });
    resume?.();
    await untilCommitted(scene, { "t-0": 3 });
    return seen;
  });
  expect(result).toEqual(["0:0", "0:1", "0:2"]);
});

test.concurrent.for([
  ["2", ["0:2"]],
  ["-2", ["0:0", "0:1", "0:2"]],
  ["99", ["0:0", "0:1", "0:2"]],
] as const)("a seek to %s before the join replaces the committed offset", async ([offset, expected]) => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    await scene.native.admin().commitGroupOffsets(scene.group, [{ topic, partition: 0, offset: 1 }]);
    const running = collect(consumer);
    consumer.seek({ topic, partition: 0, offset });
    await untilCommitted(scene, { "t-0": 3 });
    return await running;
  });
  expect(result).toEqual(expected);
});

test.concurrent.for([
  [{ autoCommit: true, fromBeginning: false }, ["new"]],
  [{ autoCommit: true, fromBeginning: true }, ["0:0", "0:1", "0:2", "new"]],
  [{ autoCommit: false, fromBeginning: false }, ["0:0", "0:1", "0:2", "new"]],
] as const)("with %j a seek to -1 gives %j", async ([{ autoCommit, fromBeginning }, expected]) => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    const fetches = payloadsOf(consumer, "FETCH");
    await consumer.subscribe({ topic, fromBeginning });
    await scene.native.admin().commitGroupOffsets(scene.group, [{ topic, partition: 0, offset: 1 }]);
    const running = collect(consumer, { autoCommit });
    consumer.seek({ topic, partition: 0, offset: "-1" });
    await until(() => fetches.length > 0);
    await append(scene, topic, ["new"]);
    await until(async () => (await running).at(-1), "new");
    return await running;
  });
  expect(result).toEqual(expected);
});

test.concurrent("a seek in a listener of GROUP_JOIN comes first, and is not committed without autoCommit", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    consumer.on(consumer.events.GROUP_JOIN, () => consumer.seek({ topic, partition: 0, offset: "2" }));
    const seen = await collect(consumer, { autoCommit: false });
    await until(() => seen.length > 0);
    await consumer.stop();
    return [seen, await scene.committed()];
  });
  expect(result).toEqual([["0:2"], {}]);
});

test.concurrent.for([
  [{}, ["5"]],
  [{ autoCommitThreshold: 2 }, ["2", "4", "5"]],
  [{ autoCommitInterval: 0 }, ["1", "2", "3", "4", "5"]],
  [{ autoCommitInterval: 3_600_000 }, ["5"]],
] as const)("with %j the commits are %j", async ([config, expected]) => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 5 });
    const consumer = await subscriber(scene, topic);
    const commits = payloadsOf<Offsets>(consumer, "COMMIT_OFFSETS");
    await collect(consumer, config);
    await until(() => commits.at(-1)?.topics[0]?.partitions[0]?.offset, "5");
    return commits.map(({ topics }) => topics);
  });
  expect(result).toEqual(expected.map((offset) => [{ topic: "t", partitions: [{ partition: "0", offset }] }]));
});

test.concurrent("commitOffsets stores any offset with its metadata, and does not move the consumer", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    const seen = await collect(consumer);
    await untilCommitted(scene, { "t-0": 3 });
    await someHeartbeats(consumer);
    const commits = payloadsOf<Offsets>(consumer, "COMMIT_OFFSETS");
    await consumer.commitOffsets([{ topic, partition: 0, offset: "1", metadata: "note" }]);
    await someHeartbeats(consumer);
    await consumer.stop();
    const stored = await scene.native.admin().fetchGroupOffsets(scene.group);
    return { seen, reported: commits.map(({ topics }) => topics), stored: stored.map(({ offset, metadata }) => [offset, metadata]) };
  });
  expect(result).toMatchObject({ seen: ["0:0", "0:1", "0:2"], stored: [[1, "note"]] });
});

test.concurrent("disconnect finishes the commits that were not awaited", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 20 });
    const consumer = await subscriber(scene, topic);
    const commits: Promise<unknown>[] = [];
    await collect(consumer, {
      autoCommit: false,
      async eachMessage({ message }) {
        const offset = `${Number(message.offset) + 1}`;
        if (commits.push(outcomeOf(() => consumer.commitOffsets([{ topic, partition: 0, offset }]))) === 20) void consumer.disconnect();
      },
    });
    await until(() => commits.length, 20);
    return [(await Promise.all(commits)).filter(Boolean), await scene.committed()];
  });
  expect(result).toEqual([[], { "t-0": 20 }]);
});

test.concurrent("partitionsConsumedConcurrently runs partitions side by side, each in order", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { partitions: 2, records: 2 });
    const consumer = await subscriber(scene, topic);
    const begun = new Set<number>();
    const seen = await collect(consumer, {
      partitionsConsumedConcurrently: 2,
      eachMessage: ({ partition }) => until(() => begun.add(partition).size, 2),
    });
    await until(() => seen.length, 4);
    return ["0", "1"].map((partition) => seen.filter((value) => value.startsWith(partition)));
  });
  expect(result).toEqual([
    ["0:0", "0:1"],
    ["1:0", "1:1"],
  ]);
});

test.concurrent("events come in order, with their fields", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 2 });
    await scene.committed();
    const consumer = scene.kafka().consumer({ groupId: scene.group, maxWaitTimeInMs: 50, heartbeatInterval: 100 });
    const order = orderOf(consumer, [
      "CONNECT",
      "GROUP_JOIN",
      "START_BATCH_PROCESS",
      "END_BATCH_PROCESS",
      "COMMIT_OFFSETS",
      "STOP",
      "DISCONNECT",
    ]);
    const names = [
      "START_BATCH_PROCESS",
      "END_BATCH_PROCESS",
      "GROUP_JOIN",
      "COMMIT_OFFSETS",
      "HEARTBEAT",
      "FETCH_START",
      "FETCH",
      "REQUEST",
    ] as const;
    const payloads = names.map((name) => payloadsOf(consumer, name));
    consumer.on(consumer.events.CONNECT, () => void order.push("a removed listener"))();
    await scene.connect(consumer);
    await consumer.subscribe({ topic, fromBeginning: true });
    await collect(consumer);
    await until(() => payloads.every((each) => each.length > 0));
    await consumer.disconnect();
    const types = payloads.map(([first = {}]) => Object.fromEntries(Object.entries(first).map(([key, value]) => [key, typeof value])));
    return { order, types, batches: payloads[0], events: consumer.events };
  });
  expect(result).toMatchObject({
    order: ["CONNECT", "CONNECT", "GROUP_JOIN", "START_BATCH_PROCESS", "END_BATCH_PROCESS", "COMMIT_OFFSETS", "STOP", "DISCONNECT"],
    batches: [{ batchSize: 2, firstOffset: "0", lastOffset: "1", highWatermark: "2", offsetLag: "0", offsetLagLow: "1" }],
  });
});
