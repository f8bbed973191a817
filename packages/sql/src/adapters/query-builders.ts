import { OptionError } from "@ottla/client";
import { Database } from "../database.ts";
import { type Adapter, type Dialect, hasRows, type Row, type Value } from "../sql/adapter.ts";
import { intercept, isOpen, watchTransactions } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requirePrivateFields, requireShape, serverDialect, splitAtPlaceholders } from "./shapes.ts";

/** For a `Kysely` on Postgres, MySQL or SQLite. */
export function fromKysely<Tx extends { readonly isTransaction: boolean; executeQuery(query: never): Promise<{ rows: unknown[] }> }>(
  db: { transaction(): { execute<T>(callback: (tx: Tx) => Promise<T>): Promise<T> } },
  options?: TableOptions,
): Database<Tx> {
  requireShape(db, "selectFrom", "fromKysely", "a Kysely");
  watchKysely(db);
  const builder = db as unknown as { selectFrom(table: string): { where(...condition: unknown[]): { compile(): { sql: string } } } };
  const adapter: Adapter<Tx> = {
    dialect: dialectOf(builder.selectFrom("t").where("a", "=", 1).compile().sql),
    transaction: (callback) => db.transaction().execute(callback),
    async query(tx, sql, parameters) {
      // What `CompiledQuery.raw` returns.
      const compiled = { sql, parameters, query: { kind: "RawNode", sqlFragments: [sql], parameters: [] }, queryId: { queryId: "ottla" } };
      const plain = (tx as Tx & { withoutPlugins(): Tx }).withoutPlugins();
      return (await plain.executeQuery(compiled as never)).rows as Row[];
    },
    isTransaction: (tx) => tx.isTransaction && isOpen(tx),
    releasedBy: [],
  };
  return new Database(adapter, options);
}

/** Each method before `execute` returns a new builder, so each of those builders must be watched too. */
function watchKysely(builder: object): object {
  watchTransactions(builder, "execute");
  for (const step of ["transaction", "setIsolationLevel", "setAccessMode"])
    intercept(builder, step, (call, args) => watchKysely(Object(call(args))));
  return builder;
}

/** For Knex on Postgres or MySQL. */
export function fromKnex<Tx extends { readonly isTransaction?: boolean; raw(sql: string, values: never): PromiseLike<unknown> }>(
  knex: { transactionProvider(): () => Promise<Tx>; readonly client: { readonly dialect: string } },
  options?: TableOptions,
): Database<Tx> {
  requireShape(knex, "transactionProvider", "fromKnex", "the result of knex(config)");
  requirePrivateFields(knex, "fromKnex", ["context.transaction", "client.dialect"]);
  const dialect = serverDialect("fromKnex", knex.client.dialect);
  // `knex.transaction` is read-only, so we watch `knex.context.transaction`, which it calls.
  watchTransactions(Object(Reflect.get(knex, "context")), "transaction");
  const adapter: Adapter<Tx> = {
    dialect,
    transaction: async (callback) =>
      await Reflect.apply(Reflect.get(knex, "transaction"), knex, [callback, { doNotRejectOnRollback: false }]),
    // Knex starts a query only when its `then` is called, and `await` would call `then` a microtask later. We call it directly, so that
    // this query runs before any query that the application starts afterwards.
    query: async (tx, sql, values) => tx.raw(splitAtPlaceholders(sql).join("?"), values as never).then((result) => rowsOf(dialect, result)),
    isTransaction: (tx) => tx.isTransaction === true && isOpen(tx),
  };
  return new Database(adapter, options);
}

/**
 * For Drizzle on Postgres or MySQL.
 * @param sql the `sql` function that drizzle-orm exports
 */
export function fromDrizzle<Tx extends { execute(query: never): PromiseLike<unknown> }>(
  db: { transaction<T>(callback: (tx: Tx) => Promise<T>): Promise<T> },
  sql: (strings: TemplateStringsArray, ...values: unknown[]) => unknown,
  options?: TableOptions,
): Database<Tx> {
  requireShape(db, "execute", "fromDrizzle", "Drizzle on Postgres or MySQL; on SQLite, use fromSqlite(db.$client)");
  const client: object = Object(Reflect.get(db, "$client"));
  if ("connectionParameters" in client || ("beginTransaction" in client && !("getConnection" in client)))
    throw new OptionError(
      "database",
      "Cannot use fromDrizzle with a single connection, on which transactions would mix: give Drizzle a pool",
    );
  requireShape(sql, "raw", "fromDrizzle", 'a second argument: import { sql } from "drizzle-orm"');
  const primary: DrizzleOnPool<Tx> = Reflect.get(db, "$primary") ?? db;
  if ("totalCount" in Object(Reflect.get(primary, "$client"))) requirePrivateFields(primary, "fromDrizzle", ["session.client.totalCount"]);
  const builder = db as unknown as { select(fields: object): { from(table: unknown): { toSQL(): { sql: string } } } };
  const dialect =
    dialectOf(
      builder
        .select({ a: sql`${1}` })
        .from(sql`t`)
        .toSQL().sql,
    ) === "postgres"
      ? "postgres"
      : "mysql";
  watchTransactions(db, "transaction");
  const adapter: Adapter<Tx> = {
    dialect,
    transaction: (callback) => drizzleTransaction(primary, callback),
    query: async (tx, text, values) => rowsOf(dialect, await tx.execute(sql(splitAtPlaceholders(text), ...values) as never)),
    isTransaction: (tx) => "rollback" in tx && isOpen(tx),
    // Drizzle's `tx.rollback()` only throws an error, and does not release the connection.
    releasedBy: [],
  };
  return new Database(adapter, options);
}

