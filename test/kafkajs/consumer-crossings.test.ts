import { expect, test } from "vitest";
import { libraries, outcomeOf, Scene, useBoth } from "./both.ts";
import { append, collect, someHeartbeats, subscriber, until, untilCommitted } from "./consuming.ts";

const { onBoth, onOttla } = useBoth();

test.concurrent.for([
  [false, ["0:0", "plain", "committed"]],
  [true, ["0:0", "aborted", "plain", "committed"]],
] as const)("with readUncommitted: %s, open and aborted transactions give %j", async ([readUncommitted, expected]) => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    const consumer = await subscriber(scene, topic, { readUncommitted });
    const seen = await collect(consumer);
    await using producer = scene.native.producer({ transactionalId: scene.group });
    let whileOpen = 0;
    await outcomeOf(() =>
      producer.transaction(async (transaction) => {
        await transaction.send(topic, { value: "aborted" });
        await append(scene, topic, ["plain"]);
        await untilCommitted(scene, { "t-0": readUncommitted ? 3 : 1 });
        await someHeartbeats(consumer);
        whileOpen = seen.length;
        throw new Error("abort");
      }),
    );
    await producer.transaction((transaction) => transaction.send(topic, { value: "committed" }));
    await until(() => seen.at(-1), "committed");
    // kafkajs does not always commit past a marker.
    if (scene.library === libraries.ottla) await untilCommitted(scene, { "t-0": 6 });
    return { seen, whileOpen };
  });
  expect(result).toEqual({ seen: expected, whileOpen: readUncommitted ? 3 : 1 });
});

test.concurrent("a committed offset that retention has passed continues at the beginning", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 4 });
    const consumer = await subscriber(scene, topic);
    await scene.native.admin().commitGroupOffsets(scene.group, [{ topic, partition: 0, offset: 1 }]);
    await scene.native.admin().deleteRecords([{ topic, partition: 0, before: 3 }]);
    const seen = await collect(consumer);
    await untilCommitted(scene, { "t-0": 4 });
    return seen;
  });
  expect(result).toEqual(["0:3"]);
});

test.concurrent("an added partition is read from its beginning", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    const consumer = await subscriber(scene, topic);
    await consumer.subscribe({ topic });
    const seen = await collect(consumer);
    await scene.native.admin().createPartitions(topic, 2);
    await until(() => outcomeOf(() => append(scene, topic, ["added"], 1).then(() => true)));
    await untilCommitted(scene, { "t-0": 1, "t-1": 1 });
    return seen;
  });
  expect(result).toEqual(["added"]);
});

test.concurrent("a topic that is created again is read from its beginning", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 2 });
    const seen = await collect(await subscriber(scene, topic, { allowAutoTopicCreation: false }));
    await untilCommitted(scene, { "t-0": 2 });
    await using other = new Scene(scene.library, scene.brokers);
    await other.native.admin().deleteTopics([topic]);
    await other.native.admin().createTopic({ name: topic, partitions: 1 });
    await append(other, topic, ["a", "b", "c"]);
    await until(() => seen.at(-1), "c");
    await untilCommitted(scene, { "t-0": 3 });
    return seen;
  });
  expect(result).toEqual(["0:0", "0:1", "a", "b", "c"]);
});

test.concurrent("a paused backlog holds up no other partition, and is complete afterwards", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { partitions: 2 });
    await append(
      scene,
      topic,
      Array.from({ length: 400 }, (_, at) => `${at}`.padEnd(10_000)),
    );
    const consumer = await subscriber(scene, topic);
    let resume: (() => void) | undefined;
    const seen = await collect(consumer, { eachMessage: async (payload) => void (resume ??= payload.pause()) });
    await untilCommitted(scene, { "t-0": 1 });
    await append(scene, topic, ["-1"], 1);
    await untilCommitted(scene, { "t-0": 1, "t-1": 1 });
    resume?.();
    await untilCommitted(scene, { "t-0": 400, "t-1": 1 });
    return seen.map(Number);
  });
  expect(result).toEqual([0, -1, ...Array.from({ length: 399 }, (_, at) => at + 1)]);
});

test.concurrent("a dead letter that was sent back to another group is skipped, and the offset moves past it", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    const seen = await collect(await subscriber(scene, topic));
    const copies = [scene.group, "other"].map((group) => ({ value: group, headers: { "ottla-only-for": `${topic} ${group}` } }));
    await scene.native.producer().sendAll(topic, copies);
    await untilCommitted(scene, { "t-0": 3 });
    return seen.map((value) => value.replace(scene.group, "own"));
  });
  expect(result).toEqual(["0:0", "own"]);
});
