import type { Metric } from "@ottla/host";
import { errorName, type ErrorName } from "@ottla/protocol";

interface OperationStats {
  count: number;
  readonly latency: Histogram;
  readonly errors: Map<ErrorName, number>;
}

/** How many requests of each kind were answered, how long that took, and with which errors. */
export class RequestMetrics {
  readonly #operations = new Map<string, OperationStats>();

  answered(operation: string, ms: number): void {
    const entry = this.#entry(operation);
    entry.count++;
    entry.latency.observe(ms);
  }

  /** Counts an error in the answer, for one partition or for the whole request. */
  countError(operation: string, code: number): void {
    const { errors } = this.#entry(operation);
    const name = errorName(code);
    errors.set(name, (errors.get(name) ?? 0) + 1);
  }

  samples(): Metric[] {
    const operations = [...this.#operations];
    return [
      {
        type: "counter",
        name: "kafka_network_requestmetrics_requests_total",
        help: "Requests answered",
        values: operations.map(([request, { count }]) => ({ labels: { request }, value: count })),
      },
      {
        type: "counter",
        name: "kafka_network_requestmetrics_errors_total",
        help: "Partitions and requests answered with an error",
        values: operations.flatMap(([request, { errors }]) => [...errors].map(([error, value]) => ({ labels: { request, error }, value }))),
      },
      {
        type: "histogram",
        name: "kafka_network_requestmetrics_totaltimems",
        help: "Milliseconds from a request's arrival to its response; for Fetch this includes the wait for records",
        values: operations.map(([request, { latency }]) => ({ labels: { request }, ...latency.sample() })),
      },
    ];
  }

  #entry(operation: string): OperationStats {
    let entry = this.#operations.get(operation);
    if (entry === undefined) this.#operations.set(operation, (entry = { count: 0, latency: new Histogram(), errors: new Map() }));
    return entry;
  }
}

/** Upper bounds of the latency buckets in milliseconds. They range from a read from memory to a request that waits until its deadline. */
const BOUNDS = [0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 30_000] as const;

/** A histogram with fixed buckets. An observation costs a short search and two additions. */
class Histogram {
  readonly #counts = new Array<number>(BOUNDS.length + 1).fill(0);
  #sum = 0;
  #count = 0;

  observe(ms: number): void {
    let bucket = 0;
    while (bucket < BOUNDS.length && ms > (BOUNDS[bucket] ?? Infinity)) bucket++;
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#sum += ms;
    this.#count++;
  }

  sample(): { buckets: (readonly [number, number])[]; sum: number; count: number } {
    let cumulative = 0;
    const buckets = BOUNDS.map((bound, i) => [bound, (cumulative += this.#counts[i] ?? 0)] as const);
    return { buckets, sum: this.#sum, count: this.#count };
  }
}
