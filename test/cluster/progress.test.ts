import { type Consumer, Ottla, type ReceivedRecord } from "@ottla/client";
import { delay, SeededRandom, silentLogger } from "@ottla/host";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { BOOTSTRAP, cluster as startCluster, IDS } from "./three-nodes.test.kit.ts";

// Whatever some partitions wait for, the others go on, nothing is skipped, and a wait that lasts is reported.

const PARTITIONS = 6;
const SMALL = { prefetchBytes: 2_000, maxPartitionBytes: 1_000, maxWaitMs: 200 };
const at = (partition: number) => ({ topic: "t", partition });
const offsets = (count: number, from = 0): number[] => Array.from({ length: count }, (_, offset) => from + offset);

let cluster: Awaited<ReturnType<typeof startCluster>>;
let client: Ottla;
let errors: string[];

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);
const pass = (ms: number): Promise<void> => cluster.clock.advance(ms);

beforeEach(async () => {
  cluster = await startCluster();
  errors = [];
  client = new Ottla({
    bootstrap: BOOTSTRAP,
    host: cluster.program,
    logger: { ...silentLogger, error: (_, text) => void errors.push(text) },
  });
  await run(client.admin().createTopic({ name: "t", partitions: PARTITIONS }));
});

afterEach(async () => {
  await run(client.close());
  await cluster[Symbol.asyncDispose]();
});

async function fill(partitions: readonly number[], count: number, topic = "t"): Promise<void> {
  const records = partitions.flatMap((partition) => offsets(count).map(() => ({ partition, value: "x".repeat(100) })));
  await run(client.producer({ batchBytes: 500, compression: "none" }).sendAll(topic, records));
}

test("paused partitions with a backlog stop no other, and lose nothing", async () => {
  await fill(offsets(5), 40);
  const consumer = client.consumer({ group: "g", topics: ["t"], ...SMALL });
  const seen = offsets(PARTITIONS).map((): number[] => []);
  void consumer.run({
    async eachRecord({ partition, offset }) {
      seen[partition]!.push(offset);
      if (offset > 0 || partition === 5) return;
      await delay(cluster.clock, 300);
      consumer.pause([at(partition)]);
    },
  });
  await pass(10_000);
  await fill([5], 3);
  await pass(2_000);
  expect(seen).toEqual([[0], [0], [0], [0], [0], [0, 1, 2]]);
  consumer.resume();
  await pass(10_000);
  expect(seen.slice(0, 5)).toEqual(offsets(5).map(() => offsets(40)));
});

test("a quiet partition gets its turn while the others of its broker have a backlog", async () => {
  await run(client.admin().createTopic({ name: "one", assignments: offsets(PARTITIONS).map(() => [1, 2, 3]) }));
  await fill(offsets(5), 100, "one");
  const seen: number[] = [];
  const eachRecord = ({ partition }: ReceivedRecord): Promise<void> => delay(cluster.clock, 100).then(() => void seen.push(partition));
  void client.consumer({ assign: ["one"], offsetReset: "earliest", ...SMALL }).run({ eachRecord });
  await pass(5_000);
  await fill([5], 1, "one");
  await pass(10_000);
  expect(seen).toContain(5);
});

test.each([1, 2])("pauses before a retry hold up no other partition (concurrency %i)", async (concurrency) => {
  await fill(offsets(PARTITIONS), 40);
  const done: number[] = [];
  let [running, mostRunning] = [0, 0];
  void client.consumer({ group: "g", topics: ["t"], ...SMALL }).run({
    concurrency,
    retry: { attempts: 2, backoffMs: () => 25_000 },
    async eachRecord({ partition, offset }, { attempt }) {
      mostRunning = Math.max(mostRunning, ++running);
      await delay(cluster.clock, 10);
      running--;
      if (partition < 5 && offset === 0 && attempt === 1) throw new Error("not now");
      done.push(partition);
    },
  });
  await pass(20_000);
  expect(done).toEqual(offsets(40).map(() => 5));
  await pass(20_000);
  expect([done.length, mostRunning]).toEqual([240, concurrency]);
});

