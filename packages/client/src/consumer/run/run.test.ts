import { delay, silentLogger } from "@ottla/runtime";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { OptionError, RecordDecodeError } from "../../errors.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { json } from "../../topic/codec.ts";
import { topic } from "../../topic/topic.ts";
import { fill, numbers } from "../consumer.test.kit.ts";
import { committed, member } from "../group/group.test.kit.ts";

const orders = topic("t", json<{ id: number }>());

describe("a callback that fails", () => {
  test("is called again after a pause that doubles, and the record is processed once it succeeds", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(3));
    const calls: { value: string; atMs: number }[] = [];
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"], count: 3 });
    await cluster.run(
      consumer.run({
        retry: { attempts: 4, backoffMs: 1_000 },
        eachRecord: ({ value }) => {
          calls.push({ value: String(value), atMs: cluster.clock.monotonicMs() });
          if (String(value) === "1" && calls.length < 5) throw new Error("not yet");
        },
      }),
    );
    expect(calls.map(({ value }) => value)).toEqual(["0", "1", "1", "1", "1", "2"]);
    const pauses = [1, 2, 3].map((at) => Math.round(((calls[at + 1]?.atMs ?? 0) - (calls[at]?.atMs ?? 0)) / 1_000));
    expect(pauses).toEqual([1, 2, 4]);
    await cluster.run(consumer.close());
    expect(committed(cluster)).toEqual([3]);
  });

  test("on every attempt makes run fail with its last error, and the record is delivered again", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(5));
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"], count: 5 });
    let calls = 0;
    const eachRecord = ({ offset }: { offset: number }): void => {
      if (offset === 2) throw new Error(`failed ${++calls} times`);
    };
    const error = await failure(cluster, consumer.run({ retry: { attempts: 3 }, eachRecord }));
    expect(error.message).toBe("failed 3 times");
    const seen: number[] = [];
    await cluster.run(consumer.run({ eachRecord: ({ offset }) => void seen.push(offset) }));
    expect(seen).toEqual([2, 3, 4]);
  });

  test("on every attempt sends the record to the dead-letter topic with its headers and the reason, and run continues", async () => {
    await using cluster = await FakeCluster.start();
    for (const name of ["t", "failed"]) cluster.addTopic(name);
    const producer = cluster.client().producer();
    for (const id of [1, 2, 3])
      await cluster.run(producer.send(orders, { key: `k${id}`, value: { id }, timestamp: 5_000, headers: { trace: "a" } }));
    const consumer = cluster.client().consumer({ group: "g", topics: [orders], count: 3 });
    const seen: (number | undefined)[] = [];
    await cluster.run(
      consumer.run({
        retry: { attempts: 2 },
        deadLetterTopic: "failed",
        eachRecord: ({ value }) => {
          if (value?.id === 2) throw new Error("no such customer");
          seen.push(value?.id);
        },
      }),
    );
    await cluster.run(consumer.close());
    expect([seen, committed(cluster)]).toEqual([[1, 3], [3]]);
    const failed = cluster.client().consumer({ assign: ["failed"], offsetReset: "earliest", count: 1 });
    await cluster.run(
      failed.run({
        eachRecord: ({ key, value, headers, timestamp }) => {
          expect([String(key), String(value)]).toEqual(["k2", '{"id":2}']);
          expect(headers.map(({ key, value }) => `${key}=${String(value)}`)).toEqual([
            ...["trace=a", "dead-letter.topic=t", "dead-letter.partition=0", "dead-letter.offset=1", "dead-letter.timestamp=5000"],
            ...["dead-letter.group=g", "dead-letter.attempts=2", "dead-letter.error=no such customer"],
          ]);
          expect(timestamp).toBeGreaterThan(5_000);
        },
      }),
    );
  });

  test("ends run when the dead-letter topic does not take the record, which is not committed", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["x"]);
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"] });
    const eachRecord = (): void => {
      throw new Error("broken");
    };
    cluster.onCall = (name) => (name === "createTopics" ? "POLICY_VIOLATION" : undefined);
    const error = await failure(cluster, consumer.run({ deadLetterTopic: "missing", eachRecord }));
    expect(error.message).toMatch(
      /^Cannot put the record of t-0 at offset 0 into the dead-letter topic "missing": .*as scripted\. Create it yourself, with retention\.ms=-1.*; processing it failed with: broken$/,
    );
    await cluster.run(consumer.close());
    expect(committed(cluster)).toEqual([0]);
  });
});

