// What only the applications of MikroORM or TypeORM do. Each check gets an empty database.
import assert from "node:assert/strict";
import { EntitySchema, type EventArgs, RequestContext, Type } from "@mikro-orm/core";
import type { EntityManager } from "@mikro-orm/postgresql";
import type { Ottla } from "@ottla/client";
import { createOutbox, fromMikroOrm, fromTypeOrm } from "@ottla/sql";
import { DataSource, EntitySchema as TypeOrmSchema, type TransactionRollbackEvent } from "typeorm";
import * as transactional from "typeorm-transactional";

export const ORM_HABITS: Readonly<Record<string, (url: string, ottla: Ottla) => Promise<void>>> = {
  "with MikroORM's shared manager, a send does not wait for the send of another transaction": sendsWithSharedManager,
  "MikroORM's entities that are changed or removed before a send are locked by it": sendsAfterChange,
  "a send locks 501 changed entities of MikroORM that have composite keys, a custom type and a schema": locksOtherMappings,
  "a user who may delete but not update can remove an entity of MikroORM and send": removesWithoutUpdatePrivilege,
  "a send neither flushes MikroORM's unfinished entities nor locks unchanged ones": sendsBeforeEntityIsComplete,
  "a send in a lifecycle hook of MikroORM is part of the flush's transaction": sendsInHook,
  "a MikroORM without the internals that the adapter needs is rejected at the start": lacksInternals,
  "with patch: false of typeorm-transactional, a service's write and send are rolled back with the callback": joinsWithoutPatch,
  "a failed callback of TypeORM leaves no open transaction, despite a savepoint or a subscriber's query": failsBeforeRollback,
};

interface Order {
  id: number;
  state: string;
}

const isPostgres = (url: string): boolean => url.startsWith("postgres");
const fail = (): Promise<never> => Promise.reject(new Error("on purpose"));

/** The table "orders" has the rows 1 to 3. */
async function mikroOrmShop(clientUrl: string, ottla: Ottla, define = (_orders: EntitySchema<Order>): EntitySchema[] => []) {
  const orders = new EntitySchema<Order>({
    name: "orders",
    properties: { id: { type: "integer", primary: true }, state: { type: "string" } },
  });
  const { MikroORM }: typeof import("@mikro-orm/postgresql") = await import(
    `@mikro-orm/${isPostgres(clientUrl) ? "postgresql" : "mariadb"}`
  );
  const orm = await MikroORM.init({ clientUrl, entities: [orders, ...define(orders)], logger() {} });
  const em: EntityManager = orm.em;
  const database = fromMikroOrm(em);
  const outbox = createOutbox(ottla, database);
  const outside = (sql: string) => em.getConnection().execute<Record<string, unknown>[]>(sql);
  await database.createTables();
  await outside("create table orders (id integer primary key, state text not null)");
  await outside("insert into orders values (1, 'new'), (2, 'new'), (3, 'new')");
  return {
    em,
    orders,
    outside,
    /** The application's transactions and the adapter's take different paths through a send. */
    transactions: [
      (work: (tx: EntityManager) => Promise<void>) => em.fork().transactional(work),
      (work: (tx: EntityManager) => Promise<void>) => database.transaction(work),
    ],
    send: (tx: EntityManager, value: string) => outbox.send(tx, "orders", { value }),
    sent: async () => (await outside("select record_value from ottla_outbox order by id")).map((row) => String(row["record_value"])),
    unlocked: async () => (await outside("select id from orders order by id for update skip locked")).map(({ id }) => id),
    [Symbol.asyncDispose]: () => orm.close(),
  };
}

