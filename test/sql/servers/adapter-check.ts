import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla, type ReceivedRecord } from "@ottla/client";
import { createOutbox } from "@ottla/sql";
import { watchPool } from "./pool-check.ts";
import type { Site } from "./site.ts";
import { connect, type Connected, execute } from "./drivers.ts";

const BYTES = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
const LARGE_ID = "9007199254740993";

/** Sends records through the outbox and back into the database, past everything in which drivers differ. */
export async function checkAdapter(driver: string, site: Site, bootstrap: string): Promise<void> {
  const { name: topic, url } = site.createDatabase();
  await using connected = await connect(driver, url);
  await using ottla = new Ottla({ bootstrap });
  const { database, query, pool } = connected;
  const checkPool = await watchPool(driver, connected, site, topic);
  const outbox = createOutbox(ottla, database);
  await ottla.admin().createTopics([topic, `${topic}-failed`].map((name) => ({ name, partitions: 1 })));

  await assert.rejects(outbox.status(), { code: "TABLE_MISSING" });
  await Promise.all([database.createTables(), database.createTables()]);
  await execute(connected, "create table seen (id integer primary key)");
  await execute(connected, "create table locks (id integer primary key, n integer)");
  await execute(connected, "insert into locks values (1, 0), (2, 0)");
  await assert.rejects(async () => outbox.send(pool, topic, { value: "" }), /without an open transaction/);
  await assert.rejects(database.transaction((tx) => outbox.send(tx, topic, { value: "rolled back" }).then(() => query(tx, "nonsense"))));
  await checkPool();
  await checkStrayQueries(driver, connected);
  await checkPool();
  await checkStraySends(driver, connected, (tx) =>
    outbox.sendAll(
      tx,
      topic,
      Array.from({ length: 101 }, () => ({ value: "rolled back" })),
    ),
  );
  if (/^sqlite\/.*sqlite/.test(driver)) await checkOutsiders(connected, (tx) => outbox.send(tx, topic, { value: "rolled back" }));
  await checkPool();
  const values = [BYTES, Buffer.alloc(0), null, Buffer.alloc(999_000, "'"), Buffer.from("fails"), Buffer.from("last")];
  // In the driver's own transaction, and too large for one statement.
  await database.executor.adapter.transaction(
    (tx) =>
      outbox.sendAll(
        tx,
        topic,
        values.map((value) => ({ key: BYTES, value, headers: { "\\'😀?": BYTES } })),
      ),
    30_000,
  );
  await execute(connected, `update ottla_outbox set id = id + ${LARGE_ID}`);
  await execute(connected, `update ottla_outbox set parked = 1 where length(record_value) = ${BYTES.length}`);

  const stop = new AbortController();
  const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(120_000)]);
  const troubles: ((connected: Connected, tx: unknown) => Promise<void>)[] = site.server === null ? [] : [deadlock, loseConnection];
  if (driver === "postgres/prisma") troubles.push(() => delay(5_500));
  const received: unknown[] = [];
  const eachRecord = async (record: ReceivedRecord, tx: unknown): Promise<void> => {
    received[record.offset] = [record.key, record.value, record.header("\\'😀?")];
    await troubles.shift()?.(connected, tx);
    await query(tx, `insert into seen values (${record.offset === 4 ? 0 : record.offset})`);
  };
  if (site.cutter !== null) site.cutter.left = 3;
  // The relay must not wait for another transaction's row.
  const open =
    site.server &&
    database.transaction((tx) => outbox.send(tx, topic, { value: "" }).then(() => delay(120_000, null, { signal }))).catch(() => {});
  const relaying = outbox.run({ signal });
  const group = `${topic} '"\\?$1 é`;
  const consumer = ottla.consumer({ group, topics: [topic], signal });
  const consuming = consumer.runExactlyOnce({ database, eachRecord, deadLetterTopic: `${topic}-failed` });
  const checking = async (): Promise<void> => {
    while ((await outbox.status()).parked < values.length) await delay(50, null, { signal });
    await outbox.retryParked();
    for await (const { value } of ottla.consumer({ assign: [{ topic: `${topic}-failed`, offset: 0 }], count: 1, signal }))
      assert.equal(String(value), "fails");
    while ((await consumer.lag()).total + (await outbox.status()).waiting > 0) await delay(50, null, { signal });
    stop.abort();
  };
  await Promise.all([open, relaying, consuming, checking()]);
  assert.deepEqual(
    received,
    values.map((value) => [BYTES, value, BYTES]),
  );
  assert.deepEqual(
    (await execute(connected, "select id from seen order by id")).map(({ id }) => Number(id)),
    [0, 1, 2, 3, 5],
  );
  assert.deepEqual([troubles.length, site.cutter?.left ?? 0], [0, 0]);
  await database.rewind(ottla, group, [topic], { offset: 2 });
  assert.deepEqual(
    (await execute(connected, "select next_offset as n from ottla_offsets")).map(({ n }) => Number(n)),
    [2],
  );
  await checkPool();
}

