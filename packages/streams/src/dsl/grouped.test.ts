import { json } from "@ottla/client";
import { describe, expect, test } from "vitest";
import { hopping, sessions, stream, Table, tumbling } from "../index.ts";
import { MovingTasks } from "../testing/moving-tasks.test.kit.ts";

interface Sum {
  count: number;
  parts: { total: number }[];
}
interface Order {
  readonly total: number;
  readonly bad?: boolean;
}

describe("a result that a function changes in place", () => {
  const begin = (): Sum => ({ count: 0, parts: [{ total: 0 }] });
  const add = (all: Sum, { total, bad = false }: Order): Sum => {
    all.count++;
    for (const part of all.parts) part.total += total;
    if (bad) throw new Error("bad");
    return all;
  };
  const merge = (one: Sum, other: Sum): Sum => {
    one.count += other.count;
    return one;
  };
  const orders = stream("orders", json<Order>());
  const grouped = orders.group();
  const kinds = {
    groups: () => grouped.aggregate(begin, add),
    windows: () => grouped.window(tumbling("1m")).aggregate(begin, add),
    sessions: () => grouped.window(sessions("1m")).aggregate(begin, add, merge),
    "steps of one's own": () =>
      orders.process<Sum, Sum>({
        name: "own",
        each(order, moment) {
          moment.state ??= begin();
          moment.emit(add(moment.state, order));
        },
      }),
  };

  test.each(Object.entries(kinds))("has nothing of a record that failed and was skipped, in %s", async (_, make) => {
    const tasks = new MovingTasks(make().to("sums"), { skipsFailed: true });
    for (const order of [{ total: 1 }, { total: 10, bad: true }, { total: 2 }]) tasks.send(orders, "k", order);
    await tasks.settle();
    tasks.send(orders, "k", { total: 20, bad: true });
    tasks.send(orders, "k", { total: 3 });
    await tasks.settle();
    expect(
      tasks
        .written("sums")
        .map(([, value]) => value)
        .filter((value) => value !== null),
    ).toEqual([
      { count: 1, parts: [{ total: 1 }] },
      { count: 2, parts: [{ total: 3 }] },
      { count: 3, parts: [{ total: 6 }] },
    ]);
  });

  test("belongs to one window only, if windows overlap", async () => {
    const totals = grouped
      .window(hopping("2m", { every: "1m" }))
      .reduce((all, { total }) => Object.assign(all, { total: all.total + total }));
    const tasks = new MovingTasks(totals);
    for (const total of [1, 10]) tasks.send(orders, "k", { total }, 60_000);
    await tasks.settle();
    expect((await tasks.all(totals)).map(([{ start }, { total }]) => [start, total])).toEqual([
      [0, 11],
      [60_000, 11],
    ]);
  });

  test.each(Object.entries(kinds))("reaches asynchronous steps and stores with its value at that time, from %s", async (_, make) => {
    const made = make();
    const sums = made instanceof Table ? stream<Sum, unknown>(made as Table<Sum, unknown>) : made;
    const counts = sums.mapAsync(async ({ count }) => Promise.resolve(count));
    const pairs = sums.filter(({ count }) => count % 2 === 0).group();
    const latest = pairs.reduce((_, sum) => sum);
    const tasks = new MovingTasks([counts.to("counts"), latest]);
    for (let count = 0; count < 3; count++) tasks.send(orders, "k", { total: 1 });
    await tasks.settle();
    expect(tasks.written("counts").map(([, count]) => count)).toEqual([1, 2, 3]);
    expect((await tasks.all(latest)).map(([, { count }]) => count)).toEqual([2]);
  });

  test("is not shared with another result", async () => {
    const large = orders.filter(({ total }) => total > 9).group();
    const latest = large.reduce((_, order) => order, { name: "latest" });
    const sum = grouped.reduce((all, order) => (order.total > all.total ? order : Object.assign(all, { total: all.total + order.total })));
    const tasks = new MovingTasks([latest, sum]);
    for (const total of [10, 20, 2]) tasks.send(orders, "k", { total });
    await tasks.settle();
    expect([await tasks.all(latest), await tasks.all(sum)]).toEqual([[["k", { total: 20 }]], [["k", { total: 22 }]]]);
  });

  test("reaches later tables with its former value", async () => {
    const few = grouped.aggregate(begin, add).filter(({ count }) => count < 3);
    const tasks = new MovingTasks(few.to("few"));
    for (let count = 0; count < 3; count++) tasks.send(orders, "k", { total: 1 });
    await tasks.settle();
    expect(tasks.written("few").at(-1)).toEqual(["k", null]);
  });
});
