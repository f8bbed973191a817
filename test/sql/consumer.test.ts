import type { Transaction } from "@electric-sql/pglite";
import { type DatabaseRunOptions, json, type ReceivedRecord, topic } from "@ottla/client";
import { delay } from "@ottla/host";
import { createOutbox } from "@ottla/sql";
import { afterEach, beforeEach, expect, test } from "vitest";
import { insert, numbered, usePGlite, world } from "./sql.test.kit.ts";

usePGlite();
let w: Awaited<ReturnType<typeof world>>;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w[Symbol.asyncDispose]());

const GROUP = { group: "g", topics: ["orders"] };
const ORDERS = { topic: "orders", partition: 0 };
const follow = () =>
  w.ottla
    .consumer(GROUP)
    .runExactlyOnce({ database: w.database, eachRecord: insert })
    .catch((error: unknown) => error);
const consume = (options: Partial<DatabaseRunOptions<ReceivedRecord, Transaction>> = {}) =>
  w.fresh((ottla) => ottla.consumer({ ...GROUP, until: "end" }).runExactlyOnce({ database: w.database, eachRecord: insert, ...options }));

test("records share transactions, the group gets the offset, and a forced reset of the group has no effect", async () => {
  await w.produce(...numbered(50));
  await consume();
  expect(await w.column("select count(distinct xmin::text) from seen")).toEqual([1]);
  expect(await w.run(w.ottla.admin().fetchGroupOffsets("g"))).toMatchObject([{ offset: 50 }]);
  for (const [value, offset] of [
    ["50", 0],
    ["51", 52],
  ] as const) {
    await w.produce(value);
    await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset }], { force: true }));
    await consume();
  }
  expect(await w.seen()).toEqual(numbered(52));
});

test("a group continues where it was without a database, also after a restore to that time", async () => {
  await w.produce("a", "b", "c");
  await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset: 1 }]));
  const restore = await w.backUpDatabase();
  await consume();
  await restore();
  await expect(consume()).rejects.toThrow("--topic orders:0 --to-offset 1 --execute --force");
  await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset: 1 }], { force: true }));
  await consume();
  expect(await w.seen()).toEqual(["b", "c"]);
});

test("a dropped table of offsets stops the consumer, and the message leads out", async () => {
  await w.produce("a");
  await consume();
  await w.pglite.exec("drop table ottla_offsets");
  await w.database.createTables();
  await w.produce("b");
  for (let start = 0; start < 2; start++) await expect(consume()).rejects.toThrow("--topic orders:0 --to-current");
  await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset: 1 }], { force: true }));
  await consume();
  expect(await w.seen()).toEqual(["a", "b"]);
});

test("a partition that moves between run and runExactlyOnce has each record applied once", async () => {
  let previous: { close(): Promise<void> } | undefined;
  for (const step of numbered(5)) {
    const consumer = w.client().consumer(GROUP);
    if (Number(step) % 2 === 0)
      void consumer.run({ eachRecord: (record) => w.pglite.transaction(async (tx) => void (await insert(record, tx))) });
    else void consumer.runExactlyOnce({ database: w.database, eachRecord: insert });
    await w.produce(`${step} beside`);
    await w.run(previous?.close() ?? Promise.resolve());
    await w.produce(`${step} alone`);
    await w.clock.advance(12_000);
    previous = consumer;
  }
  expect(await w.seen()).toEqual(numbered(5).flatMap((step) => [`${step} beside`, `${step} alone`]));
});

test.each([
  ["processed", /update .*/, ["a", "c"]],
  ["skipped", /--to-offset 1 /, ["a", "b", "c"]],
])("records that another client has %s stop the consumer, and the message leads out", async (_, way, applied) => {
  await w.produce("a");
  await consume();
  await w.produce("b", "c");
  // As a client commits that knows no leader epochs.
  await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset: 2, metadata: "kafkajs" }], { force: true }));
  await expect(consume()).rejects.toThrow(way);
  const advice = way.exec(String(await consume().catch(String)))?.[0] ?? "";
  if (advice.startsWith("update")) await w.pglite.exec(advice);
  else await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset: 1 }], { force: true }));
  await consume();
  expect(await w.seen()).toEqual(applied);
});

