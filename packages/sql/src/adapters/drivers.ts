// Drivers are typed by their shape, so that this package depends on none.
import { OptionError } from "@ottla/client";
import { Database } from "../database.ts";
import type { Adapter, Row, Value } from "../sql/adapter.ts";
import type { TableOptions } from "../sql/tables.ts";

interface PgClient {
  query(sql: string, values?: Value[]): Promise<{ rows: Row[] }>;
  getTransactionStatus?(): string | null;
  release(destroy?: boolean): void;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
}

/** For a `Pool` of pg. */
export function fromPg<Tx extends PgClient>(
  pool: { connect(): Promise<Tx>; connect(callback: never): void; readonly totalCount: number },
  options?: TableOptions,
): Database<Tx> {
  requireShape(pool, "totalCount", "fromPg", "a Pool of pg, not a Client");
  const adapter: Adapter<Tx> = {
    dialect: "postgres",
    async transaction(callback) {
      const client = await pool.connect();
      // Without a listener, a lost connection ends the process. The next query reports it.
      const ignore = (): void => {};
      client.on("error", ignore);
      try {
        await client.query("begin");
        const result = await callback(client);
        await client.query("commit");
        client.off("error", ignore);
        client.release();
        return result;
      } catch (error) {
        // Closing rolls back, and unlike ROLLBACK does not wait for a query that hangs.
        client.release(true);
        throw error;
      }
    },
    query: async (client, sql, values) => (await client.query(sql, values)).rows,
    isTransaction: (tx) => !("totalCount" in tx) && tx.getTransactionStatus?.() !== "I",
  };
  return new Database(adapter, options);
}

/** For the `sql` function of postgres.js. */
export function fromPostgresJs<Tx extends { unsafe(sql: string, values: never[]): PromiseLike<unknown> }>(
  sql: { begin(mode: string, callback: (tx: Tx) => unknown): PromiseLike<unknown> },
  options?: TableOptions,
): Database<Tx> {
  requireShape(sql, "begin", "fromPostgresJs", "the result of postgres(url)");
  const adapter: Adapter<Tx> = {
    dialect: "postgres",
    transaction: async <T>(callback: (tx: Tx) => Promise<T>) => (await sql.begin("", callback)) as T,
    query: async (tx, text, values) => (await tx.unsafe(text, values as never[])) as Row[],
    isTransaction: (tx) => !Object.is(tx, sql),
  };
  return new Database(adapter, options);
}

/** For PGlite, the Postgres that runs in the process. */
export function fromPGlite<Tx extends { query(sql: string, values: Value[]): Promise<{ rows: unknown[] }> }>(
  db: { transaction<T>(callback: (tx: Tx) => Promise<T>): Promise<T> },
  options?: TableOptions,
): Database<Tx> {
  requireShape(db, "transaction", "fromPGlite", "a PGlite");
  const adapter: Adapter<Tx> = {
    dialect: "postgres",
    transaction: (callback) => db.transaction(callback),
    query: async (tx, sql, values) => (await tx.query(sql, values)).rows as Row[],
    isTransaction: (tx) => !Object.is(tx, db),
  };
  return new Database(adapter, options);
}

interface MysqlConnection {
  query(sql: string): Promise<[unknown, unknown]>;
  execute(sql: string, values: Value[]): Promise<[unknown, unknown]>;
  release(): void;
  destroy(): void;
  unprepare(sql: string): void;
}

/** For a pool of mysql2/promise. */
export function fromMysql2<Tx extends MysqlConnection>(pool: { getConnection(): Promise<Tx> }, options?: TableOptions): Database<Tx> {
  requireShape(pool, "pool", "fromMysql2", 'a pool of "mysql2/promise", or pool.promise()');
  const adapter: Adapter<Tx> = {
    dialect: "mysql",
    async transaction(callback) {
      const connection = await pool.getConnection();
      try {
        await connection.query("begin");
        const result = await callback(connection);
        await connection.query("commit");
        connection.release();
        return result;
      } catch (error) {
        // As in `fromPg`.
        connection.destroy();
        throw error;
      }
    },
    async query(connection, sql, values) {
      // With `query`, the driver would escape the values itself, which is wrong under NO_BACKSLASH_ESCAPES.
      const [rows] = await (values.length === 0 ? connection.query(sql) : connection.execute(sql, values));
      // Statements with lists or ids rarely come again, and the server's limit on prepared ones is for all its clients together.
      if (values.length > 0 && /\), \(| in \(| union /.test(sql)) connection.unprepare(sql);
      return rows as Row[];
    },
    isTransaction: (tx) => !("getConnection" in tx),
  };
  return new Database(adapter, options);
}

/** @throws OptionError */
export function requireShape(driver: object, property: string, adapter: string, expected: string): void {
  if (Reflect.get(Object(driver), property) === undefined)
    throw new OptionError("database", `Cannot use ${adapter} with this: it needs ${expected}`);
}
