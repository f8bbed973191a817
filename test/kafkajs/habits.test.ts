// What programs rely on beyond kafkajs's documented API.
import { expect, test } from "vitest";
import { useBoth } from "./both.ts";
import { failureOf, FEW_RETRIES, sendValue } from "./producing.ts";

const { onBoth, onOttla } = useBoth();

test.concurrent("an error code has Kafka's standard message", async () => {
  const messages = await onBoth(async (scene) => {
    const topic = `${scene.prefix}absent`;
    const config = { retry: FEW_RETRIES, allowAutoTopicCreation: false };
    const admin = await scene.connect(scene.kafka(config).admin());
    const [producer, consumer, present] = await Promise.all([scene.producer(config), scene.consumer(config), scene.topic("t")]);
    const other = await scene.producer();
    const calls = [
      sendValue(producer, topic),
      consumer.subscribe({ topic }),
      admin.fetchTopicMetadata({ topics: [topic] }),
      sendValue(other, present, "v".repeat(2_000_000)),
    ];
    return (await Promise.all(calls.map(failureOf))).map(({ message }) => message);
  });
  expect(messages).toContain("This server does not host this topic-partition");
});

test.concurrent("an error's detail names the missing topic, and creating an existing topic fails with Kafka's text", () =>
  onOttla(async (scene) => {
    const producer = await scene.producer({ allowAutoTopicCreation: false });
    await expect(sendValue(producer, "absent")).rejects.toMatchObject({ detail: expect.stringContaining('"absent"') });
    const name = await scene.topic("t");
    await expect(scene.native.admin().createTopic({ name })).rejects.toThrow(`Topic '${name}' already exists`);
  }));

test.concurrent("options that are NaN have their defaults, and the log names them", () =>
  onOttla(async (scene) => {
    const unset = (...names: string[]): object => Object.fromEntries(names.map((name) => [name, Number.NaN]));
    const named: unknown[] = [];
    const retry = unset("retries", "initialRetryTime", "maxRetryTime", "factor", "multiplier");
    const kafka = scene.kafka({
      ...unset("requestTimeout"),
      retry,
      logLevel: 2,
      logCreator: () => (entry) => named.push(entry.log["option"]),
    });
    const topic = await scene.topic("t");
    const producer = await scene.connect(kafka.producer(unset("metadataMaxAge")));
    await sendValue(producer, topic, "v", unset("acks", "timeout", "compression"));
    const timing = unset("sessionTimeout", "rebalanceTimeout", "heartbeatInterval", "maxWaitTimeInMs", "minBytes", "maxBytes");
    const consumer = await scene.connect(kafka.consumer({ groupId: scene.group, ...timing }));
    await consumer.subscribe({ topic, fromBeginning: true });
    const run = unset("autoCommitInterval", "autoCommitThreshold", "partitionsConsumedConcurrently");
    await new Promise((resolve, reject) => void consumer.run({ ...run, eachMessage: async (each) => resolve(each) }).catch(reject));
    expect(named).toEqual(expect.arrayContaining(["retries: NaN", "sessionTimeout: NaN", "autoCommitInterval: NaN"]));
  }));

test.concurrent("acks: 1 works without retries", async () => {
  const sent = await onBoth(async (scene) =>
    sendValue(await scene.producer({ retry: { retries: 0 } }), await scene.topic("t"), "v", { acks: 1 }),
  );
  expect(sent).toMatchObject([{ baseOffset: "0" }]);
});
