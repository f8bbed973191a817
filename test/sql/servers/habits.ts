// What applications do to the connection, the transaction and the schema that they share with @ottla/sql.
import assert from "node:assert/strict";
import { Ottla, type ReceivedRecord } from "@ottla/client";
import { silentLogger } from "@ottla/runtime";
import { createOutbox, Database, type Dialect, fromDrizzle, fromKnex, type Outbox, tablesSql } from "@ottla/sql";
import { deadlock } from "./adapter-check.ts";
import { connect, type Connected, execute } from "./drivers.ts";
import { watchPool } from "./pool-check.ts";
import type { Site } from "./site.ts";

interface Application extends Connected {
  readonly driver: string;
  readonly dialect: Dialect;
  readonly site: Site;
  /** Of the database and the topic, which has three records. */
  readonly name: string;
  readonly url: string;
  readonly ottla: Ottla;
  readonly outbox: Outbox<unknown>;
  send(tx: unknown): Promise<void>;
  count(table: string): Promise<number>;
  /** With a new group. */
  consume(eachRecord: (record: ReceivedRecord, tx: unknown) => unknown): Promise<void>;
}

const SERVERS = ["postgres", "mysql"];
const ALL = [...SERVERS, "sqlite"];
const HABITS = [
  [sendsDuringRollback, ALL],
  [sendsInFailedSavepoint, SERVERS],
  [sendsIntoNextTransaction, SERVERS],
  [sendsWithoutAwaiting, ALL],
  [sendsSideBySide, ALL],
  [sendsWithTwoOutboxes, ALL],
  [sendsInStrictIsolation, SERVERS],
  [usesCallbacksOfPg, ["postgres"]],
  [wrapsQueriesOfPg, ["postgres"]],
  [sendsAfterDeadlock, ["mysql"]],
  [losesDeadlock, SERVERS],
  [writesBehindDeadlock, ["mysql"]],
  [swallowsDeadlock, ["mysql"]],
  [outlastsPrismasTimeout, ["mysql"]],
  [rollsBackWithTheLibrary, ["mysql"]],
  [breaksTheRestore, ["mysql"]],
  [sendsWithOtherDatabase, ALL],
  [writesOnAfterFailure, ALL],
  [switchesSchema, SERVERS],
  [leavesItsSearchPath, ["postgres"]],
  [switchesRole, ["postgres"]],
  [endsTheTransaction, SERVERS],
  [createsTablesWhileServing, SERVERS],
  [createsTablesInNewSchema, SERVERS],
  [prependsSearchPath, ["postgres"]],
  [lacksPrivateField, ["postgres"]],
  [sendsWithOnlyInsert, SERVERS],
  [deniesTheIdentity, ["postgres"]],
  [losesIdleConnections, SERVERS],
] as const;

export async function checkHabits(driver: string, site: Site, bootstrap: string): Promise<void> {
  const { name, url } = site.createDatabase();
  await using connected = await connect(driver, url);
  await using ottla = new Ottla({ bootstrap, logger: silentLogger });
  const { database } = connected;
  const { dialect } = database.executor.adapter;
  const checkPool = await watchPool(driver, connected, site, name);
  const outbox = createOutbox(ottla, database);
  await database.createTables();
  await execute(connected, "create table accounts (id integer)");
  await execute(connected, "create table locks (id integer primary key, n integer)");
  await execute(connected, "insert into locks values (1, 0), (2, 0)");
  await ottla.admin().createTopic({ name, partitions: 1 });
  await ottla.producer().sendAll(name, [{ value: "a" }, { value: "b" }, { value: "c" }]);
  let groups = 0;
  const application: Application = {
    ...connected,
    driver,
    dialect,
    site,
    name,
    url,
    ottla,
    outbox,
    send: async (tx) => outbox.send(tx, name, { value: "" }),
    count: async (table) => (await execute(connected, `select 1 as one from ${table}`)).length,
    async consume(eachRecord) {
      const signal = AbortSignal.timeout(60_000);
      await using consumer = ottla.consumer({
        group: `${name}-${++groups}`,
        assign: [name],
        offsetReset: "earliest",
        until: "end",
        signal,
      });
      await consumer.runExactlyOnce({ database, eachRecord });
      signal.throwIfAborted();
    },
  };
  for (const [habit, dialects] of HABITS) {
    if (!dialects.some((each) => each === dialect)) continue;
    await habit(application)
      .then(checkPool)
      .catch((cause: unknown) => Promise.reject(new Error(habit.name, { cause })));
    for (const table of ["ottla_outbox", "accounts"]) await execute(connected, `delete from ${table}`);
  }
}

