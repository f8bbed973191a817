// The cluster that the tests of this suite share.
import { randomBytes } from "node:crypto";
import { type Admin, type ITopicConfig, Kafka, logLevel } from "kafkajs";
import { untilTrue } from "../../support/wait.ts";

const given = process.env["ANY_KAFKA"];
if (given === undefined) throw new Error("These tests need a cluster: run them with `npm run suite any-kafka`");

/** The addresses of the brokers, separated by commas. */
export const bootstrap: string = given;
/** Such as "3.9.1" or "kfake". For a cluster that runs already, it is "unknown" unless ANY_KAFKA_VERSION is set. */
export const version: string = process.env["ANY_KAFKA_VERSION"] ?? "unknown";
/** Whether to run the tests that CI has no time for. */
export const isLong: boolean = process.env["ANY_KAFKA_LONG"] !== undefined;

/** Another client than the one under test. */
export const kafkajs = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING, requestTimeout: 10_000 });

/** A name for a topic, group or transactional id that no other test and no earlier run uses. */
export function uniqueName(prefix: string): string {
  return `${prefix}-${randomBytes(4).toString("hex")}`;
}

export async function withKafkajsAdmin<T>(use: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = kafkajs.admin();
  await admin.connect();
  try {
    return await use(admin);
  } finally {
    await admin.disconnect();
  }
}

/** Creates a topic with a replica on each broker, and waits until its leaders serve it.
 * @returns its name, which begins with `prefix` */
export async function createTopic(prefix: string, partitions = 1, configs: Readonly<Record<string, string>> = {}): Promise<string> {
  const topic = uniqueName(prefix);
  const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }));
  await createTopicNamed(topic, { numPartitions: partitions, configEntries });
  return topic;
}

/** Like {@link createTopic}, with kafkajs's options. */
export async function createTopicNamed(topic: string, options: Omit<ITopicConfig, "topic"> = { numPartitions: 1 }): Promise<void> {
  await withKafkajsAdmin(async (admin) => {
    await admin.createTopics({ topics: [{ topic, ...options }], waitForLeaders: false });
    const isServed = (): Promise<boolean> =>
      admin.fetchTopicOffsets(topic).then(
        () => true,
        () => false,
      );
    await untilTrue(isServed, 60_000, `the leaders of ${topic}`);
  });
}