/** A returned array of queries runs, and a query that was begun in a failed transaction does not. */
async function checkStrayQueries(driver: string, connected: Connected): Promise<void> {
  const { database, prepareInsert } = connected;
  await execute(connected, "create table accounts (id integer primary key)");
  await database.transaction((tx) => [1, 2].map((id) => prepareInsert(tx)(id)));
  let late: (id: number) => unknown = () => {};
  await assert.rejects(
    database.transaction(async (tx) => {
      const keep = async (from: unknown): Promise<void> => void (late = prepareInsert(from));
      await (driver.endsWith("drizzle") ? (tx as Connected["database"]).transaction(keep) : keep(tx));
      throw new Error("on purpose");
    }),
  );
  await assert.rejects(async () => await late(3));
  if (/^sqlite\/.*sqlite/.test(driver)) {
    const onConnection = prepareInsert(connected.pool);
    let branch: Promise<unknown> = Promise.resolve();
    const failed: Promise<unknown> = database.transaction(async () => {
      await Promise.resolve();
      branch = failed.catch(() => onConnection(4));
      throw new Error("on purpose");
    });
    await assert.rejects(failed);
    await assert.rejects(branch, /has been rolled back/);
  }
  assert.equal((await execute(connected, "select id from accounts")).length, 2);
}

/** A send of several statements leaves nothing, wherever a rollback falls between them. */
async function checkStraySends(driver: string, connected: Connected, send: (tx: unknown) => Promise<void>): Promise<void> {
  const { database, query } = connected;
  // Prisma 8 lets a statement without values overtake an earlier one.
  for (let steps = driver.endsWith("prisma8") ? 1 : 0; steps < 5; steps++)
    await database.executor.adapter.transaction(async (tx) => {
      await query(tx, "savepoint unsent");
      const sending = send(tx).catch(() => {});
      for (let step = 0; step < steps; step++) await query(tx, "select 1");
      await query(tx, "rollback to unsent");
      await sending;
    }, 30_000);
  assert.deepEqual(await execute(connected, "select id from ottla_outbox"), []);
}

/** SQLite's connection is shared, so a caller outside a transaction can reach it. Its write must not vanish silently with a rollback. */
async function checkOutsiders(connected: Connected, send: (tx: unknown) => Promise<void>): Promise<void> {
  const { database, pool, query } = connected;
  const outside = AsyncResource.bind(async (call: () => Promise<unknown>) => await call());
  const rolledBack = (callback: (tx: unknown) => Promise<unknown>): Promise<void> =>
    assert.rejects(
      database.transaction((tx) => callback(tx).then(() => Promise.reject(new Error("on purpose")))),
      /on purpose/,
    );
  await rolledBack(async () => {
    await assert.rejects(
      outside(() => send(pool)),
      /without an open transaction/,
    );
    await send(pool);
    await query(pool, "insert into seen values (1)");
    await outside(() => query(pool, "update seen set id = 2 where id = 3"));
    await assert.rejects(
      outside(() => query(pool, "insert into seen values (2), (3)")),
      /another transaction is open/,
    );
  });
  // The callback's own tx works from anywhere, as in the listener of a queue that was created earlier.
  await rolledBack((tx) => outside(() => send(tx).then(() => query(tx, "insert into seen values (1)"))));
}

/**
 * Makes `tx` lose a deadlock. Postgres ends the transaction that began to wait first, and InnoDB the smaller one, so `tx` is both.
 * @param sibling starts right after the statement that will fail, without waiting for it
 */
export async function deadlock({ database, query }: Connected, tx: unknown, sibling?: () => Promise<unknown>): Promise<void> {
  const lock = (of: unknown, id: number): Promise<unknown> => query(of, `update locks set n = n + 1 where id = ${id}`);
  await lock(tx, 1);
  await new Promise<void>((resolve) => {
    void database
      .transaction(async (other) => {
        for (let count = 0; count < 10; count++) await lock(other, 2);
        resolve();
        await delay(300);
        await lock(other, 1);
      })
      .catch(() => {});
  });
  for (const result of await Promise.allSettled([lock(tx, 2), sibling?.()])) if (result.status === "rejected") throw result.reason;
}

async function loseConnection({ database, query }: Connected, tx: unknown): Promise<void> {
  await query(
    tx,
    database.executor.adapter.dialect === "postgres" ? "select pg_terminate_backend(pg_backend_pid())" : "kill connection_id()",
  );
}
