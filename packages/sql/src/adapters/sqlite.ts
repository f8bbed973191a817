// oxlint-disable-next-line no-restricted-imports -- it is deterministic, and only follows the calls of the application
import { AsyncLocalStorage } from "node:async_hooks";
import { BoundedMap, deadline, errorLogger, getOrCreate, Limiter, nodeClock } from "@ottla/runtime";
import { Database } from "../database.ts";
import { SqlError } from "../errors.ts";
import { type Adapter, hasRows, type Row, type Value } from "../sql/adapter.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape } from "./shapes.ts";

const CACHED_STATEMENTS = 32;

interface SqliteConnection {
  exec(sql: string): unknown;
  prepare(sql: string): { all(...values: Value[]): unknown[]; run(...values: Value[]): unknown };
}

interface Transaction {
  readonly db: SqliteConnection;
  isRolledBack: boolean;
  /** How many rows were changed during this transaction by code outside its callback. */
  outsideChanges: number;
}

/** Each connection runs one transaction at a time, even if several `Database` objects with different prefixes share it. */
const sqliteTurns = new WeakMap<SqliteConnection, Limiter>();
const openTransactions = new Map<SqliteConnection, Transaction>();
const callingTransaction = new AsyncLocalStorage<Transaction>();
const guardedPrototypes = new WeakSet<object>();

/**
 * For a connection of better-sqlite3 or node:sqlite. Make all writes with `Database.transaction`. The driver's own transactions cannot be
 * async, and a statement outside a transaction would become part of whichever transaction is open.
 */
export function fromSqlite<Tx extends SqliteConnection>(db: Tx, options?: TableOptions): Database<Tx> {
  requireShape(db, "prepare", "fromSqlite", "a connection of better-sqlite3 or node:sqlite");
  guardWrites(db, ["exec"]);
  guardWrites(db.prepare("select 1"), ["run", "get", "all", "iterate"]);
  const turns = sqliteTurns.get(db) ?? new Limiter(1);
  sqliteTurns.set(db, turns);
  const statements = new BoundedMap<string, ReturnType<SqliteConnection["prepare"]>>(CACHED_STATEMENTS);
  const adapter: Adapter<Tx> = {
    dialect: "sqlite",
    transaction<T>(callback: (tx: Tx) => Promise<T>, timeoutMs: number) {
      const wait = deadline(nodeClock, timeoutMs, "Waiting for another transaction of this SQLite connection (they cannot be nested)");
      const state: Transaction = { db, isRolledBack: false, outsideChanges: 0 };
      const run = async (): Promise<T> => {
        wait.cancel();
        db.exec("begin immediate");
        openTransactions.set(db, state);
        try {
          const result = await callback(db);
          db.exec("commit");
          return result;
        } catch (error) {
          await adapter.query(db, "rollback", []).catch(() => {}); // some errors have rolled back already
          state.isRolledBack = true;
          if (state.outsideChanges > 0) warnOfUndoneChanges(state.outsideChanges);
          throw error;
        } finally {
          openTransactions.delete(db);
        }
      };
      return turns.run(() => callingTransaction.run(state, run), wait.signal);
    },
    async query(_, sql, values) {
      const statement = getOrCreate(statements, sql, () => db.prepare(sql));
      if (hasRows(sql)) return statement.all(...values) as Row[];
      statement.run(...values);
      return [];
    },
    isTransaction: (tx) => tx === db && openTransactions.has(db),
    isCallerOutside: () => callingTransaction.getStore() !== openTransactions.get(db),
  };
  return new Database(adapter, options);
}

/**
 * Makes the driver's methods throw if they are called by code whose transaction was rolled back, such as the other branches of a failed
 * `Promise.all`. Otherwise those statements would be committed, and then repeated by the retry. Guarding `tx` is not enough: applications
 * prepare their statements once, on the connection, so we can reach those only through the prototype.
 *
 * A write from outside the open transaction is only counted, because it does no harm if that transaction commits.
 */
function guardWrites(instance: object, methods: readonly string[]): void {
  const prototype: Record<string, unknown> = Object.getPrototypeOf(instance);
  if (guardedPrototypes.has(prototype)) return;
  guardedPrototypes.add(prototype);
  for (const name of methods) {
    const method = prototype[name];
    if (typeof method !== "function") continue;
    prototype[name] = function (this: object, ...args: unknown[]): unknown {
      const calling = callingTransaction.getStore();
      if (calling?.isRolledBack === true && mayWrite(this, calling.db))
        throw new SqlError("INVALID_STATE", "Cannot run this statement: the transaction whose callback started it has been rolled back");
      const joined = [...openTransactions.values()].filter((open) => open !== calling && mayWrite(this, open.db));
      const before = joined.map((open) => [open, totalChanges(open.db)] as const);
      try {
        return Reflect.apply(method, this, args);
      } finally {
        for (const [open, changes] of before) open.outsideChanges += totalChanges(open.db) - changes;
      }
    };
  }
}

function totalChanges(db: SqliteConnection): number {
  try {
    return Number(Object.values(db.prepare("select total_changes()").all()[0] as Row)[0]);
  } catch {
    return 0; // the connection is closed, which must not fail a statement of another one
  }
}

function warnOfUndoneChanges(rows: number): void {
  const what = `A rollback has undone writes from outside its transaction's callback, to ${rows} ${rows === 1 ? "row" : "rows"}`;
  // We can only log this, because the writer has already been told that it succeeded. An adapter has no logger of its own.
  errorLogger.error({}, `${what}. On SQLite, make every write with database.transaction()`);
}

/** @param target a statement of better-sqlite3, a statement of node:sqlite (which does not tell its connection), or a connection */
function mayWrite(target: object, db: SqliteConnection): boolean {
  if ("database" in target && "readonly" in target) return target.database === db && target.readonly !== true;
  return "sourceSQL" in target ? !/^\s*select\b/i.test(String(target.sourceSQL)) : target === db;
}
