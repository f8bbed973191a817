const { randomUUID } = require("node:crypto");
const { setTimeout } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");

const brokers = process.env.BROKERS.split(",");
const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
/** Begins the names of topics and groups, because several runs share a cluster. */
const prefix = `${randomUUID().slice(0, 8)}.`;
/** kafkajs notices a stop or a rebalance only between its fetches. */
const shortWaits = { maxWaitTimeInMs: 100, heartbeatInterval: 200 };

async function withAdmin(use) {
  const admin = kafka.admin();
  await admin.connect();
  return use(admin).finally(() => admin.disconnect());
}

async function createTopics(names, numPartitions = 1) {
  const topics = names.map((name) => prefix + name);
  await withAdmin((admin) => admin.createTopics({ topics: topics.map((topic) => ({ topic, numPartitions })) }));
  return topics;
}

async function connected(test, client) {
  test.after(() => client.disconnect());
  await client.connect();
  return client;
}

async function until(condition) {
  while (!(await condition())) await setTimeout(50);
}

/** The first messages of a topic. */
async function read(test, topic, count) {
  const messages = [];
  const consumer = await connected(test, kafka.consumer({ groupId: randomUUID(), ...shortWaits }));
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void messages.push(message) });
  await until(() => messages.length >= count);
  return messages;
}

module.exports = { brokers, connected, createTopics, kafka, prefix, read, shortWaits, until, withAdmin };
