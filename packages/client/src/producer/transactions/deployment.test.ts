import { expect, test } from "vitest";
import { fill, read } from "../../consumer/consumer.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";

/** Starts a process that reads "orders" with `assign`, and writes to "payments" in its own transactions. */
function startProcess(cluster: FakeCluster) {
  const client = cluster.client();
  const producer = client.producer({ transactionalId: "cashier" });
  const consumer = client.consumer({ group: "g", assign: ["orders"], offsetReset: "earliest", autoCommit: false });
  const pay = ([value = ""]: string[]): Promise<void> =>
    cluster.run(
      producer.transaction(async (tx) => {
        await tx.send("payments", { value });
        await tx.commitOffsets(consumer);
      }),
    );
  return { consumer, pay, next: () => read(cluster, consumer, 1) };
}

test("if the previous process commits after the new one has begun to read, the new one's transactions fail until it seeks", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  cluster.addTopic("payments");
  await fill(cluster, "orders", ["a", "b"]);
  const [previous, current] = [startProcess(cluster), startProcess(cluster)];
  const order = await current.next();
  await previous.pay(await previous.next());
  await expect(current.pay(order)).rejects.toMatchObject({ error: "FENCED_INSTANCE_ID" });
  await cluster.run(current.consumer.seek({ topic: "orders", partition: 0 }, 0));
  await expect(current.pay(await current.next())).rejects.toThrow("another process has committed offset 1 of orders-0");
  for (const committed of await cluster.run(current.consumer.committed()))
    await cluster.run(current.consumer.seek(committed, committed.offset));
  await current.pay(await current.next());
  const payments = cluster.client().consumer({ assign: ["payments"], offsetReset: "earliest", until: "end" });
  expect(await read(cluster, payments)).toEqual(["a", "b"]);
});
