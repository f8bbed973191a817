import { json, Ottla, type ReceivedRecord, type ShareRunOptions, string, topic } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { afterEach, beforeEach, expect, test } from "vitest";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

const emails = topic("emails", string());
let cluster: Awaited<ReturnType<typeof startCluster>>;
let ottla: Ottla;

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);

beforeEach(async () => {
  cluster = await startCluster();
  ({ ottla } = cluster);
  await run(ottla.admin().createTopics([{ name: "emails", partitions: 2 }, { name: "emails-failed" }]));
});

afterEach(() => cluster[Symbol.asyncDispose]());

const send = (values: readonly string[], key?: string, deliverAt?: number): Promise<unknown> =>
  run(
    ottla.producer({ lingerMs: 0 }).sendAll(
      emails,
      values.map((value) => ({ value, ...(key !== undefined && { key }), ...(deliverAt !== undefined && { deliverAt }) })),
    ),
  );

interface Worker {
  readonly done: string[];
  close(): Promise<void>;
}

/** Runs a worker that notes what it has done. */
function work(o: Partial<ShareRunOptions<ReceivedRecord<string, string>>> = {}, shareGroup = "senders"): Worker {
  const done: string[] = [];
  const consumer = ottla.consumer({ shareGroup, topics: [emails] });
  const running = consumer.run({
    ...o,
    eachRecord: async (record, delivery) => {
      await o.eachRecord?.(record, delivery);
      done.push(record.value ?? "");
    },
  });
  return { done, close: () => Promise.all([consumer.close(), running]).then(() => {}) };
}

async function until(holds: () => boolean): Promise<void> {
  for (let i = 0; i < 2_000 && !holds(); i++) await cluster.clock.advance(50);
  expect(holds()).toBe(true);
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at));

test("each record goes to one of many workers, also to those that came before it or with more workers than partitions", async () => {
  await send(numbers(50));
  const workers = numbers(7).map(() => work({ concurrency: 3 }));
  await until(() => workers.flatMap(({ done }) => done).length === 50);
  await send(["last"]);
  await until(() => workers.flatMap(({ done }) => done).length === 51);
  for (const { close } of workers) await run(close());
  expect(workers.flatMap(({ done }) => done).sort()).toEqual([...numbers(50), "last"].sort());
  const again = work();
  await send(["later"]);
  await until(() => again.done.length > 0);
  expect(again.done).toEqual(["later"]);
  await run(again.close());
});

test("a failing record is retried with a growing backoff, and then goes to the dead-letter topic with its attempt count", async () => {
  await send(["bad", "good"], "k");
  const attempts: [number, number][] = [];
  const worker = work({
    retry: { attempts: 3, backoffMs: 1_000 },
    deadLetterTopic: "emails-failed",
    eachRecord({ value }, { attempt }) {
      if (value !== "bad") return;
      attempts.push([attempt, cluster.clock.monotonicMs()]);
      throw new Error("no such address");
    },
  });
  const failed = ottla.consumer({ assign: ["emails-failed"], offsetReset: "earliest", count: 1 });
  const [letter] = await run(
    (async () => {
      for await (const record of failed) return [record];
      return [];
    })(),
  );
  expect(letter?.value?.toString()).toBe("bad");
  expect(letter?.header("dead-letter.attempts")?.toString()).toBe("3");
  const [first = 0, second = 0, third = 0] = attempts.map(([, atMs]) => atMs);
  expect(attempts.map(([attempt]) => attempt)).toEqual([1, 2, 3]);
  expect(second - first).toBeGreaterThanOrEqual(1_000);
  expect(third - second).toBeGreaterThanOrEqual(2_000);
  expect(worker.done).toEqual(["good"]);
  await run(worker.close());
});

test.each([{}, { deadLetterTopic: "emails-failed" }])(
  "jobs that fail all their attempts are counted in the group's progress: %j",
  async (options) => {
    await send(["bad", "worse"]);
    const worker = work({
      ...options,
      retry: { attempts: 2, backoffMs: 10 },
      eachRecord: () => Promise.reject(new Error("no such address")),
    });
    await cluster.clock.advance(5_000);
    const progress = await run(ottla.admin().shareProgress("senders"));
    await run(worker.close());
    expect(progress.reduce((sum, { givenUp }) => sum + (givenUp ?? 0), 0)).toBe(2);
  },
);

test("a worker that needs the order of keys is refused by a group without it, and gets it as soon as the group is changed", async () => {
  await send(["first"], "k");
  const unordered = work();
  await until(() => unordered.done.length === 1);
  await run(unordered.close());
  const refused = ottla.consumer({ shareGroup: "senders", topics: [emails] }).run({ order: "key", eachRecord() {} });
  await expect(run(refused)).rejects.toMatchObject({ error: "INCONSISTENT_GROUP_PROTOCOL" });

  await run(ottla.admin().alterGroupConfigs("senders", { "share.order": "key" }));
  await send(["300", "200", "100"], "k");
  const ordered = work({
    order: "key",
    concurrency: 3,
    eachRecord: ({ value }) => new Promise<void>((resolve) => void cluster.clock.after(Number(value), resolve)),
  });
  await until(() => ordered.done.length === 3);
  await run(ordered.close());
  expect(ordered.done).toEqual(["300", "200", "100"]);
});

