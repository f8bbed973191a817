import { Database } from "../database.ts";
import type { Adapter, Row, Value } from "../sql/adapter.ts";
import { endTransaction, intercept, isOpen, sendsSettled, watchTransactions } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape } from "./shapes.ts";

/** For the `sql` function of postgres.js. */
export function fromPostgresJs<Tx extends { unsafe(sql: string, values: never[]): PromiseLike<unknown> }>(
  sql: { begin(mode: string, callback: (tx: Tx) => unknown): PromiseLike<unknown> },
  options?: TableOptions,
): Database<Tx> {
  requireShape(sql, "begin", "fromPostgresJs", "the result of postgres(url)");
  watchTransactions(sql, "begin", "savepoint");
  const adapter: Adapter<Tx> = {
    dialect: "postgres",
    transaction: async <T>(callback: (tx: Tx) => Promise<T>) => (await sql.begin("", callback)) as T,
    query: async (tx, text, values) => (await tx.unsafe(text, values as never[])) as Row[],
    isTransaction: (tx) => !Object.is(tx, sql) && isOpen(tx),
  };
  return new Database(adapter, options);
}

/** For PGlite, the Postgres that runs in the process. */
export function fromPGlite<Tx extends { query(sql: string, values: Value[]): Promise<{ rows: unknown[] }> }>(
  db: { transaction<T>(callback: (tx: Tx) => Promise<T>): Promise<T> },
  options?: TableOptions,
): Database<Tx> {
  requireShape(db, "transaction", "fromPGlite", "a PGlite");
  watchTransactions(db, "transaction");
  const adapter: Adapter<Tx> = {
    dialect: "postgres",
    transaction: (callback) => db.transaction(callback),
    query: async (tx, sql, values) => (await tx.query(sql, values)).rows as Row[],
    isTransaction: (tx) => !Object.is(tx, db) && isOpen(tx),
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

const uncast = (_: unknown, next: () => unknown): unknown => next();

/** For a pool of mysql2/promise. */
export function fromMysql2<Tx extends MysqlConnection>(pool: { getConnection(): Promise<Tx> }, options?: TableOptions): Database<Tx> {
  requireShape(pool, "pool", "fromMysql2", 'a pool of "mysql2/promise", or pool.promise()');
  intercept(pool, "getConnection", async (call, args) => watchConnection(Object(await call(args))));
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
        // Closing the connection rolls back, and unlike ROLLBACK it does not wait for a query that hangs.
        connection.destroy();
        throw error;
      }
    },
    async query(connection, sql, values) {
      // These options override the pool's own, which could change the shape of our results.
      const query = { sql, rowsAsArray: false, nestTables: false, typeCast: uncast } as never;
      // With `query`, the driver would escape the values itself, which is wrong under NO_BACKSLASH_ESCAPES.
      const [rows] = await (values.length === 0 ? connection.query(query) : connection.execute(query, values));
      // A statement with a list of rows or ids is rarely repeated, so it is not kept. The server's limit on prepared statements is shared
      // by all its clients.
      if (values.length > 0 && /\), \(| in \(| union /.test(sql)) connection.unprepare(query);
      return rows as Row[];
    },
    isTransaction: (tx) => !("getConnection" in tx) && isOpen(tx),
    releasedBy: [],
  };
  return new Database(adapter, options);
}

/**
 * Makes COMMIT, ROLLBACK and `release` wait for the sends in progress. A released connection can be marked as ended for good, because the
 * pool makes a new object each time that it lends a connection.
 */
function watchConnection(connection: object): object {
  intercept(connection, "release", (call, args) => {
    // A send in progress must not continue in the transaction of the connection's next user.
    const ending = endTransaction(connection);
    if (ending === null) call(args);
    else void ending.then(() => call(args));
  });
  for (const method of ["commit", "rollback", "query", "execute"])
    intercept(connection, method, (call, args) => {
      const { sql = args[0] ?? method } = Object(args[0]);
      const sends = /^\s*(commit\b|rollback\W*$)/i.test(String(sql)) ? sendsSettled(connection) : null;
      return sends === null ? call(args) : sends.then(() => call(args));
    });
  return connection;
}
