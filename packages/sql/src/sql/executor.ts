import { abortable, asBuffer, type Clock, deadline } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import { type Adapter, hasRows, type Value } from "./adapter.ts";
import { SYNTAX, type Syntax } from "./dialects.ts";
import { describe, isMissingTable } from "./failures.ts";
import { type TableOptions, Tables } from "./tables.ts";

export const DEFAULT_TIMEOUT_MS = 30_000;

/** Adds a value to a statement, and returns its placeholder. */
export type Bind = (value: Value | number | bigint | null) => string;

/** Runs this package's statements and transactions with an adapter. */
export class Executor<Tx> {
  readonly adapter: Adapter<Tx>;
  readonly syntax: Syntax;
  readonly tables: Tables;
  /** Called when rows of the outbox have been committed, or may soon be. */
  readonly onSent = new Set<() => void>();
  /** For each open transaction of ours: settles when its sends have; null while it has none. */
  readonly #sends = new Map<Tx, Promise<unknown> | null>();

  constructor(adapter: Adapter<Tx>, options: TableOptions) {
    this.adapter = adapter;
    this.tables = new Tables(adapter.dialect, options);
    this.syntax = SYNTAX[adapter.dialect];
  }

  /** Columns need names of one lowercase word, because drivers can be told to change others to camel case.
   * @throws SqlError if a table is missing */
  async query<R = never>(tx: Tx, build: (bind: Bind) => string): Promise<readonly R[]> {
    const values: Value[] = [];
    const add = (value: Value): string => this.syntax.placeholder(values.push(value));
    const sql = build((value) => {
      if (value === null) return "null";
      if (typeof value === "object") return add(asBuffer(value));
      return typeof value === "string" ? add(value) : this.syntax.toInteger(add(String(value)));
    });
    try {
      const rows = await this.adapter.query(tx, sql, values);
      return hasRows(sql) ? (rows as readonly R[]) : [];
    } catch (cause) {
      if (!isMissingTable(cause)) throw cause;
      const statements = this.tables.statements(sql.includes(this.tables.offsets) ? "offsets" : "outbox").join(";\n");
      const fix = `Call database.createTables(), or add this to your migrations:\n\n${statements};`;
      throw new SqlError("TABLE_MISSING", `A table of @ottla/sql is missing (${describe(cause)}). ${fix}`, { cause });
    }
  }

  async transaction<T>(work: (tx: Tx) => T | PromiseLike<T>, timeoutMs = DEFAULT_TIMEOUT_MS): Promise<T> {
    let hasSent = false;
    // In an object, because postgres.js takes a returned array for queries.
    const { result } = await this.adapter.transaction(async (tx) => {
      this.#sends.set(tx, null);
      try {
        return { result: await this.withSends(tx, () => work(tx)) };
      } finally {
        hasSent = this.#sends.get(tx) !== null;
        this.#sends.delete(tx);
      }
    }, timeoutMs);
    if (hasSent) this.#notify();
    return result;
  }

  /** Waits for the sends that the work has not awaited, also if it fails: they must not reach the connection after the transaction. */
  async withSends<T>(tx: Tx, work: () => T | PromiseLike<T>): Promise<T> {
    try {
      const result = await work();
      await this.#sends.get(tx);
      return result;
    } finally {
      await this.#sends.get(tx)?.catch(() => {});
    }
  }

  /** In a transaction of ours, sends keep their order, and one that fails rolls it back. */
  send(tx: Tx, insert: () => Promise<void>): Promise<void> {
    const earlier = this.#sends.get(tx);
    if (earlier === undefined) return insert().then(() => this.#notify());
    const sent = earlier === null ? insert() : earlier.then(insert);
    this.#sends.set(tx, sent);
    sent.catch(() => {}); // the transaction reports it
    return sent;
  }

  /**
   * A transaction that the caller stops waiting for at the timeout. It is rolled back only when its work has ended, because a driver would
   * commit the work's remaining statements one by one.
   */
  async timed<T>(clock: Clock, timeoutMs: number, work: (tx: Tx, expired: AbortSignal) => Promise<T>): Promise<T> {
    const { signal, cancel } = deadline(clock, timeoutMs, "The database's transaction");
    const begun = this.transaction((tx) => {
      signal.throwIfAborted();
      return work(tx, signal);
    }, timeoutMs);
    return await abortable(begun, signal).finally(cancel);
  }

  /** {@link timed}, for a transaction that takes locks for which other processes may wait. */
  locking<T>(clock: Clock, timeoutMs: number, work: (tx: Tx) => Promise<T>): Promise<T> {
    const { begin, commit, rollback } = this.syntax.guard(timeoutMs);
    return this.timed(clock, timeoutMs, async (tx, expired) => {
      const run = async (statements: readonly string[] = []): Promise<void> => {
        for (const sql of statements) await this.adapter.query(tx, sql, []);
      };
      await run(begin);
      try {
        const result = await work(tx);
        expired.throwIfAborted();
        await run(commit);
        return result;
      } catch (error) {
        await run(rollback).catch(() => {}); // the connection is lost, which rolls back too
        throw error;
      }
    });
  }

  #notify(): void {
    for (const listener of this.onSent) listener();
  }
}

/** Some drivers return the text of a column with a binary collation as bytes. */
export function textOf(column: Value): string {
  return typeof column === "string" ? column : asBuffer(column).toString();
}
