// The events on which health checks and supervisors rely.
import { startCluster } from "@ottla/test";
import type { Offsets } from "kafkajs";
import { expect, test } from "vitest";
import { libraries, Scene, useBoth } from "./both.ts";
import { append, collect, orderOf, payloadsOf, subscriber, until, untilCommitted, watchPartitions } from "./consuming.ts";
import { Switch } from "./switch.ts";

const { onBoth } = useBoth();

test.concurrent.for(["stop", "disconnect"] as const)("%s in a listener of CRASH does not cancel the restart", async (end) => {
  const result = await onBoth(async (scene) => {
    const consumer = await subscriber(scene, await scene.topic("t", { records: 1 }), { retry: { retries: 1, initialRetryTime: 100 } });
    const crashes = payloadsOf(consumer, "CRASH");
    consumer.on(consumer.events.CRASH, () => void consumer[end]());
    await collect(consumer, { eachMessage: () => (crashes.length === 0 ? Promise.reject(new Error("not yet")) : Promise.resolve()) });
    await untilCommitted(scene, { "t-0": 1 });
    return crashes[0];
  });
  expect(result).toMatchObject({ restart: true });
});

test.concurrent("FETCH continues for a member without partitions, and for one that has paused all", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t");
    const consumers = [await subscriber(scene, topic), await subscriber(scene, topic)];
    const partitions = consumers.map((consumer) => watchPartitions(consumer, topic));
    await Promise.all(consumers.map((consumer) => collect(consumer)));
    await until(() => new Set(partitions.map((read) => read()?.length)), new Set([0, 1]));
    for (const consumer of consumers) consumer.pause([{ topic }]);
    const fetches = consumers.map((consumer) => payloadsOf(consumer, "FETCH"));
    await until(() => fetches.every(({ length }) => length > 5));
    return fetches.map((each) => [each[5]?.["numberOfBatches"], /^\d+$/.test(String(each[5]?.["nodeId"]))]);
  });
  expect(result).toEqual([
    [0, true],
    [0, true],
  ]);
});

test.concurrent("FETCH comes between the batches of a broker, and not during a slow callback", async () => {
  await using cluster = await startCluster();
  for (const library of Object.values(libraries)) {
    await using scene = new Scene(library, cluster.kafkaBootstrap);
    const topic = await scene.topic("t", { records: 1 });
    const consumer = await subscriber(scene, topic);
    const order = orderOf(consumer, ["FETCH_START", "FETCH", "START_BATCH_PROCESS", "END_BATCH_PROCESS"]);
    const heartbeats = payloadsOf(consumer, "HEARTBEAT");
    await collect(consumer, {
      async eachMessage(payload) {
        if (payload.message.offset === "0") await append(scene, topic, ["next"]);
        heartbeats.length = 0;
        await until(() => payload.heartbeat().then(() => heartbeats.length >= 3));
      },
    });
    const round = ["START_BATCH_PROCESS", "END_BATCH_PROCESS", "FETCH_START", "FETCH"];
    const fromFirstBatch = (): string[] => order.slice(order.indexOf("START_BATCH_PROCESS"));
    await until(() => fromFirstBatch().length >= 8);
    expect(fromFirstBatch().slice(0, 8)).toEqual([...round, ...round]);
  }
});

test.concurrent.for(["kafkajs", "ottla"] as const)("an idle consumer of %s emits CRASH in a total outage, and recovers", async (name) => {
  await using cluster = await startCluster();
  await using scene = new Scene(libraries[name], cluster.kafkaBootstrap);
  const topic = await scene.topic("t", { records: 1 });
  const kafka = scene.kafka({ retry: { retries: 2, initialRetryTime: 50 } });
  const consumer = await scene.connect(
    kafka.consumer({ groupId: scene.group, sessionTimeout: 6_000, heartbeatInterval: 100, maxWaitTimeInMs: 50 }),
  );
  await consumer.subscribe({ topic, fromBeginning: true });
  const seen = await collect(consumer);
  await untilCommitted(scene, { "t-0": 1 });
  const crashes = payloadsOf(consumer, "CRASH");
  const broker = cluster.broker(await cluster.leaderOf(topic).id);
  await broker.kill();
  await until(() => crashes.length > 0);
  expect(crashes[0]).toMatchObject({ restart: true });
  await broker.start();
  await append(scene, topic, ["after"]);
  await until(() => seen, ["0:0", "after"]);
});

