// Each adapter with its real library. The suite installs them here, and compiles this file to check that `tx` has the driver's type.
import { fromDrizzle, fromKysely, fromMysql2, fromPg, fromPostgresJs, fromPrisma, fromSqlite } from "@ottla/sql";
import type { Dialect } from "kysely";
import type { Connected, DRIVER_NAMES } from "../servers/drivers.ts";
import { connected } from "./connected.ts";
import { handWritten, knex, mikroOrm, prisma8, sequelize, typeOrm, typeOrmTransactional } from "./orms.ts";

export const DRIVERS: Record<(typeof DRIVER_NAMES)[number], (url: string) => Promise<Connected>> = {
  async "postgres/pg"(url) {
    const pool = await pgPool(url);
    return connected(
      fromPg(pool),
      pool,
      async (work) => {
        const client = await pool.connect();
        await byHand(
          (sql) => client.query(sql),
          () => work(client),
        ).finally(() => client.release());
      },
      async (tx, sql) => (await tx.query({ text: sql })).rows,
      (tx) => (id) => tx.query("insert into accounts values ($1)", [id]),
      () => pool.end(),
    );
  },
  async "postgres/postgres.js"(url) {
    const { default: postgres } = await import("postgres");
    const sql = postgres(url, { prepare: false, transform: postgres.camel, onnotice() {} });
    return connected(
      fromPostgresJs(sql),
      sql,
      (work) => sql.begin(work),
      async (tx, text) => [...(await tx`${tx.unsafe(text)}`)],
      (tx) => (id) => tx`insert into accounts ${tx({ id })}`,
      () => sql.end(),
    );
  },
  "postgres/kysely": async (url) => kysely(new (await import("kysely")).PostgresDialect({ pool: await pgPool(url) })),
  async "postgres/drizzle"(url) {
    const db = (await import("drizzle-orm/node-postgres")).drizzle(await pgPool(url));
    const { pgTable, integer } = await import("drizzle-orm/pg-core");
    const { sql } = await import("drizzle-orm");
    return connected(
      fromDrizzle(db, sql),
      db,
      (work) => db.transaction(work),
      async (tx, text) => (await tx.execute(text)).rows,
      (tx) => {
        const begun = tx.insert(pgTable("accounts", { id: integer() }));
        return (id) => begun.values({ id });
      },
      () => db.$client.end(),
    );
  },
  async "postgres/prisma"(url) {
    const { PrismaClient } = await import("./generated/postgresql/client.ts");
    const prisma = new PrismaClient({ adapter: new (await import("@prisma/adapter-pg")).PrismaPg({ connectionString: url }) });
    return connected(
      fromPrisma(prisma, "postgres"),
      prisma,
      (work) => prisma.$transaction(work, { maxWait: 60_000, timeout: 60_000 }),
      (tx, sql) => tx.$queryRawUnsafe<unknown[]>(sql),
      (tx) => (id) => tx.accounts.create({ data: { id } }),
      () => prisma.$disconnect(),
    );
  },
  "postgres/prisma8": prisma8,
  "postgres/knex": knex,
  "postgres/typeorm": typeOrm,
  "postgres/typeorm-transactional": typeOrmTransactional,
  "postgres/sequelize": sequelize,
  "postgres/mikro-orm": mikroOrm,
  "postgres/hand-written": handWritten,
  "mysql/knex": knex,
  "mysql/typeorm": typeOrm,
  "mysql/sequelize": sequelize,
  "mysql/mikro-orm": mikroOrm,
  "mysql/hand-written": handWritten,
  async "mysql/mysql2"(url) {
    const pool = (await import("mysql2/promise")).createPool({
      uri: url,
      typeCast: (field, next) => (field.type.endsWith("BLOB") ? field.string() : next()),
    });
    return connected(
      fromMysql2(pool),
      pool,
      async (work) => {
        const connection = await pool.getConnection();
        await byHand(
          (sql) => connection[sql === "begin" ? "beginTransaction" : sql](),
          () => work(connection),
        ).finally(() => connection.release());
      },
      async (tx, sql) => (await tx.query({ sql }))[0],
      (tx) => (id) => tx.execute("insert into accounts values (?)", [id]),
      () => pool.end(),
    );
  },
  "mysql/kysely": async (url) => kysely(new (await import("kysely")).MysqlDialect({ pool: (await import("mysql2")).createPool(url) })),
  async "mysql/drizzle"(url) {
    const pool = (await import("mysql2/promise")).createPool(url);
    const db = (await import("drizzle-orm/mysql2")).drizzle(pool);
    const { mysqlTable, int } = await import("drizzle-orm/mysql-core");
    const { sql } = await import("drizzle-orm");
    return connected(
      fromDrizzle(db, sql),
      db,
      (work) => db.transaction(work),
      async (tx, text) => (await tx.execute(text))[0],
      (tx) => {
        const begun = tx.insert(mysqlTable("accounts", { id: int() }));
        return (id) => begun.values({ id });
      },
      () => pool.end(),
    );
  },
  async "mysql/prisma"(url) {
    const { PrismaClient } = await import("./generated/mysql/client.ts");
    const prisma = new PrismaClient({ adapter: new (await import("@prisma/adapter-mariadb")).PrismaMariaDb(url) });
    return connected(
      fromPrisma(prisma, "mysql"),
      prisma,
      (work) => prisma.$transaction(work, { maxWait: 60_000, timeout: 60_000 }),
      (tx, sql) => tx.$queryRawUnsafe<unknown[]>(sql),
      (tx) => (id) => tx.accounts.create({ data: { id } }),
      () => prisma.$disconnect(),
    );
  },
  async "sqlite/better-sqlite3"(file) {
    const db = await betterSqlite(file);
    const database = fromSqlite(db);
    return connected(
      database,
      db,
      (work) => database.transaction(work),
      async (tx, sql) => (tx.prepare(sql).reader ? tx.prepare(sql).all() : tx.exec(sql)),
      (tx) => {
        const begun = tx.prepare("insert into accounts values (?)");
        return (id) => begun.run(id);
      },
      () => db.close(),
    );
  },
  async "sqlite/node:sqlite"(file) {
    const db = new (await import("node:sqlite")).DatabaseSync(file, { timeout: 1_000 });
    const database = fromSqlite(db);
    return connected(
      database,
      db,
      (work) => database.transaction(work),
      async (tx, sql) => tx.prepare(sql).all(),
      (tx) => {
        const begun = tx.prepare("insert into accounts values (?)");
        return (id) => begun.run(id);
      },
      () => db.close(),
    );
  },
  "sqlite/kysely": async (file) => kysely(new (await import("kysely")).SqliteDialect({ database: await betterSqlite(file) })),
};

