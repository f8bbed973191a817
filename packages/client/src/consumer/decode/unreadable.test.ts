import { silentLogger } from "@ottla/runtime";
import { BATCH_HEADER_BYTES, stampAppendTime } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { ConsumeError, RecordDecodeError } from "../../errors.ts";
import type { ConsumerRecord } from "../../records.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { json } from "../../topic/codec.ts";
import { topic } from "../../topic/topic.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

describe("an offset that is not in the log", () => {
  async function trimmed(): Promise<FakeCluster> {
    const cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(30));
    cluster.partition("t").startOffset = 10;
    return cluster;
  }

  test("is an error that names the valid range when offsetReset is none, and a seek continues after it", async () => {
    await using cluster = await trimmed();
    const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset: 4 }], offsetReset: "none" });
    const error = await failure(cluster, consumer.run({ eachRecord: () => {} }));
    expect(error).toBeInstanceOf(ConsumeError);
    expect(error.message).toBe(
      "Cannot consume t-0 from offset 4: the log has offsets 10 to 30 (exclusive), and offsetReset is none; seek to an offset in that range, or set offsetReset to earliest or latest",
    );
    await cluster.run(consumer.seekAll(28));
    expect(await read(cluster, consumer, 2)).toEqual(["28", "29"]);
  });

  test.each([
    ["earliest", 4, "10"],
    ["latest", 31, "30"],
  ] as const)("makes the consumer continue at the %s if offsetReset says so", async (offsetReset, offset, first) => {
    await using cluster = await trimmed();
    const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset }], offsetReset });
    if (offsetReset === "latest") {
      const producer = cluster.client().producer();
      cluster.clock.after(2_000, () => void producer.send("t", { value: "30" }));
    }
    expect(await read(cluster, consumer, 1)).toEqual([first]);
  });

  test.each([
    { assign: ["t"], group: "g" },
    { assign: ["t"], group: "g", offsetReset: "latest" },
    { topics: ["t"], group: "g", offsetReset: "latest" },
    { assign: [{ topic: "t", offset: 9 }] },
  ] as const)("because its record is deleted skips no retained record, and is logged as an error, with %j", async (options) => {
    await using cluster = await trimmed();
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    await cluster.run(client.admin().commitGroupOffsets("g", [{ topic: "t", partition: 0, offset: 9 }]));
    const consumer = options.topics === undefined ? client.consumer<string | { topic: string }>(options) : client.consumer(options);
    const producer = client.producer();
    cluster.clock.after(20_000, () => void producer.send("t", { value: "later" }));
    expect(await read(cluster, consumer, 1)).toEqual(["10"]);
    expect(errors).toEqual([expect.stringContaining("offsets 9 to 9 of t-0 were deleted")]);
  });

  test("because the group has committed none makes a consumer with assign start at the earliest record", async () => {
    await using cluster = await trimmed();
    expect(await read(cluster, cluster.client().consumer({ assign: ["t"], group: "g", until: "end" }))).toEqual(numbers(20, 10));
  });

  test.each([
    ["earliest", numbers(20, 10)],
    ["latest", []],
  ] as const)("because it is beyond the end goes to the %s, also with until: end", async (offsetReset, values) => {
    await using cluster = await trimmed();
    const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset: 99 }], offsetReset, until: "end" });
    expect(await read(cluster, consumer)).toEqual(values);
    await cluster.run(consumer.seekAll(99));
    expect(await read(cluster, consumer)).toEqual(values);
    await fill(cluster, "t", ["30", "31"]);
    await cluster.run(consumer.seekAll(31));
    expect(await read(cluster, consumer)).toEqual([]);
  });

  test("because it is beyond the end is an error when offsetReset is none, also with until: end", async () => {
    await using cluster = await trimmed();
    const consumer = cluster.client().consumer({ assign: [{ topic: "t", offset: 99 }], offsetReset: "none", until: "end" });
    const error = await failure(cluster, consumer.run({ eachRecord: () => {} }));
    expect(error).toMatchObject({ error: "OFFSET_OUT_OF_RANGE", topic: "t", partition: 0 });
  });
});