test("a worker that waits for jobs gets those of a new partition without waiting for the end of its fetches", async () => {
  await run(ottla.admin().createPartitions("emails", 6));
  const worker = work();
  await cluster.clock.advance(1_000);
  await run(ottla.admin().createPartitions("emails", 7));
  await run(ottla.producer({ lingerMs: 0 }).send(emails, { partition: 6, value: "new" }));
  // The next heartbeat tells the worker of the partition.
  await cluster.clock.advance(6_000);
  const done = [...worker.done];
  await run(worker.close());
  expect(done).toEqual(["new"]);
});

test("with order: key, a record waits until the earlier records of its key are done, also while they are retried", async () => {
  await send(["1", "2", "3"], "ann");
  await send(["x"], "bob");
  const order: string[] = [];
  let failures = 0;
  const worker = { order: "key", concurrency: 4, retry: { attempts: 5, backoffMs: 500 } } as const;
  const eachRecord = ({ value }: ReceivedRecord<string, string>): void => {
    if (value === "1" && failures++ < 2) throw new Error("not yet");
    order.push(value ?? "");
  };
  const workers = [work({ ...worker, eachRecord }), work({ ...worker, eachRecord })];
  await until(() => order.length === 4);
  expect(order).toEqual(["x", "1", "2", "3"]);
  for (const { close } of workers) await run(close());
});

test("the order of keys survives the leader of the partition, also when a group was in the middle of a batch", async () => {
  const batch = ["ann 1", "bob 1", "ann 2"].map((value) => ({ key: value.slice(0, 3), value, partition: 0 }));
  await run(ottla.producer({ lingerMs: 0 }).sendAll(emails, batch));
  const begun: string[] = [];
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const worker = work({
    order: "key",
    concurrency: 4,
    eachRecord: ({ value }) => {
      begun.push(value ?? "");
      return value === "ann 1" ? finished : undefined;
    },
  });
  await until(() => worker.done.length === 1);
  await cluster.clock.advance(1_000);
  const [topic] = await run(ottla.admin().describeTopics(["emails"]));
  cluster.kill(topic?.partitions[0]?.leader ?? -1);
  await cluster.clock.advance(15_000);
  expect(begun).toEqual(["ann 1", "bob 1"]);
  finish();
  await until(() => worker.done.includes("ann 2"));
  await run(worker.close());
});

test("a delayed job is delivered when it is due, and does not hold up other jobs", async () => {
  // Later than a lock ends, and than a broker keeps an idle group in memory.
  const atMs = cluster.clock.wallMs() + 70_000;
  await send(["reminder"], "k", atMs);
  await send(["now"], "k");
  const times: number[] = [];
  const worker = work({ eachRecord: () => void times.push(cluster.clock.wallMs()) });
  await until(() => worker.done.length === 1);
  expect(worker.done).toEqual(["now"]);
  await cluster.clock.advance(65_000);
  expect(worker.done).toEqual(["now"]);
  await until(() => worker.done.length === 2);
  expect(times[1]).toBeGreaterThanOrEqual(atMs);
  await run(worker.close());
});

test("a worker that stops finishes what it has begun, and gives the rest to others at once", async () => {
  await send(numbers(4));
  let finish = (): void => {};
  const begun = new Promise<void>((resolve) => (finish = resolve));
  const first = work({ concurrency: 2, eachRecord: () => begun });
  await cluster.clock.advance(1_000);
  const closed = first.close();
  const second = work();
  await until(() => second.done.length === 2);
  finish();
  await run(closed);
  expect([...first.done, ...second.done].sort()).toEqual(numbers(4));
  await run(second.close());
});

test("a slow job after quick ones does not hold up the job that its worker has fetched ahead", async () => {
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const first = work({ eachRecord: ({ value }) => (value === "slow" ? finished : undefined) });
  await send(numbers(5), "k");
  await until(() => first.done.length === 5);
  await cluster.clock.advance(11_000);
  await send(["slow", "urgent"], "k");
  await cluster.clock.advance(100);
  const second = work();
  try {
    await until(() => second.done.includes("urgent"));
  } finally {
    finish();
    await run(Promise.all([first.close(), second.close()]));
  }
});

test("a record that its codec cannot decode goes to the dead-letter topic without a retry", async () => {
  await send(["{no json"]);
  const worker = ottla.consumer({ shareGroup: "senders", topics: [topic("emails", json())] });
  const running = worker.run({ deadLetterTopic: "emails-failed", eachRecord: () => {} });
  const attempts: unknown[] = [];
  const failed = ottla.consumer({ assign: ["emails-failed"], offsetReset: "earliest", count: 1 });
  await run(failed.run({ eachRecord: (letter) => void attempts.push(letter.header("dead-letter.attempts")?.toString()) }));
  await run(Promise.all([worker.close(), running]));
  expect(attempts).toEqual(["1"]);
});

