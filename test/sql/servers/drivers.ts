import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Database, Row } from "@ottla/sql";

/** Outside the workspaces, because they are large. */
export const DRIVERS_FOLDER = join(import.meta.dirname, "../drivers");

export const DRIVER_NAMES = [
  "postgres/pg",
  "postgres/postgres.js",
  "postgres/kysely",
  "postgres/drizzle",
  "postgres/prisma",
  "postgres/prisma8",
  "postgres/knex",
  "postgres/typeorm",
  "postgres/typeorm-transactional",
  "postgres/sequelize",
  "postgres/mikro-orm",
  "postgres/hand-written",
  "mysql/mysql2",
  "mysql/kysely",
  "mysql/drizzle",
  "mysql/prisma",
  "mysql/knex",
  "mysql/typeorm",
  "mysql/sequelize",
  "mysql/mikro-orm",
  "mysql/hand-written",
  "sqlite/better-sqlite3",
  "sqlite/node:sqlite",
  "sqlite/kysely",
] as const;

export interface Connected extends AsyncDisposable {
  readonly database: Database<unknown>;
  /** What the adapter was given. */
  readonly pool: unknown;
  /** Uses the driver itself, as an application does. */
  query(tx: unknown, sql: string): Promise<Row[]>;
  /** The library's own way to run a transaction. */
  transaction(callback: (tx: unknown) => Promise<unknown>): Promise<unknown>;
  /** Begins an insert into the table "accounts" with the driver's query builder, if it has one. */
  prepareInsert(tx: unknown): (id: number) => unknown;
}

export async function connect(name: string, url: string): Promise<Connected> {
  return (await import(join(DRIVERS_FOLDER, "connect.ts"))).DRIVERS[name](url);
}

export function execute({ database, query }: Connected, sql: string): Promise<Row[]> {
  return database.transaction((tx) => query(tx, sql));
}

export function installDrivers(): void {
  const manifest = readFileSync(join(DRIVERS_FOLDER, "package.json"), "utf8");
  const generated = join(DRIVERS_FOLDER, "generated");
  const stamp = join(generated, "installed");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === manifest) return;
  // Generating a client does not use the schema engine, which Prisma would download.
  const options = { cwd: DRIVERS_FOLDER, env: { ...process.env, PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: "1" } };
  execFileSync("npm", ["install", "--prefix", ".", "--ignore-scripts", "--no-package-lock", "--no-audit", "--no-fund"], options);
  mkdirSync(generated, { recursive: true });
  for (const provider of ["postgresql", "mysql"]) {
    const schema = join(generated, `${provider}.prisma`);
    const generator = `generator client {\nprovider = "prisma-client"\noutput = "${provider}"\n}`;
    writeFileSync(schema, `${generator}\ndatasource db {\nprovider = "${provider}"\n}\nmodel accounts {\nid Int @id\n}\n`);
    execFileSync(process.execPath, ["node_modules/prisma/build/index.js", "generate", "--schema", schema], options);
  }
  writeFileSync(stamp, manifest);
}
