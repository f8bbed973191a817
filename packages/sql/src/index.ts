export { fromMysql2, fromPg, fromPGlite, fromPostgresJs } from "./adapters/drivers.ts";
export { fromDrizzle, fromKysely, fromPrisma } from "./adapters/query-builders.ts";
export { fromSqlite } from "./adapters/sqlite.ts";
export { Database } from "./database.ts";
export { SqlError } from "./errors.ts";
export { createOutbox, type Outbox, type OutboxOptions, type RelayOptions } from "./outbox/outbox.ts";
export type { OutboxStatus } from "./outbox/rows.ts";
export type { Adapter, Dialect, Row, Value } from "./sql/adapter.ts";
export { type TableOptions, type TableSet, tablesSql } from "./sql/tables.ts";
