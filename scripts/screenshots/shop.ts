// A tea shop's topics and groups, on Ottla or Kafka: for the pictures of the console, and for its tests.
import { setTimeout as delay } from "node:timers/promises";
import { type Consumer, type ConsumerRecord, Ottla, type OttlaOptions, type Producer, topic } from "@ottla/client";
import { avro } from "@ottla/schemas";
import { clicksOf, customerOf, CUSTOMERS, type Order, orderOf, paymentOf, shipmentOf, shipmentSchemas } from "./orders.ts";

const HOUR_MS = 3_600_000;
const HISTORY_MS = 72 * HOUR_MS;
const ORDER_PARTITIONS = 6;
const ORDERS_PER_SEND = 5000;
/** How many of the newest orders have a payment, a shipment and clicks. */
const RECENT_ORDERS = 1000;
const TICK_MS = 250;

/** The group `invoicing` has no members, and has read all of `orders` but the last five hours of this partition. */
export const STUCK_PARTITION = 4;

export interface Shop {
  readonly connection: OttlaOptions;
  readonly orderCount: number;
  /** The name that a topic or group has in this cluster. */
  readonly named: (name: string) => string;
  /** When the order with this number, from 0, was placed. */
  readonly timeOf: (number: number) => number;
}

/** Creates the topics, and writes the last three days.
 * @param connection needs a `schemaRegistry`
 * @param prefix starts the names of the topics and groups, for a cluster that is shared */
export async function stockShop(connection: OttlaOptions, orderCount: number, prefix = ""): Promise<Shop> {
  const named = (name: string): string => prefix + name;
  await using ottla = new Ottla({ ...connection, clientId: "web-shop", logger: false });
  const admin = ottla.admin();
  await admin.createTopics([
    { name: named("orders"), partitions: ORDER_PARTITIONS, configs: { "retention.ms": String(30 * 24 * HOUR_MS) } },
    { name: named("payments"), partitions: 3 },
    { name: named("payments-failed"), partitions: 1 },
    { name: named("shipments"), partitions: 3 },
    { name: named("clicks"), partitions: 4, configs: { "retention.ms": String(24 * HOUR_MS) } },
    { name: named("customers"), partitions: 3, configs: { "cleanup.policy": "compact" } },
  ]);
  const nowMs = Date.now();
  const timeOf = (number: number): number => nowMs - HISTORY_MS + Math.floor((number * HISTORY_MS) / orderCount);
  const producer = ottla.producer({ compression: "lz4" });
  for (let first = 0; first < orderCount; first += ORDERS_PER_SEND) {
    const numbers = range(first, Math.min(first + ORDERS_PER_SEND, orderCount));
    await producer.sendAll(
      named("orders"),
      numbers.map((number) => ({ ...recordOf(orderOf(number)), timestamp: timeOf(number) })),
    );
  }

  const recent = range(orderCount - RECENT_ORDERS, orderCount).map((number) => ({ order: orderOf(number), timestamp: timeOf(number) }));
  await producer.sendAll(
    named("payments"),
    recent.map(({ order, timestamp }) => ({ ...paymentOf(order), timestamp })),
  );
  await producer.sendAll(
    named("clicks"),
    recent.flatMap(({ order }) => clicksOf(order)),
  );
  for (const [at, schema] of shipmentSchemas.entries()) {
    const share = RECENT_ORDERS / shipmentSchemas.length;
    await producer.sendAll(
      topic(named("shipments"), avro<Record<string, unknown>>(schema, { unknownFields: "ignore" })),
      recent
        .slice(at * share, (at + 1) * share)
        .map(({ order, timestamp }) => ({ key: order.customer, value: shipmentOf(order), timestamp })),
    );
  }
  const customers = range(0, CUSTOMERS).map(customerOf);
  await producer.sendAll(named("customers"), [
    ...customers.map((customer) => ({ key: customer.id, value: JSON.stringify(customer) })),
    ...customers.slice(0, 3).map(({ id }) => ({ key: id, value: null })),
  ]);

  await keepBooks(
    ottla.consumer({ group: named("bookkeeping"), topics: [named("payments")], offsetReset: "earliest", until: "end" }),
    named("payments-failed"),
  );
  await admin.resetGroupOffsets(named("invoicing"), [named("orders")], "end");
  await admin.resetGroupOffsets(named("invoicing"), [{ topic: named("orders"), partition: STUCK_PARTITION }], {
    timestamp: nowMs - 5 * HOUR_MS,
  });
  return { connection, orderCount, named, timeOf };
}

