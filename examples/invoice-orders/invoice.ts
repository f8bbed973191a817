// Takes orders in a database, and invoices each one exactly once through a topic:
//
//   npm run example invoice-orders [ORDERS] [DIRECTORY]
import { setTimeout as delay } from "node:timers/promises";
import { PGlite } from "@electric-sql/pglite";
import { json, Ottla, topic } from "@ottla/client";
import { createOutbox, fromPGlite } from "@ottla/sql";

const [wanted = "1000", directory = "shop-database"] = process.argv.slice(2);
const orders = topic("shop-orders", json<{ id: number; cents: number }>(), { tombstones: false });

await using db = await PGlite.create(directory);
await using ottla = new Ottla({ bootstrap: process.env.OTTLA_BOOTSTRAP ?? "localhost:9093" });
await ottla.admin().createTopic({ name: orders.name }, { ifNotExists: true, timeoutMs: 5_000 });
// Without a unique key, so that a second invoice for an order would show.
await db.exec("create table if not exists orders (id int, cents int); create table if not exists invoices (like orders)");
const database = fromPGlite(db);
await database.createTables();
const outbox = createOutbox(ottla, database);

const stop = new AbortController();
await Promise.all([
  takeOrders().finally(() => stop.abort()),
  outbox.run({ signal: stop.signal }),
  ottla.consumer({ group: "shop-invoices", topics: [orders], signal: stop.signal }).runExactlyOnce({
    database,
    eachRecord: ({ value }, tx) => tx.query("insert into invoices values ($1, $2)", [value.id, value.cents]),
  }),
]);
console.log(`Done: ${await count("orders")} orders, ${await count("invoices")} invoices`);

async function takeOrders(): Promise<void> {
  for (let id = (await count("orders")) + 1; id <= Number(wanted); id++) {
    const order = { id, cents: 100 + (id % 900) };
    await db.transaction(async (tx) => {
      await tx.query("insert into orders values ($1, $2)", [order.id, order.cents]);
      await outbox.send(tx, orders, { key: String(id), value: order });
    });
    if (id % 100 === 0) console.log(`${id} orders, ${await count("invoices")} invoices`);
    await delay(10);
  }
  while ((await count("orders where id not in (select id from invoices)")) > 0) await delay(100);
}

async function count(rows: string): Promise<number> {
  return Number((await db.query<{ count: number }>(`select count(*) from ${rows}`)).rows[0]?.count);
}
