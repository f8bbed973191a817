import { abortable, asBuffer, type Clock, deadline } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import { type Adapter, type Bind, hasRows, type Row, type Value } from "./adapter.ts";
import { textOrNull } from "./columns.ts";
import { SYNTAX, type Syntax, type TableNames } from "./dialects.ts";
import { describe, isMissingTable } from "./failures.ts";
import { hasChangedSession, withGuard } from "./guard.ts";
import { endedError, lend, runReturned } from "./lending.ts";
import { trackSend } from "./open-transactions.ts";
import { type TableOptions, Tables } from "./tables.ts";

export const DEFAULT_TIMEOUT_MS = 30_000;
/** The server's timeout is this much longer than ours, so that a live process can roll back before the server closes its connection. */
const SERVER_GRACE_MS = 1_000;

/** A transaction that this package has begun. */
interface Owned {
  /** Settles when the calls of `outbox.send` in this transaction (its "sends") have settled; null while there have been none. */
  sends: Promise<unknown> | null;
  isCallbackOver: boolean;
}

/** Runs this package's statements and transactions with an adapter. */
export class Executor<Tx> {
  readonly adapter: Adapter<Tx>;
  readonly syntax: Syntax;
  /** The tables under the names that the application has configured. Messages and DDL use these names. */
  readonly tables: Tables;
  /**
   * The table names for our statements. They are qualified with the schemas in which `locate` has found the tables, so that a callback that
   * changes the search path cannot redirect our statements.
   */
  names: TableNames;
  /** The result of the query {@link Syntax.identity} in a transaction of ours; null while it is unknown. */
  outboxIdentity: string | null = null;
  #isLocated = false;
  /** Called when rows of the outbox have been committed, or may soon be. */
  readonly onSent = new Set<() => void>();
  readonly #owned = new Map<Tx, Owned>();

  constructor(adapter: Adapter<Tx>, options: TableOptions) {
    this.adapter = adapter;
    this.tables = new Tables(adapter.dialect, options);
    this.names = this.tables;
    this.syntax = SYNTAX[adapter.dialect];
  }

  /**
   * Runs the statement that `build` returns. Name each selected column with one lowercase word, because a driver may be configured to
   * change other names to camel case.
   * @throws SqlError if a table is missing
   */
  async query(tx: Tx, build: (bind: Bind) => string): Promise<readonly Row[]> {
    const values: Value[] = [];
    const add = (value: Value): string => this.syntax.placeholder(values.push(value));
    const sql = build((value) => {
      if (value === null) return "null";
      if (typeof value === "object") return add(asBuffer(value));
      return typeof value === "string" ? add(value) : this.syntax.toInteger(add(String(value)));
    });
    try {
      const rows = await this.adapter.query(tx, sql, values);
      return hasRows(sql) ? rows : [];
    } catch (cause) {
      if (!isMissingTable(cause)) throw cause;
      this.#isLocated = false;
      const statements = this.tables.statements(sql.includes(this.tables.offsets) ? "offsets" : "outbox").join(";\n");
      const fix = `Call database.createTables(), or add this to your migrations:\n\n${statements};`;
      throw new SqlError("TABLE_MISSING", `A table of @ottla/sql is missing (${describe(cause)}). ${fix}`, { cause });
    }
  }

  /** Finds the tables and the identity of the outbox, in a transaction of ours in which the application has run nothing. */
  async locate(tx: Tx): Promise<void> {
    const { tables, syntax } = this;
    const { schemaOf } = syntax;
    let isFound = true;
    if (schemaOf !== null) {
      const keys = ["offsets", "outbox", "relay"] as const;
      const [row] = await this.query(tx, (bind) => `select ${keys.map((key) => `${schemaOf(tables[key], bind)} as ${key}`).join(", ")}`);
      const find = (key: keyof TableNames): string => tables.inSchema(key, textOrNull(row?.[key]));
      this.names = { offsets: find("offsets"), outbox: find("outbox"), relay: find("relay") };
      isFound = keys.some((key) => row?.[key] !== null);
    }
    await this.identify(tx);
    this.#isLocated = isFound;
  }

  /**
   * Reads the outbox's identity again. Unlike `locate`, it does not look for the tables again, because the application may since have left
   * another search path on the connection, such as a tenant's.
   */
  async identify(tx: Tx): Promise<void> {
    this.outboxIdentity = await this.identityIn(tx);
  }

