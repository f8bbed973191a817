export type Labels = Readonly<Record<string, string>>;

/**
 * One metric with its present values; GET /metrics renders it for Prometheus. Names follow the exporters that existing Kafka dashboards
 * expect.
 */
export type Metric =
  | {
      readonly type: "counter" | "gauge";
      readonly name: string;
      readonly help: string;
      readonly values: readonly { readonly labels: Labels; readonly value: number }[];
    }
  | {
      readonly type: "histogram";
      readonly name: string;
      readonly help: string;
      /** `buckets` are cumulative: [upper bound, observations at or below it]. The bucket for +Inf is left out; `count` is its value. */
      readonly values: readonly {
        readonly labels: Labels;
        readonly buckets: readonly (readonly [upperBound: number, count: number])[];
        readonly sum: number;
        readonly count: number;
      }[];
    };

/** A gauge with one value, without labels. */
export function gauge(name: string, help: string, value: number): Metric {
  return { type: "gauge", name, help, values: [{ labels: {}, value }] };
}

/** A counter with one value, without labels. */
export function counter(name: string, help: string, value: number): Metric {
  return { type: "counter", name, help, values: [{ labels: {}, value }] };
}
