import { Ottla } from "@ottla/client";
import { Kafka, logLevel } from "kafkajs";
import { untilTrue } from "../../test/support/wait.ts";

/** Creates a topic through Kafka's protocol. Resolves once every partition has a leader.
 * @param brokers "host:port", separated by commas */
export async function createKafkaTopic(
  brokers: string,
  topic: string,
  numPartitions: number,
  configs: Readonly<Record<string, string>>,
  replicationFactor = 1,
): Promise<void> {
  const admin = new Kafka({ brokers: brokers.split(","), logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  await admin.createTopics({
    // kafkajs itself waits for the leaders in a way that fails if the broker does not know the topic yet.
    waitForLeaders: false,
    topics: [{ topic, numPartitions, replicationFactor, configEntries: Object.entries(configs).map(([name, value]) => ({ name, value })) }],
  });
  const hasLeaders = async (): Promise<boolean> => {
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] }).catch(() => ({ topics: [] }));
    const partitions = topics[0]?.partitions ?? [];
    return partitions.length === numPartitions && partitions.every(({ leader }) => leader >= 0);
  };
  await untilTrue(hasLeaders, 60_000, `the leaders of Kafka's topic ${topic}`);
  await admin.disconnect();
}

/** Uses a topic with six partitions. It is deleted afterwards, so that writing its pages to disk does not slow the next client down. */
export async function withTopic<T>(
  address: string,
  name: string,
  use: (topic: string) => Promise<T>,
  { configs = {}, replicationFactor = 1 }: { configs?: Readonly<Record<string, string>>; replicationFactor?: number } = {},
): Promise<T> {
  const topic = `bench-${process.pid}-${name}`;
  await createKafkaTopic(address, topic, 6, { ...configs, "file.delete.delay.ms": "0" }, replicationFactor);
  try {
    return await use(topic);
  } finally {
    const admin = new Kafka({ brokers: address.split(","), logLevel: logLevel.NOTHING }).admin();
    await admin.deleteTopics({ topics: [topic] });
    await admin.disconnect();
  }
}

export async function fill(address: string, topic: string, count: number): Promise<void> {
  await using ottla = new Ottla({ bootstrap: address });
  const producer = ottla.producer();
  const records = Array.from({ length: 1_000 }, () => ({ value: Buffer.alloc(100, "x") }));
  for (let sent = 0; sent < count; sent += records.length) await producer.sendAll(topic, records);
}