async function sendsWithSharedManager(url: string, ottla: Ottla): Promise<void> {
  await using shop = await mikroOrmShop(url, ottla);
  const { em, send } = shop;
  const request = (work: () => Promise<unknown>) => RequestContext.create(em, () => em.transactional(work));
  const sell = () => em.execute("update orders set state = 'sold' where id = 1");
  const [hasRow, isWaiting] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const first = request(async () => {
    await sell();
    hasRow.resolve();
    await isWaiting.promise;
    await send(em, "first");
  });
  await hasRow.promise;
  const second = request(async () => {
    // If the sends wait for each other, this timeout ends the test.
    if (isPostgres(url)) await em.execute("set local lock_timeout = '20s'");
    const both = Promise.all([sell(), send(em, "second")]);
    isWaiting.resolve();
    await both;
  });
  await Promise.all([first, second]);
  assert.deepEqual((await shop.sent()).toSorted(), ["first", "second"]);
}

async function sendsAfterChange(url: string, ottla: Ottla): Promise<void> {
  await using shop = await mikroOrmShop(url, ottla);
  for (const transaction of shop.transactions) {
    const failing = transaction(async (tx) => {
      (await tx.findOneOrFail(shop.orders, 1)).state = "shipped";
      await shop.send(tx, "shipped");
      assert.deepEqual(await shop.unlocked(), [2, 3]);
      tx.remove(tx.getReference(shop.orders, 2));
      tx.getReference(shop.orders, 3).state = "merged";
      await shop.send(tx, "merged");
      assert.deepEqual(await shop.unlocked(), []);
      await fail();
    });
    await assert.rejects(failing, /on purpose/);
  }
}

class Shouted extends Type<string, string> {
  override convertToDatabaseValue = (value: string): string => value.toUpperCase();
  override convertToJSValue = (value: string): string => value.toLowerCase();
}

async function locksOtherMappings(url: string, ottla: Ottla): Promise<void> {
  const items = new EntitySchema<{ order: Order; code: string; amount: number }>({ name: "items", schema: "*" });
  await using shop = await mikroOrmShop(url, ottla, (orders) => {
    items.addManyToOne("order", "orders", { entity: () => orders, primary: true });
    items.addPrimaryKey("code", Shouted);
    items.addProperty("amount", "integer");
    return [items];
  });
  const schema = `${new URL(url).pathname.slice(1)}_tenant`;
  await shop.outside(`create schema ${schema}`);
  await shop.outside(`create table ${schema}.items (order_id integer, code varchar(9), amount integer, primary key (order_id, code))`);
  await shop.outside(`insert into ${schema}.items values ${Array.from({ length: 501 }, (_, at) => `(1, 'A?${at}', 0)`).join()}`);
  await shop.em.fork().transactional(async (tx) => {
    for (const item of await tx.findAll(items, { schema })) item.amount++;
    await shop.send(tx, "raised");
    assert.deepEqual(await shop.outside(`select code from ${schema}.items for update skip locked`), []);
    assert.deepEqual(await shop.unlocked(), [1, 2, 3]);
  });
}

async function removesWithoutUpdatePrivilege(url: string, ottla: Ottla): Promise<void> {
  // Only Postgres needs this check, because MySQL lets a user without the UPDATE privilege lock rows.
  if (!isPostgres(url)) return;
  await using shop = await mikroOrmShop(url, ottla);
  const role = `${new URL(url).pathname.slice(1)}_remover`;
  await shop.outside(`create role ${role}`);
  await shop.outside(`grant select, insert, delete on orders, ottla_outbox to ${role}`);
  await shop.em.fork().transactional(async (tx) => {
    await tx.execute(`set local role ${role}`);
    tx.remove(await tx.findOneOrFail(shop.orders, 1));
    await shop.send(tx, "removed");
  });
  assert.deepEqual([await shop.sent(), await shop.unlocked()], [["removed"], [2, 3]]);
}

async function sendsBeforeEntityIsComplete(url: string, ottla: Ottla): Promise<void> {
  await using shop = await mikroOrmShop(url, ottla);
  for (const [at, transaction] of shop.transactions.entries())
    await transaction(async (tx) => {
      await tx.findOneOrFail(shop.orders, 1);
      tx.getReference(shop.orders, 2);
      const order = tx.create(shop.orders, { id: 4 + at }, { partial: true });
      await shop.send(tx, "placed");
      assert.deepEqual((await shop.unlocked()).slice(0, 3), [1, 2, 3]);
      order.state = "placed";
    });
  assert.equal((await shop.outside("select id from orders where state = 'placed'")).length, 2);
}

