import { AsyncResource } from "node:async_hooks";
import { DatabaseSync } from "node:sqlite";
import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { createOutbox } from "../outbox/outbox.ts";
import { fromSqlite } from "./sqlite.ts";

function open() {
  const db = new DatabaseSync(":memory:");
  db.exec("create table orders (id integer primary key)");
  const ids = (): unknown[] => Array.from(db.prepare("select id from orders").all(), (row) => row["id"]);
  return { db, database: fromSqlite(db), insert: db.prepare("insert into orders values (?)"), ids };
}

/** Runs a call as a request handler would: outside the async context of any transaction. */
const outside = AsyncResource.bind(<T>(call: () => T): T => call());

test("a write from outside an open transaction is rejected, because a rollback would undo it after it has succeeded", async () => {
  const { db, database, insert, ids } = open();
  await database.transaction(async () => {
    insert.run(1);
    expect(() => outside(() => insert.run(2))).toThrow("database.transaction");
    expect(() => outside(() => db.exec("insert into orders values (3); insert into orders values (4)"))).toThrow("database.transaction");
    insert.run(5);
  });
  insert.run(6);
  expect(ids()).toEqual([1, 5, 6]);
});

test("an open transaction lets other code read, write to another connection, and use the callback's tx", async () => {
  const [one, other] = [open(), open()];
  await one.database.transaction(async (tx) => {
    outside(() => other.insert.run(1));
    outside(() => tx.prepare("insert into orders values (?)").run(2));
    expect(outside(() => one.db.prepare("with all_orders as (select id from orders) select id from all_orders").all())).toHaveLength(1);
  });
  expect([one.ids(), other.ids()]).toEqual([[2], [1]]);
});

test("with node:sqlite, a large send in another Database's transaction succeeds, and so does a write beside it", async () => {
  const { db, database } = open();
  // A send only writes to the database, so the client never connects.
  await using ottla = new Ottla({ bootstrap: "127.0.0.1:6999" });
  const outbox = createOutbox(ottla, database);
  await database.createTables();
  const records = Array.from({ length: 101 }, () => ({ value: "order" }));
  await fromSqlite(db).transaction(async () => {
    await Promise.all([outbox.sendAll(db, "orders", records), (async () => db.prepare("delete from orders").run())()]);
  });
  expect(db.prepare("select topic from ottla_outbox").all()).toEqual(records.map(() => ({ topic: "orders" })));
});
