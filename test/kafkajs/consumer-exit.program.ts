// Disconnects consumers at awkward moments, and prints each moment. The process must then end by itself.
import { type Consumer, type ConsumerConfig, Kafka, logLevel, type PartitionAssigner, PartitionAssigners } from "@ottla/kafkajs";

const [topic = "", ...brokers] = process.argv.slice(2);
const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
const HOUR = { initialRetryTime: 3_600_000, maxRetryTime: 3_600_000 };
const failing = { eachMessage: () => Promise.reject(new Error("always")) };

type End = () => Promise<void>;

async function disconnectAt(
  moment: string,
  config: (end: End) => Partial<ConsumerConfig>,
  run: (consumer: Consumer, end: End) => Promise<unknown>,
): Promise<void> {
  const end = async (): Promise<void> => {
    await consumer.disconnect();
    console.log(moment);
  };
  const consumer = kafka.consumer({ groupId: `${topic}.${moment}`, ...config(end) });
  await consumer.subscribe({ topic, fromBeginning: true });
  await run(consumer, end);
}

function slowAssigner(end: End): PartitionAssigner {
  return (context) => ({
    ...PartitionAssigners.roundRobin(context),
    async assign() {
      await end();
      await context.cluster.addTargetTopic(topic);
      return [];
    },
  });
}

await Promise.all([
  disconnectAt(
    "start",
    () => ({}),
    (consumer, end) => Promise.all([consumer.run(failing), end()]),
  ),
  disconnectAt(
    "join",
    () => ({}),
    (consumer, end) => {
      const remove = consumer.on(consumer.events.REQUEST, ({ payload }) => {
        if (payload.apiName !== "JoinGroup") return;
        remove();
        setImmediate(() => void end());
      });
      return consumer.run(failing);
    },
  ),
  disconnectAt(
    "assigner",
    (end) => ({ partitionAssigners: [slowAssigner(end)] }),
    (consumer) => consumer.run(failing),
  ),
  disconnectAt(
    "callback",
    () => ({}),
    (consumer, end) => consumer.run({ eachMessage: end }),
  ),
  disconnectAt(
    "retry",
    () => ({ retry: HOUR }),
    (consumer, end) => {
      consumer.on(consumer.events.START_BATCH_PROCESS, () => void setImmediate(() => void end()));
      return consumer.run(failing);
    },
  ),
  disconnectAt(
    "restart",
    () => ({ retry: { ...HOUR, retries: 0 } }),
    (consumer, end) => {
      consumer.on(consumer.events.CRASH, () => void setImmediate(() => void end()));
      return consumer.run(failing);
    },
  ),
  disconnectAt(
    "restartOnFailure",
    (end) => ({ retry: { retries: 0, restartOnFailure: () => end().then(() => true) } }),
    (consumer) => consumer.run(failing),
  ),
  // A final crash disconnects by itself.
  disconnectAt(
    "never",
    () => ({ retry: { retries: 0, restartOnFailure: async () => false } }),
    (consumer) => consumer.run(failing),
  ),
]);
