import { describe, expect, test } from "vitest";
import type { ConsumerRecord } from "../records.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";
import { json } from "../topic/codec.ts";
import { topic } from "../topic/topic.ts";
import { fill, numbers, read } from "./consumer.test.kit.ts";

describe("a consumer", () => {
  test("reads all partitions from the beginning to the end that they had at the start", async () => {
    await using cluster = await FakeCluster.start({ brokers: 2 });
    cluster.addTopic("t", 3);
    for (let partition = 0; partition < 3; partition++) await fill(cluster, "t", numbers(50, partition * 100), { partition });
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", until: "end" });
    const values = await read(cluster, consumer);
    expect(values.length).toBe(150);
    for (let partition = 0; partition < 3; partition++)
      expect(values.filter((value) => Math.floor(Number(value) / 100) === partition)).toEqual(numbers(50, partition * 100));
  });

  test("delivers records with the types of their topic, with headers, timestamps and tombstones", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("orders");
    const orders = topic("orders", json<{ id: number }>());
    const producer = cluster.client().producer();
    await cluster.run(
      producer.send(orders, {
        key: "k",
        value: { id: 1 },
        timestamp: 77,
        headers: [
          ["h", "1"],
          ["h", null],
        ],
      }),
    );
    await cluster.run(producer.send(orders, { value: null, timestamp: 78 }));
    const consumer = cluster.client().consumer({ assign: [{ topic: orders, partition: 0, offset: 0 }], count: 2 });
    const records: ConsumerRecord<{ id: number }, string>[] = [];
    await cluster.run(consumer.run({ eachRecord: (record) => void records.push(record) }));
    const rest = { topic: "orders", partition: 0, leaderEpoch: 0 };
    expect(records).toEqual([
      {
        ...rest,
        offset: 0,
        timestamp: 77,
        key: "k",
        value: { id: 1 },
        headers: [
          { key: "h", value: Buffer.from("1") },
          { key: "h", value: null },
        ],
      },
      { ...rest, offset: 1, timestamp: 78, key: null, value: null, headers: [] },
    ]);
  });

  test("delivers Buffers whose toString() gives the text, and finds the last header of a name", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const headers = [
      ["trace", "a1"],
      ["trace", "b2"],
      ["empty", null],
    ] as const;
    await cluster.run(cluster.client().producer().send("t", { key: "k", value: "grüß", headers }));
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", count: 1 });
    await cluster.run(
      consumer.run({
        eachRecord: (record) => {
          expect([record.key?.toString(), record.value?.toString()]).toEqual(["k", "grüß"]);
          expect(record.header("trace")?.toString()).toBe("b2");
          expect([record.header("empty"), record.header("none")]).toEqual([null, undefined]);
          expect(structuredClone(record)).toMatchObject({ offset: 0, headers: [{ key: "trace" }, { key: "trace" }, { key: "empty" }] });
        },
      }),
    );
    expect(await cluster.run(consumer.position({ topic: "t", partition: 0 }))).toBe(1);
  });

  test("waits for new records, by default from the end", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["old"]);
    const consumer = cluster.client().consumer({ assign: ["t"] });
    await cluster.run(consumer.assignment());
    const producer = cluster.client().producer();
    cluster.clock.after(3_000, () => void producer.send("t", { value: "new" }));
    expect(await read(cluster, consumer, 1)).toEqual(["new"]);
  });

  test("continues after the last delivered record when one loop is left and another begins", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(20));
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", until: "end" });
    expect(await read(cluster, consumer, 5)).toEqual(numbers(5));
    expect(await read(cluster, consumer)).toEqual(numbers(15, 5));
  });

  test("delivers batches of one partition, and no more than count records", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(100));
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", count: 33 });
    const offsets: number[] = [];
    await cluster.run(
      (async () => {
        for await (const batch of consumer.batches()) {
          expect(batch).toMatchObject({ topic: "t", partition: 0, highWatermark: 100 });
          offsets.push(...batch.records.map(({ offset }) => offset));
        }
      })(),
    );
    expect(offsets).toEqual(numbers(33).map(Number));
  });

  test("a seek to a time misses no record that is written meanwhile", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(3), { timestamp: 1_000 });
    const consumer = cluster.client().consumer({ assign: ["t"] });
    await cluster.run(consumer.position({ topic: "t", partition: 0 }));
    let asked = 0;
    let isWritten = false;
    cluster.onCall = (name) => (name === "listOffsets" && ++asked > 1 && !isWritten ? "LEADER_NOT_AVAILABLE" : undefined);
    const seeking = consumer.seek({ topic: "t", partition: 0 }, { timestamp: 5_000 });
    await cluster.clock.runUntil(() => asked > 1);
    await fill(cluster, "t", ["late"], { timestamp: 5_000 });
    isWritten = true;
    await cluster.run(seeking);
    expect(await read(cluster, consumer, 1)).toEqual(["late"]);
  });

  test("seeks to an offset, the beginning, the end and a time, also in the middle of a loop", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(30), { timestamp: 1_000 });
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    const where = { topic: "t", partition: 0 };
    expect(await read(cluster, consumer, 3)).toEqual(["0", "1", "2"]);
    const expected: [Parameters<typeof consumer.seek>[1], string][] = [
      [20, "20"],
      ["beginning", "0"],
      [{ timestamp: 1_012 }, "12"],
      [{ offset: 7 }, "7"],
    ];
    for (const [target, first] of expected) {
      await cluster.run(consumer.seek(where, target));
      expect(await read(cluster, consumer, 1)).toEqual([first]);
    }
    await cluster.run(consumer.seekAll("end"));
    expect(await cluster.run(consumer.position(where))).toBe(30);
    await expect(consumer.seek(where, -3)).rejects.toMatchObject({ name: "OptionError", option: "offset" });
    await expect(cluster.run(consumer.seek({ topic: "t", partition: 9 }, 0))).rejects.toMatchObject({
      error: "UNKNOWN_TOPIC_OR_PARTITION",
      topic: "t",
      partition: 9,
    });
  });

  test("refuses to pause a partition that is not assigned, at every attempt to start", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 1);
    const consumer = cluster.client().consumer({ assign: ["t"] });
    consumer.pause([{ topic: "t", partition: 9 }]);
    const refused = /^t-9 is not assigned to this consumer: it has t-0$/;
    await expect(cluster.run(consumer.assignment())).rejects.toThrow(refused);
    await expect(cluster.run(consumer.assignment())).rejects.toThrow(refused);
  });

  test("delivers no records of a paused partition until it is resumed, and then all of them", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    await fill(cluster, "t", numbers(40), { partition: 0 });
    await fill(cluster, "t", numbers(40, 100), { partition: 1 });
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    const seen: number[] = [];
    let paused = false;
    await cluster.run(
      (async () => {
        for await (const { value, partition } of consumer) {
          expect(paused && partition === 0).toBe(false);
          seen.push(Number(Buffer.from(value ?? []).toString()));
          if (partition === 0 && seen.length < 40) {
            consumer.pause([{ topic: "t", partition: 0 }]);
            paused = true;
          }
          if (paused && seen.filter((n) => n >= 100).length === 40) {
            consumer.resume();
            paused = false;
          }
          if (seen.length === 80) break;
        }
      })(),
    );
    expect(seen.filter((n) => n < 100)).toEqual(numbers(40).map(Number));
  });
});