test("partitions that wait for a retry are not fetched again and again", async () => {
  await fill(offsets(5), 100);
  const retry = { attempts: 2, backoffMs: () => 60_000 };
  void client
    .consumer({ assign: ["t"], offsetReset: "earliest", ...SMALL })
    .run({ retry, eachRecord: () => Promise.reject(new Error("no")) })
    .catch(() => {});
  const grpc = new Ottla({ bootstrap: "node-1:9093", host: cluster.program });
  const admin = grpc.admin();
  const sent = async () => (await run(admin.describeTraffic())).map(({ recordsOut }) => recordsOut);
  await pass(10_000);
  const before = await sent();
  await pass(10_000);
  expect(await sent()).toEqual(before);
  await run(grpc.close());
});

describe("redeliver", () => {
  type Handler = (records: readonly ReceivedRecord[]) => void;
  test.each<[string, (consumer: Consumer<ReceivedRecord>, handle: Handler) => Promise<void>]>([
    ["run", (consumer, handle) => consumer.run({ eachBatch: ({ records }) => handle(records) })],
    [
      "run with concurrency",
      (consumer, handle) =>
        consumer.run({ concurrency: 2, eachBatch: async ({ records }) => delay(cluster.clock, 50).then(() => handle(records)) }),
    ],
    ["runExactlyOnce", (consumer, handle) => consumer.runExactlyOnce({ eachBatch: ({ records }) => handle(records) })],
    [
      "a loop",
      async (consumer, handle) => {
        for await (const { records } of consumer.batches()) handle(records);
      },
    ],
  ])("ends a batch of %s early: the rest is not committed, and comes again", async (_, read) => {
    await run(
      client.producer().sendAll(
        "t",
        offsets(20).map(() => ({ partition: 0, value: "x" })),
      ),
    );
    const consumer = client.consumer({ group: "g", assign: [at(0)], offsetReset: "earliest", until: "end", autoCommitIntervalMs: 100 });
    const done: number[] = [];
    let refusals = 2;
    const reading = read(consumer, (records) => {
      for (const record of records) {
        if (record.offset === 10 && refusals-- > 0) {
          consumer.pause([record]);
          return consumer.redeliver(record);
        }
        done.push(record.offset);
      }
    });
    for (const _ of [1, 2]) {
      await pass(5_000);
      expect([done, await run(consumer.committed())]).toEqual([offsets(10), [{ ...at(0), offset: 10 }]]);
      consumer.resume();
    }
    await run(reading);
    expect([done, errors]).toEqual([offsets(20), []]);
  });

  test.each([1, 2])("keeps the first of several records (concurrency %i)", async (concurrency) => {
    await fill([0], 4);
    const consumer = client.consumer({ assign: [at(0)], until: "end" });
    const firsts: number[] = [];
    const eachBatch = ({ records }: { records: readonly ReceivedRecord[] }): void => {
      if (firsts.push(records[0]!.offset) === 1) for (const record of [records[1]!, records[3]!]) consumer.redeliver(record);
    };
    await run(consumer.run({ concurrency, eachBatch }));
    expect(firsts).toEqual([0, 1]);
  });

  test("without a pause lets the other partitions go on, and is reported if it lasts", async () => {
    await fill([0, 1], 2);
    const consumer = client.consumer({ assign: [at(0), at(1)], offsetReset: "earliest" });
    const done: number[] = [];
    void consumer.run({
      async eachBatch({ partition, records }) {
        await delay(cluster.clock, 100);
        if (partition === 0) consumer.redeliver(records[0]!);
        else done.push(...records.map(({ offset }) => offset));
      },
    });
    await pass(5_000);
    await fill([1], 1);
    await pass(40_000);
    expect([done, consumer.stalls()]).toMatchObject([[0, 1, 2], [{ partition: 0, cause: "processing" }]]);
  });

  test("rejects a record outside the batch, and a committed part without it is reported", async () => {
    await fill([0], 3);
    const consumer = client.consumer({ group: "g", topics: ["t"], autoCommit: false, count: 3 });
    const eachBatch = async (): Promise<void> => {
      expect(() => consumer.redeliver({ ...at(0), offset: 3 })).toThrow("the batch has offsets 0 to 2");
      consumer.pause([at(0)]);
      await consumer.commit([{ ...at(0), offset: 1 }]);
    };
    await run(consumer.run({ eachBatch }));
    expect(() => consumer.redeliver({ ...at(0), offset: 1 })).toThrow("no batch of it is being processed");
    expect(errors).toEqual([expect.stringContaining("consumer.redeliver(record)")]);
  });
});

