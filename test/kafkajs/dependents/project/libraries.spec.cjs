const assert = require("node:assert/strict");
const { createRequire } = require("node:module");
const { test } = require("node:test");
const { monitorKafkaJSConsumer, monitorKafkaJSProducer } = require("@christiangalsterer/kafkajs-prometheus-exporter");
const { SchemaRegistry, SchemaType } = require("@kafkajs/confluent-schema-registry");
const { CompressionCodecs, CompressionTypes, Kafka } = require("kafkajs");
const { default: AsyncRetryHelper } = require("kafkajs-async-retry");
const snappy = require("kafkajs-snappy");
const { Registry } = require("prom-client");
const { connected, createTopics, kafka, prefix, read, shortWaits, until } = require("./cluster.cjs");

test("libraries get the application's kafkajs, as a dependency and as a peer", () => {
  assert.equal(require("kafkajs/package.json").name, process.env.EXPECTED_PACKAGE);
  for (const library of ["@christiangalsterer/kafkajs-prometheus-exporter", "kafkajs-async-retry", "@nestjs/microservices"])
    assert.equal(createRequire(require.resolve(library))("kafkajs").Kafka, Kafka, library);
});

test("confluent-schema-registry and kafkajs-snappy: a compressed Avro record arrives", async (t) => {
  CompressionCodecs[CompressionTypes.Snappy] = snappy;
  const [topic] = await createTopics(["avro"]);
  const registry = new SchemaRegistry({ host: process.env.SCHEMA_REGISTRY });
  const schema = JSON.stringify({ type: "record", name: "Order", namespace: "shop", fields: [{ name: "item", type: "string" }] });
  const { id } = await registry.register({ type: SchemaType.AVRO, schema }, { subject: `${topic}-value` });
  const producer = await connected(t, kafka.producer());
  await producer.send({ topic, compression: CompressionTypes.Snappy, messages: [{ value: await registry.encode(id, { item: "tea" }) }] });
  const [{ value }] = await read(t, topic, 1);
  assert.equal((await registry.decode(value)).item, "tea");
});

test("kafkajs-async-retry: a failing message passes through the retry topic to the dead letters", async (t) => {
  const [topic, , deadLetters] = await createTopics(["mails", "mailer-retry-1", "mailer-dlq"]);
  const groupId = `${prefix}mailer`;
  const producer = await connected(t, kafka.producer());
  const consumer = await connected(t, kafka.consumer({ groupId, ...shortWaits }));
  const retries = new AsyncRetryHelper({ producer, groupId, maxRetries: 1, retryDelays: [1] });
  await producer.send({ topic, messages: [{ value: "bad" }, { value: "good" }] });
  await consumer.subscribe({ topics: [topic, retries.retryTopicPattern], fromBeginning: true });
  const attempts = [];
  await consumer.run({
    eachMessage: retries.eachMessage(async ({ message, previousAttempts }) => {
      attempts.push(`${message.value} ${previousAttempts}`);
      if (`${message.value}` === "bad") throw new Error("No such address");
    }),
  });
  assert.equal(`${(await read(t, deadLetters, 1))[0].value}`, "bad");
  assert.deepEqual(attempts, ["bad 0", "good 0", "bad 1"]);
});

test("kafkajs-prometheus-exporter: events become metrics", async (t) => {
  const [topic] = await createTopics(["measured"]);
  const registry = new Registry();
  const total = async (name) => (await registry.getSingleMetric(`kafka_${name}`).get()).values.reduce((sum, { value }) => sum + value, 0);
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: topic, ...shortWaits });
  monitorKafkaJSProducer(producer, registry);
  monitorKafkaJSConsumer(consumer, registry);
  await Promise.all([connected(t, producer), connected(t, consumer)]);
  await producer.send({ topic, messages: [{ value: "tea" }, { value: "milk" }] });
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async () => {} });
  for (const name of ["producer_request_size", "consumer_request", "consumer_fetch", "consumer_heartbeat", "consumer_batch_size"])
    await until(async () => (await total(`${name}_total`)) > 0);
  assert.deepEqual(await Promise.all(["producer_connection_count", "consumer_batch_size_total"].map(total)), [1, 2]);
  assert.doesNotMatch(await registry.metrics(), /undefined|NaN/i);
});