const fail = (): Promise<never> => Promise.reject(new Error("on purpose"));

/** One branch of a `Promise.all` fails, and the other sends before, during or after the ROLLBACK. */
async function sendsDuringRollback({ transaction, query, send, outbox }: Application): Promise<void> {
  for (let steps = 0; steps < 4; steps++) {
    let branch = Promise.resolve();
    const sendLater = async (tx: unknown): Promise<void> => {
      for (let step = 0; step < steps; step++) await query(tx, "select 1");
      await send(tx);
    };
    await assert.rejects(transaction((tx) => Promise.all([(branch = sendLater(tx)), fail()])));
    await branch.catch(() => {});
  }
  assert.equal((await outbox.status()).waiting, 0);
}

async function sendsInFailedSavepoint({ driver, transaction, send, count }: Application): Promise<void> {
  // Its `transaction` only throws.
  if (driver.endsWith("kysely")) return;
  await transaction(async (tx) => {
    const { transaction: nest, transactional, savepoint } = Object(tx);
    let sending = Promise.resolve();
    // Not every library has a method for this.
    await (nest ?? transactional ?? savepoint)
      ?.call(tx, (inner: unknown) => Promise.all([(sending = send(inner)), fail()]))
      .catch(() => {});
    await sending.catch(() => {});
    await send(tx);
  });
  assert.equal(await count("ottla_outbox"), 1);
}

async function sendsIntoNextTransaction({ driver, transaction, send, count }: Application): Promise<void> {
  // The pool of pg lends the same object again, so there it is the next transaction's own `tx`.
  if (driver.endsWith("/pg")) return;
  let stale: unknown;
  await assert.rejects(transaction(async (tx) => Promise.all([(stale = tx), fail()])));
  await transaction(() => assert.rejects(send(stale)));
  assert.equal(await count("ottla_outbox"), 0);
}

async function sendsWithoutAwaiting({ driver, transaction, send, outbox }: Application): Promise<void> {
  let sends: Promise<PromiseSettledResult<void>[]> = Promise.resolve([]);
  await transaction(async (tx) => void (sends = Promise.allSettled([send(tx), send(tx)])));
  const accepted = (await sends).filter(({ status }) => status === "fulfilled").length;
  // These adapters do not see the library's transactions begin, so the sends are rejected.
  const expected = /mikro-orm|hand-written/.test(driver) ? 0 : 2;
  assert.deepEqual([accepted, (await outbox.status()).waiting], [expected, expected]);
}

async function sendsSideBySide({ driver, transaction, query, send, count }: Application): Promise<void> {
  await transaction(async (tx) => {
    const all = Promise.all([query(tx, "select 1"), send(tx), send(tx), query(tx, "select 1")]);
    if (driver.endsWith("/pg")) assert.deepEqual(Reflect.get(Object(tx), "_queryQueue"), [], "pg 9 has no queue");
    await all;
  });
  assert.equal(await count("ottla_outbox"), 2);
}

/** Each of two modules has created an outbox for the one database. */
async function sendsWithTwoOutboxes(application: Application): Promise<void> {
  const { transaction, send, ottla, database } = application;
  const second = createOutbox(ottla, database);
  const records = Array.from({ length: 101 }, () => ({ value: "" }));
  await transaction((tx) => Promise.all([second.sendAll(tx, "first", records), send(tx)]));
  const rows = await execute(application, "select topic from ottla_outbox order by id");
  assert.deepEqual([rows.length, rows.findLastIndex(({ topic }) => String(topic) === "first")], [102, 100]);
}

/** A send must not fix the snapshot of MySQL, nor make serializable transactions conflict. */
async function sendsInStrictIsolation({ dialect, transaction, query, send, driver, url }: Application): Promise<void> {
  await using other = await connect(driver, url);
  const begin = async (tx: unknown): Promise<void> => {
    if (dialect === "postgres") await query(tx, "set transaction isolation level serializable");
    await send(tx);
  };
  await transaction(async (tx) => {
    await begin(tx);
    await other.database.transaction((second) => begin(second).then(() => other.query(second, "insert into accounts values (1)")));
    await send(tx);
    if (dialect === "mysql") assert.equal((await query(tx, "select id from accounts")).length, 1);
  });
}

