// The libraries that take the dialect from the URL.
import assert from "node:assert/strict";
import { Database, fromKnex, fromMikroOrm, fromPrisma8, fromSequelize, fromTypeOrm, type Row } from "@ottla/sql";
import type { Sequelize, Transaction } from "sequelize";
import type { EntityManager } from "typeorm";
import type { Connected } from "../servers/drivers.ts";
import { connected } from "./connected.ts";

let dataSources = 0;
const isPostgres = (url: string): boolean => url.startsWith("postgres");

export async function knex(url: string): Promise<Connected> {
  const db = (await import("knex")).default({ client: isPostgres(url) ? "pg" : "mysql2", connection: url, log: { warn() {} } });
  return connected(
    fromKnex(db),
    db,
    (work) => db.transaction(work),
    (tx, sql) => tx.raw(sql).then((result) => result.rows ?? result[0]),
    (tx) => {
      const begun = tx("accounts");
      return (id) => begun.insert({ id });
    },
    () => db.destroy(),
  );
}

export async function typeOrm(url: string): Promise<Connected> {
  const { DataSource, EntitySchema } = await import("typeorm");
  const accounts = new EntitySchema<{ id: number }>({ name: "accounts", columns: { id: { type: "int", primary: true } } });
  const source = await new DataSource({ type: isPostgres(url) ? "postgres" : "mariadb", url, entities: [accounts] }).initialize();
  return connected(
    fromTypeOrm(source),
    source.manager,
    (work) => source.transaction(work),
    (tx, sql) => tx.query(sql),
    (tx) => {
      const repository = tx.getRepository(accounts);
      return (id) => repository.save(repository.create({ id }));
    },
    () => source.destroy(),
  );
}

/** Services write with injected repositories, which find the transaction by themselves. */
export async function typeOrmTransactional(url: string): Promise<Connected> {
  const { addTransactionalDataSource, initializeTransactionalContext, runInTransaction, StorageDriver, Propagation } =
    await import("typeorm-transactional");
  if (++dataSources === 1) initializeTransactionalContext({ storageDriver: StorageDriver.AUTO });
  const connectionName = `source ${dataSources}`;
  const plain = await typeOrm(url);
  const source = addTransactionalDataSource({ name: connectionName, dataSource: (plain.pool as EntityManager).dataSource });
  await assert.rejects(plain.database.createTables(), /runInTransaction/);
  await assert.rejects(fromTypeOrm(source, { runInTransaction }).createTables(), /data source/i);
  const begin = (work: () => Promise<unknown>) => runInTransaction(work, { connectionName, propagation: Propagation.REQUIRES_NEW });
  const insertAsService = (tx: unknown, id: number) => {
    assert.ok(source.manager === tx, "the service has joined the transaction");
    return source.getRepository("accounts").insert({ id });
  };
  return {
    ...plain,
    database: fromTypeOrm(source, { runInTransaction: begin }),
    transaction: (work) => begin(() => work(source.manager)),
    // Only the first two go through a service: after a failure, the library would give that a transaction of its own.
    prepareInsert: (tx) => (id) =>
      id <= 2 ? runInTransaction(async () => insertAsService(tx, id), { connectionName }) : plain.prepareInsert(tx)(id),
  };
}

export async function sequelize(url: string, adapt = (db: Sequelize) => fromSequelize(db)): Promise<Connected> {
  const library = await import("sequelize");
  const db = new library.Sequelize(url, { logging: false });
  const accounts = db.define("accounts", { id: { type: library.DataTypes.INTEGER, primaryKey: true } }, { timestamps: false });
  return connected(
    adapt(db),
    db,
    (work) => db.transaction(work),
    async (transaction, sql) => (await db.query(sql, { transaction }))[0],
    (transaction) => (id) => accounts.create({ id }, { transaction }),
    () => db.close(),
  );
}

/** With only what an adapter must have. */
export function handWritten(url: string): Promise<Connected> {
  return sequelize(
    url,
    (db) =>
      new Database<Transaction>({
        dialect: isPostgres(url) ? "postgres" : "mysql",
        transaction: (callback) => db.transaction(callback),
        async query(tx, sql, values) {
          const transaction = Object.is(tx, db) ? null : tx;
          return (await db.query(sql, { transaction, [isPostgres(url) ? "bind" : "replacements"]: values }))[0] as Row[];
        },
      }),
  );
}

export async function mikroOrm(clientUrl: string): Promise<Connected> {
  const { EntitySchema } = await import("@mikro-orm/core");
  const accounts = new EntitySchema<{ id: number }>({ name: "accounts", properties: { id: { type: "integer", primary: true } } });
  const { MikroORM }: typeof import("@mikro-orm/postgresql") = await import(
    `@mikro-orm/${isPostgres(clientUrl) ? "postgresql" : "mariadb"}`
  );
  const orm = await MikroORM.init({ clientUrl, entities: [accounts], logger() {} });
  return connected(
    fromMikroOrm(orm.em),
    orm.em,
    (work) => orm.em.fork().transactional(work),
    (tx, sql) => tx.execute(sql),
    // The first two are left for the adapter to flush.
    (tx) => (id) => (id <= 2 ? tx.create(accounts, { id }) : tx.insert(accounts, { id })),
    () => orm.close(),
  );
}

export async function prisma8(url: string): Promise<Connected> {
  const { defineContract, postgres15, postgresDriver } = await import("@prisma/orm-postgres/contract-builder");
  const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] }, ({ field, model, type }) => ({
    models: { accounts: model("accounts", { fields: { id: field.column(type.Int()).id() } }) },
  }));
  const db = (await import("@prisma/orm-postgres/runtime")).default({ contract, url });
  const raw = (sql: string) => db.raw.sql(Object.assign([sql], { raw: [sql] }));
  return connected(
    fromPrisma8(db),
    db,
    (work) => db.transaction(work),
    async (tx, sql) => {
      if (!sql.startsWith("select")) return await tx.execute(raw(sql).affectedCount().build());
      const rows = await tx.query(raw(`select row_to_json(t)::text as json from (${sql}) t`).returnsRow({ json: "pg/text@1" }).build());
      return rows.map(({ json }) => JSON.parse(json));
    },
    (tx) => (id) => tx.orm.public.accounts.create({ id }),
    () => db.close(),
  );
}
