import type { ConsumerOptions, OffsetQuery } from "@ottla/client";
import { expect, test } from "vitest";
import { cluster, IDS } from "./three-nodes.test.kit.ts";

const URL = "memory://bucket";
const FREES_ALL = { "remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1" };
/** Long enough for a barrier, and for the retention that follows it. */
const SETTLE_MS = 3000;

const range = (from: number, until: number): number[] => Array.from({ length: until - from }, (_, at) => from + at);

/** Three nodes with an object store, and a topic "t" whose partitions node 1 leads. */
async function tiered(configs: Record<string, string> = FREES_ALL, settings: Record<string, number> = {}, partitions = 1) {
  const nodes = await cluster({
    "remote.storage.url": URL,
    "remote.backup.interval.ms": 1000,
    "remote.storage.object.bytes": 2048,
    "log.retention.check.interval.ms": 1000,
    ...settings,
  });
  const { clock, ottla, program } = nodes;
  const admin = ottla.admin();
  const producer = ottla.producer({ compression: "none" });
  await clock.run(admin.createTopic({ name: "t", assignments: range(0, partitions).map(() => IDS), configs }));
  const startMs = clock.wallMs();
  const metric = (name: string, nodeId = 1): number | undefined => {
    const found = nodes
      .node(nodeId)
      .samples()
      .find((each) => each.name === name);
    return found?.type === "histogram" ? undefined : found?.values[0]?.value;
  };
  return {
    ...nodes,
    admin,
    startMs,
    metric,
    stores: program.objectStores.shared,
    /** Sends numbered records in batches of five; the number is also the age of a record's timestamp. */
    async send(from: number, until: number, { topic = "t", partition = 0 } = {}): Promise<void> {
      for (let at = from; at < until; at += 5) {
        const records = range(at, at + 5).map((n) => ({ partition, value: String(n).padEnd(100), timestamp: startMs + n }));
        await clock.run(producer.sendAll(topic, records));
      }
    },
    read(
      offset: number | "beginning" = "beginning",
      options: Pick<ConsumerOptions, "isolation" | "rack" | "minBytes"> = {},
    ): Promise<number[]> {
      const all = async (): Promise<number[]> => {
        const assign = range(0, partitions).map((partition) => ({ topic: "t", partition, offset }));
        await using consumer = ottla.consumer({ assign, until: "end", maxPartitionBytes: 1024, ...options });
        const numbers: number[] = [];
        for await (const { value } of consumer) numbers.push(Number(String(value)));
        return numbers;
      };
      return clock.run(all());
    },
    offsets: async (...times: OffsetQuery["at"][]): Promise<number[]> => {
      const found: number[] = [];
      for (const at of times)
        found.push(...(await clock.run(admin.listOffsets([{ topic: "t", partition: 0, at }]))).map(({ offset }) => offset));
      return found;
    },
    alter: (set: Record<string, string>) => clock.run(admin.alterConfigs([{ resource: { topic: "t" }, set }])),
    settle: () => clock.advance(SETTLE_MS),
  };
}

test("records that have left the disks are read and looked up as usual", async () => {
  await using t = await tiered({ ...FREES_ALL, "local.retention.bytes": "3000", "segment.bytes": "1024" });
  await t.send(0, 300);
  await t.settle();
  expect(await t.offsets("earliest", "earliest-local", "latest-tiered", "latest")).toEqual([0, 280, 299, 300]);
  for (const nodeId of IDS) expect(t.metric("ottla_tiered_local_start_offset", nodeId)).toBe(280);
  expect(t.metric("kafka_log_log_logstartoffset")).toBe(0);
  expect(await t.read()).toEqual(range(0, 300));
  expect(await t.read(133, { minBytes: 100_000 })).toEqual(range(133, 300));
  expect(await t.offsets(0, t.startMs + 137, t.startMs + 291, t.startMs + 300, "max")).toEqual([0, 137, 291, -1, 299]);
  await t.send(0, 30);
  await t.settle();
  expect(await t.offsets("max")).toEqual([299]);
});

test("a new leader serves the old records, and a replica with an empty disk copies only the local ones", async () => {
  await using t = await tiered();
  await t.send(0, 100);
  await t.settle();
  t.kill(1);
  t.replaceDisk(1);
  await t.send(100, 105);
  expect(await t.read()).toEqual(range(0, 105));
  await t.clock.run(t.start(1));
  await t.clock.advance(10_000);
  expect(await t.clock.run(t.admin.describeTopics(["t"]))).toMatchObject([{ partitions: [{ inSyncReplicas: { length: 3 } }] }]);
  expect([t.metric("ottla_tiered_local_start_offset"), t.metric("kafka_log_log_size")]).toEqual([105, 0]);
  for (const nodeId of IDS) t.kill(nodeId);
  await t.clock.run(Promise.all(IDS.map(t.start)));
  expect(await t.read()).toEqual(range(0, 105));
});