async function usesCallbacksOfPg({ driver, transaction, query, send, count, outbox, name }: Application): Promise<void> {
  if (!driver.endsWith("/pg")) return;
  await transaction((tx) =>
    Promise.allSettled([query(tx, "select 1"), send(tx), new Promise((done) => Object(tx).query("/* app */ rollback", done)), send(tx)]),
  );
  await transaction(
    async (tx) =>
      void outbox.sendAll(
        tx,
        name,
        Array.from({ length: 150 }, () => ({ value: "" })),
      ),
  );
  assert.equal(await count("ottla_outbox"), 150);
}

/** As a tracer does that awaits something before each query. */
async function wrapsQueriesOfPg({ driver, transaction, query, send, count }: Application): Promise<void> {
  if (!driver.endsWith("/pg")) return;
  await transaction(async (tx) => {
    const client = Object(tx);
    const original = client.query.bind(client);
    client.query = (...args: unknown[]): Promise<unknown> => Promise.resolve().then(() => original(...args));
    await Promise.all([send(tx), send(tx), query(tx, "commit")]);
  });
  assert.equal(await count("ottla_outbox"), 2);
}

/** To the driver, the server's rollback after a deadlock is like one that it has not sent itself. */
async function sendsAfterDeadlock({ database, transaction, query, send, count }: Application): Promise<void> {
  const work = (tx: unknown): Promise<void> => query(tx, "rollback").then(() => send(tx));
  await assert.rejects(transaction(work), /without an open transaction/);
  await assert.rejects(database.transaction(work), /without an open transaction/);
  assert.equal(await count("ottla_outbox"), 0);
}

/** A consumer loses a deadlock, and its callback hides the reason in an error of its own. */
async function losesDeadlock(application: Application): Promise<void> {
  const { dialect, consume, query, count } = application;
  let calls = 0;
  await consume(async (_, tx) => {
    await query(tx, "insert into accounts values (1)");
    if (++calls === 1) await deadlock(application, tx).catch((error: unknown) => (dialect === "mysql" ? fail() : Promise.reject(error)));
  });
  assert.deepEqual([calls, await count("accounts")], [4, 3]);
}

/**
 * A write is queued on the connection when a deadlock ends the transaction. That write must not be committed, because the consumer retries
 * the record and would then store the row twice.
 */
async function writesBehindDeadlock(application: Application): Promise<void> {
  const { consume, query, count } = application;
  let calls = 0;
  await consume(async (_, tx) => {
    const write = (): Promise<unknown> => query(tx, "insert into accounts values (1)");
    await (++calls === 1 ? deadlock(application, tx, write) : write());
  });
  assert.deepEqual([calls, await count("accounts")], [4, 3]);
}

/** The callback catches a deadlock error and continues to write. The consumer must retry the record, and store its row only once. */
async function swallowsDeadlock(application: Application): Promise<void> {
  const { consume, query, count } = application;
  let calls = 0;
  await consume(async (_, tx) => {
    if (++calls === 1) await deadlock(application, tx).catch(() => {});
    await query(tx, "insert into accounts values (1)");
  });
  assert.equal(await count("accounts"), 3);
}

/**
 * A query takes 4 s in a transaction to which Ottla gives a timeout of 300 ms. Prisma has a transaction timeout of its own, which must not
 * return the connection to the pool before Ottla has restored the settings of the database session.
 */
async function outlastsPrismasTimeout({ driver, database, query, ottla }: Application): Promise<void> {
  if (!driver.endsWith("prisma")) return;
  const { executor } = database;
  const { clock } = ottla.context.cluster.host;
  let sleeping: Promise<unknown> = Promise.resolve();
  const sleep = (tx: unknown): Promise<unknown> => (sleeping = query(tx, "select sleep(4) as slept"));
  await assert.rejects(executor.locking(clock, 300, (tx, expired) => executor.runCallback(tx, sleep, expired)));
  await sleeping.catch(() => {});
}

/** These libraries return the connection to the pool immediately, while the callback is still running. */
async function rollsBackWithTheLibrary({ driver, consume, query, count }: Application): Promise<void> {
  if (!/knex|sequelize|hand-written|mikro-orm/.test(driver)) return;
  let calls = 0;
  await consume(async (_, tx) => {
    if (++calls === 1) await Object(tx).rollback();
    // After its rollback, MikroORM commits each further query alone, with or without @ottla/sql.
    if (Object(tx).isInTransaction?.() === false) return;
    await query(tx, "insert into accounts values (1)");
  });
  assert.equal(await count("accounts"), 3);
}

