import type { TopicPartition } from "../records.ts";
import type { Attributes, Gauge, GaugeResult } from "./api.ts";
import { destinationAttributes, PARTITION } from "./conventions.ts";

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
