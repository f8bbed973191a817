import assert from "node:assert";
import { type Ottla, type Producer, string } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import { run, type RunOptions, stream, tumbling } from "@ottla/streams";

const PARTITIONS = 2;
const ORDERS_PER_ROUND = 20;
const WITHIN_MS = 300_000;

/**
 * Numbered orders, and three applications that run for as long as the process: an exactly-once copier, a stream application and a job
 * worker. Each round waits for all results, so counting needs no memory of earlier rounds. A failed application is an unhandled rejection.
 */
export class Orders {
  sent = 0;
  readonly #name: string;
  readonly #ottla: Ottla;
  readonly #producer: Producer;
  #copied = 0;
  #counted = 0;
  /** Null over Kafka's protocol, where the client has no share groups. */
  #openJobs: Set<number> | null = null;

  constructor(name: string, ottla: Ottla) {
    this.#name = name;
    this.#ottla = ottla;
    this.#producer = ottla.producer({ deliveryTimeoutMs: WITHIN_MS });
  }

  async start(options: Omit<RunOptions, "id">): Promise<void> {
    const names = [this.#name, `${this.#name}-copies`, `${this.#name}-counts`];
    await this.#ottla.admin().createTopics(names.map((name) => ({ name, partitions: PARTITIONS })));
    this.#startCopier();
    await this.#startCounter(options);
    if (options.protocol === "grpc") this.#startWorker();
  }

  async round(clock: Clock): Promise<void> {
    const orders = Array.from({ length: ORDERS_PER_ROUND }, (_, at) => this.sent + at);
    this.sent += orders.length;
    for (const order of orders) this.#openJobs?.add(order);
    await this.#producer.sendAll(
      this.#name,
      orders.map((order) => ({ partition: order % PARTITIONS, key: String(order), value: String(order) })),
    );
    for (const untilMs = clock.monotonicMs() + WITHIN_MS; ; await delay(clock, 200)) {
      const openJobs = this.#openJobs?.size ?? 0;
      if (this.#copied === this.sent && this.#counted === this.sent && openJobs === 0) return;
      assert(
        clock.monotonicMs() < untilMs,
        `${this.#name}: ${this.sent} sent, ${this.#copied} copied, ${this.#counted} counted, ${openJobs} jobs open`,
      );
    }
  }

  #startCopier(): void {
    const copies = `${this.#name}-copies`;
    void this.#ottla.consumer({ group: `${this.#name}-copier`, topics: [this.#name] }).runExactlyOnce({
      eachRecord: ({ partition, value }, transaction) => void transaction.send(copies, { partition, value }),
    });
    const next = Array.from({ length: PARTITIONS }, (_, partition) => partition);
    void this.#ottla.consumer({ assign: [{ topic: copies, offset: "beginning" }], isolation: "read_committed" }).run({
      eachRecord: ({ partition, value }) => {
        assert.equal(Number(value), next[partition], `${copies} has order ${Number(value)} in place of ${next[partition]}`);
        next[partition] = Number(value) + PARTITIONS;
        this.#copied += 1;
      },
    });
  }

  async #startCounter(options: Omit<RunOptions, "id">): Promise<void> {
    const counts = `${this.#name}-counts`;
    const topology = stream(this.#name, string())
      .groupBy((order) => order.slice(-1))
      .window(tumbling(10_000, { emit: "on-update", grace: 10_000, retention: 30_000 }))
      .count()
      .to(counts);
    const app = await run(topology, { ...options, id: `${this.#name}-counter` });
    void app.finished.then(() => assert.fail("The stream application has ended"));
    const latest = new Map<string, { start: number; value: number }>();
    void this.#ottla.consumer({ assign: [{ topic: counts, offset: "beginning" }], isolation: "read_committed" }).run({
      eachRecord: ({ key, value }) => {
        const window: { key: string; start: number } = JSON.parse(String(key));
        const previous = latest.get(window.key);
        this.#counted += Number(value) - (previous?.start === window.start ? previous.value : 0);
        latest.set(window.key, { start: window.start, value: Number(value) });
      },
    });
  }

  #startWorker(): void {
    const open = new Set<number>();
    this.#openJobs = open;
    void this.#ottla.consumer({ shareGroup: `${this.#name}-workers`, topics: [this.#name], offsetReset: "earliest" }).run({
      order: "key",
      concurrency: 10,
      retry: { attempts: 20, backoffMs: 50 },
      eachRecord: ({ value }, { attempt }) => {
        if (Number(value) % 97 === 0 && attempt === 1) throw new Error("This job fails on purpose");
        open.delete(Number(value));
      },
    });
  }
}