test("read_committed consumers and share groups skip aborted records, also of a transaction across the local start", async () => {
  await using t = await tiered();
  const { clock, ottla } = t;
  const producer = ottla.producer({ transactionalId: "p", compression: "none" });
  const transact = (numbers: number[], commits: boolean): Promise<unknown> =>
    clock.run(
      producer
        .transaction(async (tx) => {
          for (const n of numbers) await tx.send("t", { value: String(n).padEnd(500) });
          if (!commits) throw new Error("aborted");
        })
        .catch(() => {}),
    );
  await t.alter({ "segment.bytes": "1024", "local.retention.bytes": "3000" });
  await transact(range(0, 10), true);
  await transact(range(100, 110), false);
  await transact(range(10, 20), true);
  await transact(range(200, 220), false);
  await transact([20], true);
  await t.settle();
  const [localStart] = await t.offsets("earliest-local");
  expect(localStart).toSatisfy((offset) => offset > 33 && offset < 53);
  expect(await t.read("beginning", { isolation: "read_committed" })).toEqual(range(0, 21));
  expect(await t.read(15, { isolation: "read_committed" })).toEqual(range(10, 21));
  expect(await t.read("beginning", { isolation: "read_uncommitted" })).toHaveLength(51);

  t.kill(1);
  t.stores.latencyMs = 30;
  const shared: number[] = [];
  const worker = ottla.consumer({ shareGroup: "workers", topics: ["t"] });
  const running = worker.run({ eachRecord: ({ value }) => void shared.push(Number(String(value))) });
  await clock.advance(15_000);
  await clock.run(Promise.all([worker.close(), running]));
  expect(shared).toEqual(range(0, 21));
});

test("records of an open transaction stay on the disks", async () => {
  await using t = await tiered({ ...FREES_ALL, "segment.bytes": "1024" });
  await t.send(0, 10);
  const inTransaction = t.ottla.producer({ transactionalId: "p" }).transaction(async (tx) => {
    await tx.send("t", { value: "10".padEnd(1000) });
    await new Promise<void>((resolve) => t.clock.after(2 * SETTLE_MS, resolve));
  });
  await t.settle();
  expect((await t.offsets("earliest-local"))[0]).toBeLessThanOrEqual(10);
  await t.clock.run(inTransaction);
  await t.settle();
  expect(await t.offsets("earliest-local")).toEqual([12]);
});

test("while the store is down nothing is deleted and local records flow; tiered ones are read once it is back", async () => {
  await using t = await tiered();
  await t.send(0, 50);
  await t.settle();
  t.stores.down = true;
  await t.send(50, 100);
  await t.settle();
  expect(await t.offsets("earliest", "earliest-local")).toEqual([0, 50]);
  expect(t.metric("ottla_tiered_overdue_partitions")).toBe(1);
  expect(await t.read(50)).toEqual(range(50, 100));
  expect(await t.clock.run(t.admin.deleteRecords([{ topic: "t", partition: 0, before: 7 }]))).toMatchObject([{ logStartOffset: 7 }]);
  await expect(t.clock.run(t.admin.listOffsets([{ topic: "t", partition: 0, at: 0 }], { timeoutMs: 1000 }))).rejects.toThrow(
    "from tiered storage",
  );

  const before = t.metric("ottla_tiered_downloads_total") ?? 0;
  t.clock.after(5000, () => (t.stores.down = false));
  expect(await t.read()).toEqual(range(7, 100));
  expect((t.metric("ottla_tiered_downloads_total") ?? 0) - before).toBeLessThan(20);
});

test("a store that hangs does not delay the other partitions of a fetch", async () => {
  await using t = await tiered();
  await t.clock.run(t.admin.createTopic({ name: "local", assignments: [IDS] }));
  await t.send(0, 10);
  await t.send(0, 10, { topic: "local" });
  await t.settle();
  t.stores.fault = () => "hang";
  const consumer = t.ottla.consumer({ assign: ["t", "local"].map((topic) => ({ topic, partition: 0, offset: 0 })) });
  const topics: string[] = [];
  const running = consumer.run({ eachRecord: ({ topic }) => void topics.push(topic) });
  await t.clock.advance(100);
  expect(topics).toEqual(range(0, 10).map(() => "local"));
  await t.clock.run(Promise.all([consumer.close(), running]));
});

test.each([1024, 8192])("many partitions are read at once through a cache of %i bytes", async (cacheBytes) => {
  await using t = await tiered(FREES_ALL, { "remote.storage.cache.bytes": cacheBytes }, 12);
  for (const partition of range(0, 12)) await t.send(partition * 40, (partition + 1) * 40, { partition });
  await t.settle();
  t.stores.latencyMs = 30;
  expect((await t.read()).sort((a, b) => a - b)).toEqual(range(0, 480));
  const readBytes = t.metric("ottla_tiered_read_bytes_total") ?? 0;
  expect(readBytes).toBeGreaterThan(48_000);
  // The rest are manifests, which such a cache cannot keep.
  expect(t.metric("ottla_tiered_downloaded_bytes_total")).toBeLessThan(1.8 * readBytes);
});

