import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { type Program, stream, table, tumbling } from "../index.ts";
import { planOf } from "../program/plan.ts";
import { heldTopics } from "../program/held-topics.ts";

interface Order {
  readonly customer: string;
}
const orders = stream("orders", json<Order>());
const held = (program: Program): string[] => [...heldTopics(planOf(program)).keys()];

test("the stream time of a stage waits for those that write its internal topics, if a later step uses stream time", () => {
  const byCustomer = orders.keyBy(({ customer }) => customer);
  expect(held(byCustomer.group().window(tumbling("1m")).count({ name: "counts" }).to("out"))).toEqual(["counts-input"]);
  expect(held(byCustomer.join(byCustomer, () => 1, { within: "1m", name: "pairs" }).to("out"))).toEqual([
    "pairs-left-input",
    "pairs-right-input",
  ]);
  expect(held(byCustomer.process({ name: "alarms", each: () => {} }).to("out"))).toEqual(["alarms-input"]);
  const totals = byCustomer.group().count({ name: "first" });
  const changes = stream(totals).keyBy((count) => String(count));
  expect(held(changes.group().window(tumbling("1m")).count({ name: "second" }).to("out"))).toEqual(["first-input", "second-input"]);
});

test("no stage waits if no step uses stream time", () => {
  expect(
    held(
      orders
        .groupBy(({ customer }) => customer)
        .count()
        .to("out"),
    ),
  ).toEqual([]);
  expect(held(orders.group().window(tumbling("1m")).count().to("out"))).toEqual([]);
});

test("stream time waits for the internal topics of a foreign-key join only if a later step uses stream time", () => {
  const customers = table("customers", json<{ country: string }>());
  const joined = table("open-orders", json<Order>()).join(
    customers,
    ({ customer }) => customer,
    (_, { country }) => ({ country }),
  );
  const perCountry = stream(joined)
    .groupBy(({ country }) => country)
    .window(tumbling("1m"))
    .count({ name: "counts" });
  expect(held(joined)).toEqual([]);
  expect(held(perCountry).toSorted()).toEqual(["counts-input", "open-orders-by-customers-answers", "open-orders-by-customers-input"]);
});
