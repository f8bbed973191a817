// These tests need the test kit, so they do not use ANY_KAFKA.
import { Ottla } from "@ottla/client";
import { startCluster } from "@ottla/test";
import { expect, test } from "vitest";
import { libraries, Scene } from "./both.ts";
import { append, collect, payloadsOf, subscriber, until, untilCommitted } from "./consuming.ts";

test.concurrent("a running consumer continues after a change of leader, an outage, failed commits and a reset", async () => {
  await using cluster = await startCluster({ brokers: 3 });
  await using scene = new Scene(libraries.ottla, cluster.kafkaBootstrap);
  const topic = await scene.topic("t", { records: 0 });
  const consumer = await subscriber(scene, topic);
  const crashes = payloadsOf(consumer, "CRASH");
  const seen = await collect(consumer);
  const passes = async (value: string): Promise<void> => {
    await append(scene, topic, [value]);
    await until(() => seen.at(-1), value);
    await cluster.caughtUp(scene.group, { timeoutMs: 60_000 });
  };
  await passes("first");
  const leader = cluster.broker(await cluster.leaderOf(topic).id);
  await leader.kill();
  await passes("leader");
  const controller = cluster.broker(await cluster.controller().id);
  await controller.kill();
  await Promise.all([leader.start(), controller.start()]);
  await passes("outage");
  await cluster.answer("OffsetCommit", "NOT_COORDINATOR", { times: 2 });
  await passes("commit");
  await cluster.reset();
  await passes("reset");
  expect({ seen, crashes }).toEqual({ seen: ["first", "leader", "outage", "commit", "reset"], crashes: [] });
});

test.concurrent("a compacted topic is read over its gaps, one message of a batch at a time", async () => {
  await using cluster = await startCluster();
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.admin().alterConfigs([{ resource: { broker: "default" }, set: { "log.cleaner.backoff.ms": "100" } }]);
  await using writer = new Scene(libraries.ottla, cluster.kafkaBootstrap);
  const topic = await writer.topic("t", {
    configs: { "cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0", "max.compaction.lag.ms": "1000" },
  });
  for (const keys of ["xaxbx", "x", "cx"])
    await cluster.send(
      topic,
      keys.split("").map((key) => ({ key, value: key })),
    );
  let end = 8;
  await until(async () => {
    // Only a write closes the segment.
    await cluster.send(topic, { key: "x", value: `${end++}` });
    return (await cluster.received(topic)).slice(0, 3).map(({ offset }) => offset);
  }, [1, 3, 6]);
  for (const library of Object.values(libraries)) {
    await using scene = new Scene(library, cluster.kafkaBootstrap);
    const consumer = await subscriber(scene, topic);
    const seen: string[] = [];
    await consumer.run({
      eachBatchAutoResolve: false,
      async eachBatch(payload) {
        const offset = payload.batch.messages[0]?.offset ?? "";
        seen.push(offset);
        payload.resolveOffset(offset);
      },
    });
    await untilCommitted(scene, { [`${topic}-0`]: end });
    expect([...seen.slice(0, 3), seen.at(-1)]).toEqual(["1", "3", "6", `${end - 1}`]);
  }
});

test.concurrent("a missing permission rejects subscribe, or crashes the consumer without a restart", async () => {
  const users = { ann: { read: ["open"], write: ["inbox"], groups: ["kafkajs", "ottla"] } };
  await using cluster = await startCluster({ topics: ["open", "inbox", "secret"], users });
  const { ca, user: username, password } = cluster.login("ann");
  for (const [name, library] of Object.entries(libraries)) {
    await using scene = new Scene(library, cluster.kafkaBootstrap);
    const kafka = scene.kafka({ ssl: { ca }, sasl: { mechanism: "plain", username, password } });
    const crashOf = async (groupId: string, topic: string): Promise<unknown> => {
      const consumer = await scene.connect(kafka.consumer({ groupId, maxWaitTimeInMs: 50, retry: { retries: 1 } }));
      const crashes = payloadsOf(consumer, "CRASH");
      await consumer.subscribe({ topic, fromBeginning: true });
      await collect(consumer);
      await until(() => crashes.length > 0);
      return crashes[0];
    };
    const denied = { name: "KafkaJSProtocolError", type: "TOPIC_AUTHORIZATION_FAILED" };
    await expect(crashOf(name, "secret")).rejects.toMatchObject(denied);
    expect(await crashOf(name, "inbox")).toMatchObject({ error: { name: "KafkaJSNonRetriableError", cause: denied }, restart: false });
    // kafkajs says only that it finds no coordinator.
    if (name === "ottla")
      expect(await crashOf("other", "open")).toMatchObject({ error: { type: "GROUP_AUTHORIZATION_FAILED" }, restart: false });
  }
});

test.concurrent("a seek to the beginning during an outage takes effect afterwards", async () => {
  await using cluster = await startCluster();
  await using scene = new Scene(libraries.ottla, cluster.kafkaBootstrap);
  const topic = await scene.topic("t", { records: 1 });
  const consumer = await scene.connect(scene.kafka({ requestTimeout: 3_000 }).consumer({ groupId: scene.group, sessionTimeout: 6_000 }));
  await consumer.subscribe({ topic });
  const seen = await collect(consumer);
  await untilCommitted(scene, { "t-0": 1 });
  const crashes = payloadsOf(consumer, "CRASH");
  const broker = cluster.broker(await cluster.leaderOf(topic).id);
  await broker.kill();
  consumer.seek({ topic, partition: 0, offset: "-2" });
  await until(() => crashes.length > 0);
  await broker.start();
  await until(() => seen.length > 0);
  expect(seen[0]).toBe("0:0");
});
