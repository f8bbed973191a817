import assert from "node:assert/strict";
import type { Site, TwoClusters } from "./two-clusters.ts";

export const WORKERS = "workers";
const DAY_MS = 86_400_000;

type Copied = "progress" | "start offsets";

/** Runs a worker of the share group until `meanwhile` has ended.
 * @returns the jobs that it has run, sorted */
export async function work({ ottla }: Site, topic: string, meanwhile: (done: readonly string[]) => Promise<void>): Promise<string[]> {
  const done: string[] = [];
  const stop = new AbortController();
  await using worker = ottla.consumer({ shareGroup: WORKERS, topics: [topic] });
  await Promise.all([
    worker.run({ order: "key", signal: stop.signal, eachRecord: ({ value }) => void done.push(String(value)) }),
    meanwhile(done).finally(() => stop.abort()),
  ]);
  return done.sort();
}

export function untilJobsLeft(both: TwoClusters, { admin }: Site, count: number): Promise<void> {
  return both.until(async () => {
    const progress = await admin.shareProgress(WORKERS);
    assert(progress.length > 0);
    assert.equal(
      progress.reduce((sum, { left }) => sum + (left ?? Infinity), 0),
      count,
      "M5: another number of jobs is left",
    );
  });
}

/** The topic "jobs", in which finished jobs lie between delayed ones. */
export class Jobs {
  readonly #both: TwoClusters;
  readonly #copied: Copied;
  /** The finished jobs after the first delayed one of their partition, which Kafka's protocol cannot tell. */
  readonly #afterDelayed = new Set<string>();
  /** The partition of each. */
  readonly #delayed: number[] = [];
  readonly #waiting = ["waiting 0", "waiting 1"];

  constructor(both: TwoClusters, copied: Copied) {
    this.#both = both;
    this.#copied = copied;
  }

  async runInSource(isDone: () => boolean): Promise<void> {
    const both = this.#both;
    const { source, random, driver } = both;
    await source.admin.createTopic({ name: "jobs", partitions: this.#waiting.length });
    await using producer = source.ottla.producer({ deliveryTimeoutMs: 120_000 });
    await work(source, "jobs", async () => {
      for (let count = 0; !isDone(); count++) {
        const job = { partition: random.below(this.#waiting.length), value: `job ${count}` };
        const isDelayed = random.below(8) === 0;
        await producer.send("jobs", isDelayed ? { ...job, deliverAt: Math.floor(driver.clock.wallMs()) + DAY_MS } : job);
        if (isDelayed) this.#delayed.push(job.partition);
        else if (this.#delayed.includes(job.partition)) this.#afterDelayed.add(job.value);
        await both.pause(random.below(1_000));
      }
      await untilJobsLeft(both, source, this.#delayed.length);
    });
    await producer.sendAll(
      "jobs",
      this.#waiting.map((value, partition) => ({ partition, value })),
    );
  }

  async checkInTarget(): Promise<void> {
    const { target } = this.#both;
    const done = await work(target, "jobs", () => untilJobsLeft(this.#both, target, this.#delayed.length));
    const expected = [...this.#waiting, ...(this.#copied === "progress" ? [] : this.#afterDelayed)];
    // A change of the leader may repeat a job.
    assert.deepEqual(new Set(done), new Set(expected), "M5: jobs were lost or have run again");
  }
}
