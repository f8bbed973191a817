// Faults of the brokers, for the files named *.faults.test.ts.
import { Kafka, logLevel, type PartitionMetadata } from "kafkajs";
import { bootstrap } from "./cluster.ts";

const control = process.env["ANY_KAFKA_CONTROL"];

/** Whether the suite has started Apache Kafka itself. */
export const hasOwnBrokers: boolean = control !== undefined;
export const NO_OWN_BROKERS = "only brokers of Apache Kafka that the suite has started can be killed";

export async function actOnBroker(action: "kill" | "start" | "freeze" | "thaw", nodeId: number): Promise<void> {
  const response = await fetch(`${control}/${action}/${nodeId}`, { method: "POST" });
  if (!response.ok) throw new Error(`Cannot ${action} broker ${nodeId}: ${await response.text()}`);
}

/** The partitions of a topic as one broker knows them. */
export async function partitionsAt(nodeId: number, topic: string): Promise<PartitionMetadata[]> {
  const brokers = bootstrap.split(",").slice(nodeId - 1, nodeId);
  const admin = new Kafka({ brokers, logLevel: logLevel.NOTHING, requestTimeout: 2_000, retry: { retries: 0 } }).admin();
  try {
    await admin.connect();
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
    return topics.flatMap(({ partitions }) => partitions);
  } finally {
    await admin.disconnect();
  }
}
