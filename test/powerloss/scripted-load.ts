import type { Producer } from "@ottla/client";
import { delay, type Clock } from "@ottla/host";
import type { ObservedClient } from "./observed-client.ts";

export interface LoadContext {
  /** Returns a new client. */
  connect(): ObservedClient;
  readonly clock: Clock;
  readonly random: (bound: number) => number;
  /** Shuts the node down and starts it again on the same disk. */
  restartNode(): Promise<void>;
}

const settings = { lingerMs: 1, batchBytes: 700, deliveryTimeoutMs: 4_000 };

/** Makes the node write everything that it can write for clients: records, offsets, topics, partitions and settings, mostly at the same
 * time.
 * Resolves when all requests are answered. */
export async function scriptedLoad({ connect, clock, random, restartNode }: LoadContext): Promise<void> {
  let client = connect();
  let producers = new Map<string, Producer>();
  const startProducers = (...names: string[]): void => {
    producers = new Map(names.map((name) => [name, client.ottla.producer(settings)]));
  };
  startProducers("ada", "bob");
  let partitions = 3;
  let committed = 0;

  /** Every producer sends a few records to one topic; several to a partition share a batch. */
  const burst = async (topic: string, count: number): Promise<void> => {
    const sends: Promise<void>[] = [];
    for (const [name, producer] of producers)
      for (let record = 0; record < count; record += 1) {
        const partition = topic === "orders" ? random(partitions) : 0;
        sends.push(client.send(producer, name, topic, partition, 30 + random(110)));
      }
    await Promise.all(sends);
  };
  const commit = async (): Promise<void> => {
    committed += 1 + random(3);
    await client.commit("orders", committed % 2, committed);
    await client.fetchCommitted("orders", committed % 2);
  };
  const rounds = async (count: number): Promise<void> => {
    for (let round = 0; round < count; round += 1) {
      const late = delay(clock, random(3)).then(() => burst("orders", 2));
      await Promise.all([burst("orders", 4 + random(3)), burst("events", 2), commit(), late]);
    }
  };

  await client.createTopic("orders", partitions, {});
  await client.createTopic("events", 1, { "retention.bytes": "2500" });
  await rounds(3);
  await Promise.all([rounds(1), client.deleteRecords("orders", 0, 3 + random(6)), client.alterTopic("orders", "segment.bytes", "1400")]);
  await client.createTopic("scratch", 1, {});
  await Promise.all([rounds(1), burst("scratch", 3)]);
  await Promise.all([rounds(1), burst("scratch", 2), client.deleteTopic("scratch")]);
  await delay(clock, 60);
  await client.observeStart("events", 0);
  await Promise.all([rounds(2), client.addPartitions("orders", 4)]);
  await rounds(1);

  const inFlight = burst("orders", 4);
  await restartNode();
  await Promise.all([inFlight, rounds(1)]);
  await client.ottla.close();

  client = connect();
  startProducers("cyd", "dee");
  partitions = 4;
  await Promise.all([rounds(2), client.deleteRecords("orders", 1, 4 + random(6)), client.alterTopic("orders", "retention.ms", "86400000")]);
  await client.createTopic("late", 2, {});
  await Promise.all([burst("late", 3), rounds(1), client.deleteRecords("orders", 0, 12 + random(4))]);
  await delay(clock, 60);
  await Promise.all([client.observeStart("events", 0), client.observeStart("orders", 0)]);
  await rounds(2);
  await client.ottla.close();
}

/** Sends new records to a recovered node. The producer retries while the node is down.
 * @param generation makes the values unique */
export async function loadAfterRecovery(client: ObservedClient, generation: string, topics: ReadonlyMap<string, number>): Promise<void> {
  await using producer = client.ottla.producer({ ...settings, deliveryTimeoutMs: 60_000 });
  const wave = async (): Promise<void> => {
    const sends: Promise<void>[] = [];
    for (const [topic, partitions] of topics)
      for (let partition = 0; partition < partitions; partition += 1)
        for (let record = 0; record < 2; record += 1) sends.push(client.send(producer, `renewed-${generation}`, topic, partition, 60));
    await Promise.all(sends);
  };
  await wave();
  if (topics.has("orders")) await client.commit("orders", 0, 1_000);
  await wave();
}