test("another client's commit up to the start of the log stops no consumer, because no reset could undo it", async () => {
  await w.produce("a");
  await consume();
  await w.produce("deleted", "b");
  await w.run(w.ottla.admin().deleteRecords([{ ...ORDERS, before: 2 }]));
  await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset: 2, metadata: "kafkajs" }], { force: true }));
  await consume();
  expect(await w.seen()).toEqual(["a", "b"]);
});

test("a reset of several partitions does not hide what another consumer has processed in one", async () => {
  await w.run(w.ottla.admin().createPartitions("orders", 2));
  await consume();
  await w.send("orders", [{ value: "a", partition: 1 }]);
  await w.fresh((ottla) => ottla.consumer({ ...GROUP, until: "end" }).run({ eachRecord() {} }));
  await w.run(w.ottla.admin().resetGroupOffsets("g", ["orders"], "committed", { force: true }));
  await expect(consume()).rejects.toThrow("Cannot continue orders-1");
  expect(await w.seen()).toEqual([]);
});

test("the group gets the offsets also with autoCommit: false, so a consumer without the database repeats nothing", async () => {
  await w.produce("a", "b");
  await w.fresh((ottla) =>
    ottla.consumer({ ...GROUP, autoCommit: false, count: 2 }).runExactlyOnce({ database: w.database, eachRecord: insert }),
  );
  expect(await w.run(w.ottla.admin().fetchGroupOffsets("g"))).toMatchObject([{ offset: 2 }]);
});

test("a commit to the group from a callback that then fails skips no record", async () => {
  await w.produce("a");
  const consumer = w.ottla.consumer({ ...GROUP, autoCommit: false });
  const eachRecord = () => consumer.commit([{ ...ORDERS, offset: 1 }]).then(() => Promise.reject(new Error("on purpose")));
  await expect(w.run(consumer.runExactlyOnce({ database: w.database, eachRecord }))).rejects.toThrow("on purpose");
  await w.run(consumer.close());
  await consume();
  expect(await w.seen()).toEqual(["a"]);
});

test.each([
  ["rolls back", "rollback"],
  ["commits and fails", "commit; insert into seen (value) values ('a'); commit; select 1 / 0"],
])("a callback that %s stops the consumer until an operator has looked", async (_, sql) => {
  await w.produce("a", "b");
  const eachRecord = (record: ReceivedRecord, tx: Transaction) => tx.exec(sql).then(() => insert(record, tx));
  await expect(consume({ eachRecord, deadLetterTopic: "failed" })).rejects.toThrow("may be applied in part");
  const error = await consume().catch(String);
  await w.pglite.exec(`delete from seen; ${String(error).replace(/.*run: /, "")}`);
  await consume();
  expect(await w.seen()).toEqual(["a", "b"]);
});

test("a consumer waits for a database that is down at its start, but not for one that refuses it", async () => {
  await w.produce("a");
  const codes = ["28P01", "ECONNREFUSED", undefined];
  const database = w.hooked((commit) =>
    codes.length > 0 ? Promise.reject(Object.assign(new Error("no"), { code: codes.shift() })) : commit(),
  );
  await expect(consume({ database })).rejects.toMatchObject({ code: "28P01" });
  await consume({ database });
  expect(await w.seen()).toEqual(["a"]);
});

test("a restored database rewinds an idle consumer, and so does an operator", async () => {
  await w.produce("a");
  void follow();
  await w.clock.advance(6_000);
  const restore = await w.backUpDatabase();
  await w.produce("b");
  await w.clock.advance(1_000);
  await restore();
  await w.clock.advance(6_000);
  expect(await w.seen()).toEqual(["a", "b"]);
  await w.pglite.exec("update ottla_offsets set next_offset = 0");
  await w.clock.advance(6_000);
  expect(await w.seen()).toEqual(["a", "b", "a", "b"]);
});

