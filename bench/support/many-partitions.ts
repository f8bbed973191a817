import { setTimeout as sleep } from "node:timers/promises";
import type { Ottla, Producer } from "@ottla/client";
import { usage } from "./process-usage.ts";

/** Includes one save of the high watermarks. */
const IDLE_MS = 5_000;
const SETTLE_MS = 1_000;
/** One request creates at most 10 000 partitions, so larger numbers need several topics. */
const TOPIC_PARTITIONS = 3_000;

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

/** Creates topics with so many partitions in all, one after the other. */
export async function createPartitions(ottla: Ottla, count: number, replicationFactor: number): Promise<TopicPartition[]> {
  const created: TopicPartition[] = [];
  while (created.length < count) {
    const topic = `many-${created.length}`;
    const partitions = Math.min(TOPIC_PARTITIONS, count - created.length);
    await ottla.admin().createTopic({ name: topic, partitions, replicationFactor }, { timeoutMs: 120_000 });
    for (let partition = 0; partition < partitions; partition += 1) created.push({ topic, partition });
  }
  return created;
}

export async function writeToEach(producer: Producer, partitions: readonly TopicPartition[]): Promise<void> {
  await Promise.all(partitions.map(({ topic, partition }) => producer.send(topic, { value: "record", partition })));
}

/** The mean use of processes that have nothing to do, after they have had time to finish their work. */
export async function idleUsage(pids: readonly number[]): Promise<{ cpuPercent: number; megabytes: number }> {
  await sleep(SETTLE_MS);
  const before = await Promise.all(pids.map(usage));
  await sleep(IDLE_MS);
  const after = await Promise.all(pids.map(usage));
  const mean = (usages: typeof after, name: "cpuSeconds" | "rssBytes"): number =>
    usages.reduce((sum, each) => sum + each[name], 0) / pids.length;
  return {
    cpuPercent: (100_000 * (mean(after, "cpuSeconds") - mean(before, "cpuSeconds"))) / IDLE_MS,
    megabytes: mean(after, "rssBytes") / 1e6,
  };
}

export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}
