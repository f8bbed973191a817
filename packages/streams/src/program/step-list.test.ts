import { json } from "@ottla/client";
import { expect, test } from "vitest";
import { globalTable } from "./global-table.ts";
import { planOf } from "./plan.ts";
import { listSteps } from "./step-list.ts";
import { stream } from "../dsl/stream.ts";
import { tumbling } from "./windows.ts";

test("the list of a program's steps says where each gets its records, and names topics in full", () => {
  const countries = globalTable("countries", json<string>());
  const sales = stream("orders", json<{ country: string }>())
    .join(
      countries,
      (order) => order.country,
      (_, name) => name,
    )
    .groupBy((name) => name)
    .window(tumbling("1m"))
    .count({ name: "sales" })
    .to("per-minute");
  expect(listSteps(planOf(sales), "shop")).toEqual([
    { kind: "stream", stage: 0, reads: "orders" },
    { kind: "join with countries", stage: 0, from: [0], looksIn: "countries" },
    { kind: "keyBy", stage: 0, from: [1] },
    { kind: "to", stage: 0, from: [2], writes: "shop-sales-input" },
    { kind: "from", stage: 1, reads: "shop-sales-input" },
    { kind: "count", stage: 1, from: [4], stores: ["sales"] },
    { kind: "to", stage: 1, from: [5], writes: "per-minute" },
  ]);
});