test("one consumer reads ahead, so that the store's latency is not paid for each object", async () => {
  await using t = await tiered();
  await t.send(0, 1000);
  await t.settle();
  t.stores.latencyMs = 30;
  const startedMs = t.clock.monotonicMs();
  expect(await t.read()).toEqual(range(0, 1000));
  expect(t.clock.monotonicMs() - startedMs).toBeLessThan(((t.metric("ottla_tiered_downloads_total") ?? 0) * 30) / 2);
});

test("retention.bytes and retention.ms apply to the whole log", async () => {
  await using t = await tiered();
  await t.send(0, 300);
  await t.settle();
  await t.alter({ "retention.bytes": "12000" });
  await t.settle();
  const [start = 0] = await t.offsets("earliest");
  expect(start).toSatisfy((offset) => offset > 170 && offset <= 205);
  expect(await t.read()).toEqual(range(start, 300));
  await t.alter({ "retention.ms": "1000" });
  await t.settle();
  expect(await t.offsets("earliest", "earliest-local", "latest-tiered", 0)).toEqual([300, 300, -1, -1]);
});

test("the status names a timestamp in the future once it keeps expired records in the object store", async () => {
  await using t = await tiered({ ...FREES_ALL, "retention.ms": "60000", "message.timestamp.after.max.ms": "9223372036854775807" });
  const warnings = async () => (await t.clock.run(t.admin.describeHealth())).nearLimits?.map(({ message }) => message) ?? [];
  await t.clock.run(t.ottla.producer().send("t", { value: "microseconds", timestamp: t.startMs * 1000 }));
  await t.settle();
  await t.send(1, 301);
  await t.settle();
  expect(await warnings()).toEqual([]);
  await t.clock.advance(60_000);
  expect(await t.offsets("earliest")).toEqual([0]);
  const [, before] = /ottla topic trim t --partition 0 --before (\d+)/.exec((await warnings()).join()) ?? [];
  expect(Number(before)).toBeLessThan(30);
  await t.clock.run(t.admin.deleteRecords([{ topic: "t", partition: 0, before: Number(before) }]));
  expect(await warnings()).toEqual([]);
  await t.settle();
  expect(await t.offsets("earliest")).toEqual([301]);
});

test("the status names a tiered topic whose timestamps are all in the future once its first upload has passed the retention time", async () => {
  await using t = await tiered({ ...FREES_ALL, "retention.ms": "60000", "message.timestamp.after.max.ms": "9223372036854775807" });
  const warnings = async () => (await t.clock.run(t.admin.describeHealth())).nearLimits?.map(({ message }) => message) ?? [];
  await t.clock.run(t.ottla.producer().send("t", { value: "microseconds", timestamp: t.startMs * 1000 }));
  await t.settle();
  expect(await warnings()).toEqual([]);
  await t.clock.advance(90_000);
  expect(await warnings()).toEqual([expect.stringContaining("ottla topic trim t --partition 0 --before 1")]);
});

test("tiering can be turned on for a topic with records, and turning it off deletes those that are not local", async () => {
  await using t = await tiered({ "segment.bytes": "1024" });
  await t.send(0, 100);
  await t.clock.run(t.admin.deleteRecords([{ topic: "t", partition: 0, before: 12 }]));
  await t.alter({ "remote.storage.enable": "true", "local.retention.bytes": "3000" });
  await t.settle();
  expect(await t.offsets("earliest", "earliest-local", 0)).toEqual([12, 80, 12]);
  expect(await t.read()).toEqual(range(12, 100));
  await t.alter({ "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" });
  await t.settle();
  expect(await t.read()).toEqual(range(80, 100));
});

test("a topic that was compacted before is read without its removed records", async () => {
  await using t = await tiered({ "cleanup.policy": "compact", "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0" });
  const producer = t.ottla.producer({ compression: "none" });
  for (const n of range(0, 100)) await t.clock.run(producer.send("t", { key: String(n % 10), value: String(n).padEnd(500) }));
  await t.clock.advance(35_000);
  const compacted = await t.read();
  expect(compacted.length).toBeLessThan(20);
  await t.alter({ ...FREES_ALL, "cleanup.policy": "delete" });
  await t.settle();
  expect(await t.offsets("earliest-local")).toEqual([100]);
  expect(await t.read()).toEqual(compacted);
});

test("a damaged object is named, and the records after it can be read", async () => {
  await using t = await tiered();
  await t.send(0, 100);
  await t.settle();
  const bucket = t.stores.bucket(URL);
  for (const key of bucket.keys()) if (key.startsWith("logs/")) bucket.damage(key);
  await expect(t.clock.run(t.admin.listOffsets([{ topic: "t", partition: 0, at: 0 }], { timeoutMs: 1000 }))).rejects.toThrow(
    /logs\/.*checksum.*ottla backup status lists what is missing/,
  );
  await t.send(100, 105);
  expect(await t.read(100)).toEqual(range(100, 105));
});
