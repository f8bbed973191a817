import kafkajs, { CompressionTypes, Kafka } from "kafkajs";
import { KafkaJSError } from "kafkajs/src/errors";

async function main() {
  const producer = new Kafka({ brokers: process.env.BROKERS.split(","), logLevel: kafkajs.logLevel.NOTHING }).producer();
  const record = { topic: process.argv[2], compression: CompressionTypes.GZIP, messages: [{ value: "tea" }] };
  await producer.connect();
  const [{ baseOffset }] = await producer.send(record);
  await producer.disconnect();
  await producer.send(record).catch((error) => console.log(baseOffset, error.name, error instanceof KafkaJSError));
}

void main();