export const loadPgBoss = async (): Promise<unknown> => (await import("pg-boss")).PgBoss;

async function byHand(run: (sql: "begin" | "commit" | "rollback") => Promise<unknown>, work: () => Promise<unknown>): Promise<void> {
  await run("begin");
  try {
    await work();
    await run("commit");
  } catch (error) {
    await run("rollback");
    throw error;
  }
}

async function kysely(dialect: Dialect): Promise<Connected> {
  const { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, sql } = await import("kysely");
  const db = new Kysely<{ accounts: { id: number } }>({ dialect, plugins: [new CamelCasePlugin(), new ParseJSONResultsPlugin()] });
  return connected(
    fromKysely(db),
    db,
    (work) => db.transaction().execute(work),
    async (tx, text) => (await sql.raw(text).execute(tx)).rows,
    (tx) => {
      const begun = tx.insertInto("accounts");
      return (id) => begun.values({ id: tx.selectNoFrom(sql.lit(id).as("id")) }).execute();
    },
    () => db.destroy(),
  );
}

async function pgPool(connectionString: string) {
  // Every column stays text.
  const pool = new (await import("pg")).Pool({ connectionString, types: { getTypeParser: () => String } });
  return pool.on("error", () => {}).on("connect", (client) => client.on("error", () => {}));
}

async function betterSqlite(file: string) {
  const db = new (await import("better-sqlite3")).default(file, { timeout: 1_000 });
  db.pragma("journal_mode = wal");
  return db;
}
