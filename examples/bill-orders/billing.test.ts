import { useCluster } from "@ottla/test";
import { logLevel } from "kafkajs";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { type Billing, startBilling } from "./billing.ts";

// On a busy machine, restarting a broker and rejoining the group can take longer than Vitest's default of 5 s.
vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

const cluster = useCluster({ brokers: 3, topics: [{ name: "orders", partitions: 3 }, "invoices"] });
let billing: Billing;
beforeAll(async () => void (billing = await startBilling({ brokers: cluster.kafkaBootstrap, logLevel: logLevel.NOTHING })));
afterAll(() => billing.stop());
beforeEach(() => cluster.ready("billing"));

/** The orders that have an invoice. Some may have two. */
async function billedOrders(): Promise<Set<number>> {
  return new Set((await cluster.received<{ order: number }>("invoices")).map(({ value }) => value.order));
}

test("an order gets its invoice, also when a broker dies", async () => {
  await cluster.leaderOf("invoices").kill();
  await cluster.send("orders", { key: "ann", value: { id: 1, total: 12 } });
  expect(await cluster.received("invoices", 1)).toMatchObject([{ key: "ann", value: { order: 1, total: 12 } }]);
});

test("an invoice that the broker refuses is sent again", async () => {
  await cluster.answer("Produce", "NOT_LEADER_OR_FOLLOWER", { times: 2, topic: "invoices", clientId: "billing" });
  await cluster.send("orders", { value: { id: 1, total: 12 } });
  expect(await cluster.received("invoices", 1)).toMatchObject([{ value: { order: 1 } }]);
});

test("every order has its invoice, also when the answer of the broker is lost", async () => {
  await cluster.answer("Produce", "lost-answer", { topic: "invoices", clientId: "billing" });
  await cluster.send("orders", [{ value: { id: 1, total: 12 } }, { value: { id: 2, total: 7 } }]);
  await cluster.caughtUp("billing");
  expect(await billedOrders()).toEqual(new Set([1, 2]));
});

test("no order is lost while brokers come and go", async () => {
  const orders = Array.from({ length: 30 }, (_, id) => ({ key: `customer-${id}`, value: { id, total: 12 } }));
  await cluster.send("orders", orders.slice(0, 15));
  const leader = cluster.leaderOf("orders");
  await leader.kill();
  await cluster.send("orders", orders.slice(15));
  await leader.start();
  await cluster.caughtUp("billing");
  expect(await billedOrders()).toEqual(new Set(orders.map(({ value }) => value.id)));
});