/** Starts the programs that write new orders, and the groups that read them. They end with this process. */
export function openShop({ connection, orderCount, named }: Shop, ordersPerSecond: number): void {
  const client = (clientId: string): Ottla => new Ottla({ ...connection, clientId, logger: false });
  const member = (clientId: string, group: string, name: string): Consumer<ConsumerRecord> =>
    client(clientId).consumer({ topics: [named(name)], group: named(group), offsetReset: "latest", autoCommitIntervalMs: 1000 });
  void sell(client("web-shop").producer(), { orderCount, named }, ordersPerSecond);
  for (const clientId of ["billing-1", "billing-2"]) void member(clientId, "billing", "orders").run({ eachRecord: () => delay(2) });
  // Too slow for the orders that arrive.
  void member("search-1", "search-index", "orders").run({ eachRecord: () => delay(1300 / ordersPerSecond) });
  void keepBooks(member("bookkeeping-1", "bookkeeping", "payments"), named("payments-failed"));
}

/** Enqueues emails, of which some are delayed and some fail, and starts a worker that ends with this process. Only Ottla has jobs. */
export async function sendEmails({ connection }: Shop): Promise<void> {
  const ottla = new Ottla({ ...connection, clientId: "mailer-1", logger: false });
  await ottla.admin().createTopics(["emails", "emails-failed"].map((name) => ({ name, partitions: 1 })));
  await ottla.producer().sendAll(
    "emails",
    range(0, 400).map((number) => ({
      value: JSON.stringify({ to: `${customerOf(number).id}${number % 41 === 1 ? "" : "@example.org"}`, template: "review-request" }),
      ...(number % 5 === 0 ? { deliverAt: Date.now() + 24 * HOUR_MS } : {}),
    })),
  );
  void ottla.consumer({ shareGroup: "mailers", topics: ["emails"], offsetReset: "earliest" }).run({
    concurrency: 4,
    retry: { attempts: 2 },
    deadLetterTopic: "emails-failed",
    eachRecord: async ({ value }) => {
      const { to } = JSON.parse(String(value)) as { to: string };
      if (!to.includes("@")) throw new Error(`"${to}" is not an email address`);
      await delay(4000);
    },
  });
}

async function keepBooks(consumer: Consumer<ConsumerRecord>, deadLetterTopic: string): Promise<void> {
  await using closing = consumer;
  await closing.run({
    retry: { attempts: 1 },
    deadLetterTopic,
    eachRecord: ({ value }) => {
      const { amount } = JSON.parse(String(value)) as { amount: unknown };
      if (typeof amount !== "number") throw new Error(`The amount ${JSON.stringify(amount)} is not a number`);
    },
  });
}

/** Writes orders in waves of a minute. */
async function sell(
  producer: Producer,
  { orderCount, named }: Pick<Shop, "orderCount" | "named">,
  ordersPerSecond: number,
): Promise<never> {
  const startedMs = performance.now();
  for (let number = orderCount; ; await delay(TICK_MS)) {
    const turns = ((performance.now() - startedMs) / 60_000) * 2 * Math.PI;
    const sold = Math.floor((60 / (2 * Math.PI)) * ordersPerSecond * (turns + 0.6 * (1 - Math.cos(turns))));
    const orders = range(number, orderCount + sold).map(orderOf);
    number += orders.length;
    await Promise.all([
      producer.sendAll(named("orders"), orders.map(recordOf)),
      producer.sendAll(named("payments"), orders.map(paymentOf)),
      producer.sendAll(named("clicks"), orders.flatMap(clicksOf)),
    ]);
  }
}

function recordOf(order: Order): { key: string; value: string; headers: Record<string, string> } {
  return { key: order.customer, value: JSON.stringify(order), headers: { source: order.orderId % 3 === 0 ? "app" : "web" } };
}

function range(first: number, end: number): number[] {
  return Array.from({ length: end - first }, (_, at) => first + at);
}