async function sendsInHook(url: string, ottla: Ottla): Promise<void> {
  await using shop = await mikroOrmShop(url, ottla);
  const announce = async ({ em, entity }: EventArgs<Order>): Promise<void> => {
    await shop.send(em as EntityManager, entity.state);
    if (entity.state === "invalid") await fail();
  };
  shop.em.getEventManager().registerSubscriber({ afterCreate: announce, beforeUpdate: announce });
  const em = shop.em.fork();
  const order = em.create(shop.orders, { id: 4, state: "placed" });
  await em.flush();
  order.state = "shipped";
  await em.flush();
  order.state = "invalid";
  await assert.rejects(em.flush(), /on purpose/);
  assert.deepEqual(await shop.sent(), ["placed", "shipped"]);
}

async function lacksInternals(url: string, ottla: Ottla): Promise<void> {
  await using shop = await mikroOrmShop(url, ottla);
  assert.throws(() => fromMikroOrm(Object.assign(shop.em.fork(), { getContext: undefined })), /lacks the field getContext/);
  // MikroORM 5 and 6 keep the metadata in a plain object, and version 5 cannot iterate over it.
  const entities = { getAll: () => ({ orders: { prototype: {} } }) };
  assert.throws(() => fromMikroOrm(Object.assign(shop.em.fork(), { getMetadata: () => entities })), /lacks the field __helper/);
}

async function typeOrmShop(url: string) {
  const orders = new TypeOrmSchema<{ id: number }>({ name: "orders", columns: { id: { type: "int", primary: true } } });
  const type = isPostgres(url) ? "postgres" : "mariadb";
  const source = await new DataSource({ type, url, entities: [orders], synchronize: true }).initialize();
  return { source, orders, [Symbol.asyncDispose]: () => source.destroy() };
}

async function joinsWithoutPatch(url: string, ottla: Ottla): Promise<void> {
  transactional.initializeTransactionalContext({ storageDriver: transactional.StorageDriver.AUTO });
  await using shop = await typeOrmShop(url);
  transactional.addTransactionalDataSource({ name: url, dataSource: shop.source, patch: false });
  const runInTransaction = (work: () => Promise<unknown>, options = {}) =>
    transactional.runInTransaction(work, { ...options, connectionName: url });
  const database = fromTypeOrm(shop.source, { runInTransaction });
  const outbox = createOutbox(ottla, database);
  await database.createTables();
  const injected = shop.source.getRepository(shop.orders);
  const place = (id: number) =>
    runInTransaction(async () => {
      await injected.insert({ id });
      await outbox.send(injected.manager, "orders", { value: "placed" });
    });
  await assert.rejects(
    database.transaction(() => place(1).then(fail)),
    /on purpose/,
  );
  await database.transaction(() => place(2));
  await place(3);
  assert.deepEqual([await injected.find({ order: { id: "ASC" } }), (await outbox.status()).waiting], [[{ id: 2 }, { id: 3 }], 2]);
}

async function failsBeforeRollback(url: string): Promise<void> {
  await using shop = await typeOrmShop(url);
  const { source, orders } = shop;
  const database = fromTypeOrm(source);
  const check = async (beforeFailure: (tx: typeof source.manager) => Promise<unknown>): Promise<void> => {
    const failing = database.transaction(async (tx) => {
      await tx.insert(orders, { id: 1 });
      await beforeFailure(tx);
      await fail();
    });
    await assert.rejects(failing, /on purpose/);
    // The queries are sequential, so the pool has one connection, and this one would see the row of a transaction that is still open.
    assert.deepEqual(await source.manager.find(orders), []);
  };
  await check(async (tx) => await tx.queryRunner?.startTransaction());
  source.subscribers.push({ beforeTransactionRollback: ({ queryRunner }: TransactionRollbackEvent) => queryRunner.query("select 1") });
  await check(async () => {});
}