test("a dead letter that is too large is sent without the error text; if it is still too large, run names the setting to raise", async () => {
  await using cluster = await FakeCluster.start();
  for (const name of ["t", "failed"]) cluster.addTopic(name);
  await fill(cluster, "t", ["x".repeat(1_000)]);
  const run = (group: string): Promise<void> => {
    const consumer = cluster.client({ logger: silentLogger }).consumer({ group, topics: ["t"], count: 1 });
    const eachRecord = (): void => {
      throw new Error("a long story ".repeat(50));
    };
    return consumer.run({ deadLetterTopic: "failed", eachRecord });
  };
  cluster.partition("failed").maxBatchBytes = 1_400;
  await cluster.run(run("g"));
  expect(await cluster.values("failed")).toEqual(["x".repeat(1_000)]);
  cluster.partition("failed").maxBatchBytes = 1_100;
  expect((await failure(cluster, run("other"))).message).toMatch(
    /; raise max\.message\.bytes of topic "failed"; processing it failed with/,
  );
});

test(
  "with order key, only a limited number of records overtake a stuck record, so that few are repeated after a crash",
  { tags: "slow" },
  async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const records = numbers(1_000).map((value) => ({ key: value, value }));
    await cluster.run(cluster.client().producer().sendAll("t", records));
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"] });
    const seen = new Set<number>();
    let release = (): void => {};
    const eachRecord = async ({ offset }: { offset: number }): Promise<void> => {
      if (offset === 5) await new Promise<void>((resolve) => (release = resolve));
      seen.add(offset);
    };
    void consumer.run({ concurrency: 4, order: "key", eachRecord });
    await cluster.clock.advance(10_000);
    expect(seen.size).toBeGreaterThan(50);
    expect(Math.max(...seen)).toBeLessThanOrEqual(5 + 100);
    release();
    await cluster.clock.advance(10_000);
    expect(seen.size).toBe(1_000);
  },
);

test("a record that its codec cannot decode goes to the dead-letter topic, or ends run if there is none", async () => {
  await using cluster = await FakeCluster.start();
  for (const name of ["t", "failed"]) cluster.addTopic(name);
  await fill(cluster, "t", ['{"id":1}', "not JSON", '{"id":3}']);
  const read = async (options: { deadLetterTopic?: string }, group: string): Promise<(number | undefined)[]> => {
    const consumer = cluster.client().consumer({ group, topics: [orders], count: 3 });
    const ids: (number | undefined)[] = [];
    await cluster.run(consumer.run({ concurrency: 2, ...options, eachRecord: ({ value }) => void ids.push(value?.id) }));
    return ids;
  };
  await expect(read({}, "without")).rejects.toThrow(RecordDecodeError);
  expect(await read({ deadLetterTopic: "failed" }, "with")).toEqual([1, 3]);
  expect(await cluster.values("failed")).toEqual(["not JSON"]);
});

test("batches of several partitions are processed at the same time, those of one partition in order", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 4);
  for (let partition = 0; partition < 4; partition++) await fill(cluster, "t", numbers(50), { partition });
  const consumer = cluster.client().consumer({ group: "g", topics: ["t"], count: 200 });
  const seen = new Map<number, number[]>();
  let [running, most] = [0, 0];
  const eachBatch = async ({ partition, records }: { partition: number; records: readonly { offset: number }[] }): Promise<void> => {
    most = Math.max(most, ++running);
    await delay(cluster.clock, 100);
    seen.set(partition, [...(seen.get(partition) ?? []), ...records.map(({ offset }) => offset)]);
    running--;
  };
  await cluster.run(consumer.run({ concurrency: 3, eachBatch }));
  expect(most).toBe(3);
  expect([...seen.values()]).toEqual(Array.from({ length: 4 }, () => numbers(50).map(Number)));
});