describe("a log that cannot be read", () => {
  test("because it is damaged fails with the error of the broker after the records before the damage, and a seek continues after it", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(30), { batchBytes: 75 });
    const { batches } = cluster.partition("t");
    const [from = 0, until = 0] = batches.slice(3, 5).map(({ baseOffset }) => baseOffset);
    cluster.partition("t").damaged = { from, until };
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", until: "end" });
    const values: string[] = [];
    const eachRecord = ({ value }: ConsumerRecord): void => void values.push(Buffer.from(value ?? []).toString());
    const error = await failure(cluster, consumer.run({ eachRecord }));
    expect(error).toBeInstanceOf(ConsumeError);
    expect(error).toMatchObject({ error: "KAFKA_STORAGE_ERROR", topic: "t", partition: 0 });
    expect(error.message).toBe(
      `Cannot fetch t-0 from offset ${from}: Cannot read offsets ${from} to ${until - 1}: 0.log is damaged (this error has lasted 10 s; you can seek to offset ${until}, but that skips every unread record before it)`,
    );
    expect(values).toEqual(numbers(from));
    await cluster.run(consumer.seek({ topic: "t", partition: 0 }, until));
    await cluster.run(consumer.run({ eachRecord }));
    expect(values).toEqual([...numbers(from), ...numbers(30 - until, until)]);
  });

  test("fails also while other partitions still have records", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    await fill(cluster, "t", numbers(2_000), { partition: 1 });
    cluster.onFetch = (_, partition) => (partition === 0 ? "KAFKA_STORAGE_ERROR" : undefined);
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", maxPartitionBytes: 300, prefetchBytes: 600 });
    let last = -1;
    const eachRecord = async ({ offset }: ConsumerRecord): Promise<void> => {
      last = offset;
      await new Promise<void>((resolve) => cluster.clock.after(20, resolve));
    };
    const error = await failure(cluster, consumer.run({ eachRecord }));
    expect(error).toMatchObject({ error: "KAFKA_STORAGE_ERROR", topic: "t", partition: 0 });
    expect(last).toBeLessThan(1_000);
    const controller = new AbortController();
    cluster.clock.after(1_000, () => controller.abort());
    cluster.onFetch = () => undefined;
    await cluster.run(consumer.seek({ topic: "t", partition: 0 }, 0));
    const before = last;
    await cluster.run(consumer.run({ eachRecord, signal: controller.signal }));
    expect(last).toBeGreaterThan(before);
  });

  test("causes a warning immediately, and reading continues each time the log recovers within seconds", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const warnings: unknown[] = [];
    const logger = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) };
    const consumer = cluster.client({ logger }).consumer({ assign: ["t"], offsetReset: "earliest" });
    for (const value of numbers(3)) {
      cluster.onFetch = () => "KAFKA_STORAGE_ERROR";
      await fill(cluster, "t", [value]);
      cluster.clock.after(8_000, () => (cluster.onFetch = () => undefined));
      expect(await read(cluster, consumer, 1)).toEqual([value]);
    }
    expect(warnings).toEqual(numbers(3).map((offset) => expect.objectContaining({ offset: Number(offset), error: "as scripted" })));
  });

  test("does not fail while its broker is unreachable in between", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["a"]);
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
    cluster.onFetch = () => "KAFKA_STORAGE_ERROR";
    cluster.clock.after(6_000, () => (cluster.onFetch = () => "NOT_LEADER_OR_FOLLOWER"));
    cluster.clock.after(12_000, () => (cluster.onFetch = () => "KAFKA_STORAGE_ERROR"));
    cluster.clock.after(18_000, () => (cluster.onFetch = () => undefined));
    expect(await read(cluster, consumer, 1)).toEqual(["a"]);
  });
});

test.each(["records", "unread batches"])(
  "a batch whose records are broken is named in the error, and a seek continues after it (%s)",
  async (as) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    for (const value of ["a", "broken", "c"]) await fill(cluster, "t", [value]);
    const bytes = cluster.partition("t").batches[1]?.bytes ?? Buffer.alloc(0);
    bytes[BATCH_HEADER_BYTES] = 2; // the length of the record
    stampAppendTime(bytes, 5); // also corrects the CRC
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", until: "end" });
    const offsets: number[] = [];
    const reading = async (): Promise<void> => {
      if (as === "records") return await consumer.run({ eachRecord: ({ offset }) => void offsets.push(offset) });
      for await (const { records } of consumer.unread().batches())
        for (const batch of records) for (let record = batch.next(); record !== null; record = batch.next()) offsets.push(record.offset);
    };
    const error = await failure(cluster, reading());
    expect(error).toMatchObject({ name: "ConsumeError", error: "CORRUPT_MESSAGE", topic: "t", partition: 0 });
    expect(error.message).toMatch(/^Cannot read t-0 at offset 1: .*; seek to offset 2 to skip the batch/);
    await cluster.run(consumer.seek({ topic: "t", partition: 0 }, 2));
    await cluster.run(reading());
    expect(offsets).toEqual([0, 2]);
  },
);

describe("a record that its codec cannot read", () => {
  test("is named in the error, and a seek continues after it", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("orders");
    await fill(cluster, "orders", ['{"id":0}', "{oops", '{"id":2}'], { batchBytes: 10_000 });
    const consumer = cluster
      .client()
      .consumer({ assign: [topic("orders", json<{ id: number }>())], offsetReset: "earliest", until: "end" });
    const ids: (number | undefined)[] = [];
    const error = await failure(
      cluster,
      consumer.run({ eachBatch: ({ records }) => void ids.push(...records.map(({ value }) => value?.id)) }),
    );
    expect(error).toBeInstanceOf(RecordDecodeError);
    expect(error.message).toMatch(/^Cannot read the value of orders-0 at offset 1 as json: .*; seek to offset 2 to skip it/);
    await cluster.run(consumer.seek({ topic: "orders", partition: 0 }, 2));
    await cluster.run(consumer.run({ eachRecord: ({ value }) => void ids.push(value?.id) }));
    expect(ids).toEqual([0, 2]);
  });
});
