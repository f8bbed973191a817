import { json } from "@ottla/client";
import { memoryHost } from "@ottla/host";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { describeProgram, stream, table, testProgram } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

const DAY = 86_400_000;

interface Order {
  readonly id: number;
  readonly customer: string;
}

describe("a table that is read by time", () => {
  const customers = table("customers", json<string>(), { read: "by-time" });
  const orders = stream("orders", json<Order>());
  const pair = ({ id }: Order, tier: string | null): string => `${id} ${tier}`;
  const byKey = orders.leftJoin(customers, pair).to("by-key");
  const byChoice = orders.leftJoin(customers, ({ customer }) => customer, pair).to("by-choice");
  const upper = customers.map((tier) => tier.toUpperCase());
  const computed = orders.leftJoin(upper, ({ customer }) => customer, pair).to("computed");

  test("gives each record the value of its time, also to records that went through internal topics", async () => {
    const program = testProgram([byKey, byChoice, computed]);
    for (const [tier, day] of [
      ["silver", 1],
      ["gold", 100],
      [null, 200],
    ] as const)
      await program.send(customers, tier, { key: "ann", timestamp: day * DAY });
    for (const [id, day] of [0, 50, 150, 250].entries())
      await program.send(orders, { id, customer: "ann" }, { key: "ann", timestamp: day * DAY });
    const expected = ["0 null", "1 silver", "2 gold", "3 null"];
    const written = ["by-key", "by-choice", "computed"].map((topic) => program.received(topic).map(({ value }) => value));
    expect(written).toEqual([expected, expected, ["0 null", "1 SILVER", "2 GOLD", "3 null"]]);
    expect(program.get(customers, "ann")).toBe(null);
  });

  test("a deletion that arrives late holds from its own time on, although a later one has deleted the key already", async () => {
    const program = testProgram(byKey);
    await program.send(customers, "gold", { key: "ann", timestamp: 1 });
    for (const timestamp of [9, 5]) await program.send(customers, null, { key: "ann", timestamp });
    for (const id of [3, 7]) await program.send(orders, { id, customer: "ann" }, { key: "ann", timestamp: id });
    expect(program.received("by-key").map(({ value }) => value)).toEqual(["3 gold", "7 null"]);
  });

  test("gives the value of its time while a year of records is read at once, and other joins are ahead", async () => {
    const tasks = new MovingTasks([byKey, byChoice]);
    for (let day = 0; day < 365; day++) tasks.send(customers, "ann", `${day}`, day * DAY);
    for (let id = 0; id < 365; id++) tasks.send(orders, "ann", { id, customer: "ann" }, id * DAY);
    await tasks.settle();
    const expected = Array.from({ length: 365 }, (_, id) => ["ann", `${id} ${id}`]);
    expect([tasks.written("by-key"), tasks.written("by-choice")]).toEqual([expected, expected]);
  });

  test("matches a reference lookup in the table's history, for random changes and task migrations", { tags: "slow" }, async () => {
    const change = fc.record({ key: fc.constantFrom("a", "b"), tier: fc.option(fc.string()), timestamp: fc.nat(100) });
    const order = fc.record({ customer: fc.constantFrom("a", "b", "c"), timestamp: fc.nat(110) });
    const random = fc.iterator(fc.nat(1_000_000), { minLength: Infinity });
    const changes = fc.oneof(fc.array(change, { maxLength: 20 }), fc.array(change, { minLength: 100, maxLength: 300 }));
    await fc.assert(
      fc.property(changes, fc.array(order, { maxLength: 30 }), random, async (changes, found, numbers) => {
        const tasks = new MovingTasks(byChoice, { partitions: 2, random: (bound) => Number(numbers.next().value) % bound });
        const versions: Record<string, { tier: string | null; timestamp: number }[]> = {};
        for (const { key, tier, timestamp } of changes) {
          tasks.send(customers, key, tier, timestamp);
          // The table has the change that came last, whenever it happened.
          versions[key] = [...(versions[key] ?? []).filter((other) => other.timestamp < timestamp), { tier, timestamp }];
        }
        await tasks.settle();
        for (const [id, { customer, timestamp }] of found.entries()) tasks.send(orders, `${id}`, { id, customer }, timestamp);
        await tasks.settle();
        const expected = found.map(({ customer, timestamp }, id) => {
          const version = versions[customer]?.findLast((each) => each.timestamp <= timestamp);
          return [customer, `${id} ${version?.tier ?? null}`];
        });
        expect(tasks.written("by-choice").sort()).toEqual(expected.sort());
      }),
      { numRuns: 40 },
    );
  });

  test("deletes former values that no record can look up any more", async () => {
    const { clock } = memoryHost();
    const tasks = new MovingTasks(byChoice, { clock });
    for (let minute = 0; minute < 300; minute++) for (const key of ["a", "b"]) tasks.send(customers, key, `${minute}`, minute * 60_000);
    await tasks.settle();
    const before = await tasks.entryCount("customers-former");
    for (const day of [0, 1, 2, 3, 4]) {
      tasks.send(orders, "k", { id: day, customer: "a" }, day * DAY);
      await tasks.settle();
      await clock.advance(DAY / 24);
    }
    expect([before, await tasks.entryCount("customers-former")]).toEqual([20, 0]);
    expect(tasks.written("by-choice").map(([, value]) => value)).toEqual(["0 0", "1 299", "2 299", "3 299", "4 299"]);
  });
});

test("only tables that are read by time and joined with a stream store former values", () => {
  const read = { read: "by-time" } as const;
  const [first, byTime] = [table("first", json<string>()), table("by-time", json<string>(), read)];
  const joined = stream("orders", json<Order>()).join(first, () => 1);
  expect(describeProgram([joined, byTime.map(() => 1)])).not.toContain("former");
  expect(describeProgram(joined.join(byTime, () => 1))).toContain("remember by-time-former ← ");
});