test("two consumers of one partition apply each record once", async () => {
  for (let count = 0; count < 2; count++)
    void w
      .client()
      .consumer({ group: "g", assign: ["orders"], offsetReset: "earliest" })
      .runExactlyOnce({ database: w.database, eachRecord: insert });
  for (const value of numbered(10)) await w.produce(value);
  await w.clock.advance(1_000);
  expect(await w.seen()).toEqual(numbered(10));
});

test("a COMMIT without a response is not repeated", async () => {
  await w.produce("a", "b");
  const database = w.hooked(async (commit, statements) => {
    const result = await commit();
    if (statements.some((sql) => sql.includes("set next_offset"))) throw new Error("cut off");
    return result;
  });
  await consume({ database, deadLetterTopic: "failed" });
  expect([await w.seen(), await w.column("table ottla_outbox")]).toEqual([["a", "b"], []]);
});

test("deadlocks, serialization failures and timeouts use up no attempt", async () => {
  await w.produce("a");
  const codes = ["40P01", "40001", "57014", "slow"];
  await consume({
    transactionTimeoutMs: 20_000,
    async eachRecord(record, tx) {
      const code = codes.shift();
      if (code === "slow") await delay(w.clock, 25_000);
      else if (code !== undefined) await tx.exec(`do $$ begin raise sqlstate '${code}'; end $$`);
      await insert(record, tx);
    },
  });
  expect([await w.seen(), codes]).toEqual([["a"], []]);
});

test.each([
  ["throws", "division by zero", (tx: Transaction) => tx.exec("select 1 / 0")],
  ["swallows an error", "has caught the error", (tx: Transaction) => tx.exec("select 1 / 0").catch(() => {})],
  ["breaks a deferred constraint", "duplicate key", (tx: Transaction) => insert({ value: "0" }, tx)],
])("a callback that %s stops at its record, or makes it a dead letter", async (_, text, fail) => {
  await w.pglite.exec("alter table seen add unique (value) initially deferred");
  await w.produce(...numbered(9));
  const eachRecord = (record: ReceivedRecord, tx: Transaction) => (record.offset === 5 ? fail(tx) : insert(record, tx));
  await expect(consume({ eachRecord })).rejects.toThrow(text);
  expect(await w.seen()).toEqual(numbered(5));
  void createOutbox(w.ottla, w.database).run();
  await w.run(w.ottla.admin().deleteTopics(["failed"]));
  await consume({ eachRecord, deadLetterTopic: "failed", retry: { attempts: 3 } });
  expect(await w.seen()).toEqual(numbered(9).toSpliced(5, 1));
  const letters = w.ottla.consumer({ assign: [{ topic: "failed", offset: 0 }] });
  const { value: letter } = await w.run(letters[Symbol.asyncIterator]().next());
  expect([letter.value, letter.header("dead-letter.attempts"), letter.header("dead-letter.error")].map(String)).toEqual([
    "5",
    "3",
    expect.stringContaining(text),
  ]);
  const [described] = await w.run(w.ottla.admin().describeConfigs([{ topic: "failed" }], { names: ["retention.ms"] }));
  expect(described?.configs).toMatchObject([{ value: "-1" }]);
});

test("eachBatch can redeliver, and a record that cannot be decoded becomes a dead letter", async () => {
  await w.produce("1", "2", "{", "3");
  const consumer = w.ottla.consumer({ group: "g", topics: [topic("orders", json())], until: "end" });
  await w.run(
    consumer.runExactlyOnce({
      database: w.database,
      deadLetterTopic: "failed",
      async eachBatch({ records: [first, second] }, tx) {
        await insert(first!, tx);
        if (second !== undefined) consumer.redeliver(second);
      },
    }),
  );
  expect([await w.seen(), await w.column("select encode(record_value, 'escape') from ottla_outbox")]).toEqual([["1", "2", "3"], ["{"]]);
});

