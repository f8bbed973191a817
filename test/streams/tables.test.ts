import { join } from "node:path";
import { json, Ottla, topic } from "@ottla/client";
import { run, table } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";

interface Order {
  readonly customer: string;
  readonly total: number;
}

test.each(["exactly-once", "at-least-once"] as const)(
  "tables are joined by foreign key and grouped %s in two processes, and again after a restart without state",
  async (guarantee) => {
    await using node = await TestNode.start();
    await using ottla = new Ottla({ bootstrap: node.bootstrap });
    const [orders, customers] = [topic("orders", json<Order>()), topic("customers", json<{ country: string }>())];
    await ottla.admin().createTopics([
      { name: "orders", partitions: 3 },
      { name: "customers", partitions: 2 },
    ]);
    const placed = table(orders).join(
      table(customers),
      ({ customer }) => customer,
      ({ total }, { country }) => ({ total, country }),
    );
    const totals = placed
      .groupBy(({ country }) => country)
      .aggregate(
        () => 0,
        (all, { total }) => all + total,
        (all, { total }) => all - total,
      );
    const start = (directory: string) =>
      run([placed, totals], { bootstrap: node.bootstrap, id: "sales", guarantee, stateDirectory: join(node.directory, directory) });
    type App = Awaited<ReturnType<typeof start>>;
    const totalsOf = async (...apps: readonly App[]): Promise<Record<string, number>> => {
      const found: Record<string, number> = {};
      for (const app of apps) for await (const [country, total] of app.store(totals).all()) found[country] = total;
      return found;
    };

    await ottla.producer().sendAll(customers, [
      { key: "ann", value: { country: "DE" } },
      { key: "bob", value: { country: "FR" } },
    ]);
    const customerOf = (id: number): string => (id % 3 === 0 ? "ann" : id % 3 === 1 ? "bob" : "eve");
    await ottla.producer().sendAll(
      orders,
      Array.from({ length: 30 }, (_, id) => ({ key: `${id}`, value: { customer: customerOf(id), total: 1 } })),
    );
    {
      await using one = await start("one");
      await using two = await start("two");
      await expect.poll(() => totalsOf(one, two)).toEqual({ DE: 10, FR: 10 });
      await ottla.producer().send(customers, { key: "bob", value: { country: "DE" } });
      await expect.poll(() => totalsOf(one, two)).toEqual({ DE: 20 });
    }
    await ottla.producer().send(customers, { key: "eve", value: { country: "IT" } });
    await ottla.producer().send(orders, { key: "0", value: null });
    await using app = await start("three");
    await expect.poll(() => totalsOf(app)).toEqual({ DE: 19, IT: 10 });
    await expect.poll(() => app.store(placed).get("2")).toEqual({ total: 1, country: "IT" });
  },
);

test("adding an aggregation over an existing table is rejected under the same program id, because it would miss earlier changes", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "orders", partitions: 1 });
  const orders = table("orders", json<Order>());
  const options = { bootstrap: node.bootstrap, id: "sales", stateDirectory: node.directory };
  await (await run(orders, options)).close();
  const perCustomer = orders.groupBy(({ customer }) => customer).count();
  await expect(run(perCustomer, options)).rejects.toThrow(/Cannot add "count-orders" to program "sales".* all changes of "orders".*new id/);
  await (await run(perCustomer, { ...options, id: "sales-2" })).close();
});
