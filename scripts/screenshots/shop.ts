import { setTimeout as delay } from "node:timers/promises";
import { type Consumer, type ConsumerRecord, Ottla, type Producer } from "@ottla/client";

const HISTORY_MS = 6 * 3_600_000;
const PAST_ORDERS = 4000;
const TICK_MS = 50;

const customers = Array.from({ length: 8 }, (_, at) => `customer-${104 + 37 * at}`);
const cities = ["Leeds", "Lyon", "Köln", "Porto", "Gdańsk", "Izmir"];
const goods = [
  { sku: "assam-250", price: 7.5 },
  { sku: "sencha-100", price: 9.2 },
  { sku: "earl-grey-50", price: 4.8 },
  { sku: "teapot-blue", price: 34 },
  { sku: "strainer", price: 6.1 },
] as const;

interface Order {
  readonly id: number;
  readonly customer: string;
  readonly city: string;
  readonly items: readonly { sku: string; quantity: number; price: number }[];
  readonly total: number;
}

/**
 * Begins the work of a tea shop: programs that write orders, payments and clicks, and groups that read them. They end with this process.
 */
export async function openShop(bootstrap: readonly string[]): Promise<void> {
  const ottla = new Ottla({ bootstrap, clientId: "web-shop", logger: false });
  await ottla.admin().createTopics([
    { name: "orders", partitions: 6, configs: { "retention.ms": "2592000000" } },
    { name: "payments", partitions: 6 },
    { name: "payments-failed", partitions: 1 },
    { name: "clicks", partitions: 12, configs: { "retention.ms": "86400000" } },
    { name: "customers", partitions: 3, configs: { "cleanup.policy": "compact" } },
  ]);
  const producer = ottla.producer();
  await producer.sendAll(
    "orders",
    Array.from({ length: PAST_ORDERS }, (_, number) => recordOf(orderOf(number), pastMs(number))),
  );
  await producer.sendAll(
    "customers",
    customers.map((name, number) => ({ key: name, value: JSON.stringify({ name, city: cities[number % cities.length] }) })),
  );
  void write(producer);
  const member = (clientId: string, group: string, topic: string): Consumer<ConsumerRecord> =>
    new Ottla({ bootstrap, clientId, logger: false }).consumer({
      topics: [topic],
      group,
      offsetReset: "latest",
      autoCommitIntervalMs: 1000,
    });
  for (const clientId of ["billing-1", "billing-2"]) void member(clientId, "billing", "orders").run({ eachRecord: () => delay(2) });
  // This one is too slow when many people order.
  void member("search-1", "search-index", "orders").run({ eachRecord: () => delay(24) });
  void member("bookkeeping-1", "bookkeeping", "payments").run({
    retry: { attempts: 1 },
    deadLetterTopic: "payments-failed",
    eachRecord: ({ value }) => {
      const { amount } = JSON.parse(String(value)) as { amount: unknown };
      if (typeof amount !== "number") throw new Error(`The amount ${JSON.stringify(amount)} is not a number`);
    },
  });
}

/** Writes 10 to 50 orders a second, in waves of a minute. */
async function write(producer: Producer): Promise<never> {
  const startedMs = performance.now();
  for (let number = PAST_ORDERS; ; await delay(TICK_MS)) {
    const orders = Array.from({ length: ordersAfter(performance.now() - startedMs) - number }, (_, at) => orderOf(number + at));
    number += orders.length;
    await Promise.all([
      producer.sendAll(
        "orders",
        orders.map((order) => recordOf(order)),
      ),
      producer.sendAll("payments", orders.map(paymentOf)),
      producer.sendAll("clicks", orders.flatMap(clicksOf)),
    ]);
  }
}

function pastMs(number: number): number {
  return Date.now() - HISTORY_MS + Math.round((number * HISTORY_MS) / PAST_ORDERS);
}

function orderOf(number: number): Order {
  const items = goods
    .filter((_, at) => (number * 7 + at * 3) % 5 < 2)
    .map(({ sku, price }, at) => ({ sku, quantity: 1 + ((number + at) % 3), price }));
  const total = Math.round(items.reduce((sum, { quantity, price }) => sum + quantity * price, 0) * 100) / 100;
  const [customer = "", city = ""] = [customers[(number * 5) % customers.length], cities[number % cities.length]];
  return { id: 48_000 + number, customer, city, items, total };
}

/** How many orders there are this long after the shop has opened. */
function ordersAfter(ms: number): number {
  const turns = (ms / 60_000) * 2 * Math.PI;
  return PAST_ORDERS + Math.floor((60 / (2 * Math.PI)) * (30 * turns + 20 * (1 - Math.cos(turns))));
}

function paymentOf({ id, customer, total }: Order): { key: string; value: string } {
  // A comma instead of a point: the kind of mistake that ends as a dead letter.
  const amount = id % 97 === 0 ? total.toFixed(2).replace(".", ",") : total;
  return { key: customer, value: JSON.stringify({ order: id, amount, method: "card" }) };
}

function clicksOf({ id }: Order): { value: string }[] {
  return goods.slice(id % goods.length).map(({ sku }) => ({ value: JSON.stringify({ page: `/tea/${sku}` }) }));
}

function recordOf(
  order: Order,
  timestamp = Date.now(),
): { key: string; value: string; timestamp: number; headers: Record<string, string> } {
  return { key: order.customer, value: JSON.stringify(order), timestamp, headers: { source: order.id % 3 === 0 ? "app" : "web" } };
}
