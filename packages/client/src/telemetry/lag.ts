import { abortable, createChildSignal, deadline } from "@ottla/runtime";
import type { Cluster } from "../connection/cluster.ts";
import { LATEST_TIMESTAMP } from "../connection/list-offsets.ts";
import type { TopicPartition } from "../consumer/api.ts";
import { offsetsAt } from "../consumer/locate.ts";
import type { Partition } from "../consumer/partition.ts";
import type { Attributes, Gauge, GaugeResult } from "./api.ts";
import { destinationAttributes, PARTITION } from "./conventions.ts";

/** The export of all the application's metrics waits for the lag, so a broker that is down must not hold it up for long. */
const MEASURE_TIMEOUT_MS = 2_000;

export interface PartitionValue extends TopicPartition {
  readonly value: number;
}

export interface GaugeSource {
  readonly group: string | null;
  measure(): Promise<PartitionValue[]>;
}

/** Reports a value for each partition of the open consumers whenever the SDK collects metrics. */
export class PartitionGauge {
  readonly #gauge: Gauge;
  readonly #sources = new Set<GaugeSource>();
  /**
   * The series of the last report. The SDK goes on exporting the last value of a series, so one whose partition has gone to another process
   * has to be set to 0.
   */
  #reported = new Map<string, Attributes>();

  constructor(gauge: Gauge) {
    this.#gauge = gauge;
  }

  /** @returns a function that ends the reports */
  add(source: GaugeSource): () => void {
    if (this.#isIdle) this.#gauge.addCallback(this.#observe);
    this.#sources.add(source);
    return () => {
      this.#sources.delete(source);
      if (this.#isIdle) this.#gauge.removeCallback(this.#observe);
    };
  }

  get #isIdle(): boolean {
    return this.#sources.size === 0 && this.#reported.size === 0;
  }

  readonly #observe = async (result: GaugeResult): Promise<void> => {
    const measured = await Promise.all(Array.from(this.#sources, async (source) => ({ source, partitions: await source.measure() })));
    const current = new Map<string, Attributes>();
    for (const { source, partitions } of measured) {
      if (!this.#sources.has(source)) continue;
      for (const { topic, partition, value } of partitions) {
        const attributes = { ...destinationAttributes(topic, source.group), [PARTITION]: String(partition) };
        current.set(JSON.stringify(attributes), attributes);
        result.observe(value, attributes);
      }
    }
    for (const [series, attributes] of this.#reported) if (!current.has(series)) result.observe(0, attributes);
    this.#reported = current;
    if (this.#isIdle) this.#gauge.removeCallback(this.#observe);
  };
}

/**
 * Asks the leaders for the ends of the partitions, because a consumer that is stuck stops fetching and would not see its lag grow. If they
 * do not answer, the ends are those of the last fetch.
 */
export async function measureLag(
  cluster: Cluster,
  partitions: readonly Partition[],
  isolation: 0 | 1,
  closing: AbortSignal,
): Promise<PartitionValue[]> {
  using ended = createChildSignal(closing);
  const limit = deadline(cluster.host.clock, MEASURE_TIMEOUT_MS, "Measuring the lag", ended.signal);
  const requests = partitions.map((partition) => ({ partition, timestamp: LATEST_TIMESTAMP }));
  const ends = await abortable(offsetsAt(cluster, requests, isolation, limit.signal), limit.signal).catch(() => null);
  limit.cancel();
  return partitions.flatMap((each) => {
    const end = ends?.get(each) ?? each.highWatermark;
    if (end < 0 || each.processed < 0) return [];
    return { topic: each.topic.name, partition: each.partition, value: Math.max(0, end - each.processed) };
  });
}
