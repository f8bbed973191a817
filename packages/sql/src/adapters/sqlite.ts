// oxlint-disable-next-line no-restricted-imports -- it is deterministic, and only follows the calls of the application
import { AsyncLocalStorage } from "node:async_hooks";
import { BoundedMap, deadline, getOrCreate, Limiter, nodeClock } from "@ottla/runtime";
import { Database } from "../database.ts";
import { SqlError } from "../errors.ts";
import { type Adapter, hasRows, type Row, type Value } from "../sql/adapter.ts";
import { isCalledThroughTx, throughTx } from "../sql/lending.ts";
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
}

/** Each connection runs one transaction at a time, even if several `Database` objects with different prefixes share it. */
const sqliteTurns = new WeakMap<SqliteConnection, Limiter>();
const openTransactions = new Map<SqliteConnection, Transaction>();
const callingTransaction = new AsyncLocalStorage<Transaction>();
const guardedPrototypes = new WeakSet<object>();

/**
 * For a connection of better-sqlite3 or node:sqlite. Make all writes with `Database.transaction`. The driver's own transactions cannot be
 * async, and any other write throws while a transaction is open, because it would become part of that transaction.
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
      const state: Transaction = { db, isRolledBack: false };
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
          throw error;
        } finally {
          openTransactions.delete(db);
        }
      };
      return turns.run(() => callingTransaction.run(state, run), wait.signal);
    },
    async query(_, sql, values) {
      const statement = getOrCreate(statements, sql, () => db.prepare(sql));
      if (hasRows(sql)) return throughTx(() => statement.all(...values) as Row[]);
      throughTx(() => statement.run(...values));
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
 * They also throw for a write from outside the open transaction. It would succeed, and then vanish with a rollback or a crash.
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
      let call = (): unknown => Reflect.apply(method, this, args);
      if (!isCalledThroughTx())
        for (const open of openTransactions.values()) if (open !== calling && mayWrite(this, open.db)) call = withoutWrites(open.db, call);
      return call();
    };
  }
}

/**
 * Makes a call fail, and undoes it, if it changes rows of this connection. Only running it tells, because a statement may just read, or
 * belong to another connection.
 */
function withoutWrites(db: SqliteConnection, call: () => unknown): () => unknown {
  const exec = (sql: string): unknown => throughTx(() => db.exec(sql));
  return () => {
    // The connection is closed, or busy with an iterator. It cannot write then, which must not fail a statement of another connection.
    if (!succeeds(() => exec("savepoint ottla_outside"))) return call();
    const before = totalChanges(db);
    try {
      const result = call();
      if (totalChanges(db) === before) return result;
      throw new SqlError(
        "INVALID_STATE",
        "Cannot write: another transaction is open on this SQLite connection, and its rollback would undo this write. Make every write in database.transaction(async (tx) => …), with that tx",
      );
    } finally {
      // Some errors have rolled back the whole transaction, with its savepoints.
      succeeds(() => exec(`${totalChanges(db) === before ? "" : "rollback to ottla_outside; "}release ottla_outside`));
    }
  };
}

function succeeds(call: () => unknown): boolean {
  try {
    call();
    return true;
  } catch {
    return false;
  }
}

function totalChanges(db: SqliteConnection): number {
  return Number(Object.values(db.prepare("select total_changes()").all()[0] as Row)[0]);
}

/** @param target a statement of better-sqlite3, a statement of node:sqlite (which does not tell its connection), or a connection */
function mayWrite(target: object, db: SqliteConnection): boolean {
  if ("database" in target && "readonly" in target) return target.database === db && target.readonly !== true;
  return "sourceSQL" in target ? !/^\s*select\b/i.test(String(target.sourceSQL)) : target === db;
}
