import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { untilTrue } from "../../support/wait.ts";
import type { Connected } from "./drivers.ts";
import type { Site } from "./site.ts";

/** InnoDB refreshes its list of transactions only if nobody has read the list for 100 ms. */
const INNODB_CACHE_MS = 110;

const POSTGRES = {
  openTransactions: (database: string) =>
    `select query from pg_stat_activity where datname = '${database}' and backend_type = 'client backend' and xact_start is not null
      or datname = '${database}' and state like 'idle in transaction%'`,
  // Sequelize sets client_min_messages when it connects, and behind PgBouncer that reaches any of the server's connections.
  settings: `select current_user || ' ' || string_agg(name || '=' || setting, ' ' order by name) as settings from pg_settings
    where setting is distinct from reset_val and name !~ '^(transaction|client_min_messages)' or name = 'search_path'`,
};

const MARIADB = {
  openTransactions: (database: string) =>
    `select id from information_schema.innodb_trx join information_schema.processlist on id = trx_mysql_thread_id where db = '${database}'`,
  settings: `select concat_ws(' ', database(), group_concat(variable_name, '=', session_value order by variable_name)) as settings
    from information_schema.system_variables where variable_scope = 'SESSION' and session_value <> global_value`,
};

/**
 * Notes the settings of the pool's connections. Call it before @ottla/sql has used the pool.
 * @returns a check that every connection has those settings, and that no connection has an open transaction
 */
export async function watchPool(driver: string, connected: Connected, { server }: Site, database: string): Promise<() => Promise<void>> {
  // SQLite has a single connection, which rejects a BEGIN while it has a transaction.
  if (server === null) return async () => void (await connected.transaction(async () => {}));
  const { openTransactions, settings } = driver.startsWith("mysql") ? MARIADB : POSTGRES;
  // These are the default sizes of the libraries' pools.
  const size = /sequelize|hand-written/.test(driver) ? 5 : 10;
  const before = await onEveryConnection(connected, size, settings);
  return async () => {
    // The server is asked first, because in MySQL a BEGIN commits the open transaction. It may still be closing a connection.
    const hasNone = async (): Promise<boolean> => server.execute(openTransactions(database)) === "" || delay(INNODB_CACHE_MS, false);
    await untilTrue(hasNone, 10_000, "the end of the pool's open transactions");
    assert.deepEqual(await onEveryConnection(connected, size, settings), before, "the settings of the pool's connections have changed");
  };
}

/** Each transaction keeps its connection until all have one, so a connection that was never returned to the pool fails the check too. */
async function onEveryConnection({ transaction, query }: Connected, size: number, sql: string): Promise<string[]> {
  const results: string[] = [];
  const read = async (tx: unknown): Promise<void> => {
    results.push(String((await query(tx, sql))[0]?.["settings"]));
    await untilTrue(async () => results.length === size, 30_000, `all ${size} connections of the pool`);
  };
  await Promise.all(Array.from({ length: size }, () => transaction(read)));
  return results;
}
