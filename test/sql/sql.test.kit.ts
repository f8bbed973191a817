import { PGlite, type Transaction } from "@electric-sql/pglite";
import type { Settings } from "@ottla/node";
import { Database, fromPGlite } from "@ottla/sql";
import { afterAll, beforeAll } from "vitest";
import { restorable } from "../cluster/restorable.test.kit.ts";

const TABLES = ["ottla_outbox", "ottla_relay", "ottla_offsets", "seen"];
let pglite: PGlite;

export function usePGlite() {
  beforeAll(async () => {
    pglite = await PGlite.create();
  });
  afterAll(() => pglite.close());
}

/** A cluster in virtual time with the topics "orders" and "failed", and an empty database with the table "seen". */
export async function world(nodes = 1, settings: Settings = {}) {
  await pglite.exec("drop schema public cascade; create schema public; create table seen (at serial, value text)");
  const database = fromPGlite(pglite);
  await database.createTables();
  const cluster = await restorable(nodes, settings);
  await cluster.create("orders", "failed");
  const column = async (sql: string) => (await pglite.query<unknown[]>(sql, [], { rowMode: "array" })).rows.map(([first]) => first);
  return {
    ...cluster,
    pglite,
    database,
    column,
    ottla: cluster.client(),
    run: <T>(promise: Promise<T>) => cluster.clock.run(promise),
    seen: () => column("select value from seen order by at"),
    values: async (topic = "orders") => (await cluster.read(topic)).map(({ value }) => value),
    produce: (...values: string[]) =>
      cluster.send(
        "orders",
        values.map((value) => ({ value })),
      ),
    /** The same database, with a hook around each transaction. `statements` has those of this package so far. */
    hooked(hook: (commit: () => Promise<unknown>, statements: string[]) => Promise<unknown>) {
      const { adapter } = database.executor;
      const logs = new WeakMap<Transaction, string[]>();
      return new Database<Transaction>({
        dialect: "postgres",
        isTransaction: () => true,
        async transaction<T>(callback: (tx: Transaction) => Promise<T>) {
          const statements: string[] = [];
          return (await hook(() => pglite.transaction((tx) => callback(logs.set(tx, statements) && tx)), statements)) as T;
        },
        query(tx, sql, values) {
          logs.get(tx)?.push(sql);
          return adapter.query(tx, sql, values);
        },
      });
    },
    /** @returns a function that restores the backup */
    async backUpDatabase() {
      await pglite.exec(TABLES.map((table) => `create table old_${table} as table ${table};`).join(""));
      return () => pglite.exec(TABLES.map((table) => `delete from ${table}; insert into ${table} table old_${table};`).join(""));
    },
  };
}

export const insert = ({ value }: { value: unknown }, tx: Transaction) => tx.query("insert into seen (value) values ($1)", [String(value)]);
export const numbered = (count: number, prefix = "") => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