test("a slow record does not block other keys, the committed offset stays before it, and close waits for its key's records", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = cluster.client().producer();
  for (let n = 0; n < 20; n++) await cluster.run(producer.send("t", { key: `k${n % 10}`, value: String(n) }));
  const seen: string[] = [];
  const consumer = cluster.client().consumer({ group: "g", topics: ["t"], autoCommitIntervalMs: 100 });
  const running = consumer.run({
    concurrency: 4,
    order: "key",
    eachRecord: async ({ value }) => {
      if (String(value) === "3") await delay(cluster.clock, 30_000);
      seen.push(String(value));
    },
  });
  await cluster.clock.advance(5_000);
  expect(seen).toEqual(numbers(20).filter((value) => value !== "3" && value !== "13"));
  expect(committed(cluster)).toEqual([3]);
  await cluster.run(consumer.commit());
  expect(committed(cluster)).toEqual([3]);
  await cluster.run(Promise.all([consumer.close(), running]));
  expect(seen.slice(-2)).toEqual(["3", "13"]);
  expect(committed(cluster)).toEqual([20]);
});

test.each(["another member joins", "it closes"])("a paused consumer reports the records that it will repeat when %s", async (event) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  const sent = [0, 1].flatMap((partition) => ["a", "a", "b", "c"].map((key) => ({ partition, key, value: "" })));
  await cluster.run(cluster.client().producer().sendAll("t", sent));
  const errors: string[] = [];
  const logger = { ...silentLogger, error: (_: unknown, message: string) => void errors.push(message) };
  const consumer = cluster.client({ logger }).consumer({ group: "g", topics: ["t"] });
  // Offset 1 waits for offset 0, and offsets 2 and 3 overtake it.
  const running = consumer.run({
    concurrency: 8,
    order: "key",
    eachRecord: ({ offset }) => delay(cluster.clock, offset === 0 ? 5_000 : 0),
  });
  await cluster.clock.advance(2_000);
  consumer.pause();
  if (event === "it closes") await cluster.run(consumer.close());
  const next = member(cluster);
  await cluster.clock.advance(30_000);
  const moved = event === "it closes" ? 2 : 1;
  expect(next.processed).toHaveLength(3 * moved);
  expect(errors).toEqual(
    Array.from({ length: moved }, () => expect.stringMatching(/^2 processed records of t-\d will be delivered again/)),
  );
  await cluster.run(Promise.all([consumer.close(), running, next.consumer.close(), next.running]));
});

