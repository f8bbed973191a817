import { json, string } from "@ottla/client";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { describeProgram, drawProgram, stream, table, testProgram, tumbling } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

interface Order {
  readonly customer: string | null;
  readonly total: number;
}

describe("a join by foreign key", () => {
  const orders = table("orders", json<Order>());
  const customers = table("customers", string());
  const customerOf = ({ customer }: Order): string | null => customer;
  const pair = ({ total }: Order, customer: string | null): string => `${total} ${customer}`;

  test("follows both tables", async () => {
    const joined = orders.join(customers, customerOf, pair);
    const program = testProgram(joined.to("joined"));
    const told = async (sending: Promise<void>): Promise<unknown[]> => {
      const { length } = program.received("joined");
      await sending;
      return program
        .received("joined")
        .slice(length)
        .map(({ key, value }) => [key, value]);
    };
    expect(await told(program.send(orders, { customer: "a", total: 1 }, { key: "1" }))).toEqual([]);
    expect(await told(program.send(customers, "Ann", { key: "a" }))).toEqual([["1", "1 Ann"]]);
    expect(await told(program.send(orders, { customer: "a", total: 2 }, { key: "2" }))).toEqual([["2", "2 Ann"]]);
    expect(await told(program.send(orders, { customer: "a", total: 3 }, { key: "2" }))).toEqual([["2", "3 Ann"]]);
    expect(await told(program.send(customers, "Anna", { key: "a" }))).toEqual([
      ["1", "1 Anna"],
      ["2", "3 Anna"],
    ]);
    await program.send(customers, "Bob", { key: "b" });
    expect(await told(program.send(orders, { customer: "b", total: 3 }, { key: "2" }))).toEqual([["2", "3 Bob"]]);
    expect(program.get(joined, "2")).toBe("3 Bob");
    expect(await told(program.send(customers, null, { key: "a" }))).toEqual([["1", null]]);
    expect(await told(program.send(orders, null, { key: "2" }))).toEqual([["2", null]]);
    expect(await told(program.send(customers, "Bill", { key: "b" }))).toEqual([]);
  });

  test("keeps a result until the answer for the new foreign key arrives, and ignores answers for a former one", async () => {
    const joined = orders.leftJoin(customers, customerOf, pair);
    const tasks = new MovingTasks(joined.to("joined"));
    tasks.send(customers, "a", "Ann");
    tasks.send(customers, "b", "Bob");
    tasks.send(orders, "1", { customer: "a", total: 1 });
    await tasks.settle();
    for (const customer of ["b", "a", "b", null, "nobody"]) tasks.send(orders, "1", { customer, total: 2 });
    await tasks.settle();
    expect(tasks.written("joined").map(([, value]) => value)).toEqual(["1 Ann", "2 null", "2 null"]);
  });

  test("is drawn with the topics to the other table and back", () => {
    const joined = orders.join(customers, customerOf, pair).to("joined");
    expect(describeProgram(joined)).toBe(`stage 1
  1 table orders
  2 subscribe ← 1
  3 to orders-by-customers-input ← 2
  4 from orders-by-customers-answers
  5 join orders-by-customers ← 1, 4
  6 to joined ← 5
stage 2
  1 table customers
  2 from orders-by-customers-input
  3 answer orders-by-customers-subscriptions ← 2, 1
  4 to orders-by-customers-answers ← 3`);
    expect(drawProgram(joined)).toContain(`-.-> s3`);
  });

  test("works with a table that is computed from another", async () => {
    const joined = orders.join(
      customers.filter((name) => name !== "Bob"),
      customerOf,
      pair,
    );
    const program = testProgram(joined);
    for (const name of ["Ann", "Bob"]) await program.send(customers, name, { key: name });
    for (const customer of ["Ann", "Bob"]) await program.send(orders, { customer, total: 1 }, { key: customer });
    expect([program.get(joined, "Ann"), program.get(joined, "Bob")]).toEqual(["1 Ann", null]);
  });

  test("joins a table with itself", async () => {
    const staff = table("staff", json<{ name: string; boss: string | null }>());
    const bosses = staff.leftJoin(
      staff,
      ({ boss }) => boss,
      ({ name }, boss) => `${name} < ${boss?.name}`,
    );
    const tasks = new MovingTasks(bosses, { partitions: 3 });
    tasks.send(staff, "1", { name: "Ann", boss: null });
    for (const id of ["2", "3"]) tasks.send(staff, id, { name: `No ${id}`, boss: "1" });
    await tasks.settle();
    tasks.send(staff, "1", { name: "Anna", boss: "2" });
    tasks.send(staff, "3", null);
    await tasks.settle();
    expect(new Map(await tasks.all(bosses))).toEqual(
      new Map([
        ["1", "Anna < No 2"],
        ["2", "No 2 < Anna"],
      ]),
    );
  });

  test("works for a table with windows, until these are deleted", async () => {
    const clicks = stream("clicks", json<number>());
    const counts = clicks
      .group()
      .window(tumbling("1m", { grace: 0, retention: 0 }))
      .count();
    const named = counts.join(
      customers,
      (_, { key }) => key,
      (count, name) => `${name} ${count}`,
    );
    const tasks = new MovingTasks(named, { partitions: 3 });
    const ids = ["a", "b", "c", "d"];
    for (const id of ids) tasks.send(customers, id, id.toUpperCase());
    for (const id of ids) tasks.send(clicks, id, 1, 1_000);
    await tasks.settle();
    const results = async (): Promise<string[]> => (await tasks.all(named)).map(([, value]) => value).sort();
    expect(await results()).toEqual(["A 1", "B 1", "C 1", "D 1"]);
    for (const id of ids) tasks.send(clicks, id, 1, 200_000);
    for (const id of ids) tasks.send(clicks, id, 1, 200_001);
    await tasks.settle();
    expect(await results()).toEqual(["A 2", "B 2", "C 2", "D 2"]);
    const spans = [
      [0, 179_999],
      [180_000, 180_000],
      [180_001, Infinity],
    ];
    expect(await Promise.all(spans.map(async ([fromMs, toMs]) => (await tasks.all(named, fromMs, toMs)).length))).toEqual([0, 4, 0]);
    expect(await tasks.entryCount("count-clicks-by-customers")).toBe(4);
    expect(await tasks.entryCount("count-clicks-by-customers-subscriptions")).toBe(8);
  });

  test.each([
    ["on-update", "1m", 5],
    ["on-close", 0, 4],
  ] as const)("emits the results of windows that expire before the other table responds, with %s", async (emit, retention, count) => {
    const clicks = stream("clicks", json<number>());
    const counts = clicks
      .group()
      .window(tumbling("1m", { grace: 0, emit, retention }))
      .count();
    const named = counts.leftJoin(
      customers,
      (_, { key }) => key,
      (count, name) => `${name} ${count}`,
    );
    const tasks = new MovingTasks(named.to("named"));
    tasks.send(customers, "a", "Ann");
    await tasks.settle();
    for (let minute = 0; minute < 50; minute += 10) for (const _ of "ab") tasks.send(clicks, "a", 1, minute * 60_000);
    await tasks.settle();
    expect(tasks.written("named").map(([, value]) => value)).toEqual(Array.from({ length: count }, () => "Ann 2"));
    tasks.send(clicks, "a", 1, 60 * 60_000);
    await tasks.settle();
    tasks.send(clicks, "a", 1, 61 * 60_000);
    await tasks.settle();
    expect(await tasks.entryCount("count-clicks-by-customers")).toBeLessThanOrEqual(2);
  });

  test("refuses another table with windows, whose keys no foreign key can be", () => {
    const counts = stream("clicks", json())
      .group()
      .window(tumbling("1m", { grace: 0 }))
      .count();
    expect(() =>
      orders.join(
        counts,
        () => ({ key: "a", start: 0, end: 60_000 }),
        () => 1,
      ),
    ).toThrow(/"count-clicks": its keys are windowed; .*groupBy/);
  });

  test("answers all subscribers after crashes that have lost a part of the state", { tags: "slow" }, async () => {
    const change = fc.record({ order: fc.constantFrom("1", "2", "3"), customer: fc.constantFrom("a", "b", null) });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 30 }), fc.iterator(fc.nat(), { minLength: Infinity }), async (changes, draws) => {
        const joined = orders.join(customers, customerOf, pair);
        const random = (bound: number): number => (draws.next().value as number) % bound;
        const tasks = new MovingTasks(joined, { random, isAtomic: false });
        for (const { order, customer } of changes) tasks.send(orders, order, { customer, total: 1 });
        await tasks.settle();
        for (const customer of ["a", "b"]) tasks.send(customers, customer, customer.toUpperCase());
        await tasks.settle();
        const latest = new Map(changes.map(({ order, customer }) => [order, customer]));
        const expected = [...latest].flatMap(([order, customer]) => (customer === null ? [] : [[order, `1 ${customer.toUpperCase()}`]]));
        expect(new Map(await tasks.all(joined))).toEqual(new Map(expected as [string, string][]));
      }),
      { numRuns: 200 },
    );
  });

  test("matches a reference join of both tables, for random changes and task migrations", { tags: "slow" }, async () => {
    const ids = fc.constantFrom("a", "b", "c", "d", null);
    const change = fc.oneof(
      fc.record({
        order: fc.constantFrom("1", "2", "3", "4", "5", null),
        value: fc.option(fc.record({ customer: ids, total: fc.nat(9) })),
      }),
      fc.record({ customer: ids, value: fc.option(fc.constantFrom("Ann", "Bob", "Eve")) }),
    );
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 60 }), fc.iterator(fc.nat(), { minLength: Infinity }), async (changes, draws) => {
        const inner = orders.join(customers, customerOf, pair, { name: "inner" });
        const left = orders.leftJoin(customers, customerOf, pair, { name: "left" });
        const random = (bound: number): number => (draws.next().value as number) % bound;
        const program = [inner.to("inner"), left.to("left"), left.groupBy((text) => text).count()];
        const tasks = new MovingTasks(program, { partitions: 3, random });
        const [allOrders, allCustomers] = [new Map<string, Order>(), new Map<string, string>()];
        const put = <V>(all: Map<string, V>, key: string | null, value: V | null): void => {
          if (key !== null && value !== null) all.set(key, value);
          else if (key !== null) all.delete(key);
        };
        for (const each of changes)
          if ("order" in each) {
            tasks.send(orders, each.order, each.value);
            put(allOrders, each.order, each.value);
          } else {
            tasks.send(customers, each.customer, each.value);
            put(allCustomers, each.customer, each.value);
          }
        await tasks.settle();

        const all = [...allOrders].map(([id, order]) => [id, order, allCustomers.get(order.customer ?? "") ?? null] as const);
        const expected = {
          inner: new Map(all.flatMap(([id, order, customer]) => (customer === null ? [] : [[id, pair(order, customer)]]))),
          left: new Map(all.map(([id, order, customer]) => [id, pair(order, customer)])),
        };
        for (const [name, joined] of [
          ["inner", inner],
          ["left", left],
        ] as const) {
          expect(new Map(await tasks.all(joined))).toEqual(expected[name]);
          const written = [...new Map(tasks.written(name))].filter(([, value]) => value !== null);
          expect(new Map(written)).toEqual(expected[name]);
        }
        const counts = (await tasks.all(program[2] as typeof left)).map(([text, count]) => [text, Number(count)]);
        const texts = [...expected.left.values()];
        expect(new Map(counts as [string, number][])).toEqual(
          new Map(texts.map((text) => [text, texts.filter((other) => other === text).length])),
        );
      }),
      { numRuns: 60 },
    );
  });
});