describe("a manual commit in a run with retries", () => {
  const options = { group: "g", topics: ["t"], autoCommit: false, until: "end" } as const;
  const retry = { attempts: 2, backoffMs: 20_000 };
  const committed = async (consumer: Consumer<unknown>) => (await consumer.committed()).find(({ partition }) => partition === 0)?.offset;

  test.each(["commit", "transaction"])("includes the callback's own record (%s)", async (way) => {
    await fill([0], 3);
    const consumer = client.consumer(options);
    const producer = client.producer({ transactionalId: "p" });
    const eachRecord = () => (way === "commit" ? consumer.commit() : producer.transaction((tx) => tx.commitOffsets(consumer)));
    await run(consumer.run({ retry, eachRecord }));
    await pass(1_000);
    expect([await run(committed(consumer)), errors]).toEqual([3, []]);
  });

  test("ends at a record that is redelivered", async () => {
    await fill([0], 3);
    const consumer = client.consumer(options);
    const commits: unknown[] = [];
    const eachBatch = async (): Promise<void> => {
      if (commits.length === 0) consumer.redeliver({ ...at(0), offset: 1 });
      await consumer.commit();
      commits.push(await committed(consumer));
    };
    await run(consumer.run({ retry, eachBatch }));
    expect(commits).toEqual([1, 3]);
  });

  test.each(["partition", "key"] as const)("leaves out a record that waits for its retry (order: %s)", async (order) => {
    await fill([0, 1], 3);
    const consumer = client.consumer(options);
    const eachRecord = async ({ partition, offset }: ReceivedRecord): Promise<void> => {
      if (partition === 0 && offset === 1) throw new Error("not now");
      await consumer.commit();
    };
    void consumer.run({ retry, order, eachRecord });
    await pass(8_000);
    await run(consumer.commit());
    expect(await run(committed(consumer))).toBe(1);
  });

  test("reports a transaction that cannot include its record", async () => {
    await fill([0], 1);
    const consumer = client.consumer(options);
    const producer = client.producer({ transactionalId: "p" });
    await run(consumer.run({ concurrency: 2, eachRecord: () => producer.transaction((tx) => tx.commitOffsets(consumer)) }));
    expect(errors).toEqual([expect.stringContaining("runExactlyOnce")]);
  });
});

describe("a stall", () => {
  const causes = (consumer: Consumer<unknown>) => consumer.stalls().map(({ partition, cause }) => `${partition} ${cause}`);

  test("is not reported for a partition that is idle, paused, or soon gets its turn", async () => {
    await fill([0, 1, 2], 4);
    const consumer = client.consumer({ group: "g", topics: ["t"], onAssigned: (_, self) => self.pause([at(2)]) });
    void consumer.run({ eachRecord: () => delay(cluster.clock, 15_000) });
    await pass(130_000);
    expect([causes(consumer), errors]).toEqual([[], []]);
  });

  test.each([1, 1 << 20])("of partitions that wait for their turn is reported (prefetchBytes: %i)", async (prefetchBytes) => {
    await fill(offsets(PARTITIONS), 40);
    const consumer = client.consumer({ assign: ["t"], offsetReset: "earliest", ...SMALL, prefetchBytes });
    void consumer.run({ eachRecord: () => delay(cluster.clock, 10_000) });
    await pass(100_000);
    expect(new Set(consumer.stalls().map(({ cause }) => cause))).toEqual(new Set(["turn"]));
    expect(errors).toEqual([expect.stringContaining("busy with other partitions")]);
  });

  test("behind an open transaction is reported until that ends", async () => {
    const consumer = client.consumer({ assign: ["t"], offsetReset: "earliest" });
    void consumer.run({ eachRecord: () => {} });
    const transaction = client.producer({ transactionalId: "x", transactionTimeoutMs: 120_000 }).transaction(async (tx) => {
      await tx.send("t", { partition: 1, value: "x" });
      await delay(cluster.clock, 50_000);
    });
    await pass(45_000);
    expect([causes(consumer), errors]).toEqual([["1 transaction"], [expect.stringContaining("t-1 for 30 s: a transaction is open")]]);
    await run(transaction);
    await pass(1_000);
    expect(causes(consumer)).toEqual([]);
  });

  test("of fetches is reported with their error", async () => {
    const consumer = client.consumer({ assign: [at(0)], offsetReset: "earliest" });
    void consumer.run({ eachRecord: () => {} });
    await pass(2_000);
    for (const nodeId of IDS) cluster.kill(nodeId);
    await pass(45_000);
    expect(consumer.stalls()).toMatchObject([{ ...at(0), cause: "fetch", reason: expect.stringContaining("offset 0 cannot be fetched") }]);
  });
});