test("nothing begins after a callback has stopped the consumer", async () => {
  await send(numbers(20));
  const stop = new AbortController();
  const { done, close } = work({ signal: stop.signal, eachRecord: () => stop.abort() });
  await until(() => done.length > 0);
  await run(close());
  expect(done).toHaveLength(1);
});

test("a callback may take longer than a lock lasts", async () => {
  await send(["slow"]);
  const worker = work({ eachRecord: () => new Promise<void>((resolve) => void cluster.clock.after(80_000, resolve)) });
  const other = work();
  await until(() => worker.done.length + other.done.length > 0);
  await cluster.clock.advance(60_000);
  expect([...worker.done, ...other.done]).toEqual(["slow"]);
  await run(worker.close());
  await run(other.close());
});

test.each([1, 2, 3])("no job is lost when node %i dies in the middle", async (node) => {
  const jobs = numbers(200);
  await send(jobs.slice(0, 100));
  const workers = numbers(5).map(() => work({ concurrency: 5 }));
  const all = (): string[] => workers.flatMap(({ done }) => done);
  await until(() => all().length >= 50);
  cluster.kill(node);
  await send(jobs.slice(100));
  await until(() => new Set(all()).size === 200);
  await run(cluster.start(node));
  for (const { close } of workers) await run(close());
  expect(new Set(all())).toEqual(new Set(jobs));
});

test("a callback that fails at its first record is reported at once, also to programs that log errors only", async () => {
  const errors: string[] = [];
  const logger = { ...silentLogger, error: (_: object, message: string) => void errors.push(message) };
  const client = new Ottla({ bootstrap: BOOTSTRAP, host: cluster.program, logger });
  await send(["one", "two"], "k");
  const running = client.consumer({ shareGroup: "senders", topics: [emails] }).run({
    retry: { attempts: 5 },
    deadLetterTopic: "emails-failed",
    eachRecord() {
      throw new TypeError("mailer.send is not a function");
    },
  });
  await until(() => errors.length > 0);
  const failed = client.consumer({ assign: ["emails-failed"], offsetReset: "earliest", count: 1 });
  await run(failed.run({ eachRecord: (letter) => expect(letter.header("dead-letter.attempts")?.toString()).toBe("5") }));
  expect(errors).toEqual([
    expect.stringMatching(/^the first record of this worker, of emails-\d at offset 0, failed: mailer\.send is not a function\./),
  ]);
  await run(Promise.all([client.close(), running]));
});

test("a worker gets all its attempts in a group with a lower delivery limit", async () => {
  await run(ottla.admin().alterGroupConfigs("senders", { "share.delivery.count.limit": "2" }));
  await send(["bad"]);
  const attempts: number[] = [];
  const worker = work({
    retry: { attempts: 4, backoffMs: 10 },
    eachRecord(_, { attempt }) {
      attempts.push(attempt);
      throw new Error("no such address");
    },
  });
  await cluster.clock.advance(5_000);
  await run(worker.close());
  expect(attempts).toEqual([1, 2, 3, 4]);
});

test("a worker says that it waits for a topic that does not exist, and gets the records once there is one", async () => {
  const errors: string[] = [];
  const logger = { ...silentLogger, error: (_: object, message: string) => void errors.push(message) };
  const client = new Ottla({ bootstrap: BOOTSTRAP, host: cluster.program, logger });
  const consumer = client.consumer({ shareGroup: "senders", topics: ["emials"] });
  const done: string[] = [];
  const running = consumer.run({ eachRecord: ({ value }) => void done.push(String(value)) });
  await until(() => errors.length > 0);
  expect(errors).toEqual(['the consumer waits for topic "emials", which does not exist: check the name, or create it']);
  expect(await run(ottla.admin().listTopics())).not.toContain("emials");
  await run(ottla.producer().send("emials", { value: "first" }));
  await until(() => done.length > 0);
  expect(done).toEqual(["first"]);
  await run(Promise.all([client.close(), running]));
});

test("invalid options of a share group consumer are rejected with the reason", () => {
  const consumer = (options: object) => () => ottla.consumer(options as never);
  expect(consumer({ shareGroup: "g", topics: [] })).toThrow(/topics/);
  expect(consumer({ shareGroup: "g", topics: "t" })).toThrow('it must be a list, such as topics: ["t"]');
  expect(consumer({ shareGroup: "g", topics: [/^t/] })).toThrow("Cannot use topics: /^t/: a share group accepts topic names");
  expect(consumer({ sharegroup: "g", topics: ["t"] })).toThrow("did you mean shareGroup?");
  expect(consumer({ shareGroup: "", topics: ["t"] })).toThrow(/shareGroup: ""/);
  expect(consumer({ shareGroup: "g", group: "g", topics: ["t"] })).toThrow(/group together with shareGroup/);
  expect(() => ottla.consumer({ shareGroup: "g", topics: [topic("t", json())] }).run({ eachRecord: () => {}, concurrency: 0 })).toThrow(
    /concurrency/,
  );
});
