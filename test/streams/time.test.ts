import { join } from "node:path";
import { json, Ottla, topic } from "@ottla/client";
import { run, stream, tumbling } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";

interface Order {
  readonly country: string;
  readonly isSlow: boolean;
}

test("the records of a slow process are not dropped as late, however far ahead a fast process is", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const orders = topic("orders", json<Order>());
  const counts = topic("counts", json<number>());
  await ottla.admin().createTopics([orders, counts].map(({ name }) => ({ name, partitions: 2 })));
  let goOn = (): void => {};
  const held = new Promise<void>((resolve) => (goOn = resolve));
  const perMinute = stream(orders)
    .mapAsync(
      async (order) => {
        if (order.isSlow) await held;
        return order;
      },
      { timeout: "1m" },
    )
    .groupBy(({ country }) => country)
    .window(tumbling("1m", { grace: 0 }))
    .count();
  const start = (name: string) =>
    run(
      [
        perMinute,
        stream(perMinute)
          .keyBy(() => "DE")
          .to(counts),
      ],
      { bootstrap: node.bootstrap, id: "sales", stateDirectory: join(node.directory, name) },
    );
  await using one = await start("one");
  await using two = await start("two");
  await expect
    .poll(() => [one, two].map(({ status }) => status.partitions.filter((each) => each.topic === orders.name).length))
    .toEqual([1, 1]);

  const [first, hour] = [Date.UTC(2026, 0, 1), 3_600_000];
  const order = (isSlow: boolean, timestamp: number) => ({ value: { country: "DE", isSlow }, partition: isSlow ? 0 : 1, timestamp });
  await ottla.producer().sendAll(orders, [order(true, first), order(false, first), order(false, first + hour)]);
  const countsAfter = async (count: number): Promise<(number | null)[]> => {
    await using results = ottla.consumer({ assign: [counts], offsetReset: "earliest", count });
    const found: (number | null)[] = [];
    for await (const { value } of results) found.push(value);
    return found;
  };
  expect(await countsAfter(2)).toEqual([1, 1]);
  goOn();
  expect(await countsAfter(3)).toEqual([1, 1, 2]);
  expect([one.status.dropped, two.status.dropped]).toEqual([{}, {}]);
});
