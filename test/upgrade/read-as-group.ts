import { createRequire } from "node:module";

const { Kafka, logLevel } = createRequire(import.meta.url)("kafkajs") as typeof import("kafkajs");
const timeoutMs = 60_000;

/** Reads a topic from its beginning with two consumers of one group that share its partitions.
 * @param ends the offset behind the last record of each partition
 * @returns the values of each partition, by offset
 * @throws Error the one that stopped a consumer */
export async function readAsGroup(brokers: string[], topic: string, ends: readonly number[]): Promise<string[][]> {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
  const consumers = [1, 2].map(() => kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 100, heartbeatInterval: 200 }));
  const values: string[][] = ends.map(() => []);
  try {
    await new Promise<void>((resolve, reject) => {
      const giveUp = (): void =>
        reject(new Error(`After ${timeoutMs} ms the group has read up to ${values.map(({ length }) => length).join()} of ${ends.join()}`));
      AbortSignal.timeout(timeoutMs).addEventListener("abort", giveUp);
      const eachMessage = async ({ partition, message }: import("kafkajs").EachMessagePayload): Promise<void> => {
        const read = values[partition] ?? [];
        read[Number(message.offset)] = String(message.value);
        if (ends.every((end, at) => values[at]?.length === end)) resolve();
      };
      for (const consumer of consumers) {
        consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error));
        const start = async (): Promise<void> => {
          await consumer.connect();
          await consumer.subscribe({ topic, fromBeginning: true });
          await consumer.run({ eachMessage });
        };
        start().catch(reject);
      }
    });
    return values;
  } finally {
    await Promise.all(consumers.map((consumer) => consumer.disconnect()));
  }
}
