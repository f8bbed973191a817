// Takes the steps of producers.ts with kafkajs.
import { createInterface } from "node:readline";
import kafkajs from "kafkajs";

const [bootstrap, name] = process.argv.slice(2);
const kafka = new kafkajs.Kafka({ brokers: bootstrap.split(","), logLevel: kafkajs.logLevel.NOTHING });
const producer = kafka.producer({ transactionalId: name, maxInFlightRequests: 1, idempotent: true });
await producer.connect();
let transaction;
for await (const line of createInterface({ input: process.stdin })) {
  const { op, partition, value, offset } = JSON.parse(line);
  if (op === "begin") transaction = await producer.transaction();
  else if (op === "write") await transaction.send({ topic: name, messages: [{ partition, value }] });
  else if (op === "offset") {
    const topics = [{ topic: name, partitions: [{ partition: 0, offset: String(offset) }] }];
    await transaction.sendOffsets({ consumerGroupId: `${name}-group`, topics });
  } else await transaction[op]();
  console.log("{}");
}
await producer.disconnect();