test(
  "records of one key are processed in order and once, while members join or callbacks fail, and partitions are paused",
  { tags: "slow" },
  async () => {
    const afterMs = fc.integer({ min: 1, max: 400 });
    const troublesOf = (...kinds: ("pause" | "member" | "throw")[]) =>
      fc.array(fc.record({ afterMs, kind: fc.constantFrom(...kinds) }), { maxLength: 4 });
    const anyTroubles = fc.oneof(troublesOf("pause", "member"), troublesOf("pause", "throw"));
    await fc.assert(
      fc.property(fc.integer(), fc.integer({ min: 1, max: 8 }), anyTroubles, async (seed, concurrency, troubles) => {
        await using cluster = await FakeCluster.start({ seed });
        cluster.addTopic("t", 2);
        const sent = Array.from({ length: 80 }, (_, n) => ({
          key: `k${cluster.host.random.below(6)}`,
          value: String(n),
          partition: n % 2,
        }));
        await cluster.run(cluster.client().producer({ batchBytes: 300 }).sendAll("t", sent));
        const seen = new Map<string, number[]>();
        const busy = new Set<string>();
        let throws = 0;
        let announcedRepeats = 0;
        const logger = { ...silentLogger, error: ({ repeats = 0 }: { repeats?: number }) => void (announcedRepeats += repeats) };
        const start = (): Promise<void> => {
          const consumer = cluster.client({ logger }).consumer({ group: "g", topics: ["t"], maxPartitionBytes: 500 });
          consumers.push(consumer);
          const run = (): Promise<void> =>
            consumer.run({
              concurrency,
              order: "key",
              retry: { attempts: 10, backoffMs: 10 },
              eachRecord: async ({ key, value, partition }) => {
                const lane = `${partition} ${String(key)}`;
                expect(busy.has(lane)).toBe(false);
                busy.add(lane);
                await delay(cluster.clock, cluster.host.random.below(40));
                busy.delete(lane);
                if (throws > 0 && throws-- > 0) throw new Error("for once");
                seen.set(lane, [...(seen.get(lane) ?? []), Number(value)]);
              },
            });
          return run();
        };
        const consumers: { pause(): void; resume(): void; close(): Promise<void> }[] = [];
        const runs = [start()];
        for (const { afterMs, kind } of troubles) {
          await cluster.clock.advance(afterMs);
          if (kind === "throw") throws += 3;
          else if (kind === "member") runs.push(start());
          else {
            consumers[0]?.pause();
            await cluster.clock.advance(50);
            consumers[0]?.resume();
          }
        }
        await cluster.clock.runUntil(() => [...seen.values()].flat().length >= sent.length + announcedRepeats);
        await cluster.run(Promise.all([...consumers.map((consumer) => consumer.close()), ...runs]));
        expect([...seen.values()].flat()).toHaveLength(sent.length + announcedRepeats);
        for (const [lane, values] of seen)
          expect([...new Set(values)]).toEqual(
            sent.filter(({ key, partition }) => `${partition} ${key}` === lane).map(({ value }) => Number(value)),
          );
        expect(committed(cluster)).toEqual([40, 40]);
      }),
      { numRuns: 25 },
    );
  },
);

test.each([
  [{}, "Cannot run without a function"],
  [{ eachRecord: () => {}, concurrency: 0 }, "Cannot use concurrency: 0: it must be a whole number from 1 to 10000"],
  [{ eachRecord: () => {}, retry: { attempts: 0 } }, "Cannot use attempts: 0"],
  [{ eachRecord: () => {}, deadLeterTopic: "x" }, "did you mean deadLetterTopic?"],
  [{ eachRecord: () => {}, retry: 3 }, "Cannot use retry: 3: it must be an object, such as retry: { attempts: 3 }"],
  [{ eachRecord: () => {}, eachBatch: () => {} }, "Cannot run with eachRecord and eachBatch together: give one of them"],
  [
    { eachBatch: () => {}, deadLetterTopic: "x" },
    "Cannot use deadLetterTopic with eachBatch: it applies only to single records; use eachRecord",
  ],
])("run refuses %o", async (options, message) => {
  await using cluster = await FakeCluster.start();
  const consumer = cluster.client().consumer({ group: "g", topics: ["t"] });
  await expect(consumer.run(options as never)).rejects.toThrow(OptionError);
  await expect(consumer.run(options as never)).rejects.toThrow(message);
});

test.each(["run", "runExactlyOnce"] as const)(
  "%s awaits a returned thenable, such as a query that starts only when it is awaited",
  async (method) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(3));
    const stored: string[] = [];
    const insert = (value: string): unknown => ({
      // oxlint-disable-next-line unicorn/no-thenable -- as a query of Prisma or Knex
      then: (resolve: () => void) =>
        delay(cluster.clock, 10)
          .then(() => void stored.push(value))
          .then(resolve),
    });
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"], until: "end" });
    await cluster.run(consumer[method]({ eachRecord: ({ value }: { readonly value: unknown }) => insert(String(value)) as Promise<void> }));
    expect(stored).toEqual(numbers(3));
  },
);

test("a callback that is no function is refused, instead of making every record a dead letter", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const consumer = cluster.client().consumer({ group: "g", topics: ["t"], until: "end" });
  const run = async (): Promise<void> => await consumer.run({ eachRecord: undefined as never, deadLetterTopic: "failed" });
  await expect(cluster.run(run())).rejects.toThrow("Cannot run without a function");
});
