// One process of the bank: it orders transfers in one database, relays its outbox, and books transfers in the other database.
import { randomInt, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { json, Ottla, topic } from "@ottla/client";
import { silentLogger } from "@ottla/runtime";
import { createOutbox } from "@ottla/sql";
import { connect } from "./drivers.ts";

const [bootstrap = "", name = "", driver = "", ordersUrl = "", booksUrl = "", closedFile = ""] = process.argv.slice(2);
const transfers = topic(name, json<{ id: string; payer: number; payee: number; cents: number; turn: number }>(), { tombstones: false });
const log = (_: object, text: string): void => console.log(new Date().toISOString(), text);
const ottla = new Ottla({ bootstrap, logger: { ...silentLogger, warn: log, error: log } });
const [orders, books] = [await connect(driver, ordersUrl), await connect(driver, booksUrl)];
const outbox = createOutbox(ottla, orders.database);

const session = (await ottla.protocol()) === "kafka" ? { sessionTimeoutMs: 6_000 } : {};
const consumer = ottla.consumer({ group: name, topics: [transfers], ...session, onAssigned: () => console.log("ready") });
const booking = consumer.runExactlyOnce({
  database: books.database,
  transactionTimeoutMs: 6_000,
  async eachRecord({ value: { id, payer, payee, cents, turn } }, tx) {
    await books.query(tx, `update accounts set cents = cents - ${cents}, turn = turn + 1 where id = ${payer}`);
    await books.query(tx, `update accounts set cents = cents + ${cents} where id = ${payee}`);
    await books.query(tx, `insert into ledger select '${id}', turn - ${turn} from accounts where id = ${payer}`);
  },
});
await Promise.all([booking, outbox.run({ transactionTimeoutMs: 6_000 }), orderTransfers()]);

async function orderTransfers(): Promise<void> {
  while (!existsSync(closedFile)) {
    const [id, payer, payee, cents] = [randomUUID(), randomInt(200), randomInt(200), randomInt(1, 10_000)];
    const ordered = orders.database.transaction(async (tx) => {
      await orders.query(tx, `update accounts set turn = turn + 1 where id = ${payer}`);
      const [account] = await orders.query(tx, `select turn from accounts where id = ${payer}`);
      await outbox.send(tx, transfers, { key: String(payer), value: { id, payer, payee, cents, turn: Number(account?.["turn"]) } });
      await orders.query(tx, `insert into transfers values ('${id}', ${payer}, ${payee}, ${cents})`);
      // So that ids are committed out of order.
      await delay(randomInt(15));
      if (cents % 10 === 0) throw new Error("declined");
    });
    await ordered.catch(() => {});
    await delay(60);
  }
  console.log("closed");
}