/** The statement that restores the session fails, so the connection must not return to the pool. */
async function breaksTheRestore({ consume, query, count }: Application): Promise<void> {
  let calls = 0;
  await consume(async (_, tx) => {
    if (++calls === 1) await query(tx, "set @ottla_wait = 'no number'");
    await query(tx, "insert into accounts values (1)");
  });
  assert.equal(await count("accounts"), 3);
}

async function sendsWithOtherDatabase({ driver, dialect, site, send, count }: Application): Promise<void> {
  await using other = await connect(driver, site.createDatabase().url);
  await other.database.createTables();
  // In MySQL a transaction reaches all databases of its server.
  if (dialect === "mysql") await other.transaction(send);
  else await assert.rejects(other.transaction(send), /another database|without an open transaction/);
  assert.deepEqual(
    [await count("ottla_outbox"), (await execute(other, "select id from ottla_outbox")).length],
    [dialect === "mysql" ? 1 : 0, 0],
  );
}

async function writesOnAfterFailure({ consume, prepareInsert, count }: Application): Promise<void> {
  const branches: Promise<void>[] = [];
  const write = async (tx: unknown): Promise<void> => {
    for (let id = 10; id < 20; id++) await prepareInsert(tx)(id);
  };
  await assert.rejects(
    consume((_, tx) => {
      branches.push(write(tx).catch(() => {}));
      return fail();
    }),
    /on purpose/,
  );
  await Promise.all(branches);
  assert.equal(await count("accounts"), 0);
}

async function switchesSchema(application: Application): Promise<void> {
  const { dialect, name, transaction, query, send, consume, count } = application;
  const schema = `${name}_tenant`;
  for (const sql of tablesSql(dialect, { schema })) await execute(application, sql);
  const sendAsTenant = async (tx: unknown): Promise<void> => {
    await query(tx, dialect === "mysql" ? `use ${schema}` : `set local search_path = ${schema}`);
    await send(tx);
    if (dialect === "mysql") await query(tx, `use ${name}`);
  };
  await transaction(sendAsTenant);
  await consume((_, tx) => sendAsTenant(tx));
  assert.equal(await count("ottla_outbox"), 4);
}

/** A connection of the pool keeps a tenant's path, and a send makes the adapter look up its server again, as after a restart. */
async function leavesItsSearchPath({ driver, name, url, site, ottla }: Application): Promise<void> {
  if (!driver.endsWith("/pg")) return;
  await using own = await connect(driver, url);
  await using other = await connect(driver, site.createDatabase().url);
  await other.database.createTables();
  const outbox = createOutbox(ottla, own.database);
  await own.database.transaction((tx) => outbox.send(tx, name, { value: "" }));
  await execute(own, `set search_path = ${name}_tenant`);
  await assert.rejects(other.transaction((tx) => outbox.send(tx, name, { value: "" })));
  assert.equal((await outbox.status()).waiting, 1);
}

async function switchesRole(application: Application): Promise<void> {
  const { name, query, consume, count } = application;
  const write = async (_: unknown, tx: unknown): Promise<void> => {
    await query(tx, `set local role ${name}`);
    await query(tx, "insert into accounts values (1)");
  };
  for (const sql of [`create role ${name}`, `grant all on accounts to ${name}`]) await execute(application, sql);
  await assert.rejects(consume(write), /RESET ROLE/);
  for (const sql of [`grant all on ottla_offsets to ${name}`, "alter table ottla_offsets enable row level security"])
    await execute(application, sql);
  await assert.rejects(consume(write), /RESET ROLE/);
  await consume((record, tx) => write(record, tx).then(() => query(tx, "reset role")));
  assert.equal(await count("accounts"), 3);
}

/** A function that was written for a connection of its own. */
async function endsTheTransaction({ query, consume, count }: Application): Promise<void> {
  const ending = consume(async (_, tx) => {
    for (const sql of ["begin", "insert into accounts values (1)", "commit"]) await query(tx, sql);
    await fail();
  });
  await assert.rejects(ending, /may be applied in part/);
  assert.equal(await count("accounts"), 1);
}

