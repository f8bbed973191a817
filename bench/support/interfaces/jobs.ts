import { setTimeout as delay } from "node:timers/promises";
import type { ConsumerRecord, ShareRunOptions } from "@ottla/client";
import { member } from "./consuming.ts";
import { type Entry, reads, type Side, type Trial, writes } from "./trial.ts";

type WorkerOptions = Pick<ShareRunOptions<ConsumerRecord>, "concurrency" | "order" | "retry">;

const DELAY_MS = 100;
const TICK_MS = 100;

export async function work(
  { ottla, id, count }: Trial,
  topic: string,
  options: WorkerOptions,
  see: (value: unknown) => void,
): Promise<void> {
  const worker = ottla.consumer({ shareGroup: id, topics: [topic] });
  let left = count;
  await worker.run({
    ...options,
    async eachRecord({ value }) {
      see(value);
      if (--left === 0) void worker.close();
    },
  });
}

/** The alternative is what the guide to leaving Ottla puts in place of a share group. */
function worker(name: string, counts: Entry["counts"], options: WorkerOptions): Entry {
  return {
    name,
    beside: "a consumer group",
    counts,
    ours: reads((trial, topic, see) => work(trial, topic, options, see)),
    plain: reads((trial, topic, see) =>
      member(trial, topic).run({ ...options, ...(options.concurrency && { order: "key" }), eachRecord: async ({ value }) => see(value) }),
    ),
  };
}

function sendsAndWorks(send: (trial: Trial, topic: string) => Promise<unknown>): Side {
  return async (trial) => {
    const topic = await trial.topic();
    const seen: string[] = [];
    const working = (): Promise<void> => work(trial, topic, { concurrency: 50 }, (value) => void seen.push(String(value)));
    await trial.time(() => Promise.all([send(trial, topic), working()]));
    return seen;
  };
}

/** Fails the first attempt of each job. */
function failingOnce(see: (value: unknown) => void): (value: unknown) => void {
  const failed = new Set<string>();
  return (value) => {
    if (failed.has(String(value))) return see(value);
    failed.add(String(value));
    throw new Error("This order cannot be shipped yet");
  };
}

export const jobs: Entry[] = [
  worker("jobs: worker", [100, 2_000], {}),
  worker("jobs: concurrency 50", [100, 10_000], { concurrency: 50 }),
  worker("jobs: in the order of keys", [100, 10_000], { concurrency: 50, order: "key" }),
  {
    name: "jobs: a retry of each",
    beside: "a consumer group with timers",
    counts: [100, 2_000],
    // The default pause of a second would hide the work of both sides.
    ours: reads((trial, topic, see) => work(trial, topic, { retry: { attempts: 2, backoffMs: DELAY_MS } }, failingOnce(see))),
    plain: reads(async (trial, topic, see) => {
      const [attempt, retries] = [failingOnce(see), [] as Promise<void>[]];
      for await (const { value } of member(trial, topic))
        try {
          attempt(value);
        } catch {
          retries.push(delay(DELAY_MS, value).then(attempt));
        }
      await Promise.all(retries);
    }),
  },
  {
    name: "jobs: deliverAt",
    beside: "a timer before the send",
    counts: [100, 5_000],
    ours: sendsAndWorks((trial, topic) => {
      const deliverAt = Date.now() + DELAY_MS;
      return trial.ottla.producer().sendAll(
        topic,
        trial.records().map((record) => ({ ...record, deliverAt })),
      );
    }),
    plain: sendsAndWorks((trial, topic) => delay(DELAY_MS).then(() => trial.ottla.producer().sendAll(topic, trial.records()))),
  },
  {
    name: "jobs: schedule, a record a tick",
    beside: "a timer and a transaction",
    counts: [1, 5],
    ours: writes(({ ottla, id }, topic, records) => async () => {
      const stop = new AbortController();
      await ottla.schedule({ name: id, everyMs: TICK_MS }).run({
        signal: stop.signal,
        async eachTick(_, tx) {
          // The tick after the last record stops the schedule, because a stop may abort the tick that is running.
          if (records.length === 0) stop.abort();
          else await tx.sendAll(topic, records.splice(0, 1));
        },
      });
    }),
    plain: writes(({ ottla, id }, topic, records) => async () => {
      const producer = ottla.producer({ transactionalId: id });
      const tick = (): Promise<void> => delay(TICK_MS - (Date.now() % TICK_MS));
      for (const record of records) await tick().then(() => producer.transaction((tx) => tx.send(topic, record)));
      await tick();
    }),
  },
];
