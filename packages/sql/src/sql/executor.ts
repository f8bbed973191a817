import { abortable, asBuffer, type Clock, deadline } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import { type Adapter, hasRows, type Value } from "./adapter.ts";
import { SYNTAX, type Syntax } from "./dialects.ts";
import { describe, isMissingTable } from "./failures.ts";
import { lend, runReturned } from "./lending.ts";
import { type TableOptions, Tables } from "./tables.ts";

export const DEFAULT_TIMEOUT_MS = 30_000;
/** Lets a living process roll back before the server closes its connection. */
const SERVER_GRACE_MS = 1_000;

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

  async transaction<T>(work: (tx: Tx) => Promise<T>, timeoutMs = DEFAULT_TIMEOUT_MS): Promise<T> {
    let hasSent = false;
    let forget = (): void => {};
    try {
      // In an object, because postgres.js takes a returned array for queries.
      const { result } = await this.adapter.transaction(async (tx) => {
        this.#sends.set(tx, null);
        forget = () => {
          forget = () => {};
          hasSent = this.#sends.get(tx) !== null;
          this.#sends.delete(tx);
        };
        return { result: await work(tx).finally(() => forget()) };
      }, timeoutMs);
      if (hasSent) this.#notify();
      return result;
    } finally {
      // postgres.js rejects as soon as it loses the connection, while the work continues.
      forget();
    }
  }

  /** Runs the application's code within a transaction of ours, and waits for the sends that it has not awaited.
   * @param expired ends the wait for the code, so that one that hangs keeps no connection */
  async runCallback<T>(tx: Tx, callback: (tx: Tx) => T | PromiseLike<T>, expired?: AbortSignal): Promise<T> {
    let isOver = false;
    const lent = lend(tx, () => isOver || !this.#sends.has(tx));
    try {
      const result = await abortable(runReturned(callback(lent)), this.syntax.isEmbedded ? undefined : expired);
      isOver = true;
      if (!this.#sends.has(tx)) throw new Error("The transaction has lost its connection");
      await this.#sends.get(tx);
      return result;
    } finally {
      isOver = true;
      await this.#sends.get(tx)?.catch(() => {});
    }
  }

  /** Whether this package has begun the transaction, and so ends it only after its sends. */
  owns(tx: Tx): boolean {
    return this.#sends.has(tx);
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

  /** A transaction that the caller stops waiting for at the timeout. Its work is not interrupted. */
  async timed<T>(clock: Clock, timeoutMs: number, work: (tx: Tx, expired: AbortSignal) => Promise<T>): Promise<T> {
    const { signal, cancel } = deadline(clock, timeoutMs, "The database's transaction");
    const begun = this.transaction((tx) => {
      signal.throwIfAborted();
      return work(tx, signal);
    }, timeoutMs);
    return await abortable(begun, signal).finally(cancel);
  }

  /** {@link timed}, for a transaction that takes locks for which other processes may wait. */
  locking<T>(clock: Clock, timeoutMs: number, work: (tx: Tx, expired: AbortSignal) => Promise<T>): Promise<T> {
    const { begin, commit, rollback } = this.syntax.guard(timeoutMs + SERVER_GRACE_MS);
    return this.timed(clock, timeoutMs, async (tx, expired) => {
      const run = async (statements: readonly string[] = []): Promise<void> => {
        for (const sql of statements) await this.adapter.query(tx, sql, []);
      };
      await run(begin);
      try {
        const result = await work(tx, expired);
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
