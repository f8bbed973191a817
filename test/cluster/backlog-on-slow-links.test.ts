import { type Consumer, type ConsumerOptions, type ConsumerRecord, Ottla, type ProducerOptions, type Transaction } from "@ottla/client";
import { delay, linkProfiles } from "@ottla/host";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { nodeBehindLink, recordsOf } from "./client-link.test.kit.ts";

const { region, edge } = linkProfiles;
const cells = [
  { link: "region", bytes: 100e6, target: 0.8 },
  { link: "vpn", bytes: 20e6, target: 0.6 },
  { link: "edge", bytes: 6e6, target: 0.6 },
] as const;
const cases = cells.flatMap((cell) => [1, 12].map((partitions) => ({ ...cell, partitions })));

let rig: Awaited<ReturnType<typeof nodeBehindLink>>;

beforeEach(async () => {
  rig = await nodeBehindLink();
});

afterEach(() => rig[Symbol.asyncDispose]());

async function createTopic(partitions: number, bytes = 0, options: ProducerOptions = {}): Promise<void> {
  await rig.run(rig.near.admin().createTopic({ name: "t", partitions }));
  await rig.run(rig.near.producer(options).sendAll("t", recordsOf(bytes)));
}

/** @returns the bytes of the values that each call of `eachBatch` got */
async function readAll(options: Pick<ConsumerOptions, "count" | "maxBytes" | "maxPartitionBytes"> = {}): Promise<number[]> {
  const sizes: number[] = [];
  await rig.far.consumer({ assign: ["t"], until: "end", ...options }).run({
    eachBatch: ({ records }) => void sizes.push(sum(records.map(({ value }) => value?.length ?? 0))),
  });
  return sizes;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

describe("a consumer", { tags: ["slow"] }, () => {
  test.each(cases)("fills the $link link with a backlog in $partitions partitions, and fetches it once", async (cell) => {
    await createTopic(cell.partitions, cell.bytes);
    await rig.run(rig.far.admin().listOffsets([{ topic: "t", partition: 0, at: "latest" }]));
    rig.setLink(linkProfiles[cell.link]);
    const reading = readAll();
    const seconds = await rig.secondsFor(reading);
    expect([sum(await reading), rig.warnings]).toEqual([cell.bytes, []]);
    expect(cell.bytes / seconds / linkProfiles[cell.link].bytesPerSecond).toBeGreaterThan(cell.target);
    expect(rig.carriedBytes() / cell.bytes).toBeLessThan(1.05);
  });

  test("does not time out behind the large response of another client on the same host", async () => {
    await rig.run(rig.near.admin().createTopic({ name: "t", partitions: 1 }));
    await rig.run(rig.near.producer().send("t", { value: new Uint8Array(990_000) }));
    rig.setLink(edge);
    await using other = new Ottla(rig.options);
    const read = (ottla: Ottla) => ottla.consumer({ assign: ["t"], until: "end" }).run({ eachBatch: () => {} });
    await rig.run(Promise.all([read(rig.far), read(other)]));
    await rig.run(other.close());
    expect(rig.warnings).toEqual([]);
  });

  test("with minBytes does not wait for maxWaitMs while it has a backlog", async () => {
    await createTopic(1, 10e6, { batchBytes: 16_384 });
    const consumer = rig.far.consumer({ assign: ["t"], offsetReset: "earliest", count: 4_000, minBytes: 500_000, maxWaitMs: 5_000 });
    expect(await rig.secondsFor(consumer.run({ eachBatch: () => {} }))).toBeLessThan(5);
  });

  test("gets its first records on the edge link without waiting for a large response", async () => {
    await createTopic(1, 2e6, { batchBytes: 10_000 });
    await rig.run(rig.far.connect());
    rig.setLink(edge);
    expect(await rig.secondsFor(readAll({ count: 1 }))).toBeLessThan(9);
  });

  test("reads small backlogs of many partitions in few round trips", async () => {
    await createTopic(300, 2e6);
    rig.setLink(region);
    expect(await rig.secondsFor(readAll())).toBeLessThan(3);
  });

  test("fetches bursts in one partition once, although the long polls of its quiet partitions end meanwhile", async () => {
    await createTopic(2);
    rig.setLink(edge);
    let received = 0;
    void rig.far.consumer({ assign: ["t"], offsetReset: "earliest" }).run({ eachRecord: () => void received++ });
    await rig.clock.advance(30_000);
    const producer = rig.near.producer();
    const beforeBytes = rig.carriedBytes();
    for (let burst = 0; burst < 20; burst++) {
      await rig.run(producer.send("t", { partition: 0, value: new Uint8Array(300_000) }));
      await rig.clock.advance(burst % 2 === 0 ? 100 : 7_000);
    }
    await rig.clock.advance(10_000);
    expect(received).toBe(20);
    expect((rig.carriedBytes() - beforeBytes) / (20 * 300_000)).toBeLessThan(1.02);
  });

  test("passes at most 2 MiB to each call of eachBatch, even when its fetches have grown", async () => {
    await createTopic(1);
    await rig.run(rig.near.producer().sendAll("t", recordsOf(30e6, 50_000)));
    rig.setLink(region);
    expect(Math.max(...(await rig.run(readAll())))).toBeLessThanOrEqual(2 << 20);
  });

  test.each([{ maxPartitionBytes: 200_000 }, { maxBytes: 200_000 }])("does not let its fetches grow beyond %o", async (options) => {
    await createTopic(1, 4e6, { batchBytes: 10_000 });
    rig.setLink(region);
    expect(Math.max(...(await rig.run(readAll(options))))).toBeLessThanOrEqual(200_000);
  });
});

describe("a producer", { tags: ["slow"] }, () => {
  test.each(cases)("fills the $link link with records for $partitions partitions, and sends them once", async (cell) => {
    await createTopic(cell.partitions);
    rig.setLink(linkProfiles[cell.link]);
    const seconds = await rig.secondsFor(rig.far.producer().sendAll("t", recordsOf(cell.bytes)));
    expect(rig.warnings).toEqual([]);
    expect(cell.bytes / seconds / linkProfiles[cell.link].bytesPerSecond).toBeGreaterThan(cell.target);
    expect(rig.carriedBytes() / cell.bytes).toBeLessThan(1.05);
  });

  test.each<ProducerOptions>([{ acks: 0 }, { acks: 1 }, { acks: "all" }])(
    "with %o stores each record once and in order on the edge link",
    async (options) => {
      await createTopic(1);
      rig.setLink(edge);
      const records = recordsOf(6e6);
      const seconds = await rig.secondsFor(rig.far.producer(options).sendAll("t", records));
      await rig.clock.advance(70_000);
      const keys: string[] = [];
      await rig.run(rig.near.consumer({ assign: ["t"], until: "end" }).run({ eachRecord: ({ key }) => void keys.push(String(key)) }));
      expect([keys, rig.warnings]).toEqual([records.map(({ key }) => key), []]);
      expect(seconds).toBeLessThan(100);
    },
  );

  test("acknowledges the first records of a backlog on the edge link without waiting for a full batch", async () => {
    await createTopic(1);
    await rig.run(rig.far.connect());
    rig.setLink(edge);
    const producer = rig.far.producer();
    const sends = recordsOf(1e6).map((record) => producer.send("t", record));
    expect(await rig.secondsFor(Promise.race(sends))).toBeLessThan(9);
    await rig.run(Promise.all(sends));
  });

  test.each([100_000, 20_000])("sends a record of 1 MB once at %i bytes a second", async (bytesPerSecond) => {
    await createTopic(1);
    rig.setLink({ ...edge, bytesPerSecond });
    await rig.run(rig.far.producer().sendAll("t", recordsOf(1e6, 1e6)));
    expect(rig.carriedBytes()).toBeLessThan(1.05e6);
  });

  test("sizes batches by their compressed size", async () => {
    await createTopic(1);
    rig.setLink(edge);
    expect(await rig.secondsFor(rig.far.producer({ compression: "gzip" }).sendAll("t", recordsOf(10e6)))).toBeLessThan(15);
  });

  test("delivers its records after the link has become a hundred times slower", async () => {
    await createTopic(12);
    const producer = rig.far.producer();
    rig.setLink(region);
    await rig.run(producer.sendAll("t", recordsOf(20e6)));
    rig.setLink(edge);
    const beforeBytes = rig.carriedBytes();
    await rig.run(producer.sendAll("t", recordsOf(6e6)));
    expect(rig.carriedBytes() - beforeBytes).toBeLessThan(2 * 6e6);
  });

  test.each([1, 12])("keeps sending large requests to %i partitions when the broker's syncs begin to take 600 ms", async (partitions) => {
    await createTopic(partitions);
    const producer = rig.far.producer();
    await rig.run(producer.sendAll("t", recordsOf(10e6)));
    rig.disk.latencyMs = (operation) => (operation === "sync" ? 600 : 0);
    expect(await rig.secondsFor(producer.sendAll("t", recordsOf(60e6)))).toBeLessThan(25);
  });
});

describe("runExactlyOnce, whose output takes the edge link longer than a transaction may", { tags: ["slow"] }, () => {
  const copy = (tx: Transaction, value: Uint8Array | null) => tx.sendAll("out", [{ value }, { value }, { value }, { value }]);

  async function outputOf(run: (consumer: Consumer<ConsumerRecord>) => Promise<void>): Promise<number> {
    await createTopic(1, 2e6);
    await rig.run(rig.near.admin().createTopic({ name: "out", partitions: 1 }));
    rig.setLink(linkProfiles.edge);
    await rig.run(run(rig.far.consumer({ group: "g", topics: ["t"], offsetReset: "earliest", until: "end" })));
    let count = 0;
    await rig.run(rig.near.consumer({ assign: ["out"], until: "end" }).run({ eachRecord: () => void count++ }));
    return count;
  }

  test("finishes with eachRecord, and repeats nothing", async () => {
    const count = await outputOf((consumer) => consumer.runExactlyOnce({ eachRecord: ({ value }, tx) => copy(tx, value) }));
    expect([count, rig.warnings]).toEqual([4_000, []]);
  });

  test("finishes with eachBatch, in smaller batches after a timeout", async () => {
    const count = await outputOf((consumer) =>
      consumer.runExactlyOnce({ eachBatch: ({ records }, tx) => Promise.all(records.map(({ value }) => copy(tx, value))) }),
    );
    expect(count).toBe(4_000);
  });
});

describe("runExactlyOnce, whose transactions take seconds however few records they have", { tags: ["slow"] }, () => {
  async function consumerOfBacklog(): Promise<Consumer<ConsumerRecord>> {
    await createTopic(1, 2e6);
    await rig.run(rig.near.admin().createTopic({ name: "out", partitions: 1 }));
    rig.setLink({ roundTripMs: 2_000, bytesPerSecond: 10e6 });
    return rig.far.consumer({ group: "g", topics: ["t"], offsetReset: "earliest", until: "end" });
  }

  test("goes beyond the 100 records that a first transaction may have", async () => {
    const consumer = await consumerOfBacklog();
    const sizes = new Map<Transaction, number>();
    const eachRecord = (_: ConsumerRecord, tx: Transaction): void => {
      sizes.set(tx, (sizes.get(tx) ?? 0) + 1);
      void tx.send("out", { value: "result" });
    };
    await rig.run(consumer.runExactlyOnce({ eachRecord }));
    expect(Math.max(...sizes.values())).toBeGreaterThan(100);
  });

  test("returns to large transactions after one has timed out", async () => {
    const consumer = await consumerOfBacklog();
    const sizes: number[] = [];
    await rig.run(
      consumer.runExactlyOnce({
        async eachBatch({ records }, tx) {
          sizes.push(records.length);
          await tx.send("out", { value: "result" });
          if (sizes.length === 1) await delay(rig.clock, 40_000);
        },
      }),
    );
    const [timedOut = 0, next = 0, ...later] = sizes;
    expect(next).toBeLessThan(timedOut / 10);
    expect(Math.max(...later)).toBeGreaterThan(timedOut / 4);
  });
});

// A member makes this lookup between two heartbeats after a connection has closed, so a long one costs it its session.
test("looking up an offset that an open transaction holds takes few round trips", { tags: ["slow"] }, async () => {
  const roundTripMs = 1_500;
  await createTopic(1, 4_000);
  const options = { group: "g", assign: ["t"], offsetReset: "earliest", autoCommit: false, until: "end" } as const;
  const [near, far] = [rig.near.consumer(options), rig.far.consumer(options)];
  await rig.run(near.run({ eachRecord: () => {} }));
  const committed = [{ topic: "t", partition: 0, offset: 1 }];
  await rig.run(near.commit(committed));
  await rig.run(far.committed());
  rig.setLink({ roundTripMs, bytesPerSecond: 10e6 });
  await rig.run(
    rig.near.producer({ transactionalId: "open" }).transaction(async (tx) => {
      await tx.commitOffsets(near, [{ topic: "t", partition: 0, offset: 2 }]);
      const startedMs = rig.clock.monotonicMs();
      expect(await far.committed()).toEqual(committed);
      expect((rig.clock.monotonicMs() - startedMs) / roundTripMs).toBeLessThan(4);
    }),
  );
});
