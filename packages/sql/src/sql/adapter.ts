/** `mysql` is also for MariaDB. */
export type Dialect = "postgres" | "mysql" | "sqlite";
/** Numbers travel as text in both directions, because each driver has its own idea of a 64-bit integer. */
export type Value = string | Uint8Array;
export type Row = Readonly<Record<string, unknown>>;

/** What this package needs of a driver. */
export interface Adapter<Tx> {
  readonly dialect: Dialect;
  /** Commits if the callback resolves, and rolls back if it rejects.
   * @param timeoutMs for a driver that has a time limit of its own, which must not be shorter */
  transaction<T>(callback: (tx: Tx) => Promise<T>, timeoutMs: number): Promise<T>;
  /** Placeholders are `$1`, `$2` and so on in Postgres, and otherwise `?`. Only a statement that begins with "select" has rows. */
  query(tx: Tx, sql: string, values: Value[]): Promise<readonly Row[]>;
  /** False for what is certainly no transaction, such as the pool. */
  isTransaction?(tx: Tx): boolean;
}

export function hasRows(sql: string): boolean {
  return sql.startsWith("select");
}