test.concurrent.for(["at once", "after a crash"])("a consumer drops its offsets and seeks if its cluster is replaced %s", async (when) => {
  await using first = await startCluster();
  await using second = await startCluster();
  await using scene = new Scene(libraries.ottla, second.kafkaBootstrap);
  const topic = await scene.topic("t", { partitions: 2, records: 2 });
  await using old = new Scene(libraries.ottla, first.kafkaBootstrap);
  await old.native.admin().createTopic({ name: topic, partitions: 1 });
  await append(old, topic, ["old"]);
  const address = new Switch();
  await address.leadTo(old.brokers);
  const kafka = scene.kafka({ socketFactory: address.socketFactory, retry: { retries: when === "at once" ? 5 : 0 } });
  const consumer = await scene.connect(kafka.consumer({ groupId: scene.group }));
  const [crashes, commits] = [payloadsOf(consumer, "CRASH"), payloadsOf(consumer, "COMMIT_OFFSETS")];
  await consumer.subscribe({ topic, fromBeginning: true });
  const seen = await collect(consumer);
  await until(() => seen.length > 0 && commits.length > 0);
  consumer.seek({ topic, partition: 1, offset: "1" });
  if (when === "after a crash") await address.leadTo([]).then(() => until(() => crashes.length > 0));
  await address.leadTo(scene.brokers);
  await untilCommitted(scene, { "t-0": 2, "t-1": 2 });
  expect([seen.toSorted(), crashes.length > 0]).toEqual([["0:0", "0:1", "1:0", "1:1", "old"], when === "after a crash"]);
});

test.concurrent("a transaction does not commit the offset of a replaced cluster's message in the new cluster", async () => {
  await using first = await startCluster();
  await using second = await startCluster();
  await using scene = new Scene(libraries.ottla, second.kafkaBootstrap);
  const topic = await scene.topic("t", { records: 2 });
  await using old = new Scene(libraries.ottla, first.kafkaBootstrap);
  await old.native.admin().createTopic({ name: topic, partitions: 1 });
  await append(old, topic, ["old"]);
  const address = new Switch();
  await address.leadTo(old.brokers);
  const kafka = scene.kafka({ socketFactory: address.socketFactory });
  const producer = await scene.connect(kafka.producer({ transactionalId: topic }));
  const consumer = await scene.connect(kafka.consumer({ groupId: scene.group }));
  await consumer.subscribe({ topic, fromBeginning: true });
  const seen = await collect(consumer, {
    autoCommit: false,
    async eachMessage({ partition, message }) {
      if (String(message.value) === "old") await address.leadTo(scene.brokers);
      const transaction = await producer.transaction();
      const topics = [{ topic, partitions: [{ partition, offset: `${Number(message.offset) + 1}` }] }];
      await transaction.sendOffsets({ consumerGroupId: scene.group, topics }).then(transaction.commit, transaction.abort);
    },
  });
  await untilCommitted(scene, { "t-0": 2 });
  expect(seen).toEqual(["old", "0:0", "0:1"]);
});

test.concurrent("each of several concurrent calls of commitOffsets has its event", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 3 });
    const consumer = await subscriber(scene, topic);
    await collect(consumer, { autoCommit: false });
    const commits = payloadsOf<Offsets>(consumer, "COMMIT_OFFSETS");
    await Promise.all(["1", "2", "3"].map((offset) => consumer.commitOffsets([{ topic, partition: 0, offset }])));
    return commits.map(({ topics }) => Number(topics[0]?.partitions[0]?.offset)).toSorted((one, other) => one - other);
  });
  expect(result).toEqual([1, 2, 3]);
});

test.concurrent("FETCH of a paused member ends while no broker can be reached", async () => {
  await using cluster = await startCluster();
  await using scene = new Scene(libraries.ottla, cluster.kafkaBootstrap);
  const topic = await scene.topic("t");
  const address = new Switch();
  await address.leadTo(scene.brokers);
  let connectsSinceFetch = 0;
  const kafka = scene.kafka({
    retry: { retries: 1_000 },
    socketFactory(options) {
      connectsSinceFetch++;
      return address.socketFactory(options);
    },
  });
  const consumer = await scene.connect(
    kafka.consumer({ groupId: scene.group, sessionTimeout: 300_000, heartbeatInterval: 100, maxWaitTimeInMs: 10 }),
  );
  consumer.on(consumer.events.FETCH, () => void (connectsSinceFetch = 0));
  await consumer.subscribe({ topic });
  await collect(consumer);
  consumer.pause([{ topic }]);
  await until(() => connectsSinceFetch, 0);
  await address.leadTo([]);
  await until(() => connectsSinceFetch >= 6);
  await address.leadTo(scene.brokers);
  await until(() => connectsSinceFetch, 0);
});
