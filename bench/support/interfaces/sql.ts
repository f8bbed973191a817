import { DatabaseSync } from "node:sqlite";
import { createOutbox, fromSqlite } from "@ottla/sql";
import { member } from "./consuming.ts";
import { work } from "./jobs.ts";
import { chunks, type TextRecord } from "./orders.ts";
import type { Entry, Side, Trial } from "./trial.ts";

const TRANSACTION = 10;

/** SQLite in memory costs so little that the ratios show the package's own work. The benchmark `sql` uses Postgres. */
async function open(trial: Trial): Promise<DatabaseSync> {
  const db = new DatabaseSync(":memory:");
  trial.defer(() => db.close());
  db.exec("create table orders (key text, value text); create table offsets (part int primary key, next int)");
  return db;
}

function intoDatabase(prepare: (trial: Trial, topic: string, db: DatabaseSync) => Promise<() => Promise<unknown>>): Side {
  return async (trial) => {
    const db = await open(trial);
    await trial.time(await prepare(trial, await trial.input(), db));
    return rowsOf(db, "select value from orders");
  };
}

/** The time ends when a consumer has received every record. */
function outOfDatabase(prepare: (trial: Trial, topic: string, db: DatabaseSync) => Promise<(all: TextRecord[]) => Promise<void>>): Side {
  return async (trial) => {
    const [topic, records] = [await trial.topic(), trial.records()];
    const send = await prepare(trial, topic, await open(trial));
    return trial.time(() => send(records).then(() => trial.stored(topic, trial.count)));
  };
}

/** Gives each job a row with a status. `prepare` returns the work to time, which calls `add` and `run` for each job. */
function withStatus(
  prepare: (
    trial: Trial,
    topic: string,
    db: DatabaseSync,
    add: (id: string) => void,
    run: (id: unknown) => void,
  ) => Promise<() => Promise<unknown>>,
): Side {
  return async (trial) => {
    const [topic, db] = [await trial.topic(), await open(trial)];
    db.exec("create table jobs (id text primary key, status text not null default 'waiting')");
    const [insert, move] = [db.prepare("insert into jobs (id) values (?)"), db.prepare("update jobs set status = ? where id = ?")];
    const run = (id: unknown): void => ["running", "done"].forEach((status) => move.run(status, String(id)));
    await trial.time(await prepare(trial, topic, db, (id) => void insert.run(id), run));
    return rowsOf(db, "select id from jobs where status = 'done'");
  };
}

/** The rows that a query returns, as text. */
function rowsOf(db: DatabaseSync, query: string): string[] {
  return db
    .prepare(query)
    .all()
    .map((row) => Object.values(row).join(" "));
}

export const sql: Entry[] = [
  {
    name: "sql: outbox",
    beside: "a table that a loop sends and empties",
    counts: [100, 10_000],
    ours: outOfDatabase(async (trial, topic, db) => {
      const database = fromSqlite(db);
      await database.createTables();
      const outbox = createOutbox(trial.ottla, database);
      return async (records) => {
        for (const some of chunks(records, TRANSACTION)) await database.transaction((tx) => outbox.sendAll(tx, topic, some));
        const stop = new AbortController();
        const relay = outbox.run({ signal: stop.signal });
        trial.defer(() => (stop.abort(), relay));
      };
    }),
    plain: outOfDatabase(async ({ ottla, id }, topic, db) => async (records) => {
      const insert = db.prepare("insert into orders values (?, ?)");
      for (const some of chunks(records, TRANSACTION)) {
        db.exec("begin");
        for (const { key, value } of some) insert.run(key, value);
        db.exec("commit");
      }
      const take = db.prepare("delete from orders where rowid in (select rowid from orders limit 1000) returning key, value");
      const producer = ottla.producer({ transactionalId: id });
      for (let rows = take.all(); rows.length > 0; rows = take.all())
        await producer.transaction((tx) => tx.sendAll(topic, rows as unknown as TextRecord[]));
    }),
  },
  {
    name: "sql: runExactlyOnce",
    beside: "a loop that stores its offsets",
    counts: [100, 20_000],
    ours: intoDatabase(async (trial, topic, db) => {
      const insert = db.prepare("insert into orders values (?, ?)");
      const database = fromSqlite(db);
      await database.createTables();
      return () =>
        member(trial, topic).runExactlyOnce({ database, eachRecord: ({ key, value }) => insert.run(String(key), String(value)) });
    }),
    plain: intoDatabase(async (trial, topic, db) => async () => {
      const insert = db.prepare("insert into orders values (?, ?)");
      const store = db.prepare("replace into offsets values (?, ?)");
      for await (const { partition, records } of member(trial, topic).batches()) {
        db.exec("begin");
        for (const { key, value } of records) insert.run(String(key), String(value));
        store.run(partition, (records.at(-1)?.offset ?? 0) + 1);
        db.exec("commit");
      }
    }),
  },
  {
    name: "sql: rewind",
    beside: "listOffsets and an update of a table",
    counts: [100, 20_000],
    async ours(trial) {
      const [topic, db] = [await trial.input(), await open(trial)];
      const database = fromSqlite(db);
      await database.createTables();
      await member(trial, topic).runExactlyOnce({ database, eachRecord() {} });
      await trial.time(() => database.rewind(trial.ottla, trial.id, [topic], "beginning"));
      return rowsOf(db, "select partition_index, next_offset from ottla_offsets");
    },
    async plain(trial) {
      const [topic, db] = [await trial.input(), await open(trial)];
      const store = db.prepare("replace into offsets values (?, ?)");
      for await (const { partition, records } of member(trial, topic).batches()) store.run(partition, (records.at(-1)?.offset ?? 0) + 1);
      await trial.time(async () => {
        const starts = await trial.ottla.admin().listOffsets(trial.partitionsOf(topic).map((each) => ({ ...each, at: "earliest" })));
        db.exec("begin");
        for (const { partition, offset } of starts) store.run(partition, offset);
        db.exec("commit");
      });
      return rowsOf(db, "select part, next from offsets");
    },
  },
  {
    name: "sql: jobs with a status",
    beside: "a row, a send and a consumer group",
    counts: [100, 1_000],
    ours: withStatus(async (trial, topic, db, add, run) => {
      const database = fromSqlite(db);
      await database.createTables();
      const [outbox, records] = [createOutbox(trial.ottla, database), trial.records()];
      return async () => {
        for (const { value } of records) await database.transaction((tx) => (add(value), outbox.send(tx, topic, { value })));
        const stop = new AbortController();
        const relay = outbox.run({ signal: stop.signal });
        trial.defer(() => (stop.abort(), relay));
        await work(trial, topic, {}, run);
      };
    }),
    plain: withStatus(async (trial, topic, _, add, run) => {
      const [producer, records] = [trial.ottla.producer(), trial.records()];
      return async () => {
        await Promise.all(records.map(({ value }) => (add(value), producer.send(topic, { value }))));
        await member(trial, topic).run({ eachRecord: ({ value }) => run(value) });
      };
    }),
  },
];
