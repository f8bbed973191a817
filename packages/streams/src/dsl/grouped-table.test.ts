import { json } from "@ottla/client";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sessions, stream, table, tumbling } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

interface Customer {
  readonly country: string | null;
  readonly orders: number;
}
interface Sum {
  count: number;
  orders: number;
}

test("a value that moves from one group to another is counted once, and a group without values has no result", async () => {
  const customers = table("customers", json<Customer>());
  const perCountry = customers.groupBy(({ country }) => country).count();
  const tasks = new MovingTasks(perCountry.to("out"));
  const changes = [
    ["ann", "DE"],
    ["bob", "DE"],
    ["ann", "FR"],
    ["bob", null],
  ] as const;
  for (const [key, country] of changes) {
    tasks.send(customers, key, { country, orders: 1 });
    await tasks.settle();
  }
  expect(tasks.written("out")).toEqual([
    ["DE", 1],
    ["DE", 2],
    ["DE", 1],
    ["FR", 1],
    ["DE", null],
  ]);
  expect(await tasks.all(perCountry)).toEqual([["FR", 1]]);
});

test("grouped aggregates match a reference computation, for random changes and task migrations", { tags: "slow" }, async () => {
  const change = fc.record({
    key: fc.constantFrom("a", "b", "c", "d", "e", null),
    value: fc.option(fc.record({ country: fc.constantFrom("DE", "FR", "IT", null), orders: fc.nat(9) })),
  });
  await fc.assert(
    fc.property(fc.array(change, { maxLength: 60 }), fc.iterator(fc.nat(), { minLength: Infinity }), async (changes, draws) => {
      const customers = table("customers", json<Customer>());
      const groups = customers.filter(({ orders }) => orders > 0).groupBy(({ country }) => country);
      const results = {
        count: groups.count(),
        reduce: groups.reduce(
          (all, { orders }) => ({ ...all, orders: all.orders + orders }),
          (all, { orders }) => ({ ...all, orders: all.orders - orders }),
        ),
        aggregate: groups.aggregate<Sum>(
          () => ({ count: 0, orders: 0 }),
          (all, { orders }) => Object.assign(all, { count: all.count + 1, orders: all.orders + orders }),
          (all, { orders }) => Object.assign(all, { count: all.count - 1, orders: all.orders - orders }),
        ),
      };
      const random = (bound: number): number => (draws.next().value as number) % bound;
      const tasks = new MovingTasks(Object.values(results), { partitions: 3, random });
      const latest = new Map<string, Customer>();
      for (const { key, value } of changes) {
        tasks.send(customers, key, value);
        if (key !== null && value !== null) latest.set(key, value);
        else if (key !== null) latest.delete(key);
      }
      await tasks.settle();

      const expected: Record<string, Sum> = {};
      for (const { country, orders } of latest.values()) {
        if (country === null || orders === 0) continue;
        const all = (expected[country] ??= { count: 0, orders: 0 });
        all.count++;
        all.orders += orders;
      }
      expect(Object.fromEntries(await tasks.all(results.aggregate))).toEqual(expected);
      const counts = Object.fromEntries(await tasks.all(results.count));
      expect(counts).toEqual(Object.fromEntries(Object.entries(expected).map(([country, { count }]) => [country, count])));
      const sums = (await tasks.all(results.reduce)).map(([country, { orders }]) => [country, orders]);
      expect(Object.fromEntries(sums)).toEqual(
        Object.fromEntries(Object.entries(expected).map(([country, { orders }]) => [country, orders])),
      );
    }),
    { numRuns: 60 },
  );
});

test("a join of two tables with a common topic can be grouped, although it emits a change for each side", async () => {
  const values = table("values", json<number>());
  const sums = values
    .join(
      values.map((value) => 10 * value),
      (one, ten) => one + ten,
    )
    .groupBy(() => "all")
    .reduce(
      (all, value) => all + value,
      (all, value) => all - value,
    );
  const tasks = new MovingTasks(sums);
  for (const [key, value] of [
    ["a", 1],
    ["b", 2],
    ["a", 3],
    ["b", null],
  ] as const)
    tasks.send(values, key, value);
  await tasks.settle();
  expect(await tasks.all(sums)).toEqual([["all", 33]]);
});

test("the changes of a count can be counted", async () => {
  const words = stream("words", json<string>());
  const frequencies = words
    .groupBy((word) => word)
    .count()
    .groupBy((count) => `${count}`)
    .count({ name: "frequencies" });
  const tasks = new MovingTasks(frequencies);
  for (const word of ["to", "be", "or", "not", "to", "be"]) tasks.send(words, null, word);
  await tasks.settle();
  expect(new Map(await tasks.all(frequencies))).toEqual(
    new Map([
      ["1", 2],
      ["2", 2],
    ]),
  );
});

test.each([
  ["on-update", tumbling("1m", { grace: 0, retention: "10m" })],
  ["on-close", tumbling("1m", { grace: 0, retention: "10m", emit: "on-close" })],
  ["sessions", sessions("1m", { grace: 0 })],
])("grouping or foreign-key joining a join of two windowed tables keeps no state for expired windows: %s", async (_, windows) => {
  const clicks = stream("clicks", json<number>());
  const perWindow = clicks.group().window(windows as ReturnType<typeof tumbling>);
  const names = table("names", json<string>());
  const means = perWindow.reduce((all, value) => all + value).join(perWindow.count(), (sum, count) => sum / count);
  const perMean = means.groupBy((mean) => `${mean}`).count({ name: "per-mean" });
  const named = means.join(
    names,
    (_, { key }) => key,
    (mean, name) => `${name} ${mean}`,
    { name: "named" },
  );
  const tasks = new MovingTasks([perMean.to("per-mean-out"), named.to("named-out")], { partitions: 2 });
  tasks.send(names, "a", "Ann");
  await tasks.settle();
  for (let minute = 0; minute < 100; minute += 5) {
    for (const value of [1, 3]) tasks.send(clicks, "a", value, minute * 60_000);
    await tasks.settle();
  }
  const counts = new Map(tasks.written("per-mean-out"));
  expect(counts.get("2")).toBeGreaterThanOrEqual(19);
  const results = tasks.written("named-out").filter(([, value]) => value === "Ann 2");
  expect(results.length).toBeGreaterThanOrEqual(19);
  expect(JSON.parse(results[0]![0])).toMatchObject({ key: "a", start: "1970-01-01T00:00:00.000Z" });
  for (const store of ["per-mean-values", "named-values", "named", "named-subscriptions"])
    expect([store, await tasks.entryCount(store)]).toEqual([store, expect.toSatisfy((count: number) => count <= 6)]);
});
