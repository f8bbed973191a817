import { requireSameVersion } from "@ottla/client/internal";
import { version } from "@ottla/protocol";

requireSameVersion("@ottla/sql", version);

export { fromMysql2, fromPGlite, fromPostgresJs } from "./adapters/drivers.ts";
export { fromMikroOrm } from "./adapters/mikro-orm.ts";
export { fromSequelize } from "./adapters/sequelize.ts";
export { fromPg } from "./adapters/pg.ts";
export { fromDrizzle, fromKnex, fromKysely, fromPrisma, fromPrisma8 } from "./adapters/query-builders.ts";
export { fromSqlite } from "./adapters/sqlite.ts";
export { fromTypeOrm, type TypeOrmOptions } from "./adapters/typeorm.ts";
export { Database } from "./database.ts";
export { SqlError } from "./errors.ts";
export { createOutbox, type Outbox, type OutboxOptions, type RelayOptions } from "./outbox/outbox.ts";
export type { OutboxStatus } from "./outbox/rows.ts";
export type { Adapter, Dialect, Row, Value } from "./sql/adapter.ts";
export { type TableOptions, type TableSet, tablesSql } from "./sql/tables.ts";
