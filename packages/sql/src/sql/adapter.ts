/** `mysql` is also for MariaDB. */
export type Dialect = "postgres" | "mysql" | "sqlite";
/** Numbers travel as text in both directions, because each driver has its own idea of a 64-bit integer. */
export type Value = string | Uint8Array;
/** Adds a value to a statement, and returns its placeholder. */
export type Bind = (value: Value | number | bigint | null) => string;
export type Row = Readonly<Record<string, unknown>>;

/** What this package needs of a driver. */
export interface Adapter<Tx> {
  readonly dialect: Dialect;
  /**
   * Commits if the callback resolves, and rolls back if it rejects.
   * @param timeoutMs how long the caller waits for the transaction. If the driver has a time limit of its own, set it to at least this.
   */
  transaction<T>(callback: (tx: Tx) => Promise<T>, timeoutMs: number): Promise<T>;
  /** Placeholders are `$1`, `$2` and so on in Postgres, and otherwise `?`. Only a statement that begins with "select" has rows. */
  query(tx: Tx, sql: string, values: Value[]): Promise<readonly Row[]>;
  /**
   * True if a statement that is passed to `query` now runs in an open transaction, and false for the pool or a transaction that has ended.
   * If this method is missing or returns undefined, `outbox.send` asks the server, which takes a few more statements.
   */
  isTransaction?(tx: Tx): boolean | undefined;
  /**
   * Only for a driver whose `tx` is a connection that all callers share, as in SQLite. True if the calling code is not part of the callback
   * of the transaction that is open on that connection.
   * @internal
   */
  isCallerOutside?(): boolean;
  /**
   * Some libraries have one shared object, such as MikroORM's `orm.em`, that stands for the transaction of whoever calls it. Given that
   * object, this returns the `tx` that belongs only to the caller's transaction.
   * @internal
   */
  resolve?(tx: Tx): Tx;
  /**
   * For an ORM that collects changes and writes them later: locks the rows that it has yet to write. Called before `outbox.send` inserts
   * its rows.
   * @internal
   */
  lockChanges?(tx: Tx): Promise<void>;
  /**
   * The methods of `tx` that can return its connection to the pool before the callback has ended; by default `commit` and `rollback`. The
   * session's settings are restored before these methods run (see guard.ts).
   * @internal
   */
  readonly releasedBy?: readonly ("commit" | "rollback")[];
  /** True if the callback has begun another transaction on `tx`, so that the methods of `releasedBy` now end that one.
   * @internal */
  hasBegunAnother?(tx: Tx): boolean;
  /**
   * For an ORM that collects changes and writes them later: writes them now.
   * @internal
   */
  flush?(tx: Tx): Promise<void>;
  /**
   * Makes the further queries of a failed callback fail, while `query` keeps working. If an adapter has this method, callbacks get `tx`
   * itself instead of the proxy that `lend` makes (see lending.ts).
   * @internal
   */
  cutOff?(tx: Tx): void;
}

export function hasRows(sql: string): boolean {
  return sql.startsWith("select");
}