/** Beside an open transaction that has sent, and as a user who may only send. */
async function createsTablesWhileServing(application: Application): Promise<void> {
  const { driver, dialect, name, url, transaction, send, count } = application;
  const user = dialect === "mysql" ? `${name}_user@localhost` : `${name}_user`;
  const grants = ["outbox", "relay", "offsets"].map((table) => `grant select, insert, delete on ottla_${table} to ${user}`);
  for (const sql of [`create user ${user}`, ...grants]) await execute(application, sql);
  await using starting = await connect(driver, url.replace("root@", `${name}_user@`));
  await transaction(async (tx) => {
    await send(tx);
    await starting.database.createTables();
    await starting.transaction(send);
  });
  assert.equal(await count("ottla_outbox"), 2);
}

/** Two processes start together. Then a user who may create tables in the schema, but no schemas, runs a migration. */
async function createsTablesInNewSchema(application: Application): Promise<void> {
  const { driver, dialect, name, url, database, count } = application;
  const schema = `${name}_new`;
  await Promise.all([1, 2].map(() => new Database(database.executor.adapter, { schema }).createTables()));
  assert.equal(await count(`${schema}.ottla_relay`), 1);
  if (dialect === "mysql") return;
  await execute(application, `grant usage, create on schema ${schema} to ${name}_user`);
  await using migration = await connect(driver, url.replace("root@", `${name}_user@`));
  for (const sql of tablesSql(dialect, { schema, prefix: "second_" })) await execute(migration, sql);
  assert.equal(await count(`${schema}.second_relay`), 1);
}

/**
 * With `prependSearchPath`, Sequelize sets the search path with every query. Our tables must not be created in a tenant's schema whose path
 * was left on the connection.
 */
async function prependsSearchPath({ driver, name, url, ottla, count }: Application): Promise<void> {
  if (!driver.endsWith("sequelize")) return;
  await using own = await connect(driver, url);
  const sequelize = Object(own.pool);
  sequelize.options.dialectOptions.prependSearchPath = true;
  await sequelize.query("select 1", { searchPath: `${name}_tenant` });
  await own.database.createTables();
  await own.transaction((tx) => createOutbox(ottla, own.database).send(tx, name, { value: "" }));
  assert.equal(await count("ottla_outbox"), 1);
}

/** The library lacks a private field, as a later version might, so creating the adapter throws. */
async function lacksPrivateField({ driver, pool }: Application): Promise<void> {
  const without = (field: string): never => Object.create(Object(pool), { [field]: { value: undefined } }) as never;
  if (driver.endsWith("knex")) assert.throws(() => fromKnex(without("context")), /lacks the field context.transaction/);
  const sql = Object.assign(() => {}, { raw() {} });
  if (driver.endsWith("drizzle")) assert.throws(() => fromDrizzle(without("session"), sql), /lacks the field session.client/);
}

async function sendsWithOnlyInsert(application: Application): Promise<void> {
  const { driver, dialect, name, url, ottla, count } = application;
  const user = dialect === "mysql" ? `${name}_sender@localhost` : `${name}_sender`;
  for (const sql of [`create user ${user}`, `grant insert on ottla_outbox to ${user}`]) await execute(application, sql);
  await using sender = await connect(driver, url.replace("root@", `${name}_sender@`));
  const outbox = createOutbox(ottla, sender.database);
  const restricted = { ...application, ...sender, send: async (tx: unknown) => outbox.send(tx, name, { value: "" }) };
  // These adapters cannot hold back a ROLLBACK, so the send reports that it may have come too late.
  if (!/mikro-orm|hand-written/.test(driver)) await sendsDuringRollback(restricted);
  if (dialect === "mysql") await sendsAfterDeadlock(restricted);
  await sender.transaction(restricted.send);
  assert.equal(await count("ottla_outbox"), 1);
}

/** Postgres answers the COMMIT of an aborted transaction with a rollback, and no error. */
async function deniesTheIdentity(application: Application): Promise<void> {
  const { driver, name, url, ottla } = application;
  await execute(application, "revoke execute on function pg_postmaster_start_time from public");
  await using sender = await connect(driver, url.replace("root@", `${name}_sender@`));
  const outbox = createOutbox(ottla, sender.database);
  await assert.rejects(sender.transaction((tx) => outbox.send(tx, name, { value: "" })));
}

/** As after a failover, more often than the pool has connections. */
async function losesIdleConnections({ site: { cutter }, outbox }: Application): Promise<void> {
  assert.ok(cutter);
  cutter.begins = 12;
  while (cutter.begins > 0) await outbox.status().catch((error: Error) => assert.doesNotMatch(error.message, /The database's transaction/));
  assert.equal((await outbox.status()).waiting, 0);
}
