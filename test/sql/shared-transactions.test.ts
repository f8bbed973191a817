import type { Transaction } from "@electric-sql/pglite";
import { delay } from "@ottla/host";
import { expect, test } from "vitest";
import { insert, numbered, usePGlite, world } from "./sql.test.kit.ts";

usePGlite();
const PARTITIONS = 4;

/** Each partition of the topic "clicks" has `count` records, with values such as "2-0". */
async function withClicks(count: number) {
  const w = await world();
  await w.run(w.ottla.admin().createTopic({ name: "clicks", partitions: PARTITIONS }));
  const records = numbered(PARTITIONS).flatMap((name, partition) => numbered(count, `${name}-`).map((value) => ({ value, partition })));
  await w.run(w.ottla.producer().sendAll("clicks", records));
  return {
    ...w,
    sent: records.map(({ value }) => value).toSorted(),
    stored: async () => (await w.seen()).map(String).toSorted(),
    consumer: (options: { count?: number } = {}) => w.ottla.consumer({ group: "g", topics: ["clicks"], until: "end", ...options }),
  };
}

test("one transaction has the batches of all partitions that are ready", { tags: "slow" }, async () => {
  await using w = await withClicks(3);
  await w.run(w.consumer().runExactlyOnce({ database: w.database, eachRecord: insert }));
  expect(await w.stored()).toEqual(w.sent);
  expect(await w.column("select next_offset::int from ottla_offsets")).toEqual([3, 3, 3, 3]);
  // The first batch is read before the partitions are aligned, and its partition then has a transaction of its own.
  const [transactions] = await w.column("select count(distinct xmin::text)::int from seen");
  expect(transactions).toBeLessThanOrEqual(2);
});

test("only the record that always fails becomes a dead letter", { tags: "slow" }, async () => {
  await using w = await withClicks(3);
  const eachRecord = async (record: { value: unknown }, tx: Transaction): Promise<void> => {
    await insert(record, tx);
    if (String(record.value) === "2-1") throw new Error("no such user");
  };
  await w.run(w.consumer().runExactlyOnce({ database: w.database, eachRecord, deadLetterTopic: "failed" }));
  expect(await w.stored()).toEqual(w.sent.filter((value) => value !== "2-1"));
  expect(await w.column("select topic from ottla_outbox")).toEqual(["failed"]);
});

test("without a dead-letter topic, the partitions before the failing record are stored before the run ends", { tags: "slow" }, async () => {
  await using w = await withClicks(3);
  const eachRecord = async (record: { value: unknown }, tx: Transaction): Promise<void> => {
    await insert(record, tx);
    if (String(record.value) === "3-0") throw new Error("no such user");
  };
  await expect(w.run(w.consumer().runExactlyOnce({ database: w.database, eachRecord }))).rejects.toThrow("no such user");
  expect(await w.stored()).toEqual(w.sent.slice(0, 9));
});

test("a row that has changed leaves no open claim in the other rows of its transaction", { tags: "slow" }, async () => {
  await using w = await withClicks(3);
  let hasMoved = false;
  const eachRecord = async (record: { value: unknown }, tx: Transaction): Promise<void> => {
    await insert(record, tx);
    if (!hasMoved) await tx.query("update ottla_offsets set next_offset = 2 where partition_index = 3");
    hasMoved = true;
  };
  await w.run(w.consumer().runExactlyOnce({ database: w.database, eachRecord }));
  expect(await w.stored()).toEqual(w.sent.filter((value) => value !== "3-0" && value !== "3-1"));
});

test("slow batches take turns, and count includes only those that the callback has got", { tags: "slow" }, async () => {
  await using w = await withClicks(10);
  const partitions: number[] = [];
  await w.run(
    w.consumer({ count: 24 }).runExactlyOnce({
      database: w.database,
      batch: { records: 5, waitMs: 0 },
      async eachBatch({ partition, records }, tx) {
        partitions.push(partition);
        for (const record of records) await insert(record, tx);
        await delay(w.clock, 300);
      },
    }),
  );
  expect(new Set(partitions.slice(0, PARTITIONS)).size).toBe(PARTITIONS);
  expect(await w.stored()).toHaveLength(24);
  await w.run(w.consumer().runExactlyOnce({ database: w.database, eachRecord: insert }));
  expect(await w.stored()).toEqual(w.sent);
});

test("records that a slow transaction does not get to are stored once, in turn", { tags: "slow" }, async () => {
  await using w = await withClicks(3);
  const eachRecord = async (record: { value: unknown }, tx: Transaction): Promise<void> => {
    await insert(record, tx);
    await delay(w.clock, 30);
  };
  await w.run(w.consumer({ count: 8 }).runExactlyOnce({ database: w.database, eachRecord }));
  expect(await w.stored()).toHaveLength(8);
  await w.run(w.consumer().runExactlyOnce({ database: w.database, eachRecord }));
  expect(await w.stored()).toEqual(w.sent);
});

test("each call of eachBatch has a transaction of its own, and so an empty temporary table", { tags: "slow" }, async () => {
  await using w = await withClicks(3);
  await w.run(
    w.consumer().runExactlyOnce({
      database: w.database,
      async eachBatch({ records }, tx) {
        await tx.query("create temporary table if not exists staged (value text) on commit drop");
        await tx.query("insert into staged select unnest($1::text[])", [records.map(({ value }) => String(value))]);
        await tx.query("insert into seen (value) select value from staged");
      },
    }),
  );
  expect(await w.stored()).toEqual(w.sent);
});

/** Stores each record, but ends a transaction at its second record as Postgres ends a deadlock, while `isContended` says so. */
function deadlocking({ clock }: Awaited<ReturnType<typeof withClicks>>, isContended: () => boolean) {
  const counts = { deadlocks: 0, largest: 0 };
  const sizes = new Map<unknown, number>();
  const eachRecord = async (record: { value: unknown }, tx: Transaction): Promise<void> => {
    const { rows } = await tx.query<{ id: string }>("select pg_current_xact_id()::text as id");
    const size = (sizes.get(rows[0]?.id) ?? 0) + 1;
    sizes.set(rows[0]?.id, size);
    counts.largest = Math.max(counts.largest, size);
    if (size === 1 || !isContended()) return void (await insert(record, tx));
    counts.deadlocks++;
    await delay(clock, 1_000);
    throw Object.assign(new Error("deadlock detected"), { code: "40P01" });
  };
  return { counts, eachRecord };
}

test(
  "if every transaction with several records deadlocks, the consumer soon uses smaller ones and stores all records",
  { tags: "slow" },
  async () => {
    await using w = await withClicks(10);
    const { counts, eachRecord } = deadlocking(w, () => true);
    await w.run(w.consumer().runExactlyOnce({ database: w.database, eachRecord, deadLetterTopic: "failed" }));
    expect(await w.stored()).toEqual(w.sent);
    expect(counts.deadlocks).toBeLessThanOrEqual(3);
  },
);

test("transactions grow again after a deadlock", { tags: "slow" }, async () => {
  await using w = await withClicks(10);
  const { counts, eachRecord } = deadlocking(w, () => counts.deadlocks === 0);
  const running = w.ottla.consumer({ group: "g", topics: ["clicks"], count: 140 }).runExactlyOnce({ database: w.database, eachRecord });
  await w.run(delay(w.clock, 120_000));
  expect(counts.deadlocks).toBe(1);
  counts.largest = 0;
  const records = numbered(100).map((value) => ({ value, partition: 0 }));
  await w.run(w.ottla.producer().sendAll("clicks", records));
  await w.run(running);
  expect(counts.largest).toBeGreaterThan(10);
});
