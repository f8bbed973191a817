import { type Broker, brokerIdentity } from "@ottla/broker";
import type { Clock, Metric } from "@ottla/host";
import type { NodeEnvironment } from "../roles.ts";

const VERDICTS = ["healthy", "needs-attention", "unhealthy", "unknown"] as const;
/** Judging describes every partition, so a verdict is reused for longer in a larger cluster. */
const REUSE = { minMs: 10_000, msPerPartition: 5, maxMs: 120_000 };
/** Judging takes seconds while a node is silent, and a scrape must not time out because of that. */
const SCRAPE_WAIT_MS = 1_000;
/** For this long after a verdict is due to be replaced, a scrape gets it if the next one is not ready. */
const GRACE_MS = 60_000;

interface Judgement {
  readonly verdict: (typeof VERDICTS)[number];
  readonly partitions: number;
  readonly schedules?: readonly { readonly name: string; readonly state: string; readonly overdueMs: number }[];
}

/** The metrics that come from judging the cluster. Only a scrape makes the node judge it, so a node that nobody scrapes pays nothing. */
export class VerdictMetric {
  readonly #clock: Clock;
  readonly #judge: (signal: AbortSignal) => Promise<Judgement>;
  readonly #closed = new AbortController();
  #latest: { readonly judged: Judgement | null; readonly dueMs: number } = { judged: null, dueMs: Number.NEGATIVE_INFINITY };
  /** Outlasts a failure to judge, so that a large cluster is not judged more often while it is in trouble. */
  #partitions = 0;
  #judging: Promise<void> | null = null;

  /** @param judge if it fails, the verdict is "unknown" */
  constructor(clock: Clock, judge: (signal: AbortSignal) => Promise<Judgement>) {
    this.#clock = clock;
    this.#judge = judge;
  }

  async sample(): Promise<Metric> {
    if (this.#clock.monotonicMs() >= this.#latest.dueMs) await this.#waitForVerdict();
    const current = this.#current()?.verdict ?? "unknown";
    return {
      type: "gauge",
      name: "ottla_cluster_verdict",
      help: "1 for the verdict that ottla cluster status gives at this node, and 0 for the other verdicts",
      values: VERDICTS.map((verdict) => ({ labels: { verdict }, value: verdict === current ? 1 : 0 })),
    };
  }

  /** The schedules as the judgement behind the last {@link sample} has found them. */
  sampleSchedules(): Metric {
    const known = (this.#current()?.schedules ?? []).filter(({ state }) => state !== "unknown");
    return {
      type: "gauge",
      name: "ottla_schedule_overdue_seconds",
      help: "How long ago the next tick of the schedule was due, 0 if it is not due",
      values: known.map(({ name, overdueMs }) => ({ labels: { schedule: name }, value: overdueMs / 1000 })),
    };
  }

  close(): void {
    this.#closed.abort();
  }

  #current(): Judgement | null {
    return this.#clock.monotonicMs() < this.#latest.dueMs + GRACE_MS ? this.#latest.judged : null;
  }

  async #waitForVerdict(): Promise<void> {
    this.#judging ??= this.#refresh().finally(() => (this.#judging = null));
    const timeUp = Promise.withResolvers<void>();
    const timer = this.#clock.after(SCRAPE_WAIT_MS, timeUp.resolve);
    await Promise.race([this.#judging, timeUp.promise]);
    timer.cancel();
  }

  async #refresh(): Promise<void> {
    const judged = await this.#judge(this.#closed.signal).catch(() => null);
    this.#partitions = judged?.partitions ?? this.#partitions;
    const reuseMs = Math.min(REUSE.maxMs, Math.max(REUSE.minMs, this.#partitions * REUSE.msPerPartition));
    this.#latest = { judged, dueMs: this.#clock.monotonicMs() + reuseMs };
  }
}

/** Judges the cluster with the permissions of the broker itself, which sees every topic.
 * @param broker null while it starts, and on a node that is only a controller */
export async function judgeAsBroker({ host, loaded }: NodeEnvironment, broker: Broker | null, signal: AbortSignal): Promise<Judgement> {
  if (broker === null) return { verdict: "unknown", partitions: 0 };
  const { judgeCluster } = await import("@ottla/gateway");
  const client = { identity: brokerIdentity(loaded.config.nodeId), clientId: "metrics", peer: `${host.network.hostName}:0` };
  return await judgeCluster(host, broker.networkFor(client), signal);
}
