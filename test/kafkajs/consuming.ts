// What the tests of the consumer share.
import { isDeepStrictEqual } from "node:util";
import type { Consumer, ConsumerConfig, ConsumerEvents, ConsumerRunConfig, InstrumentationEvent } from "kafkajs";
import { untilTrue } from "../support/wait.ts";
import type { Scene } from "./both.ts";

const PATIENCE_MS = 60_000;
/** Short waits. kafkajs also needs many retries to find the coordinator of a new cluster. */
export const QUICK_RETRY = { initialRetryTime: 20, maxRetryTime: 100, retries: 200 };

/** Unlike `expect.poll`, this works in concurrent tests and outside of tests. */
export async function until(read: () => unknown, wanted: unknown = true): Promise<void> {
  let last: unknown;
  await untilTrue(async () => isDeepStrictEqual((last = await read()), wanted), PATIENCE_MS, "a value").catch((cause: unknown) => {
    throw new Error(`Expected ${JSON.stringify(wanted)} from ${String(read)}, but got ${JSON.stringify(last)}`, { cause });
  });
}

export function untilCommitted(scene: Scene, offsets: Record<string, number>): Promise<void> {
  return until(() => scene.committed(), offsets);
}

/** A consumer that has subscribed from the beginning. */
export async function subscriber(
  scene: Scene,
  topic: string,
  config: Partial<ConsumerConfig> & { ottla?: object } = {},
): Promise<Consumer> {
  // This waits until the group has a coordinator, for which a consumer with few retries would not wait.
  await scene.committed();
  const consumer = await scene.consumer({ retry: QUICK_RETRY, ...config });
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  return consumer;
}

/** Runs the consumer. The result grows by each value, before `eachMessage` gets it. */
export async function collect(consumer: Consumer, config: ConsumerRunConfig = {}): Promise<string[]> {
  const values: string[] = [];
  await consumer.run({
    ...config,
    async eachMessage(payload) {
      values.push(String(payload.message.value));
      await config.eachMessage?.(payload);
    },
  });
  return values;
}

/** The result grows by the payload of each such event. */
export function payloadsOf<T = Record<string, unknown>>(consumer: Consumer, name: keyof ConsumerEvents): T[] {
  const payloads: T[] = [];
  consumer.on(consumer.events[name], ({ payload }: InstrumentationEvent<T>) => void payloads.push(payload));
  return payloads;
}

export function orderOf(consumer: Consumer, names: (keyof ConsumerEvents)[]): string[] {
  const order: string[] = [];
  for (const name of names) consumer.on(consumer.events[name], () => void order.push(name));
  return order;
}

/** Returns a function that gives the consumer's partitions of the topic, or null during a rebalance. */
export function watchPartitions(consumer: Consumer, topic: string): () => number[] | null {
  let partitions: number[] | null = null;
  consumer.on(consumer.events.REBALANCING, () => void (partitions = null));
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => void (partitions = payload.memberAssignment[topic] ?? []));
  return () => partitions;
}

/** Gives the consumer time to do what it must not do. */
export async function someHeartbeats(consumer: Consumer): Promise<void> {
  const heartbeats = payloadsOf(consumer, "HEARTBEAT");
  await until(() => heartbeats.length >= 3);
}

export async function append(scene: Scene, topic: string, values: string[], partition = 0): Promise<void> {
  await using producer = scene.native.producer();
  await producer.sendAll(
    topic,
    values.map((value) => ({ partition, value })),
  );
}