  async identityIn(tx: Tx, names = this.names): Promise<string | null> {
    const [row] = await this.query(tx, (bind) => this.syntax.identity(names, bind));
    return textOrNull(row?.["place"]);
  }

  async transaction<T>(work: (tx: Tx) => Promise<T>, timeoutMs = DEFAULT_TIMEOUT_MS): Promise<T> {
    // The tables are located in a separate transaction, because the work may begin with SET TRANSACTION, which must come first.
    if (!this.#isLocated && this.syntax.schemaOf !== null) await this.adapter.transaction((tx) => this.locate(tx), timeoutMs);
    const owned: Owned = { sends: null, isCallbackOver: false };
    let forget = (): void => {};
    try {
      // The result is wrapped in an object, because postgres.js treats a returned array as a list of queries.
      const { result } = await this.adapter.transaction(async (tx) => {
        this.#owned.set(tx, owned);
        forget = () => void (this.#owned.get(tx) === owned && this.#owned.delete(tx));
        return { result: await work(tx).finally(forget) };
      }, timeoutMs);
      if (owned.sends !== null) this.#notify();
      return result;
    } finally {
      // postgres.js rejects as soon as it loses the connection, while the work continues.
      forget();
    }
  }

  /**
   * Runs the application's code within a transaction of ours, and waits for the sends that the code has not awaited.
   * @param expired ends the wait for the code, so that a callback that hangs does not keep its connection
   */
  async runCallback<T>(tx: Tx, callback: (tx: Tx) => T | PromiseLike<T>, expired?: AbortSignal): Promise<T> {
    const { adapter } = this;
    const owned = this.#requireOwned(tx);
    const lent = adapter.cutOff === undefined ? lend(tx, () => owned.isCallbackOver || !this.owns(tx)) : tx;
    const run = async (): Promise<T> => {
      const result = await runReturned(callback(lent));
      await adapter.flush?.(tx);
      return result;
    };
    try {
      const result = await abortable(run(), this.syntax.isEmbedded ? undefined : expired);
      owned.isCallbackOver = true;
      await this.#requireOwned(tx).sends;
      return result;
    } catch (error) {
      owned.isCallbackOver = true;
      adapter.cutOff?.(tx);
      await owned.sends?.catch(() => {});
      throw error;
    }
  }

  /** Whether this package has begun the transaction, and so ends it only after its sends. */
  owns(tx: Tx): boolean {
    return this.#owned.has(tx);
  }

  /** Whether a statement that is started now runs in a transaction. Undefined if only the server can tell. */
  isTransaction(tx: Tx): boolean | undefined {
    const owned = this.#owned.get(tx);
    const known = this.adapter.isTransaction?.(tx) ?? (owned && true);
    // In MySQL, an earlier statement may still be running and end the transaction with a deadlock, without the driver's knowledge. That
    // is harmless while our guard has turned autocommit off.
    const mayEndUnnoticed = !this.syntax.failsAfterError && !this.syntax.isEmbedded && !hasChangedSession(tx as object);
    return known === true && mayEndUnnoticed ? undefined : known;
  }

  /**
   * Runs the `insert` of an `outbox.send`. In a transaction of ours, the inserts run in the order of the calls, and a failed insert rolls
   * the transaction back.
   */
  send(tx: Tx, insert: () => Promise<void>): Promise<void> {
    const owned = this.#owned.get(tx);
    if (owned === undefined) return trackSend(tx as object, insert()).then(() => this.#notify());
    if (owned.isCallbackOver) throw endedError();
    const sent = owned.sends === null ? insert() : owned.sends.then(insert);
    owned.sends = sent;
    sent.catch(() => {}); // the transaction reports it
    return sent;
  }

  /** Runs `work` in a transaction, and rejects after `timeoutMs`. The timeout aborts `expired`, but does not interrupt `work`. */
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
    return this.timed(clock, timeoutMs, (tx, expired) =>
      withGuard(this.adapter, tx, timeoutMs + SERVER_GRACE_MS, async () => {
        const result = await work(tx, expired);
        expired.throwIfAborted();
        return result;
      }),
    );
  }

  #requireOwned(tx: Tx): Owned {
    const owned = this.#owned.get(tx);
    if (owned === undefined) throw new Error("The transaction has lost its connection");
    return owned;
  }

  #notify(): void {
    for (const listener of this.onSent) listener();
  }
}
