import { OptionError } from "@ottla/client";
import { Database } from "../database.ts";
import { type Adapter, type Dialect, hasRows, type Row, type Value } from "../sql/adapter.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape } from "./drivers.ts";

/** For a `Kysely` on Postgres, MySQL or SQLite. */
export function fromKysely<Tx extends { readonly isTransaction: boolean; executeQuery(query: never): Promise<{ rows: unknown[] }> }>(
  db: { transaction(): { execute<T>(callback: (tx: Tx) => Promise<T>): Promise<T> } },
  options?: TableOptions,
): Database<Tx> {
  requireShape(db, "selectFrom", "fromKysely", "a Kysely");
  const builder = db as unknown as { selectFrom(table: string): { where(...condition: unknown[]): { compile(): { sql: string } } } };
  const adapter: Adapter<Tx> = {
    dialect: dialectOf(builder.selectFrom("t").where("a", "=", 1).compile().sql),
    transaction: (callback) => db.transaction().execute(callback),
    async query(tx, sql, parameters) {
      // What `CompiledQuery.raw` returns.
      const compiled = { sql, parameters, query: { kind: "RawNode", sqlFragments: [sql], parameters: [] }, queryId: { queryId: "ottla" } };
      return (await tx.executeQuery(compiled as never)).rows as Row[];
    },
    isTransaction: (tx) => tx.isTransaction,
  };
  return new Database(adapter, options);
}

/** For Drizzle on Postgres or MySQL.
 * @param sql the export of that name of drizzle-orm */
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
  const adapter: Adapter<Tx> = {
    dialect,
    transaction: (callback) => db.transaction(callback),
    async query(tx, text, values) {
      const strings = text.split(/\$\d+|\?/);
      const result = await tx.execute(sql(Object.assign(strings, { raw: strings }), ...values) as never);
      // The result is that of the driver below.
      if (!Array.isArray(result)) return (result as { rows: Row[] }).rows;
      return dialect === "mysql" ? result[0] : result;
    },
    isTransaction: (tx) => "rollback" in tx,
  };
  return new Database(adapter, options);
}

interface PrismaTransaction {
  $queryRawUnsafe(sql: string, ...values: Value[]): PromiseLike<unknown>;
  $executeRawUnsafe(sql: string, ...values: Value[]): PromiseLike<unknown>;
}

/** For a `PrismaClient`, which does not tell its dialect. */
export function fromPrisma<Tx extends PrismaTransaction>(
  prisma: { $transaction<T>(callback: (tx: Tx) => Promise<T>, options: { maxWait: number; timeout: number }): Promise<T> },
  dialect: Dialect,
  options?: TableOptions,
): Database<Tx> {
  requireShape(prisma, "$transaction", "fromPrisma", "a PrismaClient");
  const adapter: Adapter<Tx> = {
    dialect,
    // By default Prisma ends a transaction after 5 s. Ours must end first, because on MySQL it restores settings of the session.
    transaction: (callback, timeoutMs) => prisma.$transaction(callback, { maxWait: timeoutMs, timeout: 10 * timeoutMs }),
    async query(tx, sql, values) {
      if (hasRows(sql)) return (await tx.$queryRawUnsafe(sql, ...values)) as Row[];
      await tx.$executeRawUnsafe(sql, ...values);
      return [];
    },
    isTransaction: (tx) => Reflect.get(tx, "$connect") === undefined,
  };
  return new Database(adapter, options);
}

/** By a compiled query with one value, because the names of classes do not survive a minifier. */
function dialectOf(sql: string): Dialect {
  if (sql.includes("$1")) return "postgres";
  if (sql.includes("?")) return sql.includes("`") ? "mysql" : "sqlite";
  throw new OptionError("database", "Cannot use this database: it must be Postgres, MySQL, MariaDB or SQLite");
}