test("a pattern that the cluster cannot evaluate matches its topics, also those that are created later", async () => {
  const seen: string[] = [];
  void client.consumer({ group: "g", topics: /^orders-(?!failed)/ }).run({ eachRecord: ({ topic }) => void seen.push(topic) });
  for (const name of ["orders-failed", "orders-eu", "orders-us"]) {
    await pass(10_000);
    await run(client.admin().createTopic({ name, partitions: 1 }));
    await fill([0], 1, name);
  }
  await pass(20_000);
  expect(seen).toEqual(["orders-eu", "orders-us"]);
});

test.each(offsets(Math.ceil(200 / Number(process.env["SWEEP_STRIDE"])), Number(process.env["SWEEP_SEED"]) + 1))(
  "with random pauses, seeks, commits, retries and rebalances, every partition that is not paused is read completely (seed %i)",
  async (seed) => {
    const random = new SeededRandom(seed);
    const done = offsets(PARTITIONS).map(() => new Set<number>());
    const skips: string[] = [];
    const ends = offsets(PARTITIONS).map(() => 0);
    const send = async (partitions: number[], count: number): Promise<void> => {
      await fill(partitions, count);
      for (const partition of partitions) ends[partition]! += count;
    };
    const handle = ({ partition, offset }: ReceivedRecord): void => {
      if (offset > 0 && !done[partition]!.has(offset - 1)) skips.push(`${partition}@${offset}`);
      done[partition]!.add(offset);
    };
    const start = () => {
      const sizes = { prefetchBytes: [1, 700, 3_000][random.below(3)]!, maxPartitionBytes: [1, 1_000][random.below(2)]!, maxWaitMs: 200 };
      const consumer = client.consumer({ group: "g", topics: ["t"], autoCommitIntervalMs: 500, ...sizes });
      const retry = { attempts: random.below(3) === 0 ? 1 : 100, backoffMs: () => random.below(3_000) };
      const work = async (): Promise<void> => {
        await delay(cluster.clock, random.below(20));
        if (retry.attempts > 1 && random.below(30) === 0) throw new Error("not now");
      };
      const eachRecord = (record: ReceivedRecord) => work().then(() => handle(record));
      const eachBatch = async ({ records }: { records: readonly ReceivedRecord[] }): Promise<void> => {
        await work();
        for (const record of records) {
          if (random.below(10) === 0) return consumer.redeliver(record);
          handle(record);
        }
      };
      const common = { concurrency: 1 + 2 * random.below(2), retry };
      const ended = consumer.run(random.below(2) === 0 ? { ...common, eachRecord } : { ...common, eachBatch });
      return { consumer, ended, paused: new Set<number>() };
    };
    await send(offsets(PARTITIONS), 30);
    const members = [start()];
    for (let step = 0; step < 30; step++) {
      const { consumer, ended, paused } = members[random.below(members.length)]!;
      const assigned = await run(consumer.assignment());
      const place = assigned[random.below(Math.max(assigned.length, 1))];
      const action = random.below(8);
      if (action === 0) await send([random.below(PARTITIONS)], 20);
      else if (action === 1 && members.length < 3) members.push(start());
      else if (action === 2 && members.length > 1) {
        await run(Promise.all([consumer.close(), ended]));
        members.splice(
          members.findIndex((each) => each.consumer === consumer),
          1,
        );
      } else if (place === undefined) continue;
      else if (action === 3) await run(consumer.seek(place, random.below(done[place.partition]!.size + 1))).catch(() => {});
      // It may be refused in a rebalance.
      else if (action === 4) await run(consumer.commit([{ ...place, offset: 0 }])).catch(() => {});
      else if (paused.delete(place.partition)) consumer.resume([place]);
      else {
        consumer.pause([place]);
        paused.add(place.partition);
      }
      await pass(random.below(400));
    }
    await send(offsets(PARTITIONS), 5);
    const isRead = (partition: number): boolean => done[partition]!.size === ends[partition];
    await cluster.clock.runUntil(
      () => offsets(PARTITIONS).every((each) => isRead(each) || members.some(({ paused }) => paused.has(each))),
      120_000,
    );
    for (const { consumer } of members) consumer.resume();
    await cluster.clock.runUntil(() => offsets(PARTITIONS).every(isRead), 120_000);
    expect(skips).toEqual([]);
  },
);
