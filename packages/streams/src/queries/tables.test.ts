import { json, string } from "@ottla/client";
import { expect, test } from "vitest";
import { sessions, stream, table, tumbling } from "../index.ts";
import { planOf, type Program } from "../program/plan.ts";
import { tablesOf } from "./tables.ts";

const meanings = (program: Program): Record<string, string> =>
  Object.fromEntries([...tablesOf(planOf(program))].map(([name, { meaning }]) => [name, meaning]));

test("a table is named after its store, and a derived table after its source and the step that computes it", () => {
  const customers = table("customers", json<{ country: string }>());
  const clicks = stream("clicks", string()).group();
  const program = [
    customers.filter(({ country }) => country === "DE"),
    customers.filter(({ country }) => country === "FR"),
    customers.map(({ country }) => country).join(clicks.count(), (country, count) => `${country} ${count}`),
    clicks.window(tumbling("1m")).count({ name: "per-minute" }),
    clicks.window(sessions("1m")).count({ name: "visits" }),
  ];
  const [from, counts] = ["table, keys as string, values as json", "count, keys as string, values as json"];
  expect(meanings(program)).toMatchObject({
    customers: from,
    "customers.filter": `filter of (${from})`,
    "customers.filter-2": `filter of (${from})`,
    "customers.map": `map of (${from})`,
    "customers.join": `join of (map of (${from}), ${counts})`,
    "count-clicks": counts,
    "per-minute": expect.stringContaining("60000 ms"),
    visits: expect.stringContaining("sessions"),
  });
});
