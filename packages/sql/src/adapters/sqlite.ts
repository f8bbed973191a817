// oxlint-disable-next-line no-restricted-imports -- it is deterministic, and only follows the calls of the application
import { AsyncLocalStorage } from "node:async_hooks";
import { BoundedMap, deadline, getOrCreate, Limiter, nodeClock } from "@ottla/runtime";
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

/** Each connection has one transaction at a time, also with several prefixes. */
const sqliteTurns = new WeakMap<SqliteConnection, { readonly limiter: Limiter; isOpen: boolean }>();
const callingTransaction = new AsyncLocalStorage<{ readonly db: SqliteConnection; isRolledBack: boolean }>();
const guardedPrototypes = new WeakSet<object>();

/**
 * For a connection of better-sqlite3 or node:sqlite. Make all writes with `Database.transaction`: the driver's own cannot be async, and a
 * statement outside would become part of whichever transaction is open.
 */
export function fromSqlite<Tx extends SqliteConnection>(db: Tx, options?: TableOptions): Database<Tx> {
  requireShape(db, "prepare", "fromSqlite", "a connection of better-sqlite3 or node:sqlite");
  rejectAfterRollback(db, ["exec"]);
  rejectAfterRollback(db.prepare("select 1"), ["run", "get", "all", "iterate"]);
  const turns = sqliteTurns.get(db) ?? { limiter: new Limiter(1), isOpen: false };
  sqliteTurns.set(db, turns);
  const statements = new BoundedMap<string, ReturnType<SqliteConnection["prepare"]>>(CACHED_STATEMENTS);
  const adapter: Adapter<Tx> = {
    dialect: "sqlite",
    transaction<T>(callback: (tx: Tx) => Promise<T>, timeoutMs: number) {
      const wait = deadline(nodeClock, timeoutMs, "Waiting for another transaction of this SQLite connection (they cannot be nested)");
      const state = { db, isRolledBack: false };
      const run = async (): Promise<T> => {
        wait.cancel();
        db.exec("begin immediate");
        turns.isOpen = true;
        try {
          const result = await callback(db);
          db.exec("commit");
          return result;
        } catch (error) {
          await adapter.query(db, "rollback", []).catch(() => {}); // some errors have rolled back already
          state.isRolledBack = true;
          throw error;
        } finally {
          turns.isOpen = false;
        }
      };
      return turns.limiter.run(() => callingTransaction.run(state, run), wait.signal);
    },
    async query(_, sql, values) {
      const statement = getOrCreate(statements, sql, () => db.prepare(sql));
      if (hasRows(sql)) return statement.all(...values) as Row[];
      statement.run(...values);
      return [];
    },
    isTransaction: (tx) => tx === db && turns.isOpen,
  };
  return new Database(adapter, options);
}

/**
 * Makes the driver's methods throw in code that continues from a rolled-back transaction, as the other branches of a failed `Promise.all`
 * do. Its statements would be committed, and then repeated by the retry. Guarding `tx` is not enough: programs prepare their statements
 * once, on the connection, and only the prototype reaches those.
 */
function rejectAfterRollback(instance: object, methods: readonly string[]): void {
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
      return Reflect.apply(method, this, args);
    };
  }
}

/** @param target a statement of better-sqlite3, one of node:sqlite, which does not tell its connection, or a connection */
function mayWrite(target: object, db: SqliteConnection): boolean {
  if ("database" in target && "readonly" in target) return target.database === db && target.readonly !== true;
  return "sourceSQL" in target ? !/^\s*select\b/i.test(String(target.sourceSQL)) : target === db;
}