interface DrizzleOnPool<Tx> {
  readonly session?: { readonly client?: { readonly totalCount?: number; connect(): Promise<{ release: (destroy: boolean) => void }> } };
  transaction<T>(callback: (tx: Tx) => Promise<T>): Promise<T>;
}

/**
 * Drizzle 0.45 never releases a connection of pg whose BEGIN fails. So we give Drizzle a wrapper of the pool that remembers the connection,
 * and release that connection ourselves if Drizzle has not.
 */
async function drizzleTransaction<Tx, T>(db: DrizzleOnPool<Tx>, callback: (tx: Tx) => Promise<T>): Promise<T> {
  const { session } = db;
  const pool = session?.client;
  if (session === undefined || pool?.totalCount === undefined) return await db.transaction(callback);
  let releaseLeaked = (): void => {};
  const connect = async (): Promise<object> => {
    const client = await pool.connect();
    // We wrap `client.release` to learn whether Drizzle has released the connection. The wrapper need not be removed afterwards, because
    // pg's pool overwrites `client.release` whenever it hands out the connection.
    const { release } = client;
    releaseLeaked = () => release(true);
    client.release = (destroy) => {
      releaseLeaked = () => {};
      release(destroy);
    };
    return client;
  };
  const viewOf = <O extends object>(original: O, changes: object): O => Object.assign(Object.create(original), changes);
  try {
    return await viewOf(db, { session: viewOf(session, { client: viewOf(pool, { connect }) }) }).transaction(callback);
  } finally {
    releaseLeaked();
  }
}

/** @param result the result of the driver that the library uses */
function rowsOf(dialect: Dialect, result: unknown): Row[] {
  if (!Array.isArray(result)) return (result as { rows: Row[] }).rows;
  return dialect === "mysql" ? result[0] : result;
}

const LONGEST_TIMER_MS = 2 ** 31 - 1;

interface PrismaTransaction {
  $queryRawUnsafe(sql: string, ...values: Value[]): PromiseLike<unknown>;
  $executeRawUnsafe(sql: string, ...values: Value[]): PromiseLike<unknown>;
}

/** For a `PrismaClient`. Pass the dialect too, because the client does not expose it. */
export function fromPrisma<Tx extends PrismaTransaction>(
  prisma: { $transaction<T>(callback: (tx: Tx) => Promise<T>, options: { maxWait: number; timeout: number }): Promise<T> },
  dialect: Dialect,
  options?: TableOptions,
): Database<Tx> {
  requireShape(prisma, "$transaction", "fromPrisma", "a PrismaClient; for Prisma 8, use fromPrisma8(db)");
  watchTransactions(prisma, "$transaction");
  const adapter: Adapter<Tx> = {
    dialect,
    // By default Prisma ends a transaction after 5 s. On MySQL it must never end one by itself, because it would return the connection to
    // the pool before we have restored the session.
    transaction: (callback, timeoutMs) =>
      prisma.$transaction(callback, { maxWait: timeoutMs, timeout: dialect === "mysql" ? LONGEST_TIMER_MS : 10 * timeoutMs }),
    async query(tx, sql, values) {
      if (hasRows(sql)) return (await tx.$queryRawUnsafe(sql, ...values)) as Row[];
      await tx.$executeRawUnsafe(sql, ...values);
      return [];
    },
    isTransaction: (tx) => Reflect.get(tx, "$connect") === undefined && isOpen(tx),
    releasedBy: [],
  };
  return new Database(adapter, options);
}

interface Prisma8Statement {
  returnsRow(columns: { json: "pg/text@1" }): { build(): never };
  affectedCount(): { build(): never };
}

/** For the client of `@prisma/orm-postgres`. */
export function fromPrisma8<Tx extends { query(plan: never): PromiseLike<unknown>; execute(plan: never): PromiseLike<unknown> }>(
  db: { readonly raw: object; transaction<T>(callback: (tx: Tx) => PromiseLike<T>): Promise<T> },
  options?: TableOptions,
): Database<Tx> {
  requireShape(db, "nativeEnums", "fromPrisma8", 'the client of "@prisma/orm-postgres/runtime"');
  watchTransactions(db, "transaction");
  const raw = db.raw as { sql(strings: TemplateStringsArray, ...values: Value[]): Prisma8Statement };
  const adapter: Adapter<Tx> = {
    dialect: "postgres",
    transaction: (callback) => db.transaction(callback),
    async query(tx, sql, values) {
      const statement = (text: string): Prisma8Statement => raw.sql(splitAtPlaceholders(text), ...values);
      if (!hasRows(sql)) return await tx.execute(statement(sql).affectedCount().build()).then(() => []);
      // Prisma returns only the columns that were declared, so each row is selected as a single JSON column.
      const plan = statement(`select row_to_json(t)::text as json from (${sql}) t`).returnsRow({ json: "pg/text@1" }).build();
      return ((await tx.query(plan)) as { json: string }[]).map(({ json }) => JSON.parse(json));
    },
    isTransaction: (tx) => !("connect" in tx) && isOpen(tx),
  };
  return new Database(adapter, options);
}

/** Tells the dialect from a compiled query with one value. Class names would not do, because a minifier changes them. */
function dialectOf(sql: string): Dialect {
  if (sql.includes("$1")) return "postgres";
  if (sql.includes("?")) return sql.includes("`") ? "mysql" : "sqlite";
  throw new OptionError("database", "Cannot use this database: it must be Postgres, MySQL, MariaDB or SQLite");
}
