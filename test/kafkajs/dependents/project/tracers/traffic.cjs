// traffic.cjs require|import SINGLE BATCH TRANSACTION: sends a message to each of these topics in that way, and consumes the first two.
const [loader, single, batch, transactional] = process.argv.slice(2);

async function consumeOne(kafka, topic, callback) {
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  const committed = new Promise((resolve) => consumer.on(consumer.events.COMMIT_OFFSETS, resolve));
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ [callback]: async () => {} });
  await committed;
  await consumer.disconnect();
}

async function main() {
  const { Kafka, logLevel } = loader === "import" ? await import("kafkajs") : require("kafkajs");
  const kafka = new Kafka({ brokers: process.env.BROKERS.split(","), logLevel: logLevel.NOTHING });
  const producers = [kafka.producer(), kafka.producer({ transactionalId: transactional, idempotent: true })];
  for (const producer of producers) await producer.connect();
  const { aroundSends = (send) => send() } = globalThis;
  await aroundSends(async () => {
    await producers[0].send({ topic: single, messages: [{ value: "tea" }] });
    await producers[0].sendBatch({ topicMessages: [{ topic: batch, messages: [{ value: "tea" }] }] });
  });
  const transaction = await producers[1].transaction();
  await transaction.send({ topic: transactional, messages: [{ value: "tea" }] });
  await transaction.commit();
  for (const producer of producers) await producer.disconnect();
  await Promise.all([consumeOne(kafka, single, "eachMessage"), consumeOne(kafka, batch, "eachBatch")]);
}

void main();