test("slow records are committed in several transactions", async () => {
  await w.produce(...numbered(6));
  await consume({ eachRecord: (record, tx) => delay(w.clock, 60).then(() => insert(record, tx)) });
  expect([await w.seen(), await w.column("select count(distinct xmin::text) from seen")]).toEqual([numbered(6), [3]]);
});

test("a recreated topic stops the consumer, and the message leads out", async () => {
  await w.produce("a");
  await consume();
  await w.run(w.ottla.admin().deleteTopics(["orders"]));
  await w.create("orders");
  await w.produce("x", "y");
  await expect(consume()).rejects.toMatchObject({ code: "TOPIC_RECREATED" });
  await w.pglite.exec("delete from ottla_offsets");
  await consume();
  expect(await w.seen()).toEqual(["a", "x", "y"]);
});

test.each(["running", "restarted"])("a restored cluster that has grown again stops a %s consumer", async (kind) => {
  await w.produce("a");
  const copies = await w.backUp();
  await w.produce("b");
  await consume();
  const running = kind === "running" ? follow() : null;
  await w.clock.advance(11_000);
  await w.restore(copies);
  await w.produce("x", "y");
  expect(await w.run(running ?? follow())).toMatchObject({ code: "CLUSTER_BEHIND" });
  expect(await w.seen()).toEqual(["a", "b"]);
});

test.each(["record", "marker"])("a restored cluster is also noticed where another consumer has stopped, after a %s", async (last) => {
  await consume();
  const copies = await w.backUp();
  if (last === "record") await w.produce("a");
  else await w.fresh((ottla) => ottla.producer({ transactionalId: "t" }).transaction((tx) => tx.send("orders", { value: "a" })));
  await w.clock.advance(1_000);
  await w.fresh((ottla) => ottla.consumer({ ...GROUP, until: "end" }).run({ eachRecord() {} }));
  for (let start = 0; start < 2; start++) await consume();
  await w.restore(copies);
  await w.produce("x", "y", "z");
  await expect(consume()).rejects.toMatchObject({ code: "CLUSTER_BEHIND" });
});

test("a restored cluster is also noticed before the first record is applied", async () => {
  const copies = await w.backUp();
  await w.produce("a");
  await w.fresh((ottla) => ottla.consumer({ ...GROUP, until: "end" }).run({ eachRecord() {} }));
  await consume();
  await w.restore(copies);
  await w.produce("x", "y", "z");
  await expect(consume()).rejects.toMatchObject({ code: "CLUSTER_BEHIND" });
});

test("deleted records that the database lacks are reported, and an offset beyond 2^53 is rejected", async () => {
  await consume();
  await w.produce("a", "b");
  await w.run(w.ottla.admin().deleteRecords([{ ...ORDERS, before: 1 }]));
  const running = follow();
  await w.clock.advance(6_000);
  expect(await w.seen()).toEqual(["b"]);
  expect(w.logged).toContainEqual(expect.stringContaining("the records before offset 1 are deleted"));
  await w.pglite.exec("update ottla_offsets set next_offset = 9007199254740993");
  expect(await w.run(running)).toMatchObject({ message: expect.stringContaining("9007199254740993") });
});

test("a new group that starts at the end keeps that start, however soon it stops", async () => {
  const consumer = w.ottla.consumer({ ...GROUP, offsetReset: "latest" });
  await w.produce("old");
  void consumer.runExactlyOnce({ database: w.database, eachRecord: insert });
  await w.run(consumer.assignment());
  await w.run(consumer.close());
  await w.produce("new");
  await consume();
  expect(await w.seen()).toEqual(["new"]);
});

test("an offset that was translated from another topic counts, and its mark does not", async () => {
  await w.produce("a", "b");
  await w.run(w.ottla.admin().commitGroupOffsets("g", [{ ...ORDERS, offset: 1, metadata: "@ottla/sql another-id 0 7" }]));
  await consume();
  expect(await w.seen()).toEqual(["b"]);
});

