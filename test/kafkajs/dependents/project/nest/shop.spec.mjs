import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Logger } from "@nestjs/common";
import { createTopics, prefix, until } from "../cluster.cjs";

process.env.PREFIX = prefix;
const { startStorefront, startWarehouse, Storefront, Warehouse } = await import("./shop.mjs");
const warnings = [];
const warehouses = [];
const storefronts = [];

const replyPartitionOf = (app) => app.get(Storefront).requests.getConsumerAssignments()[`${prefix}price.reply`];

before(async () => {
  Logger.overrideLogger({ log() {}, error() {}, warn: (line) => warnings.push(line) });
  await createTopics(["price", "price.reply", "ordered"], 2);
  for (let instance = 0; instance < 2; instance++) {
    warehouses.push(await startWarehouse());
    storefronts.push(await startStorefront());
  }
  await until(() => storefronts.map(replyPartitionOf).sort().join() === "0,1");
});

after(() => Promise.all([...warehouses, ...storefronts].map((app) => app.close())));

test("NestJS: each of two instances gets the replies to its own requests", async () => {
  const counts = [1, 2, 3, 4, 5, 6];
  const replies = await Promise.all(counts.map((count) => storefronts[count % 2].get(Storefront).price(count)));
  assert.deepEqual(
    replies.map(({ cents }) => cents),
    [250, 500, 750, 1000, 1250, 1500],
  );
  await assert.rejects(storefronts[0].get(Storefront).price(-1), (error) => JSON.stringify(error).includes("The count is negative"));
});

test("NestJS: two instances share the events, and handle each once, also after a retriable exception", async () => {
  const customers = ["ann", "bob", "cleo", "dan", "eve", "finn"];
  for (const [at, customer] of customers.entries()) await storefronts[at % 2].get(Storefront).order(customer, "tea");
  const shipped = warehouses.map((app) => app.get(Warehouse).shipped);
  await until(() => shipped.flat().length >= customers.length);
  assert.deepEqual(
    shipped.flat().sort(),
    customers.map((customer) => `tea for ${customer} by post`),
  );
  assert.deepEqual(
    shipped.map(({ length }) => length > 0),
    [true, true],
  );
});

test("NestJS: requests are answered after one instance of each has stopped", async () => {
  await Promise.all([warehouses.shift().close(), storefronts.shift().close()]);
  await until(() => replyPartitionOf(storefronts[0]) === 0);
  for (const count of [1, 2]) assert.deepEqual(await storefronts[0].get(Storefront).price(count), { cents: count * 250 });
});

test("NestJS: it passes no option that is reported as ignored", () => {
  assert.deepEqual(
    warnings.filter((line) => line.includes("no effect")),
    [],
  );
});