test("a deleted transaction marker is no lost record", async () => {
  await w.run(w.ottla.producer({ transactionalId: "t" }).transaction((tx) => tx.send("orders", { value: "a" })));
  await w.clock.advance(1_000);
  await consume();
  await w.run(w.ottla.admin().deleteRecords([{ ...ORDERS, before: 2 }]));
  void follow();
  await w.clock.advance(6_000);
  expect([await w.seen(), w.logged]).toEqual([["a"], []]);
});

test("a missing table makes no dead letters", async () => {
  await w.produce("a");
  await expect(consume({ eachRecord: (_, tx) => tx.exec("table absent"), deadLetterTopic: "failed" })).rejects.toThrow("absent");
});

test("a callback that hangs gives its connection back, and PGlite gets no timeout", async () => {
  await w.produce("a");
  const settings: unknown[] = [];
  await consume({
    async eachRecord(record, tx) {
      await insert(record, tx);
      if (settings.push((await tx.query("show lock_timeout")).rows[0]) === 1) await new Promise(() => {});
    },
  });
  expect([await w.seen(), settings[0]]).toEqual([["a"], { lock_timeout: "0" }]);
});

test("a plain run after one with a database commits as usual", async () => {
  await w.produce("a", "b", "c");
  const consumer = w.ottla.consumer({ ...GROUP, count: 2 });
  await expect(
    w.run(consumer.runExactlyOnce({ database: w.database, eachRecord: () => Promise.reject(new Error("stop")) })),
  ).rejects.toThrow("stop");
  await w.run(consumer.seek(ORDERS, 1));
  await w.run(consumer.run({ eachRecord() {} }));
  await w.run(consumer.close());
  expect(await w.run(w.ottla.admin().fetchGroupOffsets("g"))).toMatchObject([{ offset: 3 }]);
});

test("with the option batch, a transaction has more than 1,000 records, and only a failing record becomes a dead letter", async () => {
  await w.produce(...numbered(2_500));
  const sizes: number[] = [];
  await w.fresh((ottla) =>
    ottla.consumer({ ...GROUP, until: "end" }).runExactlyOnce({
      database: w.database,
      batch: { records: 2_000, waitMs: 60_000 },
      deadLetterTopic: "failed",
      eachBatch({ records }) {
        if (records.some(({ offset }) => offset === 2_100)) throw new Error("a bad record");
        sizes.push(records.length);
      },
    }),
  );
  expect([sizes[0], sizes.reduce((sum, size) => sum + size)]).toEqual([2_000, 2_499]);
  expect(await w.column("select topic from ottla_outbox")).toEqual(["failed"]);
});

test.each(["close", "signal"])("records that wait for their batch to fill are stored in one transaction at a %s", async (how) => {
  const consumer = w.client().consumer(GROUP);
  const stop = new AbortController();
  await w.produce("a");
  const running = consumer.runExactlyOnce({
    database: w.database,
    batch: { records: 100, waitMs: 600_000 },
    signal: stop.signal,
    async eachBatch({ records }, tx) {
      for (const record of records) await insert(record, tx);
    },
  });
  await w.run(delay(w.clock, 7_000));
  await w.produce("b");
  await w.run(delay(w.clock, 7_000));
  expect(await w.seen()).toEqual([]);
  if (how === "close") void consumer.close();
  else stop.abort();
  await w.run(running);
  expect(await w.seen()).toEqual(["a", "b"]);
  expect(await w.column("select count(distinct xmin::text) from seen")).toEqual([1]);
});

test("a pattern leaves out the consumer's own dead-letter topic", async () => {
  await w.produce("1");
  await w.run(w.ottla.producer().send("orders-failed", { value: "2" }));
  const consumer = w.ottla.consumer({ group: "g", topics: /^orders/, until: "end" });
  await w.run(consumer.runExactlyOnce({ database: w.database, eachRecord: insert, deadLetterTopic: "orders-failed" }));
  expect(await w.seen()).toEqual(["1"]);
});
